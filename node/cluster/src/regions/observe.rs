//! Follows the topology, and restarts the node when its role changes.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use sterna_storage_kv::read_replica;
use sterna_storage_raft::cluster::{Abilities, Regions, Topology};
use sterna_storage_types::{Error, Result, Timestamp, boxed};
use tokio::time::{sleep, timeout};

use crate::copies::standby::delete_records;
use crate::node::ClusterNode;
use crate::node_table::NodeList;
use crate::placement::Observation;
use crate::region_files::PausedCopies;

/// Interval at which a node reads the topology.
pub(super) const OBSERVE_INTERVAL: Duration = Duration::from_secs(1);
/// Retry interval after a failed read. Commits wait for the first successful one.
const OBSERVE_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Interval at which a node without a quorum connects to all others, to learn whether it was removed.
const REMOVAL_CHECK_INTERVAL: Duration = Duration::from_secs(4);
/// How long a node tries to select its bucket before it restarts after a switch.
const HOME_TIMEOUT: Duration = Duration::from_secs(8);

#[boxed]
impl ClusterNode {
    /// Reads the topology at intervals, and never returns.
    pub(super) async fn keep_observing(&self) {
        self.placement.may_observe.notified().await;
        loop {
            let is_read = self.observe().await.is_ok();
            sleep(if is_read { OBSERVE_INTERVAL } else { OBSERVE_RETRY_INTERVAL }).await;
        }
    }

    /// Lets a node without a quorum learn that another region has taken over. Never returns.
    pub(super) async fn keep_checking_removal(&self) {
        loop {
            sleep(REMOVAL_CHECK_INTERVAL).await;
            let read_at = self.placement.observed.borrow().as_ref().map(|observation| observation.at);
            if read_at.is_none_or(|at| at.elapsed() > REMOVAL_CHECK_INTERVAL) {
                self.caller.introduce_within(self.identity.node, REMOVAL_CHECK_INTERVAL).await;
            }
        }
    }

    /// Keeps this node's abilities in the topology current, and never returns.
    pub(super) async fn keep_announcing(&self) {
        loop {
            self.announce().await;
            sleep(OBSERVE_INTERVAL).await;
        }
    }

    async fn announce(&self) {
        let node = self.identity.node;
        let own =
            Abilities { is_standby: self.standby.is_some(), has_witness: self.placement.witness.is_some() };
        let is_known = self.site.is_frontend
            || self.placement.topology().is_none_or(|it| it.abilities.get(&node) == Some(&own));
        if !is_known && let Err(error) = self.registrar.roster().set_abilities(node, own).await {
            tracing::debug!(%error, "cannot record this node's abilities, trying again later");
        }
    }

    /// Restarts the node if a bucket that did not answer at the start shows that it uses the wrong one.
    pub(super) async fn confirm_bodies_home(&self) {
        loop {
            sleep(REMOVAL_CHECK_INTERVAL).await;
            if self.placement.paused_turn().is_some() || self.placement.active_promotion().is_some() {
                continue;
            }
            match self.correct_bodies_home().await {
                Ok(Some(true)) => {
                    return self.placement.request_restart("the bodies are in the other bucket");
                }
                Ok(Some(false)) => return,
                Ok(None) | Err(_) => {}
            }
        }
    }

    /// Reads the topology through the primary region, and applies it.
    async fn observe(&self) -> Result<()> {
        let placement = &self.placement;
        let _observing = placement.observing.lock().await;
        let at = Instant::now();
        let topology = Arc::new(self.registrar.roster().topology().await?);
        let regions = &topology.regions;
        let is_promoting = placement.active_promotion().is_some();
        if !is_promoting {
            *placement.epoch.lock() = regions.epoch;
        }
        placement.observed.send_replace(Some(Observation { topology: topology.clone(), at }));
        self.apply_lease();
        // An operator can move the votes here by `sterna cluster add` and `remove`, without a switch.
        let is_own_backup =
            placement.runs_as_backup.load(Ordering::Relaxed) && topology.primary == self.site.region;
        let is_known = !is_own_backup && placement.saved.lock().as_ref() == Some(regions);
        if is_promoting || placement.is_restarting() || is_known {
            return Ok(());
        }
        if placement.saved.lock().is_none() && *regions == Regions::default() && self.is_voter() {
            self.adopt_marked_bucket().await?;
        }
        let has_turned = regions.turn != placement.started.turn;
        let is_new_standby = self.standby.is_none() && placement.was_voter(regions);
        if (has_turned || is_new_standby) && regions.switch.is_none() {
            // The next start checks this again, but would need another restart.
            let _ = timeout(HOME_TIMEOUT, self.correct_bodies_home()).await;
        }
        let age = self.standby().and_then(|standby| standby.oldest_copy());
        if let Some(age) = age.filter(|_| has_turned && regions.switch.is_some()) {
            self.folder.save_paused_copies(&PausedCopies {
                turn: regions.turn,
                age,
                at: Timestamp::now(),
            })?;
        }
        self.folder.save_members(&NodeList::of(&topology.nodes, topology.primary.clone()))?;
        self.folder.save_regions(regions)?;
        *placement.saved.lock() = Some(regions.clone());
        match &regions.switch {
            Some(_) if has_turned => placement.request_restart("the primary region is being switched"),
            None if has_turned || is_new_standby || is_own_backup => {
                placement.request_restart("the roles of the regions have changed")
            }
            _ => {}
        }
        Ok(())
    }

    /// Records that this process runs a backup MX. It restarts if its region becomes the primary one.
    pub fn run_as_backup(&self) {
        self.placement.runs_as_backup.store(true, Ordering::Relaxed);
    }

    /// Returns the topology in this node's replica of the directory.
    pub async fn replicated_topology(&self) -> Result<Topology> {
        let replica = self.config_database().local_replica();
        let replica = replica.ok_or_else(|| Error::Unavailable("the replica of the directory".into()))?;
        self.registrar.roster().within(read_replica(replica)).topology().await
    }

    /// Never returns if this process must not open its stores, because its role is about to change.
    pub(crate) async fn pause_for_change_of_role(&self) {
        let phase = match self.placement.active_promotion() {
            Some(promotion) if !promotion.is_applied() => "waiting for the promotion of this region",
            None if self.placement.paused_turn().is_some() => "waiting for the switch of the primary region",
            _ => return,
        };
        // Meaning: this node is waiting for the promotion of its region, or for a switch of the primary one.
        tracing::info!("{phase}");
        self.readiness.set_startup_phase(phase);
        std::future::pending().await
    }

    /// Takes the role that the metadata gives this node. Both databases must have answered. Never returns if that
    /// needs a restart.
    pub(crate) async fn take_role(&self) -> anyhow::Result<()> {
        loop {
            match self.try_taking_role().await {
                Ok(()) if self.placement.is_restarting() => std::future::pending().await,
                Ok(()) => return self.start_standby_copy().await,
                Err(error @ (Error::Unavailable(_) | Error::CommitUnknown | Error::Overloaded(_))) => {
                    // Meaning: the node waits for a quorum.
                    // Remedy: nothing, unless it repeats.
                    tracing::warn!(%error, "cannot read the roles of the regions, retrying");
                    sleep(OBSERVE_INTERVAL).await;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn try_taking_role(&self) -> Result<()> {
        let placement = &self.placement;
        let config = &placement.config;
        if !config.has_raft_region() {
            return if self.is_backup() { Ok(()) } else { self.adopt_marked_bucket().await };
        }
        self.finish_promotion().await?;
        self.observe().await?;
        // A switch or promotion gives votes only to the standbys that the topology names.
        self.announce().await;
        self.follower().sync_once().await?;
        if placement.is_restarting() {
            return Ok(());
        }
        if self.correct_bodies_home().await? == Some(true) {
            placement.request_restart("the bodies are in the other bucket");
        } else if !self.is_backup() && self.standby.as_ref().is_none_or(|it| it.bodies().is_none()) {
            delete_records(&config.server.data);
        }
        Ok(())
    }
}
