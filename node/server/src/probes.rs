//! Tells a restore on another machine that this node writes to a bucket or backup target, so that the restore
//! leaves it alone.

use sterna_node_config::{BackupLocation, Config, body_storage};
use sterna_storage_bodies::Bucket;
use sterna_storage_bodies::objects::{PROBE_INTERVAL, existing_folder};
use sterna_storage_types::Result;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::context::NodeContext;

/// A place that a node writes to.
#[derive(Debug, Clone, Copy)]
enum Place {
    Bodies,
    StandbyCopy,
    Backups,
}

/// Starts to answer the probes in each place that this node writes to. Each has its own task, since it may hang.
pub(crate) fn spawn(
    config: &Config,
    context: &NodeContext,
    is_backup: bool,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let places: &[Place] = match is_backup {
        _ if config.is_trial => &[],
        true if config.cluster.standby => &[Place::StandbyCopy],
        true => &[],
        false if context.stores.bodies.bucket().is_shared() => &[Place::Bodies, Place::Backups],
        false => &[Place::Backups],
    };
    for place in places {
        let answering = Box::pin(place.answer(config.clone(), context.clone()));
        tasks.spawn(stop.clone().run_until_cancelled_owned(answering));
    }
}

impl Place {
    async fn answer(self, config: Config, context: NodeContext) {
        let name = config
            .cluster
            .address
            .as_ref()
            .map_or_else(|| config.host_name().to_string(), ToString::to_string);
        let mut opened = None;
        let mut answered = None;
        loop {
            tokio::time::sleep(PROBE_INTERVAL).await;
            if opened.is_none() {
                match self.open(&config).await {
                    Ok(None) => return,
                    Ok(bucket) => opened = bucket,
                    Err(error) => tracing::debug!(place = ?self, %error, "cannot look for a probe"),
                }
            }
            // A frontend that has outlived the metadata writes nothing, and must not prevent the restore.
            if config.cluster.frontend && context.stores.mail_db.begin().read_version().await.is_err() {
                continue;
            }
            if let Some(bucket) = &opened
                && let Err(error) = bucket.answer_probe(&name, &mut answered).await
            {
                tracing::debug!(place = ?self, %error, "cannot look for a probe");
            }
        }
    }

    /// Returns `None` if the place is not configured.
    async fn open(self, config: &Config) -> Result<Option<Bucket>> {
        match self {
            Self::Bodies => body_storage::open(config, false).await.map(Some),
            Self::StandbyCopy => body_storage::open_other(config).await,
            Self::Backups => match config.backup.location() {
                None => Ok(None),
                Some(BackupLocation::Bucket(bucket)) => Bucket::connect(&bucket).map(Some),
                Some(BackupLocation::Folder(path)) => Ok(Some(existing_folder(&path).await?.into())),
            },
        }
    }
}
