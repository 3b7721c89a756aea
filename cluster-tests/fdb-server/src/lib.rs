//! The server of FoundationDB's test double. It runs in the process of a test, and keeps its data in memory. Any
//! number of Sterna's servers reach it through the client library in `cluster-tests/fdb-double`.
//!
//! Reading order: [`protocol`], `history` (versions, conflicts) with `atomic`, `control` (faults), `counters`,
//! `store` (answers requests), `server` (sockets), `test_database`. No code is shared with the engine.

mod atomic;
mod control;
mod counters;
pub mod errors;
mod history;
pub mod protocol;
mod server;
mod store;
mod test_database;

pub use counters::Counters;
pub use server::Server;
pub use test_database::TestDatabase;
