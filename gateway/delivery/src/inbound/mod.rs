//! Decides which mail the SMTP server accepts in each of its roles: MX, LMTP and submission.

pub mod acceptor;
mod footer;
mod footer_reach;
mod group_rules;
mod judging;
pub mod local_mail;
pub mod meeting_mail;
mod message_trace;
mod milter_changes;
pub mod mx;
pub mod outgoing_filter;
pub mod probing_limit;
pub mod rate_limits;
pub mod receive;
pub mod recipients;
mod report_address;
mod routing;
pub mod sender_check;
mod sent_copy;
mod shared_counts;
pub mod submission;
mod submission_options;
pub mod system_aliases;
mod teams;
mod verdict_steps;

pub use report_address::REPORT_MEMORY_OCTETS;
