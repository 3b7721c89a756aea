//! Views: the open mailboxes in memory, and the code that keeps them current.

pub(in crate::mailstore) mod cache;
pub(crate) mod load;
mod own_seen;
pub(in crate::mailstore) mod remote_commits;
pub(in crate::mailstore) mod user_view;
pub(crate) mod view;
