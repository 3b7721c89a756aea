//! One operation of the mail store in each file.

pub(in crate::mailstore) mod accounts;
pub(in crate::mailstore) mod acl;
pub(in crate::mailstore) mod append;
pub(in crate::mailstore) mod changes;
pub(in crate::mailstore) mod copies;
pub(in crate::mailstore) mod copy_move;
pub(in crate::mailstore) mod copy_resealed;
pub(in crate::mailstore) mod counted_mailboxes;
pub(in crate::mailstore) mod deleted;
pub(in crate::mailstore) mod deliver;
pub(in crate::mailstore) mod expunge;
mod hold;
pub(in crate::mailstore) mod import;
pub(in crate::mailstore) mod list_messages;
pub(in crate::mailstore) mod mailboxes;
pub(in crate::mailstore) mod metadata;
pub(in crate::mailstore) mod notifications;
pub(in crate::mailstore) mod own_seen;
pub(in crate::mailstore) mod read_message;
pub(in crate::mailstore) mod recent;
pub(in crate::mailstore) mod replace;
pub(in crate::mailstore) mod retain;
pub(in crate::mailstore) mod shared_mailboxes;
pub(in crate::mailstore) mod store_flags;
pub(in crate::mailstore) mod subscriptions;
pub(in crate::mailstore) mod vanished;
