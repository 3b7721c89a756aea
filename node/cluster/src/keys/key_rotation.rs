//! `sterna cluster key rotate`: makes a new cluster key, brings it to the nodes, and wraps all stored keys with
//! it. Replaced keys still decrypt, so an interruption at any step leaves everything readable, and a
//! worker finishes the wrapping (`docs/develop/decisions.md#key-rotation`).

use std::sync::Arc;
use std::time::Duration;

use sterna_node_config::Config;
use sterna_storage_kv::reseal::reseal;
use sterna_storage_kv::shards::{Duty, Outcome, Shard, Shards, Worker};
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_mail::queue::HEARTBEATS;
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{Roster, key_holders};
use sterna_storage_types::{Backoff, ClusterKey, Error, Result, boxed};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::ClusterNode;
use crate::keys::key_distribution::public_keys;
use crate::keys::key_file::KeyFile;
use crate::keys::rotation_marker::{self, INTERRUPTED_AFTER};
use crate::propagation::PROPAGATION_TIMEOUT;
use crate::stores::Stores;

/// How long a rotation waits for nodes that are starting, and then for running nodes to confirm the new key.
const NODES_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval at which a rotation looks at the nodes during those waits.
const NODES_INTERVAL: Duration = Duration::from_millis(200);
/// Name of the worker that finishes an interrupted rotation. It also selects the worker's shard.
const RESUMING_JOB: &str = "key_rotation";
/// Pauses after that worker has failed. Each attempt reads all records with secrets.
const RESUMING_BACKOFF: Backoff = Backoff::new(INTERRUPTED_AFTER, Duration::from_secs(60 * 60));

/// Returns a key that continues the given one.
pub(crate) type NextKey<'a> = dyn Fn(&ClusterKey) -> Result<ClusterKey> + Sync + 'a;

/// Rotates the cluster key; cheap to clone.
#[derive(Clone)]
pub struct KeyRotation(Arc<Inner>);

struct Inner {
    stores: Stores,
    file: KeyFile,
    cluster: Option<Arc<ClusterNode>>,
    running: Mutex<()>,
}

/// Result of a rotation.
pub struct RotationReport {
    /// Number of rotations so far, including this one.
    pub rotations: u16,
    /// Number of domains that have got a new key.
    pub domains: u64,
    /// Number of other records whose secrets were encrypted again.
    pub secrets: u64,
    /// Nodes that have not confirmed the new key. They receive it when they reach the metadata again.
    pub pending_nodes: Vec<NodeId>,
}

#[boxed]
impl KeyRotation {
    /// Creates the service for these stores. `cluster` is `None` on a single server.
    pub fn new(config: &Config, stores: Stores, cluster: Option<Arc<ClusterNode>>) -> Self {
        let file = KeyFile::new(&config.server.data, stores.cluster_key.clone());
        Self(Arc::new(Inner { stores, file, cluster, running: Mutex::default() }))
    }

    /// Rotates the key. Each call makes a new key, and also finishes the work of an interrupted call. Fails with
    /// `Invalid`, and changes nothing, if a node could not get the key.
    pub async fn run(&self) -> Result<RotationReport> {
        self.rotate_to(&ClusterKey::rotated).await
    }

    /// Like [`Self::run`], with the key that `next` makes from the present one. If that is no new key, only
    /// finishes an interrupted rotation.
    pub(crate) async fn rotate_to(&self, next: &NextKey<'_>) -> Result<RotationReport> {
        let Inner { stores, file, cluster, running } = &*self.0;
        let Ok(_running) = running.try_lock() else {
            return Err(Error::Overloaded("a key rotation is already running on this node".into()));
        };
        let deadline = Instant::now() + NODES_TIMEOUT;
        while let Err(error) = self.check_nodes().await {
            if Instant::now() > deadline {
                return Err(error);
            }
            sleep(NODES_INTERVAL).await;
        }
        rotation_marker::set(&stores.mail_db).await?;
        let pending_nodes = match cluster {
            Some(cluster) => self.distribute(cluster, next).await?,
            None => file.adopt(next(&file.key)?).await.map(|()| Vec::new())?,
        };
        Ok(RotationReport { pending_nodes, ..self.finish().await? })
    }

    /// Returns the worker that finishes an interrupted rotation, without a further key.
    pub fn worker(self) -> Worker {
        Worker::calling(RESUMING_JOB, INTERRUPTED_AFTER, self, |rotation, shards| {
            Box::pin(rotation.resume(shards))
        })
        .on_duty(Duty::Expiry)
        .in_background()
        .with_backoff(RESUMING_BACKOFF)
    }

    async fn resume(&self, shards: &Shards) -> Result<Outcome> {
        let Inner { stores, file, cluster, .. } = &*self.0;
        if file.key.rotations() > 0
            && shards.owned().contains(Shard::of_job(RESUMING_JOB))
            && rotation_marker::is_interrupted(&stores.mail_db).await?
        {
            if let Some(cluster) = cluster {
                cluster.key_distribution().receive().await?;
            }
            self.finish().await?;
        }
        Ok(Outcome::CAUGHT_UP)
    }

    /// Wraps all stored keys with this node's newest key, and then removes the marker.
    #[boxed]
    async fn finish(&self) -> Result<RotationReport> {
        let Inner { stores, file, .. } = &*self.0;
        let rotations = file.key.rotations();
        let report = tokio::select! {
            report = self.wrap_all() => report?,
            () = rotation_marker::keep(&stores.mail_db) => unreachable!("the renewal never ends"),
        };
        // Otherwise the marker is that of a later rotation.
        if file.key.rotations() == rotations {
            rotation_marker::clear(&stores.mail_db).await?;
        }
        Ok(report)
    }

    /// Skips what is wrapped already, so a second call commits only what the first has left.
    async fn wrap_all(&self) -> Result<RotationReport> {
        let Inner { stores, file, .. } = &*self.0;
        let domains = stores.bodies.renew_domain_keys().await?;
        let mut secrets = stores.directory.reseal().await?;
        secrets += reseal(&stores.mail_db, &stores.cluster_key, &sterna_storage_auxiliary::TABLES).await?;
        stores.spam.renew_keys().await?;
        secrets += stores.groupware().renew_keys().await?;
        secrets += Roster::new(stores.directory_db.clone(), file.key.clone()).reseal().await?;
        // The bucket comes last, so that its outage leaves nothing else undone.
        stores.bodies.copy_domain_keys(&domains).await?;
        let rotations = file.key.rotations();
        tracing::info!(
            rotations,
            domains = domains.len(),
            secrets,
            "all keys wrapped with the new cluster key"
        );
        Ok(RotationReport { rotations, domains: domains.len() as u64, secrets, pending_nodes: Vec::new() })
    }

    /// Fails with `Invalid` unless every node can receive and use a new key.
    async fn check_nodes(&self) -> Result<()> {
        let Inner { stores, cluster, .. } = &*self.0;
        let check = async |tx: &mut Transaction| {
            if cluster.is_some() {
                public_keys(tx).await?;
            } else if !is_only_server(tx).await? {
                return Err(Error::Invalid(
                    "a server without [cluster] cannot pass a new key on: stop the other servers, or run the \
                     command on a node of their cluster"
                        .into(),
                ));
            }
            Ok(())
        };
        stores.directory_db.run(check).await
    }

    /// Announces a new key, and waits until the running nodes use it. Returns the other nodes.
    async fn distribute(&self, cluster: &ClusterNode, next: &NextKey<'_>) -> Result<Vec<NodeId>> {
        let distribution = cluster.key_distribution();
        distribution.receive().await?;
        distribution.announce(&next(&self.0.file.key)?).await?;
        distribution.receive().await?;
        distribution.confirm().await?;
        let silent = cluster.unreachable_nodes(PROPAGATION_TIMEOUT).await;
        let deadline = Instant::now() + NODES_TIMEOUT;
        loop {
            let pending = distribution.pending_nodes().await?;
            if pending.iter().all(|node| silent.contains(node)) || Instant::now() > deadline {
                return Ok(pending);
            }
            sleep(NODES_INTERVAL).await;
        }
    }
}

/// Returns whether the database has neither the nodes of a cluster nor the heartbeat of another server.
async fn is_only_server(tx: &mut Transaction) -> Result<bool> {
    let options = RangeOptions { limit: Some(2), ..RangeOptions::SNAPSHOT };
    let heartbeats = tx.range(HEARTBEATS.all(), options).collect().await?;
    Ok(heartbeats.len() < 2 && key_holders(tx).await?.is_empty())
}
