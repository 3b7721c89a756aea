//! Clusters of three nodes and more.

mod certificates;
pub(crate) mod configuration;
mod costs;
mod failover;
mod formation;

mod growth;
mod key_rotation;
mod maildrop_lock;
mod membership;
mod recovery;
mod replica;
mod support;
mod views;
