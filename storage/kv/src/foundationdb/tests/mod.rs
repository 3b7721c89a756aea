//! Tests against the test double in `cluster-tests/fdb-double`, which reads the faults to inject from the
//! cluster file. If `FDB_CLUSTER_FILE` is set, the tests use the real cluster that this file names, and the
//! system's client library. A process cannot load both the test double and the real library. With a real
//! cluster, tests that inject faults therefore do nothing.

mod commit_unknown;
mod conformance;
mod limits;
