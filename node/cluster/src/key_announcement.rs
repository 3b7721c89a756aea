//! The stored record that brings a new cluster key to the nodes. The key is encrypted for the key pair of each
//! node (ECDH on P-256, HKDF-SHA-256, AES-256-GCM), so neither a replaced cluster key nor the key pair of a
//! removed node opens it.

use aws_lc_rs::agreement::{self, ECDH_P256, PrivateKey, UnparsedPublicKey};
use aws_lc_rs::hkdf;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::key_arrival::CONFIG_ANNOUNCEMENT;
use sterna_storage_kv::record::Record;
use sterna_storage_raft::NodeId;
use sterna_storage_types::{ClusterKey, Error, Result, Secret, sealed};

/// Associated data of all keys, encrypted with the newest one.
const KEYS_CONTEXT: &[u8] = b"sternaR1";
/// Associated data of the newest key, encrypted for a node. Also the salt of the key derivation.
const ENVELOPE_CONTEXT: &[u8] = b"sternaE1";

/// A cluster key, encrypted for the nodes that the cluster had at the rotation.
#[derive(Serialize, Deserialize)]
pub(crate) struct Announcement {
    /// Number of the rotation that has made the key.
    pub(crate) rotations: u16,
    /// All keys, encrypted with the newest one.
    keys: Vec<u8>,
    /// Public part of a key pair that was made for this announcement alone.
    ephemeral_key: Vec<u8>,
    /// The newest key, encrypted for each node, by node number.
    envelopes: Vec<(u64, Vec<u8>)>,
    /// Set in the directory's database once the mail database has the announcement too.
    #[serde(default)]
    pub(crate) is_complete: bool,
}

impl Record for Announcement {
    const VERSION: u8 = 1;
}

impl Announcement {
    /// Encrypts `cluster_key` for nodes with these public keys (SubjectPublicKeyInfo, DER).
    pub(crate) fn new(cluster_key: &ClusterKey, nodes: &[(NodeId, Vec<u8>)]) -> Result<Self> {
        let failed = || Error::Unavailable("cannot create a key pair".into());
        let ephemeral = PrivateKey::generate(&ECDH_P256).map_err(|_| failed())?;
        let ephemeral_key = ephemeral.compute_public_key().map_err(|_| failed())?.as_ref().to_vec();
        let mut envelopes = Vec::with_capacity(nodes.len());
        for (node, public_key) in nodes {
            let key = agree(&ephemeral, public_key, &ephemeral_key)
                .ok_or_else(|| Error::Corrupt(format!("public key of node {node}").into()))?;
            envelopes.push((node.0, sealed::seal(&key, ENVELOPE_CONTEXT, cluster_key.newest().expose())));
        }
        let keys = cluster_key.seal(KEYS_CONTEXT, cluster_key.to_octets().expose());
        Ok(Self { rotations: cluster_key.rotations(), keys, ephemeral_key, envelopes, is_complete: false })
    }

    /// Decrypts the cluster key with a node's private key (PKCS #8). Returns `None` unless it was encrypted
    /// for that node.
    pub(crate) fn open(&self, node: NodeId, private_key: &Secret<Vec<u8>>) -> Option<ClusterKey> {
        let (_, envelope) = self.envelopes.iter().find(|(holder, _)| *holder == node.0)?;
        let private_key = PrivateKey::from_private_key_der(&ECDH_P256, private_key.expose()).ok()?;
        let key = agree(&private_key, &self.ephemeral_key, &self.ephemeral_key)?;
        let newest = ClusterKey::from_octets(sealed::open(&key, ENVELOPE_CONTEXT, envelope)?.expose())?;
        ClusterKey::from_octets(newest.open(KEYS_CONTEXT, &self.keys)?.expose())
    }

    /// Returns whether the announced key is one of the keys in `cluster_key`.
    pub(crate) fn is_known_to(&self, cluster_key: &ClusterKey) -> bool {
        cluster_key.open(KEYS_CONTEXT, &self.keys).is_some()
    }

    /// Reads the announcement that is stored under `key`.
    pub(crate) async fn read(tx: &mut Transaction, key: &[u8]) -> Result<Option<Self>> {
        tx.get(key).await?.map(|value| Self::decode(&value)).transpose()
    }
}

/// Returns the number of the last rotation that is announced in the directory's database.
pub(crate) async fn announced_rotations(tx: &mut Transaction) -> Result<u16> {
    Ok(Announcement::read(tx, &CONFIG_ANNOUNCEMENT.key()).await?.map_or(0, |it| it.rotations))
}

/// Derives the key of an envelope from one side's private key and the other side's public key.
fn agree(own: &PrivateKey, other: &[u8], ephemeral_key: &[u8]) -> Option<Secret<[u8; 32]>> {
    let derive = |shared: &[u8]| {
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, ENVELOPE_CONTEXT).extract(shared);
        let mut key = [0; 32];
        secret.expand(&[ephemeral_key], hkdf::HKDF_SHA256).and_then(|it| it.fill(&mut key)).map_err(drop)?;
        Ok(Secret::new(key))
    };
    agreement::agree(own, UnparsedPublicKey::new(&ECDH_P256, other), (), derive).ok()
}

#[cfg(test)]
mod tests {
    use rcgen::{KeyPair, PublicKeyData};

    use super::*;

    #[test]
    fn announcement_opens_only_for_listed_nodes() {
        let [listed, removed] = [(); 2].map(|()| KeyPair::generate().expect("a key"));
        let old = ClusterKey::random();
        let new = old.rotated().expect("rotates");
        let made = Announcement::new(&new, &[(NodeId(1), listed.subject_public_key_info())]).expect("made");
        let stored = Announcement::decode(&made.encode()).expect("decodes");
        let opened = stored.open(NodeId(1), &Secret::new(listed.serialize_der())).expect("opens");
        assert_eq!(opened.to_octets().expose(), new.to_octets().expose());
        let stolen = Secret::new(removed.serialize_der());
        assert!([1, 2].into_iter().all(|node| stored.open(NodeId(node), &stolen).is_none()));
        assert!(stored.is_known_to(&new) && !stored.is_known_to(&old));
    }
}
