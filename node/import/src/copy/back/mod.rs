//! Brings to an IMAP server what has arrived or changed in the account since it followed that server
//! (`docs/develop/decisions.md#domain-moves`).
//!
//! Reading order: `round` (what the phases share), then the phases `folders`, `messages` and `deletions` with
//! `handed_over`, and `run`.

mod deletions;
mod folders;
mod handed_over;
mod messages;
mod round;
mod run;

pub use run::SwitchBack;
