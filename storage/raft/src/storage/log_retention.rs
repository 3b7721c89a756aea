//! Purges the log on every member, and keeps what lagging members still need.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lsm_tree::AbstractTree;
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::spawn_blocking;

use super::log_store::LogStore;
use super::snapshot::transfers::SnapshotTransfers;
use super::state_machine::{ReplicaState, StateMachine};
use crate::type_config::{Types, wal_index};

/// Free disk space that the leader needs to keep more log for a lagging voter, as a multiple of the log's
/// usual size.
///
/// Past the limit: with less space, a snapshot may start again.
const FREE_SPACE_FACTOR: u64 = 4;
/// The log for a lagging member may grow to this part of the tree's size. Beyond it, a snapshot is faster.
const LAGGING_TREE_DIVISOR: u64 = 4;
/// Maximum log for a lagging member, in octets. Each of its segments is an open file.
const LAGGING_OCTETS: u64 = 16 << 30;
/// Interval at which a group's log is purged.
const RAFT_PURGE_INTERVAL: Duration = Duration::from_millis(500);

/// Purges the log and removes replaced trees, on every member.
pub(crate) struct LogRetention {
    pub(crate) raft: Raft<Types, StateMachine>,
    pub(crate) state: Arc<ReplicaState>,
    pub(crate) log: LogStore,
    pub(crate) sending: Arc<SnapshotTransfers>,
    /// Size of the log that is kept for lagging voters, in octets.
    pub(crate) kept_octets: u64,
}

impl LogRetention {
    /// Lets openraft purge entries that are already in the tree's files, except the entries that are kept for
    /// lagging voters. Also permits the deletion of purged log files, and removes replaced trees. The task
    /// ends when the group does.
    pub(crate) async fn run(self) {
        let mut ticks = tokio::time::interval(RAFT_PURGE_INTERVAL);
        loop {
            ticks.tick().await;
            self.remove_replaced().await;
            let store = self.state.store();
            let purged = self.log.held().purged;
            store.set_purge_limit(purged.map_or(0, |purged| wal_index(&purged)));
            let (persisted, _) = store.persisted();
            drop(store);
            let Some(upto) = self.upto(persisted) else { continue };
            if purged.is_some_and(|purged| purged.index >= upto) {
                continue;
            }
            let trigger = self.raft.trigger();
            // openraft purges only entries that a snapshot covers, so request a snapshot first. That snapshot
            // just records a log position. If it is not ready yet, the purge takes effect in the next round.
            if trigger.snapshot().await.and(trigger.purge_log(upto).await).is_err() {
                return;
            }
        }
    }

    async fn remove_replaced(&self) {
        if self.state.replaced.is_empty() {
            return;
        }
        let (state, Ok(pass)) = (self.state.clone(), self.log.enter()) else { return };
        let removed = spawn_blocking(move || {
            let _pass = pass;
            state.replaced.remove_unread();
        });
        if removed.await.is_err() {
            // Meaning: a bug.
            // Remedy: restart the server if it does not end by itself, and report the log.
            tracing::error!("removing a replaced tree panicked");
        }
    }

    /// Returns the highest index, in openraft's numbering, that may be purged.
    fn upto(&self, persisted: u64) -> Option<u64> {
        // An expired entry is not kept for any member.
        let expired = self.state.store().expired_index().min(persisted).checked_sub(1);
        let usual = upto(&self.log, persisted, self.kept_octets).max(expired)?;
        if !durable_fs::disk_has_free(
            &self.state.trees.folder,
            self.kept_octets.saturating_mul(FREE_SPACE_FACTOR),
        ) {
            return Some(usual);
        }
        let for_lagging = (self.state.store().tree.disk_space() / LAGGING_TREE_DIVISOR).min(LAGGING_OCTETS);
        let oldest = upto(&self.log, persisted, for_lagging).max(expired).unwrap_or(0);
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matching = |node| Some(metrics.replication.as_ref()?.get(&node)?.as_ref()?.index);
        let held = self.sending.purge_limit(usual, Instant::now(), matching);
        let members = metrics.replication.iter().flat_map(|members| members.keys());
        let lagging = members.filter_map(|node| matching(*node)).filter(|index| *index >= oldest);
        Some(lagging.fold(held, u64::min))
    }
}

/// Returns the highest index, in openraft's numbering, that may be purged. Keeps the entries that the tree
/// still needs, and every segment that holds some of the last `kept_octets` of the log.
fn upto(log: &LogStore, persisted: u64, kept_octets: u64) -> Option<u64> {
    let mut octets = 0;
    let segments = log.log().segments();
    let mut kept = segments.iter().rev().skip_while(|segment| {
        octets += segment.octets;
        octets < kept_octets
    });
    let last_gone = kept.next()?.first_index.checked_sub(1)?;
    last_gone.min(persisted).checked_sub(1)
}
