//! If `cluster.voters` is set, the nodes create their cluster, or join it, without a command from the
//! operator.
//!
//! Reading order: `secret` (proofs of the shared secret), `protocol` (what nodes ask each other), `client`
//! and `server`, `decision` (what a node without a cluster does next), `founding` (creates the cluster),
//! `start` (runs these steps until the node has a cluster), `voters` (adjusts the voters of an existing
//! cluster).

pub(in crate::cluster) mod client;
pub(in crate::cluster) mod decision;
pub(in crate::cluster) mod founding;
pub(in crate::cluster) mod protocol;
pub(in crate::cluster) mod removed_state;
pub(in crate::cluster) mod secret;
pub(in crate::cluster) mod server;
pub(crate) mod start;
pub(in crate::cluster) mod voters;
