//! What this process knows about the roles of the regions. The tasks in `regions` keep it current.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_node_config::Config;
use sterna_storage_raft::cluster::{ClusterId, Regions, Topology};
use sterna_storage_types::Timestamp;
use tokio::sync::{Notify, watch};

use super::files::ClusterFolder;
use super::region_files::{PausedCopies, Promotion, Stage};
use super::witness::client::WitnessClient;

/// The node's role has changed, or it has found its data damaged or old. The process shuts down, and then starts again by itself.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("{0}")]
pub struct Restart(pub &'static str);

/// The topology as the primary region has confirmed it.
#[derive(Clone)]
pub(crate) struct Observation {
    pub(crate) topology: Arc<Topology>,
    /// When the read began.
    pub(crate) at: Instant,
}

/// This node's place among the regions.
pub(crate) struct Placement {
    pub(crate) config: Config,
    /// The decisions with which this process has started.
    pub(crate) started: Regions,
    /// The epoch of this node's data. It changes only between two processes, or before the first observation.
    pub(crate) epoch: Mutex<u64>,
    /// The decisions in the node's folder.
    pub(crate) saved: Mutex<Option<Regions>>,
    /// Notified once the groups know their peers. An earlier read would wait for its timeout.
    pub(crate) may_observe: Notify,
    /// Held from reading the topology until it is applied, so that no older one follows a newer one.
    pub(crate) observing: tokio::sync::Mutex<()>,
    pub(crate) observed: watch::Sender<Option<Observation>>,
    pub(crate) promotion: watch::Sender<Option<Promotion>>,
    pub(crate) witness: Option<WitnessClient>,
    /// When this standby last granted a lease. An earlier process may have done so just before the start.
    pub(crate) granted: Mutex<Instant>,
    /// When the lease of this voter runs out.
    pub(crate) leased_until: Mutex<Instant>,
    /// Until when no other region can have taken over from the one that this node reaches.
    pub(crate) confirmed_until: Mutex<Instant>,
    /// Whether the task that renews `confirmed_until` is started.
    pub(crate) follows_lease: AtomicBool,
    /// Why this standby would not take over by itself.
    pub(crate) obstacle: Mutex<Option<String>>,
    /// Whether this process runs a backup MX in place of the services of the primary region.
    pub(crate) runs_as_backup: AtomicBool,
    paused_copies: Option<PausedCopies>,
    restart: watch::Sender<Option<Restart>>,
}

impl Placement {
    pub(crate) fn open(config: &Config, folder: &ClusterFolder, cluster: ClusterId) -> anyhow::Result<Self> {
        // Only Raft's voters change their region while they run.
        let saved = folder.regions()?.filter(|_| config.has_raft_region());
        Ok(Self {
            config: config.clone(),
            started: saved.clone().unwrap_or_default(),
            epoch: Mutex::new(folder.epoch()?),
            saved: Mutex::new(saved),
            may_observe: Notify::new(),
            observing: tokio::sync::Mutex::default(),
            observed: watch::Sender::new(None),
            promotion: watch::Sender::new(folder.promotion()?),
            witness: WitnessClient::open(&config.failover, cluster)?,
            granted: Mutex::new(Instant::now()),
            leased_until: Mutex::new(Instant::now()),
            confirmed_until: Mutex::new(Instant::now()),
            follows_lease: AtomicBool::new(false),
            obstacle: Mutex::default(),
            runs_as_backup: AtomicBool::new(false),
            paused_copies: folder.paused_copies()?,
            restart: watch::Sender::new(None),
        })
    }

    pub(crate) fn epoch(&self) -> u64 {
        *self.epoch.lock()
    }

    /// Returns whether a switch or promotion has chosen the primary region. `cluster.voters` may be outdated then.
    pub(crate) fn is_decided(&self) -> bool {
        let is_changed = self.saved.lock().as_ref().is_some_and(|saved| *saved != Regions::default());
        is_changed || (self.config.has_raft_region() && self.epoch() > 0)
    }

    /// Returns whether this node was a voter before the latest switch or promotion.
    pub(crate) fn was_voter(&self, regions: &Regions) -> bool {
        self.config.cluster.address.as_ref().is_some_and(|own| regions.former_voters.contains(own))
    }

    /// Returns the promotion that is under way.
    pub(crate) fn active_promotion(&self) -> Option<Promotion> {
        self.promotion.borrow().clone().filter(|promotion| !promotion.is_finished())
    }

    /// Returns whether the groups must accept no calls.
    pub(crate) fn is_frozen(&self) -> bool {
        self.active_promotion().is_some_and(|promotion| matches!(promotion.stage, Stage::Frozen(_)))
    }

    /// Returns the turn of the switch for which this process keeps its stores closed.
    pub(crate) fn paused_turn(&self) -> Option<u64> {
        self.started.switch.as_ref().map(|_| self.started.turn)
    }

    /// Returns the highest age that the copies of a standby can have that has restarted for a switch.
    pub(crate) fn paused_copy_age(&self) -> Option<Duration> {
        let copies = self.paused_copies.filter(|copies| self.paused_turn() == Some(copies.turn))?;
        Some(copies.age + Timestamp::now().since(copies.at))
    }

    /// Returns the latest topology.
    pub(crate) fn topology(&self) -> Option<Arc<Topology>> {
        self.observed.borrow().as_ref().map(|observation| observation.topology.clone())
    }

    pub(crate) fn request_restart(&self, reason: &'static str) {
        self.restart.send_replace(Some(Restart(reason)));
    }

    pub(crate) fn is_restarting(&self) -> bool {
        self.restart.borrow().is_some()
    }

    /// Resolves when a restart is requested.
    pub(crate) async fn restart_requested(&self) -> Restart {
        let mut requests = self.restart.subscribe();
        loop {
            if let Some(restart) = *requests.borrow_and_update() {
                return restart;
            }
            // Cannot fail: `self` owns the sender.
            let _ = requests.changed().await;
        }
    }
}
