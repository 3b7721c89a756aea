//! Deferred tasks: work that a commit leaves for later, such as purging expired messages, mailboxes and
//! accounts.

mod erase;
mod erase_grants;
pub(in crate::mailstore) mod purge;
mod renumber;
pub(in crate::mailstore) mod worker;
