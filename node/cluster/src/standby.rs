//! The copies that a standby keeps so that its region can take over: a copy of all metadata
//! (`docs/develop/decisions/0020`), and a copy of the message bodies in a bucket of its own
//! (`docs/develop/decisions/0021`).

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use parking_lot::Mutex;
use sterna_gateway_net::log_rate_limit::LogRateLimit;
use sterna_node_config::{Config, body_storage};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, LocalReplica, read_replica};
use sterna_storage_raft::{Group, NodeId, Role};
use sterna_storage_stores::bodies::Bucket;
use sterna_storage_transfer::standby::{
    self, BodyCopy, BodyCopyConfig, Confirmer, Rehearsal, RehearsedData, copy_owner,
};
use sterna_storage_types::{Error, Result, Secret};
use tokio::task::JoinHandle;

use super::pki::identity::Identity;
use crate::old_copies::WAITING_LOG_INTERVAL;

/// Fixed part of the estimated time to promote a standby region. It covers the steps that do not depend on
/// the amount of data: shutdown, election, and opening the stores.
const PROMOTION_BASE_TIME: Duration = Duration::from_secs(20);
/// Interval at which a standby compares its copy of the metadata with the primary region.
pub(super) const STANDBY_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Shortest interval at which a standby looks for hand-overs to confirm.
const CONFIRM_INTERVAL: Duration = Duration::from_millis(500);

/// This node as a standby. Every node in a backup region is a learner of the Raft group `config`. A standby
/// is also a learner of the group `mail`.
pub struct Standby {
    node: NodeId,
    /// `None` with FoundationDB, which replicates the metadata by itself.
    mail: Option<Arc<Group>>,
    database: Database,
    /// Lag of the metadata copy at the last comparison with the primary region, and the time of that
    /// comparison.
    compared: Mutex<Option<(Duration, Instant)>>,
    /// Present if `standby.bodies` is set.
    bodies: Option<RunningCopy>,
    /// The bucket or folder that this node would use after a promotion.
    bucket: Bucket,
    /// How long it took to open the Raft groups.
    opened_in: Duration,
}

/// Result of a rehearsed promotion.
pub struct Drill {
    /// What the rehearsal has found.
    pub result: Rehearsal,
    /// Estimated duration of a promotion, from stopping this node until it has started again.
    pub promotion: Duration,
}

/// The copy of the bodies in a bucket of this region. Its task runs as long as the node does, even while the
/// primary region is unavailable.
struct RunningCopy {
    copy: Arc<BodyCopy>,
    records: Database,
    task: Mutex<Option<JoinHandle<()>>>,
}

/// Returns the owner id for the ownership marker of this standby's own bucket, or `None` if the node is in no
/// region.
pub(crate) fn own_bucket_owner(config: &Config, identity: Identity) -> Option<[u8; 16]> {
    config.cluster.region.as_ref().map(|region| copy_owner(identity.cluster.0, &region.to_string()))
}

/// Returns the folder of the database that records which bodies were copied. `data` is the data folder.
pub(crate) fn records_folder(data: &Path) -> PathBuf {
    data.join("standby")
}

impl Standby {
    /// Starts the standby. If a bucket for its copy of the bodies is configured, also starts copying the
    /// bodies.
    pub(super) async fn start(
        config: &Config,
        identity: Identity,
        mail: Option<Arc<Group>>,
        database: Database,
        opened_in: Duration,
    ) -> anyhow::Result<Self> {
        let own = body_storage::open_own(config).await.context("opening standby.bodies")?;
        let shared = body_storage::open(config, false).await.context("opening the bodies")?;
        let bodies =
            match own_bucket_owner(config, identity).zip(own.clone()).filter(|_| !config.standby.is_promoted)
            {
                Some((owner, own)) => {
                    let buckets = CopyBuckets { source: shared.clone(), target: own, owner };
                    Some(
                        RunningCopy::start(config, buckets, identity.node, mail.clone(), database.clone())
                            .await?,
                    )
                }
                None => None,
            };
        let bucket = own.unwrap_or(shared);
        let compared = Mutex::default();
        Ok(Self { node: identity.node, mail, database, compared, bodies, bucket, opened_in })
    }

    /// Returns how long ago the copy of the metadata was last complete. This age is normally a few seconds,
    /// and grows while the primary region does not answer. Returns `None` before the first comparison with
    /// the primary region.
    pub fn copy_age(&self) -> Option<Duration> {
        self.compared.lock().map(|(lag, at)| lag + at.elapsed())
    }

    /// Returns the copy of the bodies, if there is one.
    pub fn bodies(&self) -> Option<&BodyCopy> {
        self.bodies.as_ref().map(|bodies| &*bodies.copy)
    }

    /// Keeps the copy of the metadata, and confirms the held mail that it contains. Never returns.
    pub(super) async fn run(&self) {
        futures::join!(self.follow(), self.confirm_hand_overs());
    }

    /// Tells the backup nodes at intervals which of their messages would survive a promotion of this node.
    async fn confirm_hand_overs(&self) {
        let said = LogRateLimit::new(WAITING_LOG_INTERVAL);
        let node = self.node.0;
        let records = self.bodies.as_ref().map(|bodies| &bodies.records);
        loop {
            let begun = Instant::now();
            if let Some(replica) = self.replica().map(read_replica)
                && let Err(error) = (Confirmer { node, metadata: &self.database, replica: &replica, records })
                    .answer_requests()
                    .await
                && said.allow(Instant::now()).is_some()
            {
                tracing::warn!(%error, "cannot confirm held mail to the backup nodes, retrying");
            }
            tokio::time::sleep(begun.elapsed().clamp(CONFIRM_INTERVAL, STANDBY_CHECK_INTERVAL)).await;
        }
    }

    /// Makes this node a learner, then measures at intervals how far its copy is behind.
    async fn follow(&self) {
        let said = LogRateLimit::new(WAITING_LOG_INTERVAL);
        loop {
            let outcome = match &self.mail {
                Some(mail) if mail.status().role == Role::New => mail.add_learner(self.node).await,
                _ => self.compare().await,
            };
            if let Err(error) = outcome
                && said.allow(Instant::now()).is_some()
            {
                tracing::warn!(%error, "cannot copy the metadata of the primary region, retrying");
            }
            tokio::time::sleep(STANDBY_CHECK_INTERVAL).await;
        }
    }

    /// Returns the metadata that a promotion would begin with.
    fn replica(&self) -> Option<Arc<dyn LocalReplica>> {
        if self.mail.is_some() { self.database.local_replica() } else { Some(self.database.as_replica()) }
    }

    async fn compare(&self) -> Result<()> {
        let lag = match self.mail {
            Some(_) => self.database.replica_lag().await?,
            None => self.database.begin().read_version().await.map(|_| Some(Duration::ZERO))?,
        };
        if let Some(lag) = lag {
            *self.compared.lock() = Some((lag, Instant::now()));
        }
        Ok(())
    }

    /// Rehearses a promotion, without changing anything.
    pub async fn rehearse(&self, cluster_key: Secret<[u8; 32]>) -> Result<Drill> {
        let metadata = self.replica();
        let metadata = metadata.ok_or_else(|| Error::Unavailable("the copy of the metadata".into()))?;
        let records = self.bodies.as_ref().map(|bodies| &bodies.records);
        let begun = Instant::now();
        let data = RehearsedData { metadata, bucket: self.bucket.clone(), records, cluster_key };
        let result = standby::rehearse(data).await?;
        // The groups are opened four times: three times by `sterna region promote`, and once when the server
        // starts. The command also compares the bodies.
        let promotion = PROMOTION_BASE_TIME + 4 * self.opened_in + begun.elapsed();
        Ok(Drill { result, promotion })
    }

    /// Stops copying bodies. Copying continues at the next start.
    pub(super) async fn close(&self) {
        let Some(RunningCopy { records, task, .. }) = &self.bodies else { return };
        let task = task.lock().take();
        if let Some(task) = task {
            task.abort();
            // The task was cancelled, so its result does not matter.
            let _ = task.await;
        }
        records.close().await;
    }
}

/// The buckets between which a standby copies bodies.
struct CopyBuckets {
    source: Bucket,
    target: Bucket,
    /// The id in the ownership marker of `target`.
    owner: [u8; 16],
}

impl RunningCopy {
    /// Starts to copy bodies. `database` is that of the group `mail`.
    async fn start(
        config: &Config,
        buckets: CopyBuckets,
        node: NodeId,
        mail: Option<Arc<Group>>,
        database: Database,
    ) -> anyhow::Result<Self> {
        let CopyBuckets { source, target, owner } = buckets;
        let records =
            open_records(&config.server.data).await.context("opening the records of copied bodies")?;
        let octets_per_second = Some(config.standby.octets_per_second).filter(|octets| *octets > 0);
        let settings = BodyCopyConfig {
            node: node.0,
            source,
            target,
            owner,
            records: records.clone(),
            octets_per_second,
        };
        let copy = Arc::new(BodyCopy::open(mail, database, settings).await?);
        let running = copy.clone();
        let task = tokio::spawn(async move { running.run().await });
        Ok(Self { copy, records, task: Mutex::new(Some(task)) })
    }
}

/// Opens the records of the bodies that a standby has copied.
pub(crate) async fn open_records(data: &Path) -> Result<Database> {
    let settings = LocalConfig { path: records_folder(data), ..LocalConfig::default() };
    Ok(Database::new(LocalEngine::open(settings).await?))
}
