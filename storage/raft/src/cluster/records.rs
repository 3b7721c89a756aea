//! Keys and records of the cluster, its nodes and its join tokens.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{DomainName, Error, Result, Timestamp};

use super::model::{ClusterId, Fingerprint, Node, NodeAddress, RegionName, Site};
use crate::NodeId;

const CLUSTER: u8 = 1;
const LAST_NODE: u8 = 2;
const NODE: u8 = 3;
const TOKEN: u8 = 4;
const CHANGED: u8 = 5;
const PRIMARY_REGION: u8 = 6;
const DEPOSITED_KEY: u8 = 7;
const FRONTENDS_LEASE: u8 = 8;
const KEY_HOLDER: u8 = 9;
const REGIONS: u8 = 20;
const ABILITIES: u8 = 21;
const NAMED_STANDBYS: u8 = 22;

#[derive(Serialize, Deserialize)]
pub(super) struct ClusterRecord {
    pub(super) id: ClusterId,
    pub(super) authority: Vec<u8>,
    pub(super) sealed_key: Vec<u8>,
    pub(super) founded: Timestamp,
}

impl Record for ClusterRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct NodeRecord {
    pub(super) address: NodeAddress,
    pub(super) key: Fingerprint,
    pub(super) certified_until: Timestamp,
    pub(super) joined: Timestamp,
    pub(super) removed: Option<Timestamp>,
    /// Older releases do not know this field. A node that runs such a release drops the field when it
    /// rewrites its own record.
    #[serde(default)]
    pub(super) data_format: DataFormat,
    #[serde(default)]
    pub(super) region: Option<RegionName>,
    #[serde(default)]
    pub(super) mail_hosts: Vec<DomainName>,
    #[serde(default)]
    pub(super) is_frontend: bool,
}

impl Record for NodeRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct TokenRecord {
    pub(super) uses: u32,
    pub(super) expires: Timestamp,
}

impl Record for TokenRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct PrimaryRegionRecord {
    pub(super) region: RegionName,
}

impl Record for PrimaryRegionRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct KeyHolderRecord {
    pub(super) public_key: Vec<u8>,
    pub(super) rotations: u16,
}

impl Record for KeyHolderRecord {
    const VERSION: u8 = 1;
}

impl NodeRecord {
    pub(super) fn into_node(self, id: NodeId) -> Node {
        let Self {
            address,
            key,
            certified_until,
            joined,
            removed,
            data_format,
            region,
            mail_hosts,
            is_frontend,
        } = self;
        let site = Site { region, mail_hosts, is_frontend };
        Node { id, address, key, certified_until, joined, removed, data_format, site }
    }
}

impl From<&Node> for NodeRecord {
    fn from(node: &Node) -> Self {
        let Node { id: _, address, key, certified_until, joined, removed, data_format, site } = node.clone();
        let Site { region, mail_hosts, is_frontend } = site;
        Self { address, key, certified_until, joined, removed, data_format, region, mail_hosts, is_frontend }
    }
}

fn below(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::CLUSTER).u8(kind)
}

pub(super) fn cluster_key() -> Bytes {
    below(CLUSTER).finish()
}

/// Key that stores the highest node id ever assigned.
pub(super) fn last_node_key() -> Bytes {
    below(LAST_NODE).finish()
}

/// Key that stores the primary region, which is the region of the Raft voters.
pub(super) fn primary_region_key() -> Bytes {
    below(PRIMARY_REGION).finish()
}

/// Key of a counter that is incremented whenever a node changes, so that other nodes can watch it.
pub(super) fn changed_key() -> Bytes {
    below(CHANGED).finish()
}

pub(super) fn node_key(id: NodeId) -> Bytes {
    below(NODE).u64(id.0).finish()
}

pub(super) fn key_holder_key(id: NodeId) -> Bytes {
    below(KEY_HOLDER).u64(id.0).finish()
}

pub(super) fn nodes() -> KeyRange {
    KeyRange::prefix(&below(NODE).finish())
}

pub(super) fn token_key(hash: &[u8; 32]) -> Bytes {
    below(TOKEN).fixed(hash).finish()
}

pub(super) fn tokens() -> KeyRange {
    KeyRange::prefix(&below(TOKEN).finish())
}

/// Decodes a node from a key-value pair in the range [`nodes`].
pub(super) fn node(key: &[u8], value: &[u8]) -> Result<Node> {
    Ok(NodeRecord::decode(value)?.into_node(node_in(key)?))
}

/// Returns the node id in a key of the range [`nodes`] or [`abilities`].
pub(super) fn node_in(key: &[u8]) -> Result<NodeId> {
    let mut reader = KeyReader::new(key, subspace::CLUSTER)?;
    reader.u8()?;
    Ok(NodeId(reader.u64()?))
}

pub(super) fn regions_key() -> Bytes {
    below(REGIONS).finish()
}

pub(super) fn named_standbys_key() -> Bytes {
    below(NAMED_STANDBYS).finish()
}

pub(super) fn abilities_key(id: NodeId) -> Bytes {
    below(ABILITIES).u64(id.0).finish()
}

pub(super) fn abilities() -> KeyRange {
    KeyRange::prefix(&below(ABILITIES).finish())
}

pub(super) fn node_id(value: &[u8]) -> Result<NodeId> {
    let octets = value.try_into().map_err(|_| Error::Corrupt("malformed last node id".into()))?;
    Ok(NodeId(u64::from_be_bytes(octets)))
}

/// Returns the key under which FoundationDB keeps the cluster key, encrypted with the cluster's secret.
pub fn deposited_key() -> Bytes {
    KeyWriter::new(subspace::CLUSTER).u8(DEPOSITED_KEY).finish()
}

/// Returns the key of the lease for removing lost frontends, where no Raft leader does that.
pub fn frontends_lease() -> Bytes {
    KeyWriter::new(subspace::CLUSTER).u8(FRONTENDS_LEASE).finish()
}
