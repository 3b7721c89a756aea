//! The running node's part in a restore that has opened the service before the bodies were copied: reads them in the
//! backup, copies them, and keeps backups from running meanwhile.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metrics::gauge;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::Config;
use sterna_storage_bodies::objects::ObjectSource;
use sterna_storage_bodies::{ObjectName, RestoreState, UncopiedObjects};
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, Shards, Work, Worker};
use sterna_storage_transfer::backup::SharedRestore;
use sterna_storage_types::{Backoff, ClusterKey, Error, Result, boxed};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::service::BackupService;
use super::target::open_target;

/// How often a node that has finished its shards checks whether the others have too.
const RESTORE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Pauses after rounds that have copied nothing because of errors.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
/// How long the operator waits for the next object that was given up. It exceeds those pauses.
const GIVE_UP_TIMEOUT: Duration = Duration::from_secs(90);

/// The objects in the backup target, which is opened at the first read.
struct BackupObjects {
    config: Config,
    cluster_key: ClusterKey,
    opened: OnceCell<Arc<dyn ObjectSource>>,
}

/// Lets the body store read in the backup what a restore has not copied yet.
pub fn read_uncopied_in_backup(config: &Config, stores: &Stores) {
    let cluster_key = stores.cluster_key.clone();
    let objects = BackupObjects { config: config.clone(), cluster_key, opened: OnceCell::new() };
    stores.bodies.read_uncopied_in(Arc::new(objects));
}

impl BackupObjects {
    async fn open(&self) -> Result<&Arc<dyn ObjectSource>> {
        let open =
            || async { Ok(open_target(&self.config, self.cluster_key.clone()).await?.object_source()) };
        self.opened.get_or_try_init(open).await
    }
}

#[boxed]
impl ObjectSource for BackupObjects {
    async fn size(&self, name: ObjectName) -> Result<Option<u64>> {
        self.open().await?.size(name).await
    }

    async fn get(&self, name: ObjectName, range: Range<u64>) -> Result<Bytes> {
        self.open().await?.get(name, range).await
    }
}

#[boxed]
impl BackupService {
    /// Returns the objects that a restore has still to copy.
    pub fn uncopied(&self) -> UncopiedObjects {
        self.source().bodies.uncopied()
    }

    /// Fails if this node cannot find the backup that is being restored.
    pub(crate) async fn check_restored_backup(&self, state: RestoreState) -> Result<()> {
        self.target().await?.check_restored_backup(state).await
    }

    /// Like [`Self::check_restored_backup`], and lets the other nodes know if the backup is here.
    async fn look_for_restored_backup(&self, state: RestoreState) -> Result<()> {
        if self.target().await?.has_restored_backup(state).await? {
            return self.uncopied().note_backup_seen().await;
        }
        self.check_restored_backup(state).await
    }

    /// Lets a restore end without the objects that its backup lacks: see [`UncopiedObjects::give_up`]. Then waits for
    /// that end, for as long as the nodes make progress.
    pub async fn give_up_objects(&self, objects: u64) -> Result<()> {
        let is_found = match self.uncopied().running().await? {
            Some((state, _)) => self.target().await?.has_restored_backup(state).await?,
            None => false,
        };
        self.uncopied().give_up(objects, is_found).await?;
        let mut last = (objects, Instant::now());
        while let Some((_, left)) = self.uncopied().running().await?
            && last.1.elapsed() < GIVE_UP_TIMEOUT
        {
            if left != last.0 {
                last = (left, Instant::now());
            }
            tokio::time::sleep(RESTORE_CHECK_INTERVAL).await;
        }
        Ok(())
    }

    /// Fails with `Overloaded` while a restore runs: a backup would miss the uncopied objects in the bucket, and its
    /// expiry could delete them.
    pub(super) async fn refuse_during_restore(&self) -> Result<()> {
        let Some((_, left)) = self.uncopied().running().await? else { return Ok(()) };
        let text = format!("backups wait until the restore has ended: {left} objects are left");
        Err(Error::Overloaded(text.into()))
    }
}

/// Returns the worker that copies this node's share. It ends at once if no restore is running.
pub fn restore_worker(backups: BackupService) -> Worker {
    publish(0);
    Worker::new("restore", RESTORE_CHECK_INTERVAL, Box::new(Restoring { backups, copier: None }))
        .on_duty(Duty::Restore)
        .in_background()
        .with_backoff(BACKOFF)
        // Meaning: if this node cannot read the backup, the others copy its share, and its clients get temporary
        // errors for older mail.
        // Remedy: see `error`; every node needs [access to the backup](docs/operate/backup.md#serve-during-a-restore).
        .on_failure(FailureLog::Warn("cannot copy bodies from the backup that is being restored, will retry"))
}

struct Restoring {
    backups: BackupService,
    copier: Option<SharedRestore>,
}

#[boxed]
impl Work for Restoring {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let uncopied = self.backups.uncopied();
        let Some((state, left)) = uncopied.running().await? else {
            publish(0);
            return Ok(Outcome::ENDED);
        };
        publish(left);
        let bodies = self.backups.source().bodies;
        if uncopied.is_empty().await? {
            shards.offer(true);
            if !shards.owned().contains(Shard::of_job("restore")) {
                return Ok(Outcome::CAUGHT_UP);
            }
            uncopied.update(|state| state.is_complete = true).await?;
            // Meaning: the backup is no longer read, and new backups are made.
            // Remedy: `sterna damage list` shows what was lost in the backup.
            tracing::info!(objects = state.objects, "restore of bodies complete");
            return Ok(Outcome::MORE);
        }
        let access = self.backups.look_for_restored_backup(state).await;
        shards.offer(access.is_ok());
        access?;
        let copier = match &mut self.copier {
            Some(copier) => copier,
            none => none.insert(SharedRestore::open(self.backups.target().await?, bodies).await?),
        };
        Ok(if copier.step(state, &|| shards.owned()).await? { Outcome::MORE } else { Outcome::CAUGHT_UP })
    }
}

fn publish(left: u64) {
    gauge!("sterna_restore_remaining_objects").set(left as f64);
}
