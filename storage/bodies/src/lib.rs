//! Message body store: encrypts bodies, packs them into segments in object storage, reads ranges of bodies,
//! and deletes unreferenced bodies.
//!
//! Reading order: `BodyStore`, its configuration, and references; writing (`BodyWriter`, `StagedBody`,
//! `ObjectUpload`); reading (`BodyReader`, `BodyQueue`, `FrameCache`, `DiskCache`); packing staged bodies
//! (`PackBacklog`, `SegmentDraft`); garbage collection and repacking, with the background tasks; verification, and recovery
//! without metadata; finding the objects that the metadata refers to (`named_objects`). All of these build on
//! `encryption` (domain keys and frames), `records` (stored records and their tables) and `objects`
//! (the client of the object store). `sterna_storage_transfer::migrate` copies bodies to another bucket.
//! Readers note what they cannot read in `suspects`, `damage` records it, and `scrub` finds what nothing reads.
//! `repacking` moves the older mail of an account into segments of its own.
//! `uncopied` lists the objects that a restore has left in the backup.
//! `key_release` precedes the destruction of a domain's key, and `lost_keys` finds the bodies that lack theirs.

mod all_tables;
mod authenticate;
mod background;
mod cache_allowance;
mod config;
pub mod consistency;
mod damage;
mod damaged_keys;
mod disk_cache;
mod domain_keys;
mod encryption;
mod frame_cache;
mod free_space;
mod gathered_bodies;
mod gc;
mod gc_state;
mod key_copies;
mod key_release;
mod lost_keys;
mod named_objects;
pub mod objects;
mod pack_trigger;
mod packing;
mod pages;
mod read;
mod records;
mod recover;
mod references;
mod repacking;
mod repair;
mod replaced;
mod request_shares;
mod rewrite;
mod scrub;
mod store;
mod suspects;
mod transfer_window;
mod uncopied;
mod verify;
mod write;

#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

pub use all_tables::TABLES;
pub use authenticate::{ObjectDamage, ObjectHealth};
pub use config::BODIES_BATCH;
pub use config::{BodyStoreConfig, DiskCacheConfig};
pub use damaged_keys::SoundKeys;
pub use free_space::{BACKUPS_FOLDER, MAIL_RESERVE_OCTETS, has_free_space};
pub use gc::orphans::{HeldMail, Orphans};
pub use gc::sweep::{DELETION_DEADLINE, PURGE_DEADLINE};
pub use gc_state::GcTotals;
pub use key_release::{AccountDomains, KeyRelease};
pub use lost_keys::{KEY_IS_LOST, count_keyless_bodies, erased_keys};
pub use named_objects::bodies_in;
pub use named_objects::body_after;
pub use named_objects::has_body;
pub use named_objects::is_known;
pub use named_objects::is_queued;
pub use named_objects::last_body;
pub use named_objects::naming_key;
pub use named_objects::naming_ranges;
pub use named_objects::object_dropped_with;
pub use named_objects::object_keys_named_in;
pub use named_objects::object_named_by;
pub use named_objects::oldest_body_in;
pub use named_objects::owners_of;
pub use named_objects::recorded_body;
pub use named_objects::segment_body;
pub use named_objects::unreferenced_range;
pub use objects::copier::MIGRATION_PART_OCTETS;
pub use objects::{
    Bucket, BucketConfig, BucketKind, BucketReport, ConditionalPut, Credentials, RequestKind, RequestMetrics,
    RequestTotals,
};
pub use packing::backlog::PackBacklog;
pub use packing::pack::PackTotals;
pub use packing::standby_copies::announce_standby;
pub use packing::standby_copies::confirm_copy;
pub use packing::standby_copies::standbys_copying_to;
pub use packing::standby_copies::standbys_known_for;
pub use packing::standby_copies::uploading_segment;
pub use packing::standby_copies::withdraw_standby;
pub use read::memory::{FixedMemory, ReadMemory};
pub use read::queue::{BODY_LOADED_OCTETS, BodyQueue, Extent, WantedBody};
pub use read::reader::BODY_FRAME_OCTETS;
pub use read::reader::BODY_READ_AHEAD_OCTETS;
pub use read::reader::BODY_WINDOW_OCTETS;
pub use read::reader::BodyReader;
pub use read::reader::concat;
pub use records::body::Owner;
pub use records::object_name::ObjectName;
pub use records::restore_state::{RestoreState, UncopiedObject};
pub use records::tables::BUCKET_MARKED;
pub use recover::{BucketRecovery, RecoverableBody};
pub use repacking::allowance::RepackHindrance;
pub use repacking::batch::{AccountBatch, Offer, Repacked};
pub use repair::{Repair, RepairSource};
pub use scrub::ScrubConfig;
pub use store::BodyStore;
pub use uncopied::UncopiedObjects;
pub use verify::{Problem, VerifyOptions, VerifyReport};
pub use write::staged::{PortableBody, StagedBody};
pub use write::writer::BodyWriter;
