//! Creates the Raft groups for a move from FoundationDB.

use sterna_storage_raft::{Group, Role};
use sterna_storage_types::boxed;

use crate::groups::{bootstrap_group, is_available};
use crate::node::ClusterNode;
use crate::readiness::STORES_CHECK_INTERVAL;

#[boxed]
impl ClusterNode {
    /// Returns when this node has its place in the groups that the metadata will move to, and they have all their
    /// voters. Only then may the node count as prepared.
    pub async fn prepare_groups(&self) {
        while !self.uses_raft() {
            match self.enter_groups().await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => {
                    tracing::info!("the Raft groups for the move are not ready, retrying: {error:#}")
                }
            }
            tokio::time::sleep(STORES_CHECK_INTERVAL).await;
        }
    }

    async fn enter_groups(&self) -> anyhow::Result<bool> {
        let Some(moving) = &self.engines.moving else { return Ok(true) };
        let groups = self.groups();
        if self.is_backup() {
            self.replicate_directory().await?;
        }
        // Once the move has begun, a first voter with an empty disk must not create a second group.
        if self.voters.first() == Some(self.address()) {
            for group in &groups {
                if group.status().role == Role::New
                    && moving.record().await?.is_none()
                    && !is_available(group).await
                {
                    bootstrap_group(group, self.identity.node).await?;
                }
            }
        }
        let voters = |group: &Group| group.status().members.iter().filter(|member| member.is_voter).count();
        Ok(!self.voters.contains(self.address())
            || groups.iter().all(|group| voters(group) >= self.voters.len()))
    }
}
