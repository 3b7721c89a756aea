//! Follows the membership of the group. Updates the list of voters to which this node sends requests, and
//! lets this node start elections once it is a member.

use std::sync::Weak;

use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use sterna_storage_types::spawn_blocking;
use tokio::sync::watch;

use crate::group::Group;
use crate::group_loop::spawn;
use crate::storage::replica_folder::ReplicaFolder;
use crate::storage::state_machine::StateMachine;
use crate::transport::NodeId;
use crate::type_config::Types;

/// Returns a receiver of the server metrics that only a change of vote, role, leader or membership wakes. It is
/// closed when openraft stops. The filter runs in the caller's loop, so a request of the leader wakes no other task.
pub(crate) fn watch_roles(raft: &Raft<Types, StateMachine>) -> watch::Receiver<RaftServerMetrics<Types>> {
    let mut metrics = raft.server_metrics();
    let (sender, roles) = watch::channel(without_contact(&metrics.borrow_watched()));
    spawn(async move {
        while metrics.changed().await.is_ok() {
            let current = without_contact(&metrics.borrow_watched());
            if *sender.borrow() != current {
                sender.send_replace(current);
            }
        }
    });
    roles
}

/// Reports the current voters to the router and the remote engine. The task ends when the group does.
///
/// Allows elections only once this folder is a member. This matters for a folder that replaces an old copy
/// (an outdated folder with the same node id). The new folder receives the group's log before it becomes a
/// member, and at some point in that log the old copy may have been the only voter. If elections were already
/// allowed, the node would elect itself as soon as it reached that point.
pub(crate) async fn watch_membership(
    group: Weak<Group>,
    mut roles: watch::Receiver<RaftServerMetrics<Types>>,
) {
    loop {
        let Some(here) = group.upgrade() else { return };
        let members = roles.borrow_and_update().membership_config.clone();
        if here.is_in(&members) && !here.is_absent() {
            here.raft.runtime_config().elect(true);
        }
        let voters: Vec<NodeId> = members.voter_ids().map(NodeId).collect();
        let count = if voters.contains(&here.config.node) { voters.len() as u64 } else { 0 };
        let count = here.is_in(&members).then_some(count);
        // A node that is not a member yet knows no voters and keeps sending requests to its seed nodes.
        if !voters.is_empty() {
            here.set_voters(voters);
        }
        let folder = ReplicaFolder::of(&here.config);
        let Ok(pass) = here.log.enter() else { return };
        drop(here);
        let saved = spawn_blocking(move || {
            let _pass = pass;
            count.map_or(Ok(()), |count| folder.set_voters(count))
        });
        if let Ok(Err(error)) = saved.await {
            tracing::debug!(%error, "cannot save whether this replica votes");
        }
        if roles.changed().await.is_err() {
            return;
        }
    }
}

/// Leaves out the time of the leader's last request, which changes with each heartbeat and each entry.
fn without_contact(metrics: &RaftServerMetrics<Types>) -> RaftServerMetrics<Types> {
    RaftServerMetrics { last_leader_contact: None, ..metrics.clone() }
}
