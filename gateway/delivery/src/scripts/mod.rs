//! Runs the recipients' Sieve scripts on a message before it is accepted, and carries out the scripts'
//! actions.
//!
//! Reading order: [`MailFilter`] (runs the scripts of all local recipients and changes the envelope), `chain`
//! (the scripts for one recipient, and their lookups), `compiling` (the cache of compiled scripts),
//! `follow_up` (tasks after the message is accepted:
//! automatic replies, notifications, notices of failed scripts), `own_mail` and `compose` (the messages that
//! these tasks send), `notices` (queues them), `account_language`,
//! `quota_notice` (notices of full mailboxes), `confirmation_notice`, and `return_path` (return paths of
//! forwarded mail).

mod account_language;
mod chain;
mod compiling;
mod compose;
mod confirmation_notice;
mod edited_header;
mod filter_targets;
mod follow_up;
mod mail_filter;
mod notices;
mod own_mail;
mod personal;
mod plan;
mod quota_notice;
mod rejection;
mod results;
pub mod return_path;

pub(crate) use compiling::ScriptCache;
pub use compiling::parse_within_budget;
pub(crate) use compose::AutomaticMessage;
pub use filter_targets::filter_targets;
pub use follow_up::FollowUp;
pub use mail_filter::MailFilter;
pub use notices::Notices;
pub use plan::{forwarding_refusal, may_redirect};
