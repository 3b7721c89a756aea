//! Compares the mail store's derived data with the messages; see [`sterna_storage_kv::consistency`].
//!
//! Where two records disagree, the one wins that shows a step which is never undone: an expunge, or the deletion of a
//! mailbox or an account. Otherwise mail is kept, numbers rise, and rights end.
//!
//! Reading order: `references`, `account`, `mailboxes`, `contents`, `logged`, `counters`, `sharing`, `indexes`.

mod account;
mod contents;
mod counters;
mod indexes;
mod logged;
mod mailboxes;
mod references;
mod sharing;

pub(crate) use account::{account_prefixes, inspect_account, inspect_domain_usages};
pub(crate) use indexes::inspect_indexes;
pub(crate) use references::{follow_reference, require_references};

pub use account::InspectedAccount;
