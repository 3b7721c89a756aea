//! Gives a vote to the standbys that a promotion has left out, once they are back.

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_storage_raft::{NodeId, Role};

use crate::node::ClusterNode;

/// Interval at which the leader looks for such nodes.
const VOTES_INTERVAL: Duration = Duration::from_secs(5);

impl ClusterNode {
    /// Never returns, unless `cluster.voters` is set: the task of that setting does this too.
    pub(super) async fn grant_missing_votes(&self) {
        let mut before = BTreeSet::new();
        if !self.voters.is_empty() {
            return;
        }
        loop {
            tokio::time::sleep(VOTES_INTERVAL).await;
            let mut missing = BTreeSet::new();
            for group in self.groups().iter().filter(|group| group.status().role == Role::Leader) {
                let members = group.status().members;
                let votes = |node: &NodeId| members.iter().any(|it| it.node == *node && it.is_voter);
                for node in self.chosen_voters().into_iter().filter(|node| !votes(node)) {
                    // A node that an operator is removing lacks its vote for a moment too.
                    if before.contains(&node)
                        && let Err(error) = group.add_voter(node).await
                    {
                        tracing::info!(group = group.name(), %node, %error, "cannot change members yet");
                    }
                    missing.insert(node);
                }
            }
            before = missing;
        }
    }

    /// Returns the nodes at the addresses that the latest switch or promotion has chosen.
    fn chosen_voters(&self) -> Vec<NodeId> {
        let topology = self.placement.topology().filter(|topology| topology.regions.switch.is_none());
        let Some(topology) = topology else { return Vec::new() };
        let here = topology.current().filter(|node| node.site.region == topology.primary);
        here.filter(|node| topology.regions.voters.contains(&node.address)).map(|node| node.id).collect()
    }
}
