//! Recovers from an old copy (see `generation`). An old copy is an outdated folder of a Raft group: it lacks
//! log entries that this node has confirmed, or votes that this node has cast. To recover, the group copies
//! its state to this node again. Until the state is copied, this node neither votes nor confirms entries in
//! the group, and is not ready.

use std::time::{Duration, Instant};

use sterna_gateway_net::log_rate_limit::LogRateLimit;
use sterna_storage_raft::membership::quorum_loss;
use sterna_storage_raft::{Group, GroupConfig, ReplicaFolder};
use sterna_storage_types::Error;

/// How often a starting node checks whether a Raft group is available.
pub const GROUP_RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Interval of log lines while a starting node waits for a quorum.
pub(crate) const WAITING_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// This node's role in the group when the old copy was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Voter,
    Learner,
    None,
}

/// Returns whether an old copy of the group's folder was found, and this node has not rejoined the group yet.
pub(crate) fn is_replaced(group: &Group) -> bool {
    ReplicaFolder::of(group.config()).old_copy().exists()
}

/// If an old copy of the group's folder was found, returns a text that explains why this node does not serve
/// the group.
pub fn obstacle(group: &Group) -> Option<String> {
    is_replaced(group).then(|| {
        let name = group.name();
        match group.status().stopped_reason {
            Some(reason) => format!("old copy of this node's data found, and the Raft group {name} has stopped: {reason}"),
            None => format!("old copy of this node's data found, waiting until the Raft group {name} has copied its state here"),
        }
    })
}

/// Asks the leader to add this node to the group again in its former role. The leader first removes the
/// node's old membership. Retries until the node is added, then deletes the old copy. Does nothing if there
/// is no old copy.
pub(crate) async fn rejoin(group: &Group) {
    let config = group.config();
    if !is_replaced(group) {
        return;
    }
    let folder = ReplicaFolder::of(config);
    let place = former_place(config).await;
    let said = LogRateLimit::new(WAITING_LOG_INTERVAL);
    loop {
        let added = match place {
            Place::Voter if !group.is_voter() => group.add_voter(config.node).await,
            Place::Learner if !group.is_member() => group.add_learner(config.node).await,
            _ => break,
        };
        if let Err(error) = added
            && said.allow(Instant::now()).is_some()
        {
            // Meaning: the node had an old copy of its data.
            // Remedy: start the other nodes.
            tracing::warn!(%error, group = group.name(), "waiting until the group has copied its state to this node");
        }
        tokio::time::sleep(GROUP_RETRY_INTERVAL).await;
    }
    tracing::info!(group = group.name(), ?place, "the group has copied its state to this node");
    while let Err(error) = delete(folder.clone()).await {
        // Meaning: the old copy still uses disk space.
        // Remedy: nothing, unless it repeats.
        tracing::warn!(%error, group = group.name(), "cannot delete the old copy, retrying");
        tokio::time::sleep(WAITING_LOG_INTERVAL).await;
    }
}

/// Closes a group whose damaged replica has withdrawn, and moves its folder aside as an old copy. Does nothing
/// with any other group.
pub(crate) async fn set_aside_withdrawn(group: &Group) {
    if !group.has_withdrawn() {
        return;
    }
    group.close().await;
    let folder = ReplicaFolder::of(group.config());
    let old_copy = folder.old_copy();
    match tokio::task::spawn_blocking(move || folder.replace()).await.unwrap_or(Err(Error::Closed)) {
        // Meaning: the node [rebuilds a damaged replica](docs/operate/damage.md#while-the-server-runs).
        // Remedy: check the disk, and let the voters run.
        Ok(()) => tracing::warn!(folder = %old_copy.display(), "damaged replica moved aside"),
        // Meaning: the node goes on with its damaged replica, and tries again: once at once, then each hour.
        // Remedy: check the disk.
        Err(error) => tracing::error!(%error, group = group.name(), "cannot move a damaged replica aside"),
    }
}

async fn delete(folder: ReplicaFolder) -> Result<(), Error> {
    let deleted = tokio::task::spawn_blocking(move || folder.delete_old_copy()).await;
    deleted.unwrap_or(Err(Error::Closed))
}

async fn former_place(config: &GroupConfig) -> Place {
    let old = GroupConfig { path: ReplicaFolder::of(config).old_copy(), ..config.clone() };
    let inspected = quorum_loss::inspect(&old).await;
    let folder = ReplicaFolder::of(&old);
    if let Some(was_voter) = folder.was_voter().filter(|_| inspected.is_err() || folder.is_shortened()) {
        return if was_voter { Place::Voter } else { Place::Learner };
    }
    match inspected {
        Ok(old) if old.voters.is_empty() => Place::None,
        Ok(old) if !old.voters.contains(&config.node) => Place::Learner,
        // An unreadable old copy is not an error, because its data is not needed. The node then rejoins as a
        // voter.
        Ok(_) | Err(_) => Place::Voter,
    }
}
