//! Extends the reply to a directory change with the number of nodes that have applied the change.

use std::time::Instant;

use axum::Json;
use serde::Serialize;
use sterna_node_api::{PendingNodeView, PropagationView, WithPropagation};
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::propagation::{PROPAGATION_TIMEOUT, Propagation};

use crate::http::state::ApiState;

impl ApiState {
    /// Returns the changed object, and which nodes have applied the change. In a cluster this waits
    /// for the nodes, up to a timeout.
    pub(in crate::http) async fn changed<T: Serialize>(&self, what: T) -> Json<WithPropagation<T>> {
        Json(WithPropagation { what, in_force: self.in_force().await })
    }

    /// Returns which nodes have applied the latest directory change, or `None` if this server is not part of
    /// a cluster.
    pub(in crate::http) async fn in_force(&self) -> Option<PropagationView> {
        let membership = self.cluster.as_ref()?;
        let begun = Instant::now();
        let standing = self.standing(membership, begun).await;
        let not_yet =
            standing.pending.into_iter().map(|(node, reason)| PendingNodeView { node: node.0, reason });
        let not_yet: Vec<_> = not_yet.collect();
        Some(PropagationView {
            on_nodes: standing.nodes - not_yet.len(),
            of_nodes: standing.nodes,
            milliseconds: begun.elapsed().as_secs_f64() * 1_000.0,
            not_yet,
        })
    }

    async fn standing(&self, membership: &ClusterNode, begun: Instant) -> Propagation {
        let latest = tokio::time::timeout(PROPAGATION_TIMEOUT, self.directory.latest_version()).await;
        match latest {
            Ok(Ok(version)) => {
                let left = PROPAGATION_TIMEOUT.saturating_sub(begun.elapsed());
                membership.wait_applied(version, left).await
            }
            _ => Propagation::unknown(&membership.peers().current(), "no quorum in the config group"),
        }
    }
}
