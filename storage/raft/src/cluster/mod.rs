//! Membership of a cluster, stored in the Raft group that all nodes share: the cluster's id and certificate
//! authority (CA), its nodes, and the tokens with which new nodes join. Signing certificates and the network
//! protocol are in higher layers.
//!
//! Reading order: [`model`] (ids, addresses, tokens), `records` (stored forms), `ca_key` (encrypts the CA
//! key), [`roster`] (changes and queries), `key_holders` (the nodes' part in key rotations), `regions` (switches,
//! promotions, standbys).

mod all_tables;
mod ca_key;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod key_holders;
pub mod model;
mod records;
mod regions;
pub mod roster;
#[cfg(test)]
mod tests;

pub use all_tables::TABLES;
pub use key_holders::{KeyHolder, key_holders};
pub use model::{ClusterId, ClusterIdentity, Fingerprint, JoinSecret, Node, NodeAddress, RegionName, Site};
pub use records::{DEPOSITED_KEY, FRONTENDS_LEASE, TokenRecord};
pub use regions::{Abilities, NamedStandbys, Regions, Succession, Switch, Topology};
pub use roster::{ClusterBootstrap, NewNode, Roster, TrustedNode};
