//! Test double of FoundationDB's client library: it implements the C functions that the Rust bindings call,
//! and keeps the data in memory. The double follows our understanding of FoundationDB, and has not been
//! compared with a real cluster (`docs/operate/foundationdb.md`).
//!
//! Tests load the double by its path, in place of the real library. A cluster file names its database as
//! `description:id`, and each such name is a separate database. All connections of the process share that
//! database, and it is lost when the process ends. A comment in the cluster file configures faults
//! (`control`); real clients ignore that comment. A test may change the file at any time.
//!
//! Reading order: `history` (versions, conflicts) with `atomic`, `overlay` and `view` (what a
//! transaction reads), `cluster` (commits, watches), `transaction`, `network` and `future`
//! (scheduling), `c` (the C functions). The double shares no code with the engine that it tests.

mod atomic;
mod c;
mod cluster;
mod control;
mod errors;
mod future;
mod history;
mod network;
mod options;
mod overlay;
mod transaction;
mod view;
