//! Readiness: whether the node accepts clients, and if not, why. Readiness depends on the phase of the
//! process, the node's state in its cluster, and the time since the database last answered a commit. A commit
//! counts as answered if it succeeds or fails with `DiskFull`. Commits are checked because reads can succeed
//! even when nothing can be written.

use std::borrow::Cow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_kv::{CommitActivity, Database};
use sterna_storage_types::boxed;
use tokio::sync::watch;

/// How often a node checks whether commits complete, and the state of its Raft groups.
pub const STORES_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node may go without a completed commit and still be ready. The time is longer than a leader
/// election takes, and longer than [`COMMIT_PROBE_DELAY`].
///
/// Past the limit: `/health/ready`: `503`.
const COMMIT_ANSWER_TIMEOUT: Duration = Duration::from_secs(8);
/// The node makes a probe commit if no commit has completed for this long. The time is longer than the
/// interval of the queue's heartbeats, so that a healthy node needs no probes.
const COMMIT_PROBE_DELAY: Duration = Duration::from_secs(6);
/// Timeout for a probe commit, after which the next probe is tried. It is longer than `COMMIT_TIMEOUT` of
/// the storage layer, so that the next probe goes to another voter.
const COMMIT_PROBE_TIMEOUT: Duration = Duration::from_secs(6);
/// How long port 25 stays open without a successful commit. While the port is still open, senders get `451`,
/// and most of them retry later at the same server instead of trying the next MX.
///
/// Past the limit: port 25 is closed until a commit succeeds.
const MX_SILENCE: Duration = Duration::from_secs(30);
/// Timeout for reading a Raft group in the readiness check.
///
/// Past the limit: `/health/ready`: `503`.
pub const STORES_ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Readiness of the node. Clones share one state.
#[derive(Debug, Clone, Default)]
pub struct Readiness {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    phase: Mutex<Phase>,
    cluster: Mutex<ClusterHealth>,
    /// Set once the stores are open.
    commits: OnceLock<Arc<CommitActivity>>,
    is_mx_open: watch::Sender<bool>,
    is_primary: AtomicBool,
    /// Whether the start has had to wait before it could open the Raft groups.
    is_blocked: watch::Sender<bool>,
    /// How long this node of a backup region has had no second place for new mail.
    isolation: Mutex<Duration>,
}

impl Default for Inner {
    fn default() -> Self {
        let phase = Mutex::default();
        let cluster = Mutex::default();
        let commits = OnceLock::new();
        Self {
            phase,
            cluster,
            commits,
            is_mx_open: watch::Sender::new(true),
            is_primary: AtomicBool::new(false),
            is_blocked: watch::Sender::new(false),
            isolation: Mutex::default(),
        }
    }
}

/// Phase of the process.
#[derive(Debug)]
enum Phase {
    /// The node is starting. The text says what it is doing or waiting for.
    Starting(Cow<'static, str>),
    Serving,
    ShuttingDown,
}

impl Default for Phase {
    fn default() -> Self {
        Self::Starting("starting".into())
    }
}

/// The state of this process as a cluster node. The default value describes a single server.
#[derive(Debug, Clone, Default)]
pub struct ClusterHealth {
    /// Whether the node was removed from its cluster.
    pub is_removed: bool,
    /// Set if this node's data was found to be an outdated copy. The text says why the data is incomplete.
    pub old_copy: Option<String>,
    /// A Raft group that cannot be read, because it has no quorum.
    pub group_without_quorum: Option<String>,
    /// Whether the region's lease has run out.
    pub lacks_lease: bool,
    /// How long the node has been waiting for its disk to confirm new log entries.
    pub disk_silence: Duration,
}

#[boxed]
impl Readiness {
    /// Records what the starting node is doing or waiting for. `/health/ready` gives this text as its reason
    /// until the node serves.
    pub fn set_startup_phase(&self, text: impl Into<Cow<'static, str>>) {
        let mut phase = self.inner.phase.lock();
        if let Phase::Starting(current) = &mut *phase {
            *current = text.into();
        }
    }

    /// Like [`Self::set_startup_phase`], for a wait without a timeout before the Raft groups are open.
    pub(crate) fn set_blocked(&self, text: &'static str) {
        self.set_startup_phase(text);
        self.inner.is_blocked.send_replace(true);
    }

    /// Resolves once the start has had to wait before it could open the Raft groups.
    pub async fn wait_blocked(&self) {
        // This cannot fail, because `self` owns the sender.
        let _ = self.inner.is_blocked.subscribe().wait_for(|is_blocked| *is_blocked).await;
    }

    /// Records that all ports are bound and the stores are open.
    pub fn serving(&self) {
        *self.inner.phase.lock() = Phase::Serving;
    }

    /// Records that this process serves users in the primary region.
    pub fn mark_primary(&self) {
        self.inner.is_primary.store(true, Ordering::Relaxed);
    }

    /// Like [`Self::obstacle`], and a node outside the primary region has one too.
    pub fn primary_obstacle(&self) -> Option<Cow<'static, str>> {
        let is_primary = self.inner.is_primary.load(Ordering::Relaxed);
        self.obstacle().or_else(|| (!is_primary).then(|| "not in the primary region".into()))
    }

    /// Marks the node as not ready, permanently. Call this before the listeners close.
    pub fn shutting_down(&self) {
        *self.inner.phase.lock() = Phase::ShuttingDown;
    }

    /// Records the state of the node in its cluster.
    pub fn set_cluster_health(&self, health: ClusterHealth) {
        *self.inner.cluster.lock() = health;
    }

    /// Records how long this node of a backup region has had no second place for new mail. Port 25 closes as
    /// it does while commits fail.
    pub fn set_isolation(&self, duration: Duration) {
        *self.inner.isolation.lock() = duration;
    }

    /// Returns whether the node accepts new clients.
    pub fn is_ready(&self) -> bool {
        self.obstacle().is_none()
    }

    /// Returns why the node does not accept new clients, or `None` if the node is ready.
    pub fn obstacle(&self) -> Option<Cow<'static, str>> {
        match &*self.inner.phase.lock() {
            Phase::Starting(text) => return Some(text.clone()),
            Phase::ShuttingDown => return Some("shutting down".into()),
            Phase::Serving => {}
        }
        let commits = self.inner.commits.get();
        let silence = commits.map_or(Duration::ZERO, |commits| commits.since_answer());
        self.inner.cluster.lock().obstacle().or_else(|| commit_obstacle(silence))
    }

    /// Returns a receiver that says whether port 25 is open. The port is closed while the node cannot store
    /// mail, so that senders use the next MX.
    pub fn is_mx_open(&self) -> watch::Receiver<bool> {
        self.inner.is_mx_open.subscribe()
    }

    /// Keeps the readiness up to date, and never returns. `database` is the mail database. If it has answered
    /// no commit for a while, this task makes a probe commit. The task also logs changes of the readiness,
    /// and decides whether port 25 is open.
    pub async fn watch(self, database: Database) {
        let commits = self.inner.commits.get_or_init(|| database.commit_activity()).clone();
        let mut was_ready = true;
        loop {
            if commits.since_answer() >= COMMIT_PROBE_DELAY {
                // The result is ignored here, because the database records the outcome of every commit,
                // including this probe, in `commits`.
                let _ = tokio::time::timeout(COMMIT_PROBE_TIMEOUT, database.probe_commit()).await;
            }
            let silence = commits.since_success().max(self.inner.cluster.lock().disk_silence);
            self.set_mx_open(silence.max(*self.inner.isolation.lock()) < MX_SILENCE);
            was_ready = self.log_change(was_ready);
            tokio::time::sleep(STORES_CHECK_INTERVAL).await;
        }
    }

    fn set_mx_open(&self, is_open: bool) {
        self.inner.is_mx_open.send_if_modified(|was_open| std::mem::replace(was_open, is_open) != is_open);
    }

    fn log_change(&self, was_ready: bool) -> bool {
        // Startup and shutdown write their own log lines. In those phases the node is not ready even if the
        // storage works.
        if !matches!(*self.inner.phase.lock(), Phase::Serving) {
            return was_ready;
        }
        let obstacle = self.obstacle();
        match &obstacle {
            // Meaning: the storage does not answer commits, or the node was removed from the cluster.
            // Remedy: see the field [`reason`](docs/operate/monitoring.md#health-checks) and the preceding
            // log lines. `storage available again` is logged when the problem is over.
            Some(reason) if was_ready => tracing::warn!(%reason, "storage unavailable, node not ready"),
            // Meaning: the problem that `storage unavailable, node not ready` reported is over. The node is
            // ready again, unless it has another problem.
            None if !was_ready => tracing::info!("storage available again"),
            _ => {}
        }
        obstacle.is_none()
    }
}

impl ClusterHealth {
    fn obstacle(&self) -> Option<Cow<'static, str>> {
        if self.is_removed {
            return Some("removed from the cluster".into());
        }
        if self.disk_silence >= COMMIT_ANSWER_TIMEOUT {
            let seconds = self.disk_silence.as_secs();
            return Some(format!("the disk has confirmed no write for {seconds} seconds").into());
        }
        if self.lacks_lease && self.group_without_quorum.is_some() {
            return Some("this region has no lease: it reaches neither witness nor standby".into());
        }
        let old_copy = self.old_copy.clone().map(Cow::from);
        old_copy.or_else(|| self.group_without_quorum.as_deref().map(|group| no_quorum(group).into()))
    }
}

fn commit_obstacle(silence: Duration) -> Option<Cow<'static, str>> {
    let text = || format!("the metadata has accepted no commit for {} seconds", silence.as_secs()).into();
    (silence >= COMMIT_ANSWER_TIMEOUT).then(text)
}

/// Returns the reason that a node gives while it waits for the quorum of a Raft group.
pub fn no_quorum(group: &str) -> String {
    format!("waiting for a quorum of the Raft group {group}")
}

/// Returns whether the database can be read within `STORES_ANSWER_TIMEOUT`.
#[boxed]
pub async fn is_available(database: &Database) -> bool {
    let mut transaction = database.begin();
    let asked = tokio::time::timeout(STORES_ANSWER_TIMEOUT, transaction.read_version()).await;
    matches!(asked, Ok(Ok(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn obstacle_names_phase_then_cluster() {
        let readiness = Readiness::default();
        assert_eq!(readiness.obstacle().as_deref(), Some("starting"));
        readiness.set_startup_phase(no_quorum("mail"));
        assert_eq!(readiness.obstacle().as_deref(), Some("waiting for a quorum of the Raft group mail"));
        assert!(readiness.log_change(true), "startup must not be logged as a storage outage");
        readiness.serving();
        readiness.set_startup_phase("too late");
        assert!(readiness.is_ready());
        let silent = ClusterHealth { disk_silence: Duration::from_secs(31), ..ClusterHealth::default() };
        readiness.set_cluster_health(silent.clone());
        assert_eq!(readiness.obstacle().as_deref(), Some("the disk has confirmed no write for 31 seconds"));
        readiness.set_cluster_health(ClusterHealth { is_removed: true, ..silent });
        assert_eq!(readiness.obstacle().as_deref(), Some("removed from the cluster"));
        assert!(!readiness.log_change(true));
        readiness.set_cluster_health(ClusterHealth::default());
        assert!(readiness.is_ready());
        readiness.shutting_down();
        assert_eq!(readiness.obstacle().as_deref(), Some("shutting down"));
    }

    #[test]
    fn missing_commits_end_readiness() {
        let limit = COMMIT_ANSWER_TIMEOUT;
        assert_eq!(commit_obstacle(limit - Duration::from_millis(1)), None);
        let reason = format!("the metadata has accepted no commit for {} seconds", limit.as_secs());
        assert_eq!(commit_obstacle(limit).as_deref(), Some(&*reason));
    }
}
