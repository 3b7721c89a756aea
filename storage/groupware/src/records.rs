//! The stored records. A `sequence` is the number of a change in its account. A field `sealed` is encrypted with the
//! account's keys.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::key_part;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::CollectionId;
use sterna_storage_types::{MailboxId, OperationId, Timestamp, Uid};

use crate::model::{Attributes, CollectionKind, Components, ETag, Edited, Memory, ObjectId, Properties};

/// A keyed hash of a name or a UID.
pub(crate) type Digest = [u8; 16];

/// The counters of an account. Every change writes them, so they serialize its changes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct HomeRecord {
    /// The last change.
    pub(crate) sequence: u64,
    /// Oldest first.
    pub(crate) eras: Vec<Era>,
    /// By [`CollectionKind`].
    pub(crate) kinds: [KindRecord; 3],
    /// One for each era of a former primary region.
    pub(crate) merged: Vec<MergeRecord>,
    /// The size of the versions and the deleted collections.
    pub(crate) history_octets: u64,
    /// The number of remembered meetings.
    pub(crate) memories: u64,
    /// The number of memories that are notes.
    pub(crate) notes: u64,
}

impl HomeRecord {
    pub(crate) fn memory_count(&mut self, is_note: bool) -> &mut u64 {
        if is_note { &mut self.notes } else { &mut self.memories }
    }
}

/// How far the changes of a former primary region are merged.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct MergeRecord {
    /// The id of that region's era.
    pub(crate) era: u64,
    /// Its last change that is merged.
    pub(crate) sequence: u64,
    /// Its last change after which a room's bookings were checked.
    pub(crate) checked: u64,
    /// The changes of either region that have lost. Each later pass must report them again.
    pub(crate) superseded: u64,
}

/// The time between two data losses. After a loss the numbers of the lost changes are used again.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Era {
    /// The number of losses before it.
    pub(crate) losses: u64,
    /// The last change before it.
    pub(crate) base: u64,
    /// Marks the tokens up to `base`. It is computed, so readers know it before the era's first write.
    pub(crate) base_id: u64,
    /// Marks later tokens. It is random, since one backup can be restored twice.
    pub(crate) id: u64,
}

/// The last changes among the collections of one kind.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct KindRecord {
    /// Of objects.
    pub(crate) objects: u64,
    /// Of the collections themselves.
    pub(crate) collections: u64,
    /// The last deletion or undelete of a collection, which the logs of objects do not show.
    pub(crate) objects_horizon: u64,
    /// The last deletion of a collection that is purged.
    pub(crate) collections_horizon: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct CollectionRecord {
    pub(crate) kind: CollectionKind,
    pub(crate) components: Components,
    pub(crate) is_default: bool,
    pub(crate) name: Digest,
    pub(crate) created: u64,
    /// The last change of its settings.
    pub(crate) configured: u64,
    /// The time of that change, by the wall clock.
    pub(crate) configured_at: Timestamp,
    /// The last change of its settings or objects.
    pub(crate) sequence: u64,
    /// The time of that change, by the wall clock.
    pub(crate) modified: Timestamp,
    /// Its log is complete after this change.
    pub(crate) horizon: u64,
    pub(crate) objects: u64,
    pub(crate) octets: u64,
    pub(crate) tombstones: u64,
    /// Set for a deleted collection: the time of the deletion by the store clock.
    pub(crate) deleted: Option<Timestamp>,
    /// Whether a part of it may be purged already.
    pub(crate) is_purging: bool,
}

/// The name and properties of a collection. It is stored encrypted.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PropertiesRecord {
    pub(crate) name: String,
    pub(crate) properties: Properties,
}

/// A sharee's own properties. It is stored encrypted, and earlier releases read it as a [`PropertiesRecord`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ShareeRecord {
    /// Always empty.
    pub(crate) name: String,
    pub(crate) properties: Properties,
    /// The number of the change that has written it; 0 if an earlier release has done so.
    #[serde(default)]
    pub(crate) sequence: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ObjectRecord {
    pub(crate) collection: CollectionId,
    pub(crate) sequence: u64,
    pub(crate) created: u64,
    pub(crate) content: u64,
    pub(crate) size_octets: usize,
    pub(crate) uid: Option<Digest>,
    pub(crate) versions: Vec<u64>,
    /// A [`DetailsRecord`].
    pub(crate) sealed: Vec<u8>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DetailsRecord {
    pub(crate) attributes: Attributes,
    pub(crate) etag: ETag,
    pub(crate) edited: Edited,
    pub(crate) modified: Timestamp,
    #[serde(default)]
    pub(crate) since: Option<Timestamp>,
    #[serde(default)]
    pub(crate) is_early: bool,
}

/// Says that an object has left a name.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TombstoneRecord {
    pub(crate) object: ObjectId,
    pub(crate) created: u64,
    /// By the store clock.
    pub(crate) at: Timestamp,
    /// The name.
    pub(crate) sealed: Vec<u8>,
}

/// A deleted or overwritten object. It owns the object's pieces.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct VersionRecord {
    pub(crate) object: ObjectId,
    pub(crate) kind: CollectionKind,
    pub(crate) is_deleted: bool,
    /// When it came into the history, by the store clock.
    pub(crate) at: Timestamp,
    /// When it was deleted or overwritten, by the wall clock.
    pub(crate) ended: Timestamp,
    /// An [`ObjectRecord`].
    pub(crate) record: Vec<u8>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MemoryRecord {
    pub(crate) sequence: u64,
    /// By the store clock.
    pub(crate) at: Timestamp,
    /// Whether it is a note of the caller, and not about a meeting.
    pub(crate) is_note: bool,
    /// A [`RememberedRecord`].
    pub(crate) sealed: Vec<u8>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RememberedRecord {
    pub(crate) uid: String,
    pub(crate) memory: Memory,
    pub(crate) modified: Timestamp,
}

/// A lane that has tasks.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LaneRecord {
    pub(crate) tasks: u64,
    pub(crate) octets: u64,
    /// Until this time of the store clock the first task is claimed, or waits for its next attempt.
    pub(crate) blocked_until: Option<Timestamp>,
    /// The random number of the last claim.
    pub(crate) claim: u64,
    /// The claims of the first task so far.
    pub(crate) attempts: u32,
    /// The number of the task that was claimed last, in a lane where tasks take turns.
    #[serde(default)]
    pub(crate) last: u64,
}

/// A task. Its payload is stored in pieces, under its number.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TaskRecord {
    pub(crate) id: OperationId,
    /// By the store clock.
    pub(crate) created: Timestamp,
    pub(crate) size_octets: usize,
    pub(crate) message: Option<(MailboxId, Uid)>,
    /// The progress.
    pub(crate) sealed: Vec<u8>,
}

/// What a purge deletes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expiring {
    Versions = 0,
    Collections = 1,
    Tombstones = 2,
    Memories = 3,
}

key_part!(Expiring { Versions, Collections, Tombstones, Memories });

macro_rules! first_versions {
    ($($record:ty),+) => {$(
        impl Record for $record {
            const VERSION: u8 = 1;
        }
    )+};
}

first_versions!(HomeRecord, CollectionRecord, PropertiesRecord, ObjectRecord, DetailsRecord, TombstoneRecord);
first_versions!(VersionRecord, MemoryRecord, RememberedRecord, LaneRecord, TaskRecord, ShareeRecord);

/// How far the changes of a domain's own address book are numbered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingHead {
    /// The state of the directory that the cards were made from.
    pub state: String,
    /// The data losses of the database before the epoch began.
    pub(crate) losses: u64,
    /// A random number that identifies the series of numbers.
    pub epoch: u64,
    /// The number of the last change.
    pub sequence: u64,
}

impl Record for ListingHead {
    const VERSION: u8 = 1;
}

/// A present or removed card of a domain's own address book.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedCard {
    /// The id of its account or group.
    pub id: u64,
    /// A hash of the card; `None` if it is removed.
    pub hash: Option<u64>,
    /// The number of the change that has last added it.
    pub created: u64,
    /// The number of its last change.
    pub sequence: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListingPiece {
    pub(crate) cards: Vec<ListedCard>,
}

impl Record for ListingPiece {
    const VERSION: u8 = 1;
}
