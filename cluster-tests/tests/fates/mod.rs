//! Fills every table through the product's interfaces, runs each operation, and compares the results with the declared
//! fates (invariant I12).
//!
//! Reading order: `scenario` (the tests), `operations` and `merge` (their steps), `promises` (what each fate means),
//! `client_view` (what clients see), `exceptions`, `installation` (the servers), `observer` (how their pairs are
//! read). `cluster-tests/clients/fill_tables.py` stores the data.

mod client_view;
mod exceptions;
mod installation;
mod merge;
mod observer;
mod operations;
mod promises;
mod scenario;
