//! The files in the folder `cluster` that tell a starting node its role, before it reaches any other node.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use anyhow::Context;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sterna_node_config::data_folder;
use sterna_storage_raft::cluster::{NodeAddress, Regions, Succession};
use sterna_storage_raft::membership::promotion::{GroupPromotion, LogEnd};
use sterna_storage_types::Timestamp;

use super::checked_json;
use super::files::{ClusterFolder, JSON_FILE, PAUSED_COPIES, PROMOTION, REGIONS, read};

const RETURNING: &str = "returning.json";

/// This node's part in the latest promotion of its region.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Promotion {
    /// The epoch that it begins.
    pub(crate) epoch: u64,
    /// The node that makes the plan.
    pub(crate) coordinator: u64,
    /// Whether no operator has asked for it.
    pub(crate) is_automatic: bool,
    /// Whether `standby.bodies` is the body store afterwards, if the bodies change their place.
    pub(crate) uses_standby_bodies: bool,
    pub(crate) stage: Stage,
}

/// The stages of a promotion, in order.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Stage {
    /// The node grants no more leases.
    Joined,
    /// Its groups, `config` and `mail`, accept no entries.
    Frozen([LogEnd; 2]),
    /// It knows the plan.
    Decided(Plan),
    /// Its folders follow the plan.
    Applied(Plan),
    /// The metadata names the new primary region. The plan is kept for nodes that still lack it.
    Finished(Plan),
}

/// How the cluster continues.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) to: Succession,
    /// The nodes that remain in the cluster.
    pub(crate) members: BTreeSet<u64>,
    /// For `config` and `mail`. Empty if a command has changed the folders while the server was stopped.
    pub(crate) groups: Vec<GroupPromotion>,
}

impl Promotion {
    /// Returns the plan, once there is one.
    pub(crate) fn plan(&self) -> Option<&Plan> {
        match &self.stage {
            Stage::Joined | Stage::Frozen(_) => None,
            Stage::Decided(plan) | Stage::Applied(plan) | Stage::Finished(plan) => Some(plan),
        }
    }

    /// Returns whether the node's folders belong to the new epoch.
    pub(crate) fn is_applied(&self) -> bool {
        matches!(self.stage, Stage::Applied(_) | Stage::Finished(_))
    }

    pub(crate) fn is_finished(&self) -> bool {
        matches!(self.stage, Stage::Finished(_))
    }
}

/// The age of a standby's copies when it restarted for a switch.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct PausedCopies {
    /// The turn of the switch.
    pub(crate) turn: u64,
    pub(crate) age: Duration,
    /// When the age was measured, by this machine's clock.
    pub(crate) at: Timestamp,
}

/// Marks the folder of a removed node that is to join again, and whose mail is not merged yet.
#[derive(Serialize, Deserialize)]
pub(crate) struct Returning {
    /// The node that has reported the removal.
    pub(crate) reporter: NodeAddress,
}

impl ClusterFolder {
    /// Loads the last known decisions; `None` if this node has not read any yet.
    pub(crate) fn regions(&self) -> anyhow::Result<Option<Regions>> {
        self.load(REGIONS)
    }

    pub(crate) fn save_regions(&self, regions: &Regions) -> io::Result<()> {
        self.save(REGIONS, regions)
    }

    pub(crate) fn promotion(&self) -> anyhow::Result<Option<Promotion>> {
        self.load(PROMOTION)
    }

    pub(crate) fn save_promotion(&self, promotion: &Promotion) -> io::Result<()> {
        self.save(PROMOTION, promotion)
    }

    pub(crate) fn paused_copies(&self) -> anyhow::Result<Option<PausedCopies>> {
        self.load(PAUSED_COPIES)
    }

    pub(crate) fn save_paused_copies(&self, copies: &PausedCopies) -> io::Result<()> {
        self.save(PAUSED_COPIES, copies)
    }

    /// Returns the epoch to which the node's data belongs.
    pub(crate) fn epoch(&self) -> anyhow::Result<u64> {
        let promoted = self.promotion()?.filter(Promotion::is_applied).map(|promotion| promotion.epoch);
        Ok(self.regions()?.map(|regions| regions.epoch).max(promoted).unwrap_or(0))
    }

    pub(crate) fn returning(&self) -> anyhow::Result<Option<Returning>> {
        self.load(RETURNING)
    }

    pub(crate) fn save_returning(&self, reporter: NodeAddress) -> io::Result<()> {
        data_folder::create(&self.file(RETURNING), &checked_json::encode(&Returning { reporter })?)
    }

    pub(crate) fn delete_returning(&self) -> io::Result<()> {
        self.delete_file(&self.file(RETURNING))
    }

    fn load<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<Option<T>> {
        let path = self.file(name);
        let parsed = read(&path)?.map(|text| checked_json::decode(&text)).transpose();
        parsed.with_context(|| format!("reading {}", path.display()))
    }

    fn save(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        JSON_FILE.write(&self.file(name), &checked_json::encode(value)?)
    }
}
