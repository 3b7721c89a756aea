//! Password hashes in an SQL database, read by a configured query.
//!
//! Reading order: `config`, `postgres` and `mysql` (one connection), `directory` (pool and failover).

mod config;
mod directory;
mod mysql;
mod postgres;

pub use config::{SqlConfig, SqlKind, SqlServer};
pub(super) use directory::SqlDirectory;
