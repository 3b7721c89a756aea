//! Encrypts the directory's secrets again after a rotation of the cluster key. The secrets stay the same, so
//! cached records stay valid, and the change log gets no entry.

use sterna_storage_kv::reseal::reseal;
use sterna_storage_types::{Result, boxed};

use crate::store::Directory;
use crate::tables::TABLES;

#[boxed]
impl Directory {
    /// Encrypts all DKIM keys, SCRAM keys, second factor secrets and revisions of the configuration with the newest
    /// cluster key. Safe to repeat. Returns the number of changed records.
    pub async fn reseal(&self) -> Result<u64> {
        let Some(cluster_key) = self.shared.cluster_key.get() else { return Ok(0) };
        reseal(&self.shared.database, cluster_key, &TABLES).await
    }
}
