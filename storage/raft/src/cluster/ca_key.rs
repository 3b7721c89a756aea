//! Encrypts the private key of the cluster's CA with the cluster key, so that a stolen copy of the store
//! cannot sign certificates.

use sterna_storage_types::{Error, Result, Secret, sealed};

use super::model::ClusterId;

/// Start of the associated data of the encrypted key. The cluster's id follows.
const CONTEXT: &[u8; 8] = b"sternaA1";

fn context(id: ClusterId) -> Vec<u8> {
    [&CONTEXT[..], &id.0].concat()
}

/// Encrypts the CA's private key with the cluster key, and binds it to the cluster `id`.
pub(super) fn seal(cluster_key: &Secret<[u8; 32]>, id: ClusterId, secret: &Secret<Vec<u8>>) -> Vec<u8> {
    sealed::seal(cluster_key, &context(id), secret.expose())
}

/// Decrypts the key. Fails with `Corrupt` if it was altered, or encrypted with another cluster key or for
/// another cluster.
pub(super) fn open(cluster_key: &Secret<[u8; 32]>, id: ClusterId, sealed: &[u8]) -> Result<Secret<Vec<u8>>> {
    sealed::open(cluster_key, &context(id), sealed).ok_or_else(|| {
        Error::Corrupt("CA key of the cluster: altered, or encrypted with another cluster key".into())
    })
}
