//! Waits until a node's lookups show a change of the directory.

use sterna_storage_kv::Database;
use sterna_storage_types::{Error, Result};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The changes that a node has applied to its cache. It does not keep the directory open.
#[derive(Clone)]
pub struct AppliedChanges {
    pub(crate) database: Database,
    pub(crate) versions: watch::Receiver<u64>,
    /// Cancelled once `versions` has those of the database that the installation has moved to.
    pub(crate) moved: CancellationToken,
}

impl AppliedChanges {
    /// Returns the version of the latest applied change.
    pub fn version(&self) -> u64 {
        *self.versions.borrow()
    }

    /// Waits until a result of [`crate::Directory::latest_version`] is applied. Version 0 needs no database.
    pub async fn reach(&self, version: u64) -> Result<()> {
        // A higher version may be one of a database that the metadata has left, which this node has yet to notice.
        if !self.moved.is_cancelled()
            && (1..self.version()).contains(&version)
            && self.database.begin().read_version().await?.is_after_move()
        {
            self.moved.cancelled().await;
        }
        let mut versions = self.versions.clone();
        versions.wait_for(|applied| *applied >= version).await.map(drop).map_err(|_| Error::Closed)
    }
}
