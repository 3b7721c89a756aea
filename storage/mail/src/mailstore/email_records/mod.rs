//! The stored form of the index of Emails, and what commits to mailboxes write for it. `email_index` keeps the
//! index current and reads it.

pub(in crate::mailstore) mod keys;
pub(in crate::mailstore) mod records;
pub(in crate::mailstore) mod remembered;
pub(in crate::mailstore) mod schedule;
pub(in crate::mailstore) mod tables;
