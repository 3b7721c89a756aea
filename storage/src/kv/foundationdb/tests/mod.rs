//! Tests against the test double in `cluster-tests/fdb-double`, which reads the faults to inject from the
//! cluster file. If `FDB_CLUSTER_FILE` is set, the tests use that cluster and the system's client library
//! instead. A process can load only one of the two libraries, so tests that need faults do nothing on a real
//! cluster.

mod cluster;
mod commit_unknown;
mod conformance;
mod limits;
mod migration;
