//! The cluster roster: creates the cluster; adds, updates and removes nodes.

use sterna_storage_kv::data_loss::{IdAllocator, PendingSkip};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::reseal::reseal;
use sterna_storage_kv::{DataFormat, Database, RangeOptions, Transaction, Watch, idempotency};
use sterna_storage_types::{ClusterKey, Error, OperationId, Result, Timestamp, boxed};

use super::ca_key;
use super::model::{ClusterIdentity, Fingerprint, JoinSecret, Node, NodeAddress, RegionName, Site};
use super::records::{
    self, CLUSTER, ClusterRecord, JOIN_TOKENS, KEY_HOLDERS, LAST_NODE, NODES, NODES_REVISION, NodeRecord,
    PRIMARY_REGION, PrimaryRegionRecord, TokenRecord,
};
use crate::NodeId;

/// Node ids skipped after a data loss: more nodes than the lost commits can have added.
pub(super) const SKIPPED_NODES: u64 = 16;
/// Maximum unused join tokens, so that a runaway script cannot bloat the member list.
///
/// Past the limit: `sterna cluster token` fails: `413`.
pub(super) const CLUSTER_TOKENS: usize = 100;

/// Handle of the roster; cheap to clone.
#[derive(Clone)]
pub struct Roster {
    pub(super) database: Database,
    cluster_key: ClusterKey,
}

/// Initial content of the roster.
#[derive(Debug, Clone)]
pub struct ClusterBootstrap {
    /// Identity and CA of the cluster.
    pub cluster: ClusterIdentity,
    /// The first node.
    pub node: Node,
}

/// A node that wants to join.
#[derive(Debug, Clone)]
pub struct NewNode {
    /// Secret of the join token that the operator typed.
    pub token: JoinSecret,
    /// Address at which it will be reachable.
    pub address: NodeAddress,
    /// Fingerprint of its public key.
    pub key: Fingerprint,
    /// Expiry of the certificate that it will get.
    pub certified_until: Timestamp,
    /// Highest data format that the release running on this node can read.
    pub data_format: DataFormat,
}

/// A node that joins without a token, because it has proven that it knows the cluster's shared secret
/// (`cluster.secret_file`).
#[derive(Debug, Clone)]
pub struct TrustedNode {
    /// Address at which it will be reachable.
    pub address: NodeAddress,
    /// Fingerprint of its public key.
    pub key: Fingerprint,
    /// Expiry of the certificate that it will get.
    pub certified_until: Timestamp,
    /// Highest data format that the release running on this node can read.
    pub data_format: DataFormat,
    /// Whether it is a frontend.
    pub is_frontend: bool,
}

#[boxed]
impl Roster {
    /// Creates a handle on the database that all nodes share. `cluster_key` encrypts the CA key.
    pub fn new(database: Database, cluster_key: impl Into<ClusterKey>) -> Self {
        Self { database, cluster_key: cluster_key.into() }
    }

    /// Returns the database that holds the roster.
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Creates the cluster. Does nothing if this cluster exists already. Fails with `Exists` if the database
    /// holds another cluster.
    pub async fn bootstrap(&self, founding: &ClusterBootstrap) -> Result<()> {
        self.create(&founding.cluster, Some(&founding.node)).await
    }

    /// Like [`Self::bootstrap`], but the cluster may begin without a node.
    pub async fn create(&self, cluster: &ClusterIdentity, first: Option<&Node>) -> Result<()> {
        let ClusterIdentity { id, ca_certificate: authority, authority_key, founded } = cluster;
        let sealed_key = ca_key::seal(&self.cluster_key, *id, authority_key);
        let record = ClusterRecord { id: *id, authority: authority.clone(), sealed_key, founded: *founded };
        let found = async |tx: &mut Transaction| {
            if let Some(known) = CLUSTER.at().get(tx).await? {
                let is_same = known.id == *id;
                return if is_same { Ok(()) } else { Err(Error::Exists("another cluster".into())) };
            }
            CLUSTER.at().set(tx, &record);
            LAST_NODE.at().set(tx, &first.map_or(0, |node| node.id.0));
            first.into_iter().for_each(|node| put(tx, node));
            Ok(())
        };
        self.database.run_once(OperationId::random(), found).await
    }

    /// Returns the cluster's identity with the decrypted CA key; `NotFound` before the cluster is created.
    pub async fn cluster(&self) -> Result<ClusterIdentity> {
        let record = self.database.run(async |tx| CLUSTER.at().get(tx).await).await?;
        let ClusterRecord { id, authority, sealed_key, founded } =
            record.ok_or_else(|| Error::NotFound("cluster".into()))?;
        let authority_key = ca_key::open(&self.cluster_key, id, &sealed_key)?;
        Ok(ClusterIdentity { id, ca_certificate: authority, authority_key, founded })
    }

    /// Encrypts the CA key with the newest cluster key. Returns the number of changed records.
    pub async fn reseal(&self) -> Result<u64> {
        reseal(&self.database, &self.cluster_key, &records::TABLES).await
    }

    /// Returns all nodes, sorted by id, including removed ones.
    pub async fn nodes(&self) -> Result<Vec<Node>> {
        self.database.run(async |tx| all(tx).await).await
    }

    /// Returns all nodes, and a watch that completes once the nodes may have changed.
    pub async fn watched_nodes(&self) -> Result<(Vec<Node>, Watch)> {
        self.database
            .run(async |tx| {
                let nodes = all(tx).await?;
                Ok((nodes, tx.watch(&NODES_REVISION.key()).await?))
            })
            .await
    }

    /// Returns the region of the Raft voters, or `None` if the voters have no region configured.
    pub async fn primary_region(&self) -> Result<Option<RegionName>> {
        let record = self.database.run(async |tx| PRIMARY_REGION.at().get(tx).await).await?;
        Ok(record.map(|record| record.region))
    }

    /// Stores the region of the voters.
    pub async fn set_primary_region(&self, region: &RegionName) -> Result<()> {
        let record = PrimaryRegionRecord { region: region.clone() }.encode();
        let write = async |tx: &mut Transaction| {
            if tx.get(&PRIMARY_REGION.key()).await?.as_ref() != Some(&record) {
                tx.set(PRIMARY_REGION.key(), record.clone());
                NODES_REVISION.at().add(tx, 1);
            }
            Ok(())
        };
        self.database.run_idempotent(write).await
    }

    /// Creates a token. Also deletes expired tokens.
    pub async fn create_token(&self, token: &JoinSecret, record: &TokenRecord, now: Timestamp) -> Result<()> {
        let hash = token.hash();
        let create = async |tx: &mut Transaction| {
            let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
            let known = tx.range(JOIN_TOKENS.all(), options).collect().await?;
            let mut kept = 0;
            for (key, value) in known {
                match TokenRecord::decode(&value)?.expires < now {
                    true => tx.clear(key),
                    false => kept += 1,
                }
            }
            if kept >= CLUSTER_TOKENS {
                return Err(Error::TooLarge(
                    format!(
                        "limit of {kept} valid join tokens reached: revoke them with \
                         `sterna cluster token --withdraw`"
                    )
                    .into(),
                ));
            }
            JOIN_TOKENS.at(hash).set(tx, record);
            Ok(())
        };
        self.database.run_once(OperationId::random(), create).await
    }

    /// Revokes all tokens. Returns how many of them were still valid.
    pub async fn revoke_tokens(&self, now: Timestamp) -> Result<u64> {
        let withdraw = async |tx: &mut Transaction| {
            let mut good = 0;
            for (key, value) in tx.range(JOIN_TOKENS.all(), RangeOptions::default()).collect().await? {
                good += u64::from(TokenRecord::decode(&value)?.expires >= now);
                tx.clear(key);
            }
            Ok(good)
        };
        self.database.run_once(OperationId::random(), withdraw).await
    }

    /// Checks that [`Roster::add_node`] would accept this token and key, without adding a node. Fails with
    /// `Invalid` if they would be rejected. Returns the token's owner, unless the node is added already.
    pub async fn check_token(
        &self,
        token: &JoinSecret,
        key: &Fingerprint,
        now: Timestamp,
    ) -> Result<Option<Vec<u8>>> {
        let hash = token.hash();
        let operation = admission_operation(token, key);
        let check = async |tx: &mut Transaction| match idempotency::load_result::<u64>(tx, operation).await? {
            Some(_) => Ok(None),
            None => good_token(tx, &hash, now).await.map(|token| token.owner),
        };
        self.database.run(check).await
    }

    /// Adds a node and returns its id. A repeated call with the same token and key returns the same id, so
    /// that a node can retry after losing the response. Fails with `Invalid` if the token is unknown, used up
    /// or expired.
    pub async fn add_node(&self, admission: &NewNode, now: Timestamp) -> Result<NodeId> {
        let hash = admission.token.hash();
        let operation = admission_operation(&admission.token, &admission.key);
        let admit = async |tx: &mut Transaction| {
            consume_token(tx, &hash, now).await?;
            let NewNode { token: _, address, key, certified_until, data_format } = admission.clone();
            let is_frontend = false;
            put_new(tx, TrustedNode { address, key, certified_until, data_format, is_frontend }, now).await
        };
        self.database.run_once(operation, admit).await.map(NodeId)
    }

    /// Adds a node that needs no token, and returns its id. A repeated call with the same key returns the
    /// same id. Fails with `Invalid` if the node with that key was removed.
    pub async fn add_trusted_node(&self, new: &TrustedNode, now: Timestamp) -> Result<NodeId> {
        let admit = async |tx: &mut Transaction| {
            if let Some(known) = all(tx).await?.into_iter().find(|node| node.key == new.key) {
                return match known.removed {
                    Some(_) => Err(removed(known.id)),
                    None => Ok(known.id.0),
                };
            }
            put_new(tx, new.clone(), now).await
        };
        self.database.run_once(OperationId::random(), admit).await.map(NodeId)
    }

    /// Stores a node's new address.
    pub async fn set_address(&self, id: NodeId, address: &NodeAddress) -> Result<()> {
        self.change(id, |node| node.address = address.clone()).await
    }

    /// Stores a node's [`Site`].
    pub async fn set_site(&self, id: NodeId, site: &Site) -> Result<()> {
        self.change(id, |node| node.site = site.clone()).await
    }

    /// Stores the highest data format that a node reads.
    pub async fn set_data_format(&self, id: NodeId, format: DataFormat) -> Result<()> {
        self.change(id, |node| node.data_format = format).await
    }

    /// Stores the key and expiry of a node's new certificate.
    pub async fn set_certificate(&self, id: NodeId, key: Fingerprint, until: Timestamp) -> Result<()> {
        self.change(id, |node| (node.key, node.certified_until) = (key, until)).await
    }

    /// Removes a node. Other nodes no longer accept it, and its id is not reused.
    pub async fn remove(&self, id: NodeId, now: Timestamp) -> Result<()> {
        let remove = async |tx: &mut Transaction| {
            let mut node = existing(tx, id).await?;
            node.removed.get_or_insert(now);
            put(tx, &node);
            Ok(())
        };
        self.database.run_once(OperationId::random(), remove).await
    }

    /// Deletes the records of removed frontends whose certificates have expired, so that the list does not
    /// grow with each frontend that ever ran. Returns the number of deleted records.
    pub async fn forget_frontends(&self, now: Timestamp) -> Result<u64> {
        let forget = async |tx: &mut Transaction| {
            let mut forgotten = 0;
            for node in all(tx).await? {
                if node.site.is_frontend && node.removed.is_some() && node.certified_until < now {
                    NODES.at(node.id).clear(tx);
                    KEY_HOLDERS.at(node.id).clear(tx);
                    NODES_REVISION.at().add(tx, 1);
                    forgotten += 1;
                }
            }
            Ok(forgotten)
        };
        self.database.run_once(OperationId::random(), forget).await
    }

    /// After this database has lost commits, removes all nodes except those in `kept`. Does nothing if there
    /// was no loss. `kept` lists the nodes that store this database. Call this before answering requests from
    /// other nodes. A node outside `kept` must be removed because it may still hold state from the lost
    /// commits. The store may also have lost the record of such a node's id, so the id counter skips ahead.
    pub async fn remove_lost_nodes(&self, kept: &[NodeId], now: Timestamp) -> Result<()> {
        let end = async |tx: &mut Transaction| {
            let Some(pending) = PendingSkip::of(tx, IdAllocator::Cluster).await? else { return Ok(()) };
            for mut node in all(tx).await? {
                if !kept.contains(&node.id) && node.removed.is_none() {
                    node.removed = Some(now);
                    put(tx, &node);
                }
            }
            let last = last_node(tx).await?.0;
            LAST_NODE.at().set(tx, &(last + SKIPPED_NODES * u64::from(pending.skips)));
            pending.save_progress(tx, None);
            Ok(())
        };
        self.database.run_idempotent(end).await
    }

    /// Changes a node, and writes it only if something differs. Fails with `Invalid` if it was removed.
    async fn change(&self, id: NodeId, change: impl Fn(&mut Node) + Send + Sync) -> Result<()> {
        let write = async |tx: &mut Transaction| {
            let before = existing(tx, id).await?;
            if before.removed.is_some() {
                return Err(removed(id));
            }
            let mut after = before.clone();
            change(&mut after);
            if after != before {
                put(tx, &after);
            }
            Ok(())
        };
        self.database.run_once(OperationId::random(), write).await
    }
}

fn removed(id: NodeId) -> Error {
    Error::Invalid(format!("node {id} was removed from the cluster").into())
}

fn put(tx: &mut Transaction, node: &Node) {
    NODES.at(node.id).set(tx, &NodeRecord::from(node));
    NODES_REVISION.at().add(tx, 1);
}

/// Stores a new node, and returns the id that it gets.
async fn put_new(tx: &mut Transaction, new: TrustedNode, now: Timestamp) -> Result<u64> {
    let id = NodeId(last_node(tx).await?.0 + 1);
    LAST_NODE.at().set(tx, &id.0);
    let TrustedNode { address, key, certified_until, data_format, is_frontend } = new;
    let site = Site { is_frontend, ..Site::default() };
    put(tx, &Node { id, address, key, certified_until, joined: now, removed: None, data_format, site });
    Ok(id.0)
}

async fn last_node(tx: &mut Transaction) -> Result<NodeId> {
    LAST_NODE.at().get(tx).await?.map(NodeId).ok_or_else(|| Error::NotFound("cluster".into()))
}

async fn existing(tx: &mut Transaction, id: NodeId) -> Result<Node> {
    let record = NODES.at(id).get(tx).await?;
    Ok(record.ok_or_else(|| Error::NotFound(format!("node {id}").into()))?.into_node(id))
}

pub(super) async fn all(tx: &mut Transaction) -> Result<Vec<Node>> {
    let pairs = tx.range(NODES.all(), RangeOptions::default()).collect().await?;
    Ok(NODES.entries(&pairs)?.into_iter().map(|(id, record)| record.into_node(id)).collect())
}

fn admission_operation(token: &JoinSecret, key: &Fingerprint) -> OperationId {
    OperationId::derived(&[b"admission", &token.hash(), &key.0])
}

async fn good_token(tx: &mut Transaction, hash: &[u8; 32], now: Timestamp) -> Result<TokenRecord> {
    let refused = || Error::Invalid("the token is unknown, used up or expired".into());
    let token = JOIN_TOKENS.at(*hash).get(tx).await?.ok_or_else(refused)?;
    if token.expires < now || token.uses == 0 { Err(refused()) } else { Ok(token) }
}

async fn consume_token(tx: &mut Transaction, hash: &[u8; 32], now: Timestamp) -> Result<()> {
    let mut token = good_token(tx, hash, now).await?;
    match token.uses {
        1 => JOIN_TOKENS.at(*hash).clear(tx),
        _ => {
            token.uses -= 1;
            JOIN_TOKENS.at(*hash).set(tx, &token);
        }
    }
    Ok(())
}
