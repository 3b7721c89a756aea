//! Changes accounts, aliases and groups: for administrators, by a plan, and to follow outside sources.
//!
//! Reading order:
//! - `account_mail` (what a change of an account means for its mail), [`administration`] (the rules for administrators)
//! - [`model`] (a state of the directory) and [`plan`] (the steps between two states), which `sterna apply` uses too
//! - [`applied`] (which fields `sterna apply` changes)
//! - `source` (what a source wants), `problem`, `reserved` (addresses that no entry gets), `present` (reads what the
//!   directory has), `matching` (finds the account and address of each entry), `senders` (which senders a group accepts),
//!   `changes` (what is to be written), `suspensions` (the part of a plan that does not wait), `execute` (writes it)
//! - `ldap_members` (resolves DNs), `exchange` (the attributes of Exchange), `ldap` (turns an LDAP directory into
//!   entries), `status`, `service` (runs on a schedule and on command)

mod account_mail;
pub mod administration;
pub mod applied;
mod changes;
mod details;
mod exchange;
mod execute;
mod ldap;
mod ldap_members;
mod matching;
pub mod model;
pub mod plan;
mod present;
mod problem;
mod reserved;
mod senders;
mod service;
mod source;
mod status;
mod suspensions;
#[cfg(test)]
mod tests;

pub use changes::Plan;
pub use details::SOURCE_DETAILS;
pub use execute::{AuditLog, Outcome, Provisioner};
pub use problem::{Problem, ProblemKind};
pub use service::{SyncService, describe_metrics, ldap_sources};
pub use source::{Entry, Guard, ListedSender, SenderRules, SyncSource, Wanted};
pub use status::{finished_run, waiting_plan};
