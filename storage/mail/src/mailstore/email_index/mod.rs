//! The index of an account's Emails and Threads (`docs/develop/decisions.md#email-index`). An Email is a message
//! with all its copies in the account.
//!
//! No commit to a mailbox writes the index. The index follows the change logs of the mailboxes: a reader first
//! applies the changes that are missing, and a background worker keeps their number small.
//!
//! Other users than the owner read a second index, whose Threads do not depend on mail that is hidden from them.
//!
//! In reading order: the module `email_records`; `log`; `survey` (what is missing), `current` (whether anything
//! is), `edit` (changes of Emails), `derive` (their effect on lists, Threads and counts), `step` (one transaction),
//! `worker`; `view` (what a user sees), `reader`, `attention` (muted conversations and notifications).

pub(in crate::mailstore) mod attention;
mod current;
mod derive;
mod edit;
mod log;
pub(in crate::mailstore) mod reader;
mod step;
mod survey;
pub(in crate::mailstore) mod view;
mod worker;
