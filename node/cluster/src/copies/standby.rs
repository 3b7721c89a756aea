//! The copies that a standby keeps so that its region can take over: a copy of all metadata
//! (`docs/develop/decisions.md#standby`), and a copy of the message bodies in a bucket of its own
//! (`docs/develop/decisions.md#standby`).

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Context;
use bytes::Bytes;
use parking_lot::Mutex;
use sterna_gateway_net::log_rate_limit::LogRateLimit;
use sterna_node_config::{Config, body_storage};
use sterna_storage_bodies::Bucket;
use sterna_storage_bodies::objects::ObjectClient;
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, LocalReplica, durable_fs, read_replica};
use sterna_storage_raft::cluster::Regions;
use sterna_storage_raft::{Channel, Group, NodeId, RequestHandler, Role, Transport};
use sterna_storage_transfer::standby::{
    self, BodyCopy, BodyCopyConfig, Confirmer, Rehearsal, RehearsedData, copy_owner,
};
use sterna_storage_types::{ClusterKey, Error, Result, boxed};
use tokio::task::JoinHandle;

use crate::copies::old_copies::WAITING_LOG_INTERVAL;
use crate::copies::standby_objects::{self, COPY_CALL, COPY_CALL_TIMEOUT};
use crate::pki::identity::Identity;

/// Fixed part of the estimated time to promote a standby region. It covers the steps that do not depend on
/// the amount of data: shutdown, election, and opening the stores.
const PROMOTION_BASE_TIME: Duration = Duration::from_secs(20);
/// Interval at which a standby compares its copy of the metadata with the primary region.
pub(crate) const STANDBY_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Shortest interval at which a standby looks for hand-overs to confirm.
const CONFIRM_INTERVAL: Duration = Duration::from_millis(500);

/// Names of the folders with the records of copied bodies: for `standby.bodies` as the target, and for `[bodies]`.
const RECORDS_FOLDERS: [&str; 2] = ["standby", "standby-reversed"];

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
    /// Set if `standby.bodies` is, once the node knows that its region is not the primary one.
    bodies: OnceLock<RunningCopy>,
    /// The body store.
    home: Bucket,
    /// The bucket or folder for the copy of the bodies.
    own: Option<Bucket>,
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

/// Returns the id in the marker of the bucket to which this node copies bodies; `None` if it has no second
/// bucket. The bucket of a former primary region keeps its marker.
pub(crate) fn copy_bucket_owner(config: &Config, identity: Identity, regions: &Regions) -> Option<[u8; 16]> {
    config.standby.bodies.as_ref()?;
    let known = regions.buckets.get(config.cluster.region.as_ref()?).copied();
    known.or_else(|| own_bucket_owner(config, identity))
}

/// Returns the folder of the database that records which bodies were copied.
fn records_folder(config: &Config) -> PathBuf {
    config.server.data.join(RECORDS_FOLDERS[usize::from(config.standby.is_promoted)])
}

/// Returns whether this node has copied bodies as a standby, and no switch or promotion has chosen a bucket since.
/// That holds after an operator has moved the votes to it by `sterna cluster add` and `remove`.
pub(crate) fn has_unused_copy(config: &Config, regions: &Regions) -> bool {
    let is_configured = config.standby.bodies.is_some() && !config.standby.is_promoted;
    is_configured && *regions == Regions::default() && records_folder(config).exists()
}

/// Deletes the records of copied bodies from the data folder. No copy may be running.
pub(crate) fn delete_records(data: &Path) {
    for folder in RECORDS_FOLDERS.map(|name| data.join(name)).into_iter().filter(|folder| folder.exists()) {
        if let Err(error) = durable_fs::remove_folder(&folder) {
            // Meaning: unused files stay in the data folder.
            // Remedy: see `error`.
            tracing::warn!(%error, "cannot delete the records of copied bodies");
        }
    }
}

#[boxed]
impl Standby {
    /// Prepares the standby, without a request to any bucket.
    pub(crate) async fn open(
        config: &Config,
        node: NodeId,
        mail: Option<Arc<Group>>,
        database: Database,
        opened_in: Duration,
    ) -> anyhow::Result<Self> {
        let own = body_storage::open_other(config).await.context("opening standby.bodies")?;
        let home = body_storage::open(config, false).await.context("opening the bodies")?;
        let (compared, bodies) = Default::default();
        Ok(Self { node, mail, database, compared, bodies, home, own, opened_in })
    }

    /// Starts to copy the bodies, unless that runs already. `owner` is the id for the marker of the copy.
    pub(crate) async fn start_copy(
        &self,
        config: &Config,
        owner: [u8; 16],
        cluster_key: ClusterKey,
        transport: Arc<dyn Transport>,
    ) -> anyhow::Result<()> {
        let Some(target) = self.own.clone().filter(|_| self.bodies.get().is_none()) else { return Ok(()) };
        let buckets = CopyBuckets { source: self.home.clone(), target, owner };
        let running = RunningCopy::start(config, buckets, self, cluster_key, transport).await?;
        self.bodies.get_or_init(|| running);
        Ok(())
    }

    /// Returns the database that lists the copied bodies, once the copy has started.
    pub(crate) fn copy_records(&self) -> Option<&Database> {
        self.bodies.get().map(|running| &running.records)
    }

    /// Returns the age of the older one of the two copies, or `None` while one of them is not known.
    pub(crate) fn oldest_copy(&self) -> Option<Duration> {
        let bodies = if self.own.is_some() { self.bodies()?.status().age? } else { Duration::ZERO };
        Some(self.copy_age()?.max(bodies))
    }

    /// Returns whether the copies have everything that was committed before the call, except for bodies that the
    /// primary region has lost.
    pub(crate) async fn has_everything(&self) -> Result<bool> {
        let committed = self.database.begin().read_version().await?;
        let is_current = self.mail.as_ref().is_some_and(|mail| mail.status().version >= committed);
        if !is_current || self.replica().is_none() {
            return Ok(false);
        }
        let Some(copy) = self.bodies.get() else { return Ok(self.own.is_none()) };
        if let Some(has_copied) = copy.copy.has_copied(committed).await? {
            return Ok(has_copied);
        }
        tracing::debug!("the outstanding objects are not known, reading the records of all bodies");
        copy.copy.has_copied_all().await
    }

    /// Returns how long ago the copy of the metadata was last complete. This age is normally a few seconds,
    /// and grows while the primary region does not answer. Returns `None` before the first comparison with
    /// the primary region.
    pub fn copy_age(&self) -> Option<Duration> {
        self.compared.lock().map(|(lag, at)| lag + at.elapsed())
    }

    /// Returns the copy of the bodies, if there is one.
    pub fn bodies(&self) -> Option<&BodyCopy> {
        self.bodies.get().map(|bodies| &*bodies.copy)
    }

    /// Keeps the copy of the metadata, and confirms the held mail that it contains. Never returns.
    pub(crate) async fn run(&self) {
        futures::join!(self.follow(), self.confirm_hand_overs());
    }

    /// Tells the backup nodes at intervals which of their messages would survive a promotion of this node.
    async fn confirm_hand_overs(&self) {
        let said = LogRateLimit::new(WAITING_LOG_INTERVAL);
        let node = self.node.0;
        let records = self.bodies.get().map(|bodies| &bodies.records);
        loop {
            let begun = Instant::now();
            if let Some(replica) = self.replica().map(read_replica)
                && let Err(error) = (Confirmer { node, metadata: &self.database, replica: &replica, records })
                    .answer_requests()
                    .await
                && said.allow(Instant::now()).is_some()
            {
                // Meaning: backup nodes keep their mail for longer.
                // Remedy: restore the link between the regions; after a promotion, the bucket.
                tracing::warn!(%error, "cannot confirm held mail to the backup nodes, retrying");
            }
            tokio::time::sleep(begun.elapsed().clamp(CONFIRM_INTERVAL, STANDBY_CHECK_INTERVAL)).await;
        }
    }

    /// Makes this node a learner, then measures at intervals how far its copy is behind.
    pub(crate) async fn follow(&self) {
        let said = LogRateLimit::new(WAITING_LOG_INTERVAL);
        loop {
            let outcome = match &self.mail {
                Some(mail) if mail.status().role == Role::New => mail.add_learner(self.node).await,
                _ => self.compare().await,
            };
            if let Err(error) = outcome
                && said.allow(Instant::now()).is_some()
            {
                // Meaning: this standby falls behind.
                // Remedy: check the link between the regions.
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
    pub async fn rehearse(&self, cluster_key: ClusterKey) -> Result<Drill> {
        let metadata = self.replica();
        let metadata = metadata.ok_or_else(|| Error::Unavailable("the copy of the metadata".into()))?;
        let records = self.bodies.get().map(|bodies| &bodies.records);
        let begun = Instant::now();
        let bucket = self.own.as_ref().unwrap_or(&self.home).clone();
        let data = RehearsedData { metadata, bucket, records, cluster_key };
        let result = standby::rehearse(data).await?;
        // The groups are opened four times: three times by `sterna region promote`, and once when the server
        // starts. The command also compares the bodies.
        let promotion = PROMOTION_BASE_TIME + 4 * self.opened_in + begun.elapsed();
        Ok(Drill { result, promotion })
    }

    /// Stops copying bodies. Copying continues at the next start.
    pub(crate) async fn stop(&self) {
        let Some(RunningCopy { task, .. }) = self.bodies.get() else { return };
        let task = task.lock().take();
        if let Some(task) = task {
            task.abort();
            // The task was cancelled, so its result does not matter.
            let _ = task.await;
        }
    }

    /// Saves what is left to copy, and closes the records. Must follow [`Self::stop`] and the closing of the groups.
    pub(crate) async fn close(&self) {
        let Some(RunningCopy { copy, records, .. }) = self.bodies.get() else { return };
        if let Err(error) = copy.save_outstanding().await {
            tracing::debug!(%error, "cannot save which objects are outstanding");
        }
        records.close().await;
    }
}

#[boxed]
impl RequestHandler for Standby {
    async fn handle(&self, _: NodeId, _: Channel, request: Bytes) -> Bytes {
        let Some(copy) = self.bodies() else { return Bytes::new() };
        if let Some(own) = self.own.clone().filter(|_| request.first() == Some(&COPY_CALL)) {
            let objects = ObjectClient::new(own, COPY_CALL_TIMEOUT, None);
            return standby_objects::answer(&objects, &request).await.unwrap_or_default();
        }
        copy.answer(&request).await
    }

    async fn peer_lost(&self, _: NodeId) {}
}

/// The buckets between which a standby copies bodies.
struct CopyBuckets {
    source: Bucket,
    target: Bucket,
    /// The id in the ownership marker of `target`.
    owner: [u8; 16],
}

impl RunningCopy {
    /// Starts to copy bodies.
    async fn start(
        config: &Config,
        buckets: CopyBuckets,
        standby: &Standby,
        cluster_key: ClusterKey,
        transport: Arc<dyn Transport>,
    ) -> anyhow::Result<Self> {
        let CopyBuckets { source, target, owner } = buckets;
        let records = open_records(config).await.context("opening the records of copied bodies")?;
        let octets_per_second = Some(config.standby.octets_per_second).filter(|octets| *octets > 0);
        let settings = BodyCopyConfig {
            node: standby.node.0,
            source,
            target,
            owner,
            records: records.clone(),
            octets_per_second,
            cluster_key,
            scrub_interval: config.scrub.bodies.then(|| config.scrub.interval()),
            scrub_octets_per_second: config.scrub.octets_per_second,
            transport,
        };
        let copy = Arc::new(BodyCopy::open(standby.mail.clone(), standby.database.clone(), settings).await?);
        let running = copy.clone();
        let task = tokio::spawn(async move { running.run().await });
        Ok(Self { copy, records, task: Mutex::new(Some(task)) })
    }
}

/// Opens the records of the bodies that a standby has copied.
pub(crate) async fn open_records(config: &Config) -> Result<Database> {
    let settings = LocalConfig { path: records_folder(config), ..LocalConfig::default() };
    Ok(Database::new(LocalEngine::open(settings).await?))
}
