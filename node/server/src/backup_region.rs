//! Runs the backup MX on a node in a backup region. It accepts mail on port 25, keeps the mail in a local
//! holding store, and later hands it over to the primary region. It keeps running while the primary region is
//! unavailable. The node's other stores need the primary region, so the backup MX starts before those stores
//! open, and stops after they close.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use sterna_gateway_checks::spam::Advisor;
use sterna_gateway_delivery::backup_mx::{BackupMx, HoldingStore, Primary};
use sterna_gateway_delivery::inbound::acceptor::Acceptor;
use sterna_gateway_delivery::inbound::probing_limit::ProbingLimit;
use sterna_gateway_delivery::inbound::rate_limits::RateLimits;
use sterna_gateway_delivery::inbound::recipients::{QuotaSource, RecipientResolver};
use sterna_gateway_delivery::reports::Observer;
use sterna_gateway_net::ConnectionLimits;
use sterna_node_admin::http::{EarlyApi, RegionState};
use sterna_node_admin::metrics;
use sterna_node_cluster::damage::held_mail_workers;
use sterna_node_cluster::readiness::{Readiness, STORES_CHECK_INTERVAL};
use sterna_node_cluster::stores::{FOLDER_UPLOAD_PART_OCTETS, Stores};
use sterna_node_cluster::{Answering, ClusterNode, GROUP_RETRY_INTERVAL};
use sterna_node_config::Config;
use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, WorkSharing, Worker};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_raft::cluster::Topology;
use sterna_storage_types::Error;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::cleanup::OPERATIONS_TRIM_INTERVAL;
use super::client_admission::ClientAdmission;
use super::configuration::Configuration;
use super::context::SessionResources;
use super::listeners::{self, BoundListener};
use super::services::{self, InboundParts, OpenedEarly};

/// How long a backup region keeps the body of a message after handing the message over to the primary region.
/// The delay lets any read of the body that is still in progress finish.
const HELD_BODY_DELETION_DELAY: Duration = Duration::from_secs(10 * 60);
/// Interval at which a backup region writes changes of the directory to the files of its replica.
const REPLICA_PERSIST_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which it writes the replica in any case. The spam filter's records change no version.
const REPLICA_REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// How long a starting backup node waits for the primary region's settings, before it uses those of its replica.
const REPLICA_CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the shutdown waits for the last write of the replica.
const REPLICA_PERSIST_TIMEOUT: Duration = Duration::from_secs(2);

/// Folder of the holding store in the data folder.
pub(super) const FOLDER: &str = "holding";
/// Folder of its bodies within that.
const BODIES: &str = "bodies";

/// A running backup MX.
pub(super) struct BackupRegion {
    mx: BackupMx,
    answering: Answering,
    cluster: Arc<ClusterNode>,
    directory: Directory,
    connections: Vec<(&'static str, ConnectionLimits)>,
    tasks: TaskTracker,
    stop: CancellationToken,
    /// The admin API, if its port is open already.
    api: Option<EarlyApi>,
}

/// The resources that the backup MX shares with the rest of the node.
pub(super) struct BackupParts<'n> {
    pub(super) configuration: &'n Configuration,
    pub(super) cluster: &'n Arc<ClusterNode>,
    pub(super) sessions: &'n SessionResources,
    pub(super) clients: &'n Arc<ClientAdmission>,
}

impl BackupRegion {
    /// Starts to accept mail, if this node is in a backup region and has a replica of the directory. Works
    /// while the primary region is unavailable.
    pub(super) async fn start(parts: &BackupParts<'_>) -> anyhow::Result<Option<Self>> {
        let BackupParts { configuration, cluster, sessions, clients } = parts;
        let has_region = cluster.site().region.is_some();
        // `is_backup` depends on whether this node is a voter, which is unknown until the Raft group `config`
        // is readable.
        let is_readable = match cluster.config_group() {
            Some(group) => has_region && group.wait_readable().await,
            None => true,
        };
        if !is_readable || !cluster.is_backup() {
            return Ok(None);
        }
        let settings = sessions.config.map(Config::directory_config);
        let directory = Directory::open_from_replica(cluster.config_database(), settings);
        let directory = match directory.await {
            Err(Error::Unavailable(_)) => return Ok(None),
            directory => directory.context("opening the replica of the directory")?,
        };
        let directory = directory.with_cluster_key(cluster.registrar().cluster_key().clone());
        let directory = directory.with_lease_check(cluster.lease_check());
        let caught_up = async { directory.applied().reach(directory.latest_version().await?).await };
        let _ = tokio::time::timeout(REPLICA_CATCH_UP_TIMEOUT, caught_up).await;
        // The backup MX must run even if the settings cannot be read. The follower reports that, and tries again.
        let _ = configuration.start(&directory).await;
        configuration.follow(directory.clone(), &sessions.drain);
        let config = &*sessions.config.current();
        cluster.run_as_backup();
        let store = open_store(config, cluster).await.context("opening the holding store")?;
        let trace = config.trace.recorder();
        let primary = Primary::new(trace, cluster.standbys());
        let budget = sessions.budget.clone();
        let drain = sessions.drain.clone();
        let mx = BackupMx::new(store, primary.clone(), cluster.region_peers(), budget, drain.clone());
        let answering = cluster.answer_with(mx.clone());
        let quotas = QuotaSource::Primary(primary);
        let recipients = RecipientResolver::new(directory.clone(), quotas, config.host_name());
        let cluster_key = cluster.registrar().cluster_key().clone();
        let spam = SpamStore::new(cluster.mail_database(), cluster.config_database(), cluster_key);
        let inbound = InboundParts {
            recipients,
            directory: directory.clone(),
            acceptor: Acceptor::Backup(mx.clone()),
            advisor: Advisor::new(spam, config.policy.learning),
            probing: ProbingLimit::new(sessions.config.map(|config| config.policy.unknown_recipients)),
            rates: RateLimits::new(sessions.config.map(|config| config.policy.messages_per_hour)),
            // No data for reports is recorded here, because the store for such data is in the primary region.
            observer: Observer::default(),
        };
        let ports =
            services::bind_mx(config, sessions, clients, services::inbound(&sessions.config, inbound)?)?;
        let connections = ports.iter().map(BoundListener::connections).collect();
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let region = Self {
            mx,
            answering,
            cluster: Arc::clone(cluster),
            directory,
            connections,
            tasks,
            stop,
            api: None,
        };
        region.spawn_workers(config, cluster, sessions);
        listeners::serve(ports, &drain);
        drain.spawn(region.mx.clone().run(drain.clone()));
        sessions.readiness.serving();
        // Meaning: logged on nodes of a [backup region](docs/operate/regions.md).
        tracing::info!("accepting mail for the primary region");
        Ok(Some(region))
    }

    /// Opens the port of the admin API and serves only the routes that manage regions. The other routes need
    /// all stores.
    pub(super) fn open_api(&mut self, parts: &BackupParts<'_>) -> anyhow::Result<()> {
        let BackupParts { cluster, sessions, clients, .. } = parts;
        let cluster = Some(Arc::clone(cluster));
        let backup = Some(self.mx.clone());
        let formerly_held = tokio::sync::watch::Sender::new(None);
        let region = RegionState { cluster, backup, formerly_held, directory: self.directory.clone() };
        let (ports, api) = services::bind_early_api(&sessions.config.current(), sessions, clients, region)?;
        self.connections.extend(ports.iter().map(BoundListener::connections));
        listeners::serve(ports, &sessions.drain);
        self.api = Some(api);
        Ok(())
    }

    /// Like [`Self::start`], for a node's first start in a backup region. Before it starts the backup MX, it
    /// makes this node a learner of the directory's Raft group. That step requires the primary region to be
    /// available.
    pub(super) async fn start_first(parts: &BackupParts<'_>) -> anyhow::Result<Option<Self>> {
        while parts.cluster.is_backup() {
            if let Err(error) = parts.cluster.replicate_directory().await {
                // Meaning: first start of a backup node: the primary region does not answer.
                // Remedy: start the primary region.
                tracing::warn!(%error, "cannot replicate the directory yet, retrying");
            } else if let Some(region) = Self::start(parts).await? {
                return Ok(Some(region));
            }
            tokio::time::sleep(GROUP_RETRY_INTERVAL).await;
        }
        Ok(None)
    }

    fn spawn_workers(&self, config: &Config, cluster: &Arc<ClusterNode>, sessions: &SessionResources) {
        let store = self.mx.store();
        let database = store.database().clone();
        let stop = &self.stop;
        let sharing = WorkSharing::alone(&Duty::ALL);
        let trace = self.mx.primary().trace();
        let mut workers = vec![
            database.clock_worker(),
            trace.tally().worker(),
            metrics::watch_backup(self.mx.clone(), self.directory.clone(), Arc::clone(cluster)),
            trim_results(database.clone()),
            persist_directory(self.directory.clone(), Arc::clone(cluster)),
            watch_isolation(self.mx.clone(), sessions.readiness.clone()),
        ];
        workers.extend(trace.worker());
        workers.extend(store.bodies().workers(&sharing));
        let folder = config.server.data.join(FOLDER).join(BODIES);
        workers.extend(held_mail_workers(config, cluster.local_stores(), &database, store.bodies(), folder));
        sharing.spawn(workers, &self.tasks, stop);
        let watching = sessions.readiness.clone().watch(database);
        self.tasks.spawn(stop.clone().run_until_cancelled_owned(watching));
    }

    /// Begins to hand over held mail to the stores of the primary region.
    pub(super) fn connect(&self, stores: &Stores) {
        self.mx.primary().opened(stores.for_hand_over());
    }

    /// Returns the services that this backup region has already opened.
    pub(super) fn opened(&self) -> OpenedEarly {
        OpenedEarly { mx: self.mx.clone(), api: self.api.clone() }
    }

    /// Returns the role and the connection limits of each listener that this backup region has opened.
    pub(super) fn connections(&self) -> Vec<(&'static str, ConnectionLimits)> {
        self.connections.clone()
    }

    /// Closes the holding store, and writes the replica of the directory to disk. All sessions must have ended.
    pub(super) async fn close(self) {
        drop(self.answering);
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        self.mx.store().database().close().await;
        if let Some(group) = self.cluster.config_group() {
            let _ = tokio::time::timeout(REPLICA_PERSIST_TIMEOUT, group.persist_replica_and_wait()).await;
        }
    }
}

pub(super) async fn open_store(
    config: &Config,
    cluster: &ClusterNode,
) -> sterna_storage_types::Result<HoldingStore> {
    let folder = config.server.data.join(FOLDER);
    let settings = LocalConfig { path: folder.join("metadata"), ..LocalConfig::default() };
    let database = Database::new(LocalEngine::open(settings).await?);
    cluster.local_stores().add(&database);
    let objects = BodyStore::local_folder(folder.join(BODIES)).await?;
    let key = cluster.registrar().cluster_key().clone();
    let settings = BodyStoreConfig {
        single_node: true,
        part_octets: FOLDER_UPLOAD_PART_OCTETS,
        // A short deletion delay is enough, because no new read of a body starts after its message was handed
        // over to the primary region.
        deletion_delay: HELD_BODY_DELETION_DELAY,
        ..BodyStoreConfig::default()
    };
    let bodies = BodyStore::open(database.clone(), objects, key, settings).await?;
    let settings = QueueConfig { single_node: true, ..QueueConfig::default() };
    let queue = Queue::open(database.clone(), bodies.clone(), settings).await?;
    Ok(HoldingStore::new(database, bodies, queue))
}

/// Returns the worker that reports how long new mail has had no second place.
fn watch_isolation(mx: BackupMx, readiness: Readiness) -> Worker {
    let state = (mx, readiness, Instant::now());
    Worker::calling("isolation", STORES_CHECK_INTERVAL, state, |(mx, readiness, connected), _| {
        Box::pin(async move {
            if mx.has_second_place().await {
                *connected = Instant::now();
            }
            readiness.set_isolation(connected.elapsed());
            Ok(Outcome::CAUGHT_UP)
        })
    })
}

/// Returns the worker that writes the local replica of the directory to disk soon after each change of the accounts
/// or of the topology. The node needs that copy on disk if it restarts while the primary region is unavailable.
fn persist_directory(directory: Directory, cluster: Arc<ClusterNode>) -> Worker {
    let persisted: (Option<u64>, Option<Topology>) = (None, None);
    let state = (directory, cluster, persisted, Instant::now() + REPLICA_REFRESH_INTERVAL);
    Worker::calling(
        "directory_replica",
        REPLICA_PERSIST_INTERVAL,
        state,
        |(directory, cluster, persisted, due), _| {
            Box::pin(async move {
                let version = (directory.replica_version().await, cluster.replicated_topology().await.ok());
                let is_due = version != *persisted || *due < Instant::now();
                if let Some(group) = cluster.config_group().filter(|_| is_due) {
                    group.persist_replica();
                    *persisted = version;
                    *due = Instant::now() + REPLICA_REFRESH_INTERVAL;
                }
                Ok(Outcome::CAUGHT_UP)
            })
        },
    )
}

/// Returns the worker that deletes the expired results of idempotent operations.
fn trim_results(database: Database) -> Worker {
    Worker::calling("held_results", OPERATIONS_TRIM_INTERVAL, database, |database, _| {
        Box::pin(async move {
            database.delete_expired_results(database.now().await?).await?;
            Ok(Outcome::CAUGHT_UP)
        })
    })
    // Meaning: background work is late.
    // Remedy: nothing, unless it repeats.
    .on_failure(FailureLog::Warn(
        "cannot delete expired operation results from the holding store, retrying later",
    ))
}
