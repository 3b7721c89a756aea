//! The witness: a small server at a third place that leases the primary role, and lets one standby take over
//! once the lease has run out (`docs/develop/decisions.md#failover`). It stores no mail, and is no node of the cluster.
//!
//! Reading order: `protocol`, `ledger` (its decisions), `state_file`, `server`, `client`.

pub(crate) mod client;
mod ledger;
pub(crate) mod protocol;
mod server;
mod state_file;

pub use server::Witness;
