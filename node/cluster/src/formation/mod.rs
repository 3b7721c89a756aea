//! If `cluster.voters` is set, the nodes create their cluster, or join it, without a command from the
//! operator.
//!
//! Reading order: `secret` (proofs of the shared secret), `protocol` (what nodes ask each other), `client`
//! and `server`, `decision` (what a node without a cluster does next), `founding` (creates the cluster),
//! `start` (runs these steps until the node has a cluster), `voters` (adjusts the voters of an existing
//! cluster).

pub(crate) mod client;
pub(crate) mod decision;
pub(crate) mod founding;
pub(crate) mod protocol;
pub(crate) mod removed_state;
pub(crate) mod secret;
pub(crate) mod server;
pub mod start;
pub(crate) mod voters;
