//! Checks that the region of this node's directory still has its lease. The directory stays readable
//! without one, but `mail` gives no read version.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use sterna_node_config::MetadataEngine;
use sterna_storage_directory::LeaseCheck;
use sterna_storage_types::boxed;

use crate::node::ClusterNode;

/// Interval at which a node checks that the primary region has its lease.
const LEASE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Retry interval after a failed check of the lease.
const LEASE_CHECK_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How long a check of the lease counts: the least time from the end of a lease to a takeover.
const LEASE_CHECK_VALIDITY: Duration = Duration::from_secs(5);

#[boxed]
impl ClusterNode {
    /// Returns the check for this node's directory, or `None` if no region can take over by itself.
    pub fn lease_check(self: &Arc<Self>) -> Option<LeaseCheck> {
        if !self.may_depend_on_lease() {
            return None;
        }
        let node = Arc::downgrade(self);
        let check: LeaseCheck = Arc::new(move || {
            node.upgrade().is_some_and(|node| {
                !node.depends_on_lease() || Instant::now() < *node.placement.confirmed_until.lock()
            })
        });
        Some(check)
    }

    /// Checks the lease now, and then at intervals until the shutdown. The groups must know their peers.
    pub(crate) async fn follow_lease(self: &Arc<Self>) {
        if !self.may_depend_on_lease() {
            return;
        }
        let mut next = self.confirm_lease().await;
        // A node that cannot open its stores calls this again at each attempt, and may have cancelled the last one.
        if self.placement.follows_lease.swap(true, Ordering::Relaxed) {
            return;
        }
        let node = self.clone();
        self.drain.spawn_until_shutdown(async move {
            loop {
                tokio::time::sleep_until(next.into()).await;
                next = node.confirm_lease().await;
            }
        });
    }

    /// Checks the lease once, and returns when the next check is due.
    async fn confirm_lease(&self) -> Instant {
        let asked = Instant::now();
        if self.depends_on_lease() {
            if self.mail_database().begin().read_version().await.is_err() {
                return Instant::now() + LEASE_CHECK_RETRY_INTERVAL;
            }
            *self.placement.confirmed_until.lock() = asked + LEASE_CHECK_VALIDITY;
        }
        asked + LEASE_CHECK_INTERVAL
    }

    /// Returns whether the settings allow a witness. A frontend need not name its region.
    fn may_depend_on_lease(&self) -> bool {
        let config = &self.placement.config;
        config.has_raft_region() || (self.site.is_frontend && config.metadata.engine == MetadataEngine::Raft)
    }

    /// Returns whether the cluster has a witness, or may have one. This node itself may lack the setting.
    fn depends_on_lease(&self) -> bool {
        let placement = &self.placement;
        if !placement.config.has_raft_region() {
            return self.peers.current().primary_region.is_some();
        }
        placement.witness.is_some()
            || placement.topology().is_none_or(|it| it.abilities.values().any(|node| node.has_witness))
    }
}
