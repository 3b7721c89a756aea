//! Checkpoints are stored snapshots of mailboxes. A large mailbox is opened from its checkpoint.

pub(in crate::mailstore) mod codec;
pub(in crate::mailstore) mod writer;
