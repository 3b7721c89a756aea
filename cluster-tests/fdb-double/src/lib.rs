//! Test double of FoundationDB's client library: it implements the C functions that the Rust bindings call, and
//! sends their requests to the server in `cluster-tests/fdb-server`. Tests load it in place of the real library.
//!
//! What Sterna does not use fails with `unsupported_operation`: reading a transaction's own writes, key selectors
//! with an offset, and the library's retry loop.
//!
//! Reading order: `network` and `future` (scheduling), `database` (the connection), `transaction`, `c` (the C
//! functions).

mod c;
mod database;
mod future;
mod network;
mod transaction;
