//! What the nodes publish for rotations of the cluster key: the public key for which a new cluster key is
//! encrypted, and which rotation they have received.

use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{Result, boxed};

use super::model::Fingerprint;
use super::records::{KEY_HOLDERS, KeyHolderRecord, NODES};
use super::roster::{Roster, all};
use crate::NodeId;

/// What a node has published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyHolder {
    /// Public key of the node's certificate: SubjectPublicKeyInfo, DER.
    pub public_key: Vec<u8>,
    /// Number of rotations that the node's `cluster.key` has gone through.
    pub rotations: u16,
}

/// Returns the nodes that were not removed, each with what it has published. A public key counts only if it
/// matches the fingerprint in the node list.
#[boxed]
pub async fn key_holders(tx: &mut Transaction) -> Result<Vec<(NodeId, Option<KeyHolder>)>> {
    let mut nodes = all(tx).await?;
    nodes.retain(|node| node.removed.is_none());
    let keys: Vec<_> = nodes.iter().map(|node| KEY_HOLDERS.key(node.id)).collect();
    let mut holders = Vec::with_capacity(nodes.len());
    for (node, value) in nodes.iter().zip(tx.get_many(&keys, true).await?) {
        let record = value.map(|value| KeyHolderRecord::decode(&value)).transpose()?;
        let record = record.filter(|record| Fingerprint::of(&record.public_key) == node.key);
        let holder =
            record.map(|KeyHolderRecord { public_key, rotations }| KeyHolder { public_key, rotations });
        holders.push((node.id, holder));
    }
    Ok(holders)
}

#[boxed]
impl Roster {
    /// Stores what a node publishes. Returns `false`, and stores nothing, unless the node list has that node
    /// with that key.
    pub async fn publish_key_holder(&self, id: NodeId, holder: &KeyHolder) -> Result<bool> {
        let KeyHolder { public_key, rotations } = holder.clone();
        let fingerprint = Fingerprint::of(&public_key);
        let record = KeyHolderRecord { public_key, rotations }.encode();
        let publish = async |tx: &mut Transaction| {
            let node = NODES.at(id).get(tx).await?;
            let is_listed = node.is_some_and(|node| node.removed.is_none() && node.key == fingerprint);
            if is_listed && tx.get(&KEY_HOLDERS.key(id)).await?.as_ref() != Some(&record) {
                tx.set(KEY_HOLDERS.key(id), record.clone());
            }
            Ok(is_listed)
        };
        self.database.run_idempotent(publish).await
    }
}
