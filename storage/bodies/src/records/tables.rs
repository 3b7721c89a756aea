//! The tables of the body store. Several accounts may share a body, so it belongs to none of them: it stays as long as
//! it has a reference.

use bytes::Bytes;
use sterna_storage_kv::shards::Shard;
use sterna_storage_kv::table::{Counter, Row, presets};
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{AccountId, BodyId, DomainId, Result, Timestamp};

use super::body::{BodyRecord, Owner, SegmentId, SegmentRecord};
use super::object_name::ObjectName;
use super::pending_object::PendingObject;
use super::restore_state::{RestoreState, UncopiedObject};
use super::scrub_state::ScrubState;
use super::staged_record::StagedRecord;
use super::sweep_state::{OrphanSearch, SweepState};

tables! {
    /// Location, wrapped key and frame lengths of a body.
    pub(crate) BODIES: BodyRecord {
        key: [b"B", body: BodyId],
        database: Mail, stripe: Part("body"), owner: Installation,
        backup: Copied, migration: Copied, restore: By("StagedBody::commit_into"), merge: By("StagedBody::commit_into"),
        deletion: By("remove_unreferenced"), undelete: Kept, rename: Kept, export: Mail, rotation: Derived("DOMAIN_KEYS"),
    }
    /// The references to a body.
    pub(crate) REFERENCES: () {
        key: [b"R", body: BodyId, owner: Owner],
        database: Mail, stripe: Part("body"), owner: Installation,
        restore: By("BodyStore::add_reference"), merge: By("BodyStore::add_reference"),
        deletion: By("BodyStore::drop_reference"),
        ..presets::INTERNAL
    }
    /// The sealed octets of a staged body that do not fit into its record.
    pub(crate) BODY_PIECES: Bytes {
        key: [b"bp", body: BodyId, number: u32],
        database: Mail, stripe: Part("body"), owner: Installation,
        export: Mail, rotation: Derived("DOMAIN_KEYS"),
        ..presets::follows("BODIES")
    }
    /// The bodies that are not packed yet.
    pub(crate) STAGED_BODIES: StagedRecord {
        key: [b"bs", body: BodyId],
        database: Mail, stripe: Part("body"), owner: Installation,
        ..presets::follows("BODIES")
    }
    /// The octets of each long body that is stored in pieces, because the object store was unavailable.
    pub(crate) FALLBACK_OCTETS: u64 {
        key: [b"bl", body: BodyId],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("BODIES")
    }
    /// The bodies that have lost a reference. Garbage collection checks whether any is left.
    pub(crate) GC_CANDIDATES: () {
        key: [b"bc", body: BodyId],
        database: Mail, stripe: Part("body"), owner: Installation,
        ..presets::TASK
    }
    /// The same in a cluster that divides its work into blocks. Such bodies are of any age, so their times form no
    /// dense blocks. The keys come directly before those of `GC_CANDIDATES`, so that one read returns both.
    pub(crate) GC_CANDIDATES_BY_SHARD: () {
        key: [b"bb", shard: u8, body: BodyId],
        database: Mail, stripe: Part("shard"), owner: Installation,
        ..presets::TASK
    }
    /// The length of a segment's object, and of the bodies that were written to it.
    pub(crate) SEGMENTS: SegmentRecord {
        key: [b"S", segment: SegmentId],
        database: Mail, stripe: Part("segment"), owner: Installation,
        ..presets::follows("BODIES")
    }
    /// The bodies that are in a segment, each with the number of its sealed octets.
    pub(crate) SEGMENT_BODIES: u64 {
        key: [b"S", segment: SegmentId, body: BodyId],
        database: Mail, stripe: Part("segment"), owner: Installation,
        ..presets::follows("BODIES")
    }
    /// The octets of the bodies that have left a segment since garbage collection has checked it and found
    /// little garbage.
    pub(crate) GARBAGE_OCTETS: Counter {
        key: [b"bw", segment: SegmentId],
        database: Mail, stripe: Part("segment"), owner: Installation,
        ..presets::TASK
    }
    /// How far the sweep has come in each shard.
    pub(crate) BODY_SWEEP: SweepState {
        key: [b"bRw"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// Whether a data loss has left objects that no record names.
    pub(crate) ORPHAN_SEARCH: OrphanSearch {
        key: [b"bRx"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// Those objects.
    pub(crate) ORPHANS: () {
        key: [b"bRy", object: ObjectName],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The objects that no committed record refers to.
    pub(crate) PENDING_OBJECTS: PendingObject {
        key: [b"U", object: ObjectName],
        database: Mail, stripe: Offset(17), owner: Installation,
        ..presets::TASK
    }
    /// The id of a pending object's multipart upload.
    pub(crate) MULTIPART_UPLOADS: Bytes {
        key: [b"bm", object: ObjectName],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("PENDING_OBJECTS")
    }
    /// The objects without references, which are deleted after the deletion delay.
    pub(crate) UNREFERENCED_OBJECTS: () {
        key: [b"bu", object: ObjectName],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::TASK
    }
    /// Those objects by the time at which they lost their last reference.
    pub(crate) UNREFERENCED_BY_TIME: () {
        key: [b"be", since: Timestamp, object: ObjectName],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("UNREFERENCED_OBJECTS")
    }
    /// The wrapped keys of a domain; see `WrappedKeys`.
    pub(crate) DOMAIN_KEYS: Bytes {
        key: [b"bd", domain: DomainId],
        database: Mail, stripe: Kind, owner: Domain,
        merge: Dropped("a merge encrypts what it adds with the keys of this region"),
        deletion: Kept("one octet replaces the erased keys, so that no node creates new ones"),
        rotation: By("BodyStore::renew_domain_keys"),
        ..presets::INTERNAL
    }
    /// A wrapped key that is stored only to detect a wrong cluster key.
    pub(crate) KEY_CHECK_VALUE: Bytes {
        key: [b"bk"],
        database: Mail, stripe: Kind, owner: Installation,
        rotation: By("BodyStore::renew_domain_keys"),
        ..presets::INTERNAL
    }
    /// The random id that the ownership marker of this installation's bucket contains.
    pub(crate) BUCKET_OWNER: Bytes {
        key: [b"bi"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// Exists once the ownership marker has been written to a bucket.
    pub BUCKET_MARKED: () {
        key: [b"bo"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The state of the scrub. Its key is beside those of the record of damage.
    pub(crate) BODY_SCRUB: ScrubState {
        key: [b"kDc"],
        database: Mail, stripe: Subspace, owner: Installation,
        backup: Dropped("a restored installation has other objects"),
        migration: OnlyLive("the new installation has other objects"),
        ..presets::INTERNAL
    }
    /// The last restore that has opened the service before it had copied the objects.
    pub(crate) RESTORE_STATE: RestoreState {
        key: [b"bBs"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The objects that this restore has still to copy. No backup is made while there are any.
    pub(crate) UNCOPIED_OBJECTS: UncopiedObject {
        key: [b"bBu", shard: u8, object: ObjectName],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The number of objects that have left that table.
    pub(crate) RESTORED_OBJECTS: Counter {
        key: [b"bBc"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The lease under which earlier releases pack and collect garbage.
    pub(crate) PACKING_LEASE: Bytes {
        key: [b"bh"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::OF_NODES
    }
    /// The standbys that copy segments, each with its last announcement, in eight octets, as milliseconds of
    /// the store clock. The owner id of the standby's bucket may follow.
    pub(crate) COPYING_STANDBYS: Bytes {
        key: [b"by", node: u64],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The standbys that have copied a segment that is being uploaded.
    pub(crate) SEGMENT_COPIES: () {
        key: [b"ba", segment: SegmentId, node: u64],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("PENDING_OBJECTS")
    }
    /// The small segments of an account that were repacked once, each with the octets of its bodies. A segment that
    /// is missing here is never merged, and an entry without a segment is cleared by the next merge.
    pub(crate) SMALL_SEGMENTS: u64 {
        key: [b"bRm", account: AccountId, segment: SegmentId],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("SEGMENTS")
    }
    /// The octets that were repacked by account in each recent period, by the end of the period.
    pub(crate) REPACKED_OCTETS: Counter {
        key: [b"bRo", end: Timestamp],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The objects from which bodies have moved into a segment, by the end of the period in which they did. A repair
    /// looks for the bodies there.
    pub(crate) REPLACED_OBJECTS: () {
        key: [b"bRf", end: Timestamp, segment: SegmentId, replaced: ObjectName],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// When a segment of an account was last written, in milliseconds of the store clock.
    pub(crate) LAST_REPACK: Counter {
        key: [b"bRt"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
}

impl ObjectName {
    /// Returns the key under which a backup lists the object. It is that of the pending object.
    pub fn key(self) -> Bytes {
        PENDING_OBJECTS.key(self)
    }

    /// Returns the name in a key of [`Self::key`].
    pub fn of_key(key: &[u8]) -> Result<Self> {
        PENDING_OBJECTS.parse(key)
    }
}

/// Returns the key with which a body is a candidate for garbage collection in a large cluster.
pub(crate) fn candidate_by_shard(id: BodyId) -> Row<()> {
    GC_CANDIDATES_BY_SHARD.at(Shard::of_id(&id.0).0, id)
}

/// Returns whether the object is recorded as being uploaded: neither committed nor abandoned.
pub(crate) async fn is_uploading(tx: &mut Transaction, name: ObjectName) -> Result<bool> {
    Ok(matches!(PENDING_OBJECTS.at(name).get(tx).await?, Some(PendingObject::Uploading(_))))
}
