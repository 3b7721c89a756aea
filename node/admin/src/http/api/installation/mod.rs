//! The whole installation: cluster, regions, backups, checks and statistics.

pub(in crate::http) mod applied;
pub(in crate::http) mod backups;
pub(in crate::http) mod bodies;
pub(crate) mod check_results;
pub(in crate::http) mod checks;
pub(crate) mod cluster;
pub(crate) mod cluster_key;
pub(in crate::http) mod configuration;
pub(in crate::http) mod damage;
pub(in crate::http) mod lookup;
pub(in crate::http) mod moving;
pub(in crate::http) mod propagation;
pub(in crate::http) mod region;
pub(in crate::http) mod region_merge;
pub(in crate::http) mod repack;
pub(in crate::http) mod statistics;
