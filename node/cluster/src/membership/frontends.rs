//! Removes frontends that have disappeared without leaving the cluster, and later deletes their records. This
//! runs on the leader of the Raft group `config`, or under a lease with FoundationDB.

use std::collections::BTreeMap;
use std::time::Duration;

use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{Node, Roster};
use sterna_storage_types::{Result, Timestamp};
use tokio::time::Instant;

/// How long a frontend may fail to answer before it is removed from the cluster. If the frontend is still
/// running, it joins again.
pub(crate) const FRONTEND_SILENCE: Duration = Duration::from_secs(2 * 60);

/// Tracks how long each node has been unreachable, in order to remove unreachable frontends.
pub(crate) struct SilentFrontends {
    roster: Roster,
    since: BTreeMap<NodeId, Instant>,
}

impl SilentFrontends {
    pub(crate) fn new(roster: Roster) -> Self {
        Self { roster, since: BTreeMap::new() }
    }

    /// Forgets which frontends were unreachable. Called when another node is the leader.
    pub(crate) fn clear(&mut self) {
        self.since.clear();
    }

    /// Returns whether the cluster has any frontends. Also deletes the records of frontends that have left,
    /// once their certificates have expired.
    pub(crate) async fn exist(&self) -> Result<bool> {
        let nodes = self.roster.nodes().await?;
        let (left, present) =
            nodes.iter().filter(is_frontend).partition::<Vec<_>, _>(|node| node.removed.is_some());
        let now = Timestamp::now();
        if left.iter().any(|node| node.certified_until < now) {
            let frontends = self.roster.forget_frontends(now).await?;
            tracing::debug!(frontends, "deleted the records of frontends that left the cluster");
        }
        Ok(!present.is_empty())
    }

    /// Records that the nodes in `silent` are unreachable now, and removes the frontends that have been
    /// unreachable for too long.
    pub(crate) async fn observe(&mut self, silent: &[NodeId]) -> Result<()> {
        for node in self.overdue(silent, Instant::now()) {
            let nodes = self.roster.nodes().await?;
            if nodes.iter().filter(is_frontend).any(|known| known.id == node && known.removed.is_none()) {
                self.roster.remove(node, Timestamp::now()).await?;
                // Meaning: [frontends](docs/operate/cluster.md#frontends) come and go.
                // Remedy: nothing.
                tracing::info!(%node, "frontend removed from the cluster: it does not answer");
            }
            self.since.remove(&node);
        }
        Ok(())
    }

    fn overdue(&mut self, silent: &[NodeId], now: Instant) -> Vec<NodeId> {
        self.since.retain(|node, _| silent.contains(node));
        for node in silent {
            self.since.entry(*node).or_insert(now);
        }
        let overdue = self.since.iter().filter(|(_, since)| now.duration_since(**since) >= FRONTEND_SILENCE);
        overdue.map(|(node, _)| *node).collect()
    }
}

fn is_frontend(node: &&Node) -> bool {
    node.site.is_frontend
}
