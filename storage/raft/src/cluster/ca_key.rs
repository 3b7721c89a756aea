//! Encrypts the private key of the cluster's CA with the cluster key, so that a stolen copy of the store
//! cannot sign certificates.

use sterna_storage_types::{ClusterKey, Error, Result, Secret};

use super::model::ClusterId;

/// Start of the associated data of the encrypted key. The cluster's id follows.
const CONTEXT: &[u8; 8] = b"sternaA1";

fn context(id: ClusterId) -> Vec<u8> {
    [&CONTEXT[..], &id.0].concat()
}

/// Encrypts the CA's private key with the cluster key, and binds it to the cluster `id`.
pub(super) fn seal(cluster_key: &ClusterKey, id: ClusterId, secret: &Secret<Vec<u8>>) -> Vec<u8> {
    cluster_key.seal(&context(id), secret.expose())
}

/// Encrypts the key again with the newest cluster key. Returns whether it changed.
pub(super) fn reseal(cluster_key: &ClusterKey, id: ClusterId, sealed: &mut Vec<u8>) -> bool {
    cluster_key.reseal(&context(id), sealed)
}

/// Decrypts the key. Fails with `Corrupt` if it was altered, or encrypted with another cluster key or for
/// another cluster.
pub(super) fn open(cluster_key: &ClusterKey, id: ClusterId, sealed: &[u8]) -> Result<Secret<Vec<u8>>> {
    cluster_key.open(&context(id), sealed).ok_or_else(|| {
        Error::Corrupt(
            "CA key of the cluster: altered, or encrypted with another key than cluster.key".into(),
        )
    })
}
