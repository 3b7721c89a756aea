//! The record of damage, and the scrubs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_types::Timestamp;

/// A damaged or missing file or object.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DamageView {
    /// Id of the finding.
    pub id: String,
    /// Where the damaged copy is: `bodies`, `backup`, `standby`, or `node` for a data folder.
    pub place: String,
    /// With the place `node`, its id; 0 for a single server.
    pub node: Option<u64>,
    /// Path of the file or object. `*` stands for the findings beyond 1,000 in this place.
    pub name: String,
    /// What is wrong with it.
    pub what: String,
    /// When it was found.
    pub at: Timestamp,
    /// Whether an administrator has accepted it.
    pub accepted: bool,
    /// Account, folder and UID of the first messages that it touches.
    pub messages: Vec<String>,
    /// Whether it may touch further messages.
    pub more_messages: bool,
}

/// Accepts findings of damage, or reopens them.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DamageAcceptance {
    /// Ids of the findings.
    pub ids: Vec<String>,
    /// `false` makes them count again.
    pub accepted: bool,
}

/// The state of all scrubs.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ScrubsView {
    /// Whether a scrub of the bodies has begun and is not complete.
    pub bodies_running: bool,
    /// The last complete scrub of each kind. A node is listed once it has completed one.
    pub completed: Vec<ScrubView>,
}

/// The last complete scrub of one kind.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ScrubView {
    /// `bodies`, `backups`, `metadata`, or `replicas` for the comparison with the voters.
    pub kind: String,
    /// With the kinds `metadata` and `replicas`, the id of the node; 0 for a single server.
    pub node: Option<u64>,
    /// When it has ended; `null` if none has.
    pub at: Option<Timestamp>,
}
