//! Servers on FoundationDB. Tests that need its faults or counters always use the test double. The others use the
//! cluster in `FDB_CLUSTER_FILE`, if that is set. `durability` and `imap` have further ones.

mod administration;
mod cluster;
mod interrupted_move;
mod load;
mod regions;
mod single_server;
