//! Stored forms: messages, mailboxes, keywords, counters, change log.

pub(in crate::mailstore) mod at_loss;
pub(in crate::mailstore) mod change_log;
pub(in crate::mailstore) mod counters;
pub(in crate::mailstore) mod deferred_task;
pub(super) mod flag_ranges;
pub(in crate::mailstore) mod followed;
pub(in crate::mailstore) mod hold;
pub(in crate::mailstore) mod import;
pub(in crate::mailstore) mod invitation;
pub(crate) mod keywords;
pub(crate) mod loss_epoch;
pub(in crate::mailstore) mod mailbox;
pub(in crate::mailstore) mod message;
pub(in crate::mailstore) mod metadata;
pub(in crate::mailstore) mod own_seen;
pub(in crate::mailstore) mod snooze;
