//! Engine on FoundationDB, for clusters with an external database. Versions, versionstamps, conflicts and
//! limits are FoundationDB's own. This module translates our commits into FoundationDB transactions.
//!
//! Reading order: `config`, `key_prefix` (prefix of a cluster's keys), `errors` (timeouts and error mapping),
//! `stripes`, `layout` and `merged_range` (where keys are), `shared_watch` (one native watch per key and node),
//! `long_scan` (for backups), `versions` (a wrong client library), `engine` (the engine).
//!
//! Everything except the configuration needs the Cargo feature `foundationdb`, which is on by default.
//!
//! - **Client library:** loaded by `sterna-fdb-client` when the engine is opened; its network thread runs
//!   until [`stop_client`]. The library is not loaded if another engine is configured.
//! - **Read versions:** the client library batches read version requests, so that one request serves all
//!   callers on a node.
//! - **Reads** are FoundationDB snapshot reads at the read version of our `Transaction`. They add no conflict
//!   ranges in FoundationDB: `Transaction` tracks those itself and submits them with the commit.
//! - **Unknown results:** FoundationDB's automatic idempotency is experimental and not used. Operation ids
//!   ([`crate::Database::run_once`]) are used instead.
//! - **Timeouts:** by itself, the client library retries until the cluster responds. This module therefore
//!   aborts a call after `FOUNDATIONDB_READ_TIMEOUT` or
//!   `FOUNDATIONDB_COMMIT_TIMEOUT`.

mod config;
#[cfg(feature = "foundationdb")]
mod engine;
#[cfg(feature = "foundationdb")]
mod errors;
#[cfg(feature = "foundationdb")]
mod key_prefix;
#[cfg(feature = "foundationdb")]
mod layout;
#[cfg(feature = "foundationdb")]
mod long_scan;
#[cfg(feature = "foundationdb")]
mod merged_range;
#[cfg(feature = "foundationdb")]
mod shared_watch;
#[cfg(any(test, feature = "foundationdb", feature = "testing"))]
#[cfg_attr(not(feature = "foundationdb"), expect(dead_code, reason = "only the check of tables uses it"))]
pub(crate) mod stripes;
#[cfg(feature = "foundationdb")]
mod versions;

pub use config::FoundationDbConfig;
#[cfg(feature = "foundationdb")]
pub use engine::FoundationDbEngine;
/// Stops the client library's thread. Call it last, just before the process exits.
#[cfg(feature = "foundationdb")]
pub use sterna_fdb_client::stop as stop_client;

#[cfg(all(test, feature = "foundationdb"))]
mod tests;
