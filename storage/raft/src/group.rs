//! A member's side of a replicated group. `open.rs` starts it; [`Group::close`] shuts it down gracefully.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use sterna_storage_kv::engine::CallHandler;
use sterna_storage_kv::lsm::workers::spawn;
use sterna_storage_types::boxed;
use tokio::runtime::Handle;
use tokio::task::JoinHandle as Task;

use super::config::GroupConfig;
use super::group_loop::{LoopTask, TaskError};
use super::held_scans::HeldScans;
use super::remote::RemoteEngine;
use super::rpc::coalescer::Coalescer;
use super::rpc::commit_notices::AwaitedCommits;
use super::rpc::router::Router;
use super::rpc::vote_guard::VoteGuard;
use super::storage::identity::{ReplicaIdentity, has_replaced};
use super::storage::log_store::LogStore;
use super::storage::open_folder::OpenFolder;
use super::storage::state_machine::{ReplicaState, StateMachine};
use super::type_config::{StoredMembers, Types};
use crate::storage::snapshot_receiver::SnapshotReceiver;
use crate::transport::NodeId;

/// How long a closing group waits for commits that have no majority. Afterwards those commits end with
/// `CommitUnknown`.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The time for which a member may act as the leader.
#[derive(Debug, Clone, Copy)]
pub struct Lease {
    /// When it runs out.
    pub until: Instant,
    /// Whether reads stop then too, and not only commits.
    pub covers_reads: bool,
}

/// A group on this node, which is a voter, a learner or not a member yet. Implements
/// [`sterna_storage_kv::Engine`].
pub struct Group {
    /// Reference for background tasks, which must not keep the group alive.
    pub(super) this: Weak<Self>,
    pub(super) config: GroupConfig,
    pub(super) identity: ReplicaIdentity,
    pub(super) raft: Raft<Types, StateMachine>,
    pub(super) state: Arc<ReplicaState>,
    pub(super) log: LogStore,
    pub(super) route: Arc<Router>,
    /// Sends requests to the other voters while this member cannot serve.
    pub(super) remote: Arc<RemoteEngine>,
    pub(super) reads: Arc<Coalescer<u64>>,
    /// Set once the node has opened its stores.
    pub(super) call_handler: Mutex<Option<Arc<dyn CallHandler>>>,
    pub(super) scans: Arc<HeldScans>,
    /// The voter that this leader asks to confirm reads, and when it was chosen.
    pub(super) partner: Mutex<Option<(NodeId, Instant)>>,
    pub(super) awaited: Arc<AwaitedCommits>,
    pub(super) vote_guard: Arc<VoteGuard>,
    pub(super) reception: SnapshotReceiver,
    /// Set if the group has registered this node's id with the incarnation of a different folder.
    pub(super) is_superseded: AtomicBool,
    /// Set while this member takes no part in the group, because it withdraws.
    pub(super) is_absent: AtomicBool,
    /// Set once that is final.
    pub(super) has_withdrawn: AtomicBool,
    /// When the disk stopped confirming the log's pending entries; `None` while the disk works.
    pub(super) disk_silent_since: Mutex<Option<Instant>>,
    /// Set if this member lags. Until this time, reads go to other voters.
    pub(super) redirect_until: Mutex<Option<Instant>>,
    /// When a leader's last request arrived; at first, when the group was opened.
    pub(super) leader_heard: tokio::sync::watch::Sender<tokio::time::Instant>,
    /// When this node last got a read version.
    pub(super) confirmed_at: Mutex<Option<tokio::time::Instant>>,
    pub(super) lease: Mutex<Option<Lease>>,
    pub(super) is_closed: AtomicBool,
    /// Held during a membership change.
    pub(super) membership_lock: Arc<tokio::sync::Mutex<()>>,
    /// Held while closing.
    pub(super) closing: tokio::sync::Mutex<()>,
    pub(super) pipeline: Mutex<Option<LoopTask<()>>>,
    pub(super) tasks: Mutex<Vec<Task<()>>>,
    pub(super) runtime: Handle,
    /// The open folder; `None` once it is closed.
    pub(super) ending: Mutex<Option<OpenFolder>>,
}

#[boxed]
impl Group {
    /// Returns the group's name.
    pub fn name(&self) -> &str {
        &self.config.name
    }

    /// Returns the group's settings on this node.
    pub fn config(&self) -> &GroupConfig {
        &self.config
    }

    /// Returns the leader that this node knows.
    pub fn current_leader(&self) -> Option<NodeId> {
        self.raft.metrics().borrow_watched().current_leader.map(NodeId)
    }

    /// Sets the nodes through which a node that is not a member yet finds the group. Once the node is a
    /// member, it takes the list of voters from the group's membership.
    pub fn set_seed_nodes(&self, nodes: Vec<NodeId>) {
        if self.raft.metrics().borrow_watched().membership_config.voter_ids().next().is_none() {
            self.set_voters(nodes);
        }
    }

    pub(super) fn set_voters(&self, voters: Vec<NodeId>) {
        let others = voters.iter().copied().filter(|voter| *voter != self.config.node).collect();
        self.remote.set_voters(others);
        self.route.set_voters(voters);
    }

    /// Returns whether reads are served here. An outvoted member leaves them to the other voters, if there are any.
    pub fn is_serving(&self) -> bool {
        self.takes_part() && !(self.health().is_outvoted() && self.remote.knows_voters())
    }

    /// Returns whether this folder belongs to a member of the group, and nothing has failed.
    pub fn takes_part(&self) -> bool {
        let is_running = self.raft.metrics().borrow_watched().running_state.is_ok();
        let is_excluded =
            self.is_superseded.load(Ordering::Acquire) || self.is_absent.load(Ordering::Acquire);
        self.is_member() && is_running && !is_excluded
    }

    /// Returns the incarnation of this folder.
    pub fn incarnation(&self) -> u64 {
        self.identity.incarnation
    }

    /// Returns whether the group still has to add the folder that `node` and `incarnation` identify. That is
    /// the case if the folder has replaced an old copy (an outdated folder of that node), and the group still
    /// records the old copy.
    pub fn awaits(&self, node: NodeId, incarnation: u64) -> bool {
        self.roster().known.get(&node.0).is_some_and(|known| has_replaced(*known, incarnation))
    }

    /// Returns whether this folder is a member. A folder that replaces an old copy is not a member until the
    /// group has added it in place of the old copy.
    pub fn is_member(&self) -> bool {
        self.is_in(&self.raft.metrics().borrow_watched().membership_config)
    }

    /// Returns whether this folder is a member with a vote.
    pub fn is_voter(&self) -> bool {
        let members = self.raft.metrics().borrow_watched().membership_config.clone();
        self.is_in(&members) && members.voter_ids().any(|voter| voter == self.config.node.0)
    }

    pub(super) fn is_in(&self, members: &StoredMembers) -> bool {
        let member = members.get_node(&self.config.node.0);
        member.is_some_and(|member| member.incarnation == self.identity.incarnation)
    }

    /// Transfers the leadership, finishes commits in progress and closes the folder. If the caller stops
    /// waiting, the next call or the drop completes the shutdown.
    pub async fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        let _closing = self.closing.lock().await;
        if self.ending.lock().is_none() {
            return;
        }
        self.scans.end_all();
        self.transfer_to_best().await;
        self.state.inbox.close();
        let pipeline = self.pipeline.lock().take();
        let mut joined = std::pin::pin!(join(pipeline));
        // Without a majority, proposals in flight never finish by themselves.
        let is_over = tokio::select! {
            () = &mut joined => true,
            () = self.wait_majority_lost() => false,
            () = tokio::time::sleep(CLOSE_TIMEOUT) => false,
        };
        shut_down(&self.raft).await;
        if !is_over {
            joined.await;
        }
        self.tasks.lock().drain(..).for_each(|task| task.abort());
        let ending = self.ending.lock().take();
        if let Some(ending) = ending {
            ending.end().await;
        }
    }
}

/// Waits until the proposer has ended.
async fn join(pipeline: Option<LoopTask<()>>) {
    let Some(pipeline) = pipeline else { return };
    if pipeline.await == Err(TaskError::Panicked) {
        // Meaning: a bug.
        // Remedy: restart the server if it does not end by itself, and report the log.
        tracing::error!("closing a group panicked");
    }
}

pub(super) async fn shut_down(raft: &Raft<Types, StateMachine>) {
    if let Err(error) = raft.try_shutdown().await {
        // Meaning: a bug.
        // Remedy: restart the server if it does not end by itself, and report the log.
        tracing::warn!(%error, "openraft shutdown failed");
    }
}

/// Dropping a group without [`Group::close`] stops it as if the process were killed. The cleanup runs on a
/// separate thread, so it also works while the runtime shuts down.
impl Drop for Group {
    fn drop(&mut self) {
        let Some(ending) = self.ending.lock().take() else { return };
        self.state.inbox.close();
        let raft = self.raft.clone();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        let runtime = self.runtime.clone();
        let pipeline = self.pipeline.lock().take();
        let ended = spawn("raft-end", move || {
            runtime.block_on(shut_down(&raft));
            tasks.into_iter().for_each(|task| task.abort());
            runtime.block_on(join(pipeline));
            ending.close_blocking();
        });
        if let Err(error) = ended {
            // Meaning: a bug.
            // Remedy: restart the server if it does not end by itself, and report the log.
            tracing::error!(%error, "cannot stop a dropped group, it runs until the process exits");
        }
    }
}
