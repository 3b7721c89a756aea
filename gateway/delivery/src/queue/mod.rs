//! Processes the queue: delivers due entries, retries failures with backoff, and sends DSNs.
//! `sterna_storage_mail::queue` stores the entries; [`crate::outbound`] and [`crate::deliver`] do the
//! deliveries.
//!
//! Reading order: [`schedule`] (retry times, pure), `slots` (how many entries run at once), `attempt` (one
//! delivery attempt for one entry), `release` (mail that its sender has scheduled) with `downtime` and `ended_forwards`,
//! `later_scripts` (scripts that have not run yet), `reresolve` (where each recipient goes), `groups`
//! (recipients that are groups or mailing lists) with `group_access` (rights), `members` and `served` (one
//! copy for each member), `archive_copies` (for members and redirects), `quotas`, `daily_limits`,
//! `remote` (remote recipients) with `own_author` and `destinations` (mail that waits for another server),
//! `mailbox_servers` (recipients of domains that relay
//! their mail) with `switched_accounts`, `renamed_accounts` and `returned_mail`,
//! `turns` (entries that leave the queue of a destination), `removals` (completed entries),
//! `bounce` (the DSNs that are due), `suspects` (entries that were active in a crash),
//! [`Worker`] (all entries, until shutdown).

mod archive_copies;
mod attempt;
mod bounce;
mod daily_limits;
mod destinations;
mod downtime;
mod ended_forwards;
mod group_access;
mod groups;
mod later_scripts;
mod mailbox_servers;
mod members;
mod own_author;
mod quotas;
mod release;
mod remote;
mod removals;
mod renamed_accounts;
mod reresolve;
mod returned_mail;
pub mod schedule;
mod served;
mod slots;
mod suspects;
mod switched_accounts;
mod turns;
mod worker;

pub use worker::{Worker, WorkerConfig, WorkerParts};
