//! The settings that the cluster stores for all its nodes. A value has the JSON form of its TOML value, and a secret
//! in it appears as `(sealed)`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sterna_storage_types::Timestamp;

/// The cluster's settings, and what the nodes make of them.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ConfigView {
    /// Number of the newest revision; 0 if nothing was ever stored.
    pub revision: u64,
    /// Each setting that the cluster can store.
    pub settings: Vec<ConfigSettingView>,
    /// The running nodes that report their settings.
    pub nodes: Vec<ConfigNodeView>,
    /// Number of running nodes that report nothing. Releases before 2.0 ignore the cluster's settings.
    pub silent_nodes: usize,
    /// The settings in which nodes differ from each other.
    pub differences: Vec<ConfigDifferenceView>,
}

/// A setting that the cluster can store.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ConfigSettingView {
    /// Name of the setting, such as `smtp.message_octets`.
    pub key: String,
    /// The cluster's value; `null` if it has none. Secrets appear as `(sealed)`.
    pub value: Option<Value>,
    /// The value that applies if neither the cluster nor a node's file has one.
    pub default: Option<Value>,
    /// An example of a value, in TOML.
    pub example: String,
    /// What the setting does.
    pub description: String,
    /// Whether a node applies a change only when it starts.
    pub needs_restart: bool,
    /// Whether only the admin token may change it.
    pub needs_token: bool,
}

/// What a running node reports about its settings.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ConfigNodeView {
    /// Name of the node.
    pub name: String,
    /// Number of the node in its cluster, if it has one.
    pub node: Option<u64>,
    /// The newest revision that the node has read.
    pub seen: u64,
    /// The last revision that the node has applied in full. Of later ones, it has the values that fit its file.
    pub running: u64,
    /// Why the node cannot apply the revision `seen`, or its file. It keeps the last good settings.
    pub problem: Option<String>,
    /// The values in the node's file, in TOML, by key. They take precedence over those of the cluster.
    pub in_file: BTreeMap<String, String>,
    /// The settings whose new values apply when the node starts again.
    pub awaiting_restart: Vec<String>,
}

/// A setting in which nodes differ from each other.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ConfigDifferenceView {
    /// Name of the setting. For `tls.certificate`, each value has the names and the last day.
    pub key: String,
    /// The different values, at least two.
    pub values: Vec<ConfigVariantView>,
}

/// One of the values that a setting has on the nodes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ConfigVariantView {
    /// The value in TOML; `null` if the setting has none.
    pub value: Option<String>,
    /// Names of the nodes that have it.
    pub nodes: Vec<String>,
}

/// Changes to the cluster's settings. Together they make one revision.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConfigChange {
    /// New values, by key. A table or a list replaces the stored one. A table that equals a stored one keeps the
    /// secrets for which it has `(sealed)`. A value with a secret itself always counts as changed.
    pub set: BTreeMap<String, Value>,
    /// Keys whose values are removed.
    pub unset: Vec<String>,
    /// The revision that the caller has read. The request fails if one of its keys has changed since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub based_on: Option<u64>,
    /// Whether to check and show the changes without storing them.
    pub dry_run: bool,
}

/// A return to the values of an earlier revision.
#[derive(Debug, Clone, Default, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConfigRollback {
    /// The revision to return to; 0 removes all values. The default is the last readable one before the newest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// Checks and shows the changes without storing them.
    #[arg(long)]
    pub dry_run: bool,
}

/// The result of a change or a rollback.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ConfigChangedView {
    /// Number of the newest revision. A dry run makes no revision, and nor does a request that changes nothing.
    pub revision: u64,
    /// Whether the request has made a revision.
    pub stored: bool,
    /// The values that have changed.
    pub changes: Vec<ConfigValueView>,
    /// Warnings about the new settings.
    pub warnings: Vec<String>,
    /// Number of running nodes, including the silent ones.
    pub of_nodes: usize,
    /// Number of running nodes that report nothing. Releases before 2.0 ignore the cluster's settings.
    pub silent_nodes: usize,
    /// The nodes on which the request is not fully in force. Their `in_file` and `awaiting_restart` have only keys of
    /// the request. If `seen` is less than `revision`, the node has not answered within two seconds.
    pub exceptions: Vec<ConfigNodeView>,
}

/// A changed value. If only a secret has changed, `old` and `new` are equal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ConfigValueView {
    /// Name of the setting.
    pub key: String,
    /// The cluster's value before the change; `null` if it had none.
    pub old: Option<Value>,
    /// The cluster's value after the change; `null` if it has none.
    pub new: Option<Value>,
}

/// A revision of the cluster's settings.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ConfigRevisionView {
    /// Number of the revision, from 1.
    pub revision: u64,
    /// When it was stored, in milliseconds since 1970.
    pub at: Timestamp,
    /// Address of the account that has stored it, or `admin token`.
    pub author: String,
    /// The revision that it has returned to, if it is a rollback.
    pub rollback_to: Option<u64>,
    /// Whether it repeats changes of a former primary region. `author` then lists their authors.
    pub merged: bool,
    /// Whether it is damaged, or from a later release. It then has no changes, and may lack its time and author.
    pub unreadable: bool,
    /// How it differs from the revision before. If that is no longer kept, all its values are listed as new.
    pub changes: Vec<ConfigValueView>,
}
