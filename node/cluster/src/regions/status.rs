//! What operators see of switches, promotions and the witness.

use std::time::{Duration, Instant};

use sterna_storage_raft::cluster::RegionName;

use crate::node::ClusterNode;

/// The changes of the primary region that this node knows of.
#[derive(Debug, Clone, Default)]
pub struct RegionStatus {
    /// The region to which a switch is under way.
    pub switching_to: Option<RegionName>,
    /// Whether this node takes part in a promotion, or is about to restart in another role.
    pub is_changing: bool,
    /// Present if a witness is configured.
    pub failover: Option<FailoverStatus>,
}

/// The state of automatic failover.
#[derive(Debug, Clone)]
pub struct FailoverStatus {
    /// Why the witness did not answer the last question.
    pub witness_problem: Option<String>,
    /// Why a standby would not take over by itself.
    pub obstacle: Option<String>,
    /// What is left of this voter's lease.
    pub lease: Option<Duration>,
}

impl ClusterNode {
    /// Returns the changes of the primary region that this node knows of.
    pub fn region_status(&self) -> RegionStatus {
        let placement = &self.placement;
        let switch = placement.saved.lock().as_ref().and_then(|regions| regions.switch.clone());
        let lease = placement.leased_until.lock().saturating_duration_since(Instant::now());
        RegionStatus {
            switching_to: switch.map(|switch| switch.to.region),
            is_changing: placement.active_promotion().is_some() || placement.is_restarting(),
            failover: placement.witness.as_ref().map(|witness| FailoverStatus {
                witness_problem: witness.problem(),
                obstacle: placement.obstacle.lock().clone(),
                lease: self.votes_anywhere().then_some(lease),
            }),
        }
    }
}
