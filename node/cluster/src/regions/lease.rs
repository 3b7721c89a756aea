//! Keeps the primary region's lease. Each voter renews its own, so that a new leader has one. It needs the
//! witness, or a majority of the standbys (see `named_standbys`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use sterna_storage_raft::Lease;
use sterna_storage_raft::cluster::Topology;

use super::calls::Call;
use super::named_standbys::has_majorities;
use crate::groups::MAIL_GROUP;
use crate::node::ClusterNode;
use crate::witness::protocol::{LEASE, Operation};

/// Pause between two renewals at one grantor.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// A voter renews only while it has read from a quorum within this time. A region without one cannot serve, and
/// must not keep the standby from taking over.
const QUORUM_AGE: Duration = Duration::from_secs(5);

impl ClusterNode {
    /// Renews the lease at the witness, and never returns.
    pub(super) async fn renew_at_witness(&self) {
        let Some(witness) = &self.placement.witness else { return };
        loop {
            let topology = self.next_renewal().await;
            let successors = self.list_for_witness(&topology);
            let asked = Instant::now();
            let epoch = self.placement.epoch();
            let Some(standing) = witness.ask(epoch, Operation::Lease { successors }).await else { continue };
            if standing.is_granted {
                self.extend_lease(asked);
            }
            let taker = standing.successor.filter(|_| standing.epoch > epoch);
            self.set_obstacle(
                taker.map(|node| format!("the witness has given the primary role to node {node}")),
            );
        }
    }

    /// Renews the lease at the standbys, and never returns.
    pub(super) async fn renew_at_standbys(&self) {
        loop {
            let topology = self.next_renewal().await;
            let lists = self.rival_lists(&topology);
            let grantors: BTreeSet<u64> = lists.iter().flatten().copied().collect();
            let asked = Instant::now();
            let call = Call::Lease { epoch: self.placement.epoch() };
            let mut answers: FuturesUnordered<_> =
                grantors.into_iter().map(|node| self.ask_node(node, call)).collect();
            let mut granted = BTreeSet::new();
            while let Some(answer) = answers.next().await {
                granted.extend(answer.filter(|(_, report)| report.is_granted).map(|(node, _)| node));
                if has_majorities(&lists, &granted) {
                    self.extend_lease(asked);
                }
            }
        }
    }

    /// Waits until a renewal is due, and returns the topology.
    pub(super) async fn next_renewal(&self) -> Arc<Topology> {
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            let observation = self.placement.observed.borrow().clone();
            if let Some(observation) = observation.filter(|it| it.at.elapsed() < QUORUM_AGE)
                && self.votes_anywhere()
            {
                return observation.topology;
            }
        }
    }

    fn extend_lease(&self, asked: Instant) {
        let mut until = self.placement.leased_until.lock();
        *until = (asked + LEASE).max(*until);
        drop(until);
        self.apply_lease();
    }

    /// Passes the lease on to the groups. The topology stays readable without one, since renewals need it.
    pub(super) fn apply_lease(&self) {
        let placement = &self.placement;
        let mut until = placement.leased_until.lock();
        let observation = placement.observed.borrow().clone();
        // No node can take over within a lease of the moment at which there was no standby.
        let unrivalled =
            observation.filter(|it| self.rival_lists(&it.topology).is_empty()).map(|it| it.at + LEASE);
        *until = unrivalled.map_or(*until, |end| end.max(*until));
        // Without the setting there is no takeover, or an operator has decided to go on without a lease.
        let is_needed = placement.witness.is_some();
        for group in self.groups() {
            let covers_reads = group.name() == MAIL_GROUP;
            group.set_lease(is_needed.then_some(Lease { until: *until, covers_reads }));
        }
    }

    /// Returns whether this node has just read from a quorum.
    pub(super) fn has_quorum(&self) -> bool {
        self.placement.observed.borrow().as_ref().is_some_and(|it| it.at.elapsed() < QUORUM_AGE)
    }

    /// Returns whether this node is a voter that needs a lease, and has none.
    pub(crate) fn lacks_lease(&self) -> bool {
        let placement = &self.placement;
        placement.witness.is_some()
            && self.has_quorum()
            && self.votes_anywhere()
            && *placement.leased_until.lock() < Instant::now()
    }

    /// Records and logs why failover does not work.
    pub(super) fn set_obstacle(&self, obstacle: Option<String>) {
        let before = std::mem::replace(&mut *self.placement.obstacle.lock(), obstacle.clone());
        if let (None, Some(reason)) = (before, obstacle) {
            // Meaning: `reason` says why.
            // Remedy: see [the reasons](docs/operate/failover.md#when-failover-is-not-possible).
            tracing::warn!(reason, "automatic failover is not possible");
        }
    }
}
