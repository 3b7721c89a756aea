//! Processes the queue: delivers due entries, retries failures with backoff, and sends DSNs.
//! `sterna_storage::queue` stores the entries; [`crate::outbound`] and [`crate::deliver`] do the deliveries.
//!
//! Reading order: [`schedule`] (retry times, pure), `attempt` (one delivery attempt for one entry), `remote`
//! (remote recipients), `groups` (recipients that are groups or mailing lists), `mailbox_servers` (recipients
//! of domains that relay their mail), `bounce` (the DSNs that are due), [`Worker`] (all entries, until
//! shutdown).

mod attempt;
mod bounce;
mod groups;
mod mailbox_servers;
mod remote;
mod reresolve;
pub mod schedule;
mod worker;

pub use worker::{Worker, WorkerConfig, WorkerParts};
