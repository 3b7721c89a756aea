//! A standby keeps a copy of all message bodies in a bucket or folder in its own region. With this copy, the
//! standby can take over without the primary region's bucket (`docs/develop/decisions.md#standby`).
//!
//! Reading order: `copy_queue` (the objects to copy, as found in the node's replica of the metadata),
//! `outstanding` (keeps them across a restart), `other_standbys` (which objects in the bucket need no check),
//! `lost` (objects that the primary region lacks too),
//! `body_copy` (copies objects and deletes copies) with `scrub`, `hand_overs` (confirms held mail to the backup nodes) with
//! `hand_over_tables` and `derived` (further bodies of such mail), `held_mail` (what those nodes store),
//! `missing` (messages that would lack their bodies if the
//! standby were promoted now), `rehearsal` (dry run of a promotion), `takeover` (switches the body store to
//! the standby's copy). After a promotion: `former` (the stores of the former primary region), `twins` (messages
//! that both regions have), `merge` and `merge_accounts` (add the mail that only that region has accepted),
//! `merge_new_accounts` (the settings of accounts that it has created), `refill` (fetches the objects that the standby had not copied).

mod body_copy;
mod copy_queue;
mod derived;
mod former;
pub(crate) mod hand_over_tables;
mod hand_overs;
pub(crate) mod held_mail;
mod journal_reader;
mod leftovers;
mod lost;
mod merge;
mod merge_accounts;
mod merge_groupware;
mod merge_new_accounts;
mod missing;
mod other_standbys;
pub(crate) mod outstanding;
mod refill;
mod rehearsal;
mod scrub;
mod takeover;
#[cfg(test)]
mod tests;
mod twins;

pub use body_copy::{BodyCopy, BodyCopyConfig, BodyCopyStatus};
pub use derived::{BodyText, DerivedBody, delete_expired_derivations, record_derived};
pub use former::FormerPrimary;
pub use hand_over_tables::Derivation;
pub use hand_overs::{Confirmer, Protection, Receipt, Standbys, register};
pub use held_mail::{HELD_COPIES, HeldCopy, KEPT_MESSAGES, Kept, Original};
pub use merge::{AccountMerge, MergedMailbox};
pub use merge_accounts::MergedAccounts;
pub use merge_groupware::merge_groupware;
pub use merge_new_accounts::{LeftOfNewAccounts, NewAccountsMerge};
pub use missing::{MissingBodies, missing_bodies};
pub use other_standbys::OBJECT_CALL;
pub use refill::{Refill, refill};
pub use rehearsal::{Rehearsal, RehearsedData, rehearse};
pub use takeover::{copy_owner, take_over};
