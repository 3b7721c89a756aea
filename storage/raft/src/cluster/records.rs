//! Tables and records of the cluster, its nodes and its join tokens.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, Sealed, presets};
use sterna_storage_kv::{DataFormat, tables};
use sterna_storage_types::{DomainName, Result, Timestamp, boxed};

use super::ca_key;
use super::model::{ClusterId, Fingerprint, Node, NodeAddress, RegionName, Site};
use crate::NodeId;

tables! {
    /// The id and the CA of the cluster.
    pub(super) CLUSTER: ClusterRecord {
        key: [b"c\x01"],
        database: Config, stripe: Subspace, owner: Installation,
        rotation: Resealed(reseal_ca_key),
        ..presets::OF_NODES
    }
    /// The highest node id ever assigned.
    pub(super) LAST_NODE: u64 {
        key: [b"c\x02"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The node list.
    pub(super) NODES: NodeRecord {
        key: [b"c\x03", node: NodeId],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// A join token, by its hash.
    pub(super) JOIN_TOKENS: TokenRecord {
        key: [b"c\x04", hash: [u8; 32]],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// Rises whenever a node changes, so that other nodes can watch it.
    pub(super) NODES_REVISION: Counter {
        key: [b"c\x05"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The region of the Raft voters.
    pub(super) PRIMARY_REGION: PrimaryRegionRecord {
        key: [b"c\x06"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// On FoundationDB: the cluster key, encrypted with the cluster's secret.
    pub DEPOSITED_KEY: Bytes {
        key: [b"c\x07"],
        database: Config, stripe: Subspace, owner: Installation,
        rotation: By("KeyDistribution::announce"),
        ..presets::OF_NODES
    }
    /// The lease for removing lost frontends, where no Raft leader does that.
    pub FRONTENDS_LEASE: Bytes {
        key: [b"c\x08"],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// What a node has published for rotations of the cluster key.
    pub(super) KEY_HOLDERS: KeyHolderRecord {
        key: [b"c\x09", node: NodeId],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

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
    /// The records of Sterna 0.1 lack this field.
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

/// What a join token allows.
#[derive(Serialize, Deserialize)]
pub struct TokenRecord {
    /// Number of nodes that it still admits.
    pub uses: u32,
    /// End of its validity, by the wall clock.
    pub expires: Timestamp,
    /// The account whose right it needs, in a form that has no meaning for this crate.
    #[serde(default)]
    pub owner: Option<Vec<u8>>,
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

#[boxed]
async fn reseal_ca_key(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    let mut record = ClusterRecord::decode(sealed.value)?;
    Ok(ca_key::reseal(sealed.cluster_key, record.id, &mut record.sealed_key).then(|| record.encode()))
}
