//! Starts the tasks of a node that has a region. They run before the stores open, and until the node stops.

use std::sync::Arc;

use super::calls::RegionHandler;
use crate::node::ClusterNode;

impl ClusterNode {
    /// Starts to follow the roles of the regions. Does nothing without a region, or with FoundationDB.
    pub(crate) fn spawn_region_tasks(self: &Arc<Self>) {
        if !self.placement.config.has_raft_region() {
            return;
        }
        self.region_calls.get_or_init(|| Box::new(RegionHandler(Arc::downgrade(self))));
        let node = self.clone();
        self.drain.spawn(async move {
            let all = Box::pin(async {
                futures::join!(
                    Box::pin(node.keep_observing()),
                    Box::pin(node.keep_checking_removal()),
                    Box::pin(node.keep_announcing()),
                    Box::pin(node.confirm_bodies_home()),
                    Box::pin(node.drive_switch()),
                    Box::pin(node.drive_promotion()),
                    Box::pin(node.renew_at_witness()),
                    Box::pin(node.renew_at_standbys()),
                    Box::pin(node.keep_naming_standbys()),
                    Box::pin(node.compare_during_switch()),
                    Box::pin(node.watch_primary()),
                    Box::pin(node.grant_missing_votes()),
                )
            });
            tokio::select! {
                _ = all => {}
                () = node.drain.started() => {}
            }
        });
    }
}
