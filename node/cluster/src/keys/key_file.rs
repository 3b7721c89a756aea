//! The cluster key of this process, together with the file that keeps it.

use std::path::{Path, PathBuf};

use sterna_node_config::cluster_key;
use sterna_storage_types::{ClusterKey, Error, Result};

/// Name of the file in the data folder.
const FILE: &str = "cluster.key";

/// The key that the stores use, and its file.
#[derive(Clone)]
pub(crate) struct KeyFile {
    pub(crate) key: ClusterKey,
    path: PathBuf,
}

impl KeyFile {
    /// Creates the handle. `key` was loaded from the data folder `data`.
    pub(crate) fn new(data: &Path, key: ClusterKey) -> Self {
        Self { key, path: data.join(FILE) }
    }

    /// Saves a rotated key, and then lets the stores use it. Does nothing if the key is not new.
    pub(crate) async fn adopt(&self, later: ClusterKey) -> Result<()> {
        let Self { key, path } = self.clone();
        let adopt = tokio::task::spawn_blocking(move || {
            if key.adopt(&later, || save_checked(&path, &later))? {
                let rotations = later.rotations();
                // Remedy: [renew your copy of the key](docs/operate/security.md#rotate-the-cluster-key).
                tracing::warn!(rotations, "cluster key rotated: keep a new copy of `sterna cluster key`");
            }
            Ok(())
        });
        adopt.await.map_err(|error| Error::Unavailable(error.to_string().into()))?
    }

    /// Like [`Self::adopt`], for a key that the metadata announces to this node. If the disk fails, the stores use it
    /// all the same, since the next start receives it again. [`Self::save`] must follow.
    pub(crate) async fn adopt_announced(&self, later: ClusterKey) -> Result<()> {
        let Err(error) = self.adopt(later.clone()).await else { return Ok(()) };
        if !error.is_temporary() {
            return Err(error);
        }
        // Remedy: free space on the node's disk. Until then `sterna cluster key` prints the former key there.
        tracing::warn!(%error, "cannot save the rotated cluster key, using it from memory");
        self.key.adopt(&later, || Ok(())).map(drop)
    }

    /// Saves the key in use, unless the file has it.
    pub(crate) async fn save(&self) -> Result<()> {
        let Self { key, path } = self.clone();
        let save = tokio::task::spawn_blocking(move || save_checked(&path, &key.snapshot()));
        save.await.map_err(|error| Error::Unavailable(error.to_string().into()))?
    }
}

fn save_checked(path: &Path, key: &ClusterKey) -> Result<()> {
    cluster_key::save(path, key)?;
    cluster_key::record_older_keys(path, key);
    Ok(())
}

/// Returns a key that reads the stores in another node's data folder. A former primary region may have
/// rotated its key while it was cut off.
pub(crate) fn for_reading(data: &Path, own: &ClusterKey) -> ClusterKey {
    cluster_key::load(&data.join(FILE)).map_or_else(|_| own.clone(), |theirs| own.joined_with(&theirs))
}
