//! Code shared by the commands that change a mailbox.

pub(crate) mod bulk_insert;
pub(in crate::mailstore) mod commit;
pub(in crate::mailstore) mod expunged;
pub(crate) mod mailbox_edit;
pub(in crate::mailstore) mod message_batch;
pub(in crate::mailstore) mod message_cursor;
pub(in crate::mailstore) mod own_seen_edit;
pub(in crate::mailstore) mod own_seen_transfer;
