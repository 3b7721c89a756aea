//! The stores of a former primary region. Such a region may have kept accepting mail on its own after another
//! region had taken over.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket, StagedBody};
use sterna_storage_directory::Directory;
use sterna_storage_groupware::GroupwareStore;
use sterna_storage_kv::{Database, data_loss, idempotency};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig, Separation, WithheldMessage};
use sterna_storage_types::{
    BodyId, ClusterKey, DomainId, Error, OperationId, QueueId, Result, Timestamp, boxed,
};

use crate::migrate::InstallationDatabases;

/// Octets of decrypted bodies that a rehearsal keeps in memory.
pub(super) const REHEARSED_CACHE_OCTETS: u64 = 1 << 20;

/// How far the time that a promotion records can be ahead of the separation, by the store clock.
const SEPARATION_TOLERANCE: Duration = Duration::from_secs(5 * 60);

/// The data that a node of the former primary region has on its disk. It is read-only.
pub struct FormerPrimary {
    /// Its domains and accounts.
    pub directory: Directory,
    pub(super) mail: MailStore,
    pub(super) groupware: GroupwareStore,
    pub(super) spam: SpamStore,
    pub(super) bodies: BodyStore,
    pub(super) database: Database,
    /// Sequence number of the data loss that this installation recorded when it took over from the former
    /// primary region.
    pub(super) loss: u64,
    /// The time of its store clock when the node stopped.
    stopped: Timestamp,
    /// The time of the promotion by the store clock, unless an earlier release has made it.
    promoted: Option<Timestamp>,
    /// The messages in its quarantine, by their bodies.
    pub(super) quarantine: HashMap<BodyId, (QueueId, WithheldMessage)>,
}

#[boxed]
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
        let bodies = BodyStore::open_copy(database.clone(), bucket, cluster_key.clone(), settings).await?;
        let settings = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        let mail = MailStore::new(database.clone(), bodies.clone(), settings);
        let stopped = database.now().await?;
        let promoted = now.time_of_loss(loss).await?;
        let quarantine = mail.quarantine_by_body(stopped).await?;
        let spam = SpamStore::new(database.clone(), config.clone(), cluster_key.clone());
        let directory = Directory::open(config).await?.with_cluster_key(cluster_key.clone());
        let groupware = GroupwareStore::new(mail.clone(), cluster_key);
        Ok(Self { directory, mail, groupware, spam, bodies, database, loss, stopped, promoted, quarantine })
    }

    /// Returns its mail database.
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Returns its mailboxes.
    pub fn mail(&self) -> &MailStore {
        &self.mail
    }

    /// Returns the number of the data loss that has separated the regions.
    pub fn loss(&self) -> u64 {
        self.loss
    }

    /// Returns the time of its store clock, which has stopped with the node.
    pub fn now(&self) -> Timestamp {
        self.stopped
    }

    /// Returns a time of the store clock that precedes all changes that this installation lacks, if one is known.
    pub fn earliest_change(&self) -> Option<Timestamp> {
        self.promoted.map(|promoted| promoted.minus(SEPARATION_TOLERANCE))
    }

    /// Returns when and how it was separated from this installation.
    pub(super) fn separation(&self) -> Separation {
        let begin = self.earliest_change().unwrap_or(Timestamp::from_millis(0));
        Separation { loss: self.loss, gap: begin..=self.stopped }
    }

    /// Returns whether the node had stopped before the regions were separated.
    pub fn is_stale(&self) -> bool {
        self.earliest_change().is_some_and(|earliest| self.stopped < earliest)
    }

    /// Writes one of its bodies to `bodies`, encrypted with the key of `domain`.
    pub async fn copy_body(&self, body: BodyId, bodies: &BodyStore, domain: DomainId) -> Result<StagedBody> {
        match Box::pin(copy_body(&self.bodies, body, bodies, domain)).await {
            // A body from before the separation may have moved to another object of a shared bucket.
            Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => {
                Box::pin(copy_body(bodies, body, bodies, domain)).await.map_err(|_| error)
            }
            copied => copied,
        }
    }

    /// Reads the first octets of a body, from where [`Self::copy_body`] reads it.
    pub(super) async fn read_front(&self, body: BodyId, bodies: &BodyStore, octets: u64) -> Result<Bytes> {
        match Box::pin(read_front(&self.bodies, body, octets)).await {
            Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => {
                Box::pin(read_front(bodies, body, octets)).await.map_err(|_| error)
            }
            read => read,
        }
    }

    /// Returns whether an operation had taken effect in the former primary region.
    pub async fn has_done(&self, operation: OperationId) -> Result<bool> {
        idempotency::is_done(&mut self.database.begin(), operation).await
    }
}

async fn read_front(from: &BodyStore, body: BodyId, octets: u64) -> Result<Bytes> {
    let reader = from.open_body(body).await?;
    reader.read_all(0..octets.min(reader.len())).await
}

async fn copy_body(from: &BodyStore, body: BodyId, to: &BodyStore, domain: DomainId) -> Result<StagedBody> {
    let reader = from.open_body(body).await?;
    let mut chunks = reader.read(0..reader.len());
    let mut writer = to.writer(domain);
    while let Some(chunk) = chunks.try_next().await? {
        writer.write(&chunk).await?;
    }
    writer.finish().await
}
