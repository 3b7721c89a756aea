//! The stores of a former primary region. Such a region may have kept accepting mail on its own after another
//! region had taken over.

use bytes::Bytes;
use sterna_storage_kv::{Database, data_loss, idempotency};
use sterna_storage_stores::bodies::{BodyStore, BodyStoreConfig, Bucket};
use sterna_storage_stores::directory::Directory;
use sterna_storage_stores::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_stores::queue::{self, Entry};
use sterna_storage_types::{ClusterKey, Error, OperationId, QueueId, Result};

use crate::migrate::InstallationDatabases;

/// Octets of decrypted bodies that a rehearsal keeps in memory.
pub(super) const REHEARSED_CACHE_OCTETS: u64 = 1 << 20;

/// The data that a node of the former primary region has on its disk. It is read-only.
pub struct FormerPrimary {
    /// Its domains and accounts.
    pub directory: Directory,
    pub(super) mail: MailStore,
    pub(super) bodies: BodyStore,
    pub(super) database: Database,
    /// Sequence number of the data loss that this installation recorded when it took over from the former
    /// primary region.
    pub(super) loss: u64,
}

impl FormerPrimary {
    /// Opens the databases of a stopped node of the former primary region, and that region's bucket. `now` is
    /// the mail store of this installation. Fails with `Invalid` if this installation has recorded no data
    /// loss after that node was last in the cluster. Also fails with `Invalid` if the recovery from that loss
    /// ran on a software release that did not record each mailbox's UIDNEXT.
    pub async fn open(
        databases: InstallationDatabases,
        bucket: Bucket,
        cluster_key: ClusterKey,
        now: &MailStore,
    ) -> Result<Self> {
        let InstallationDatabases { mail: database, config } = databases;
        let losses = data_loss::count(&mut database.begin()).await?;
        let loss = now.next_recorded_loss(losses).await?.ok_or_else(|| {
            Error::Invalid(
                "no promotion is recorded since this node was in the cluster: nothing to merge".into(),
            )
        })?;
        let settings = BodyStoreConfig { cache_octets: REHEARSED_CACHE_OCTETS, ..BodyStoreConfig::default() };
        let bodies = BodyStore::open_copy(database.clone(), bucket, cluster_key, settings).await?;
        let settings = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        let mail = MailStore::new(database.clone(), bodies.clone(), settings);
        Ok(Self { directory: Directory::open(config).await?, mail, bodies, database, loss })
    }

    /// Returns queued messages after `after`, oldest first. An empty result means that there are no more.
    pub async fn queued(&self, after: Option<QueueId>, limit: usize) -> Result<Vec<Entry>> {
        queue::read_entries(&mut self.database.begin(), after, limit).await
    }

    /// Reads a queued message. The result does not include the added header fields that are stored in its
    /// envelope.
    pub async fn queued_message(&self, entry: &Entry) -> Result<Bytes> {
        let reader = self.bodies.open_body(entry.body).await?;
        reader.read_all(0..reader.len()).await
    }

    /// Returns whether an operation had taken effect in the former primary region.
    pub async fn has_done(&self, operation: OperationId) -> Result<bool> {
        idempotency::is_done(&mut self.database.begin(), operation).await
    }
}
