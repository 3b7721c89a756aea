//! The store of calendars and address books (`docs/develop/decisions.md#calendars`). It knows octets, ids and
//! times, and of formats only what `layout` needs.
//!
//! Reading order: `model` (what callers see), `records`, `compression`, `sealing` and `tables` (what is stored), `home` (an account in
//! a transaction), `layout`, `shared_lines`, `store`;
//! then what a home offers: `collections`, `objects`, `write`, `token` and `changes`,
//! `history`, `memory`, `sources`, `sharing`, `outbox`; a domain's `listing`;
//! then the operations: `purge`, `recall`, `restore`, `merge`, `consistency`.

mod changes;
mod collections;
mod compression;
pub mod consistency;
mod history;
mod home;
mod layout;
mod listing;
mod memory;
mod merge;
mod model;
mod objects;
mod outbox;
mod purge;
mod recall;
mod records;
mod restore;
mod sealing;
mod shared_lines;
mod sharing;
mod sources;
mod store;
mod tables;
#[cfg(test)]
mod tests;
mod token;
mod write;

pub use changes::{CHANGES_PER_PAGE, IdChanges, NamedChanges};
pub use collections::{COLLECTIONS_PER_ACCOUNT, PROPERTIES_OCTETS};
pub use history::{DeletedCollection, Version};
pub use home::{Home, HomeEdit};
pub use memory::{MEMORY_OCTETS, MemoryCause};
pub use merge::{MergeRules, MergedHome, NoMeetings, Rewritten, Side};
pub use model::{
    Attributes, Collection, CollectionKind, CollectionSettings, Components, ETag, Lane, Memory, NAME_OCTETS,
    OBJECT_OCTETS, Object, ObjectId, Properties, Span, UID_OCTETS,
};
pub use outbox::{PROGRESS_OCTETS, TASK_OCTETS, Task};
pub use recall::Recall;
pub use records::{ListedCard, ListingHead};
pub use restore::RestoredHome;
pub use sources::{Extent, Source};
pub use sterna_storage_mail::mailstore::{CollectionId, CollectionRights};
pub use store::{Edit, GroupwareStore, record_restore};
pub use tables::ALL as TABLES;
pub use token::SyncToken;
pub use write::OBJECTS_PER_COLLECTION;
