//! Tests against the test double in `cluster-tests/fdb-double`.
//! If `FDB_CLUSTER_FILE` is set, the tests use the real cluster that this file names, and the
//! system's client library. A process cannot load both the test double and the real library. With a real
//! cluster, tests that inject faults are therefore skipped.

mod commit_unknown;
mod conformance;
mod layout;
mod limits;
mod long_scan;
mod test_cluster;

/// For tests that inject faults, which only the test double can do.
fn needs_double() -> sterna_require::Need {
    let is_real = std::env::var_os("FDB_CLUSTER_FILE").is_some();
    sterna_require::needs::check(!is_real, "FDB_CLUSTER_FILE names a real cluster, which injects no faults")
}
