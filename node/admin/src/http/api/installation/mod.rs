//! The whole installation: cluster, regions, backups, checks and statistics.

pub(crate) mod applied;
pub(crate) mod backups;
pub(crate) mod bodies;
mod check_notices;
pub(crate) mod check_results;
pub(crate) mod checks;
pub(crate) mod cluster;
pub(crate) mod cluster_key;
pub(crate) mod configuration;
pub(crate) mod damage;
pub(crate) mod lookup;
pub(crate) mod metadata;
pub(crate) mod moving;
pub(crate) mod propagation;
pub(crate) mod region;
pub(crate) mod region_merge;
pub(crate) mod repack;
pub(crate) mod statistics;
