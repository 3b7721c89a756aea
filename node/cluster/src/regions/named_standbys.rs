//! Tracks which lists of standbys the witness may have. It lets a standby take over that names its list, so a
//! lease from the standbys needs a majority of each such list, as in Raft's joint consensus.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::Topology;
use sterna_storage_types::{Error, Result, boxed};

use crate::node::ClusterNode;
use crate::witness::protocol::{LEASE, Operation};

/// After this time no voter's question with an earlier list can take effect at the witness. It exceeds the sum of
/// `QUORUM_AGE`, `WITNESS_TIMEOUT` and `QUESTION_AGE`.
const EARLIER_LISTS_TIME: Duration = Duration::from_secs(20);

/// Returns whether `nodes` contains a majority of each list.
pub(super) fn has_majorities(lists: &[BTreeSet<u64>], nodes: &BTreeSet<u64>) -> bool {
    lists.iter().all(|list| 2 * list.intersection(nodes).count() > list.len())
}

#[boxed]
impl ClusterNode {
    /// Until a promotion is recorded, the topology still lists its nodes as standbys.
    fn is_ahead_of(&self, topology: &Topology) -> bool {
        self.placement.epoch() > topology.regions.epoch
    }

    /// Returns the list that a voter names to the witness. It was recorded before, so that all voters know of it.
    pub(super) fn list_for_witness(&self, topology: &Topology) -> BTreeSet<u64> {
        topology.named_standbys.last().filter(|_| !self.is_ahead_of(topology)).cloned().unwrap_or_default()
    }

    /// Returns the lists with which a standby may take over. None is empty.
    pub(super) fn rival_lists(&self, topology: &Topology) -> Vec<BTreeSet<u64>> {
        let lists = topology.named_standbys.iter().cloned().chain([topology.successors()]);
        lists.filter(|list| !list.is_empty() && !self.is_ahead_of(topology)).collect()
    }

    /// Records each new list of standbys, and forgets the earlier ones once the witness has it. Never returns.
    pub(super) async fn keep_naming_standbys(&self) {
        let Some(witness) = &self.placement.witness else { return };
        let mut known: Vec<BTreeSet<u64>> = Vec::new();
        let mut known_since = Instant::now();
        let mut looked = Instant::now();
        loop {
            let topology = self.next_renewal().await;
            // During a long pause the lists may have changed, and changed back.
            if known != topology.named_standbys || looked.elapsed() > LEASE {
                known.clone_from(&topology.named_standbys);
                known_since = Instant::now();
            }
            looked = Instant::now();
            let successors = topology.successors();
            let lists = if self.is_ahead_of(&topology) {
                continue;
            } else if known.last() != Some(&successors) {
                [known.clone(), vec![successors]].concat()
            } else if known.len() > 1 && known_since.elapsed() > EARLIER_LISTS_TIME {
                let operation = Operation::Lease { successors: successors.clone() };
                if !witness.ask(topology.regions.epoch, operation).await.is_some_and(|it| it.is_granted) {
                    continue;
                }
                // Meaning: a [change of the standbys](docs/operate/failover.md#add-or-remove-a-standby) is
                // complete.
                // Remedy: nothing.
                tracing::info!(standbys = ?successors, "the witness knows the standbys");
                vec![successors]
            } else {
                continue;
            };
            if let Err(error) = self.registrar.roster().set_named_standbys(&topology, lists).await {
                tracing::debug!(%error, "cannot record the standbys for the witness, trying again later");
            }
        }
    }

    /// Fails with `Invalid` if the primary region would have no lease without this node.
    pub async fn check_removal(&self, node: NodeId) -> Result<()> {
        let Some(witness) = &self.placement.witness else { return Ok(()) };
        let topology = self.registrar.roster().topology().await?;
        let others: BTreeSet<u64> = topology.current().map(|it| it.id.0).filter(|it| *it != node.0).collect();
        let mut lists = self.rival_lists(&topology);
        lists.retain(|list| list.contains(&node.0));
        if has_majorities(&lists, &others)
            || witness.ask(self.placement.epoch(), Operation::Look).await.is_some()
        {
            return Ok(());
        }
        Err(Error::Invalid(
            "the witness does not answer, and would let this standby take over: start the witness, or turn failover off"
                .into(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_needs_majority_of_each_list() {
        let lists = [BTreeSet::from([4]), BTreeSet::from([4, 5, 6])];
        assert!(has_majorities(&lists, &[4, 6].into()));
        assert!(!has_majorities(&lists, &[5, 6].into()), "node 4 may take over alone");
        assert!(!has_majorities(&lists, &[4].into()));
    }
}
