//! Stores what each running process reports about its settings. A record is valid as long as the heartbeat of its
//! process exists.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{RangeOptions, Transaction, tables};
use sterna_storage_types::{CompactSort as _, Result};

use super::entry::Incarnation;
use super::heartbeat::{HEARTBEATS, is_of_earlier_release};

/// Size from which the texts of a record are shortened, in octets: well below `VALUE_OCTETS`.
const RECORD_OCTETS: usize = 64 << 10;
/// What remains of a shortened text, in octets. All settings together then fit into a record.
const SHORTENED_OCTETS: usize = 200;

tables! {
    /// What a running process reports about its settings.
    pub(super) NODE_SETTINGS: NodeSettingsRecord {
        key: [b"7", incarnation: Incarnation],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

/// What a node reports about its settings. It contains no secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSettings {
    /// What administrators call the node.
    pub name: String,
    /// Number of the node in its cluster.
    pub node: Option<u64>,
    /// The newest revision of the configuration that the node has read.
    pub seen: u64,
    /// The revision that is in force.
    pub running: u64,
    /// Why the node cannot apply the revision `seen`, or its file.
    pub problem: Option<String>,
    /// The settings that the cluster could store and that the node's file sets, with their values in TOML.
    pub in_file: BTreeMap<String, String>,
    /// The settings whose new values apply at the next start.
    pub awaiting_restart: Vec<String>,
    /// Names and last day of `tls.certificate`; empty if that is not set.
    pub certificate: String,
}

/// The reports of the processes that use a queue.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunningNodes {
    /// The reports, by number and name.
    pub reports: Vec<NodeSettings>,
    /// Number of processes of releases before 2.0. They report nothing, and ignore the cluster's settings.
    pub silent: usize,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct NodeSettingsRecord {
    /// Whether the node has started again. The heartbeat of a killed process outlasts it by some seconds.
    is_replaced: bool,
    status: NodeSettings,
}

impl Record for NodeSettingsRecord {
    const VERSION: u8 = 1;
}

impl NodeSettingsRecord {
    pub(super) fn new(status: &NodeSettings) -> Self {
        let mut record = Self { is_replaced: false, status: status.clone() };
        if record.encode().len() > RECORD_OCTETS {
            record.status.in_file.values_mut().chain(&mut record.status.problem).for_each(shorten);
        }
        record
    }

    fn is_of_same_node(&self, other: &Self) -> bool {
        self.status.node == other.status.node
            && (self.status.node.is_some() || self.status.name == other.status.name)
    }
}

/// Replaces the end of a long text by a digest, so that different texts stay different.
fn shorten(text: &mut String) {
    if text.len() > SHORTENED_OCTETS {
        let digest = blake3::hash(text.as_bytes()).to_hex();
        *text = format!("{}… ({})", &text[..text.floor_char_boundary(SHORTENED_OCTETS)], &digest[..16]);
    }
}

/// Returns what the processes that have a heartbeat report.
pub(super) async fn running(tx: &mut Transaction) -> Result<RunningNodes> {
    let (heartbeats, records) = read_all(tx).await?;
    let mut reports = Vec::new();
    for (_, value) in records.iter().filter(|(incarnation, _)| heartbeats.contains_key(incarnation)) {
        let record = NodeSettingsRecord::decode(value)?;
        reports.extend((!record.is_replaced).then_some(record.status));
    }
    reports.compact_sort_by(|one, other| (one.node, &one.name).cmp(&(other.node, &other.name)));
    let silent = heartbeats.values().filter(|heartbeat| is_of_earlier_release(heartbeat)).count();
    Ok(RunningNodes { reports, silent })
}

/// Writes the status that a process has last published, unless it is stored.
pub(super) async fn store(
    tx: &mut Transaction,
    incarnation: Incarnation,
    published: &Mutex<Option<NodeSettingsRecord>>,
) -> Result<()> {
    let key = NODE_SETTINGS.key(incarnation);
    // This read comes first, so that a transaction with an older status conflicts.
    let stored = tx.get(&key).await?;
    let Some(own) = published.lock().clone() else { return Ok(()) };
    if stored.is_none() {
        retire_others(tx, &own).await?;
    }
    let value = own.encode();
    if stored.as_ref() != Some(&value) {
        tx.set(key, value);
    }
    Ok(())
}

/// Marks the records of this node's earlier processes. Also deletes records without a heartbeat, which remain if a
/// release before 2.0 has deleted the heartbeat.
async fn retire_others(tx: &mut Transaction, own: &NodeSettingsRecord) -> Result<()> {
    let (heartbeats, records) = read_all(tx).await?;
    for (incarnation, value) in records {
        if !heartbeats.contains_key(&incarnation) {
            NODE_SETTINGS.at(incarnation).clear(tx);
        } else if let Ok(record) = NodeSettingsRecord::decode(&value)
            && record.is_of_same_node(own)
        {
            NODE_SETTINGS.at(incarnation).set(tx, &NodeSettingsRecord { is_replaced: true, ..record });
        }
    }
    Ok(())
}

/// Values by the process that has written them.
type OfProcesses = HashMap<Incarnation, Bytes>;

/// Returns the heartbeats and the records.
async fn read_all(tx: &mut Transaction) -> Result<(OfProcesses, OfProcesses)> {
    let mut heartbeats = HashMap::new();
    for (key, value) in tx.range(HEARTBEATS.all(), RangeOptions::SNAPSHOT).collect().await? {
        heartbeats.insert(HEARTBEATS.parse(&key)?, value);
    }
    let mut records = HashMap::new();
    for (key, value) in tx.range(NODE_SETTINGS.all(), RangeOptions::SNAPSHOT).collect().await? {
        records.insert(NODE_SETTINGS.parse(&key)?, value);
    }
    Ok((heartbeats, records))
}
