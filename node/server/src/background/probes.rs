//! Tells a restore on another machine that this node writes to a bucket or backup target, so that the restore
//! leaves it alone.

use bytes::Bytes;
use sterna_node_config::{BackupLocation, Config, body_storage};
use sterna_storage_bodies::Bucket;
use sterna_storage_bodies::objects::{PROBE_INTERVAL, existing_folder};
use sterna_storage_kv::Database;
use sterna_storage_kv::shards::{FailureLog, Outcome, Worker};
use sterna_storage_types::Result;

use crate::context::NodeContext;

/// A place that a node writes to.
#[derive(Debug, Clone, Copy)]
enum Place {
    Bodies,
    StandbyCopy,
    Backups,
}

/// Returns the workers that answer the probes. Each place that this node writes to has its own, since it may hang.
pub(crate) fn workers(config: &Config, context: &NodeContext, is_backup: bool) -> Vec<Worker> {
    let places: &[Place] = match is_backup {
        _ if config.is_trial => &[],
        true if config.cluster.standby => &[Place::StandbyCopy],
        true => &[],
        false if context.stores.bodies.bucket().is_shared() => &[Place::Bodies, Place::Backups],
        false => &[Place::Backups],
    };
    let of_place = |place: &Place| {
        let database = context.stores.mail_db.clone();
        let answering =
            Answering { place: *place, config: config.clone(), database, opened: None, answered: None };
        Worker::calling(place.worker_name(), PROBE_INTERVAL, answering, |answering, _| {
            Box::pin(answering.round())
        })
        .waiting_first()
        .on_failure(FailureLog::Debug("cannot look for a probe"))
    };
    places.iter().map(of_place).collect()
}

struct Answering {
    place: Place,
    config: Config,
    database: Database,
    opened: Option<Bucket>,
    /// The last probe that was answered.
    answered: Option<Bytes>,
}

impl Answering {
    async fn round(&mut self) -> Result<Outcome> {
        let config = &self.config;
        if self.opened.is_none() {
            self.opened = self.place.open(config).await?;
        }
        let Some(bucket) = &self.opened else { return Ok(Outcome::ENDED) };
        // A frontend that has outlived the metadata writes nothing, and must not prevent the restore.
        if config.cluster.frontend && self.database.begin().read_version().await.is_err() {
            return Ok(Outcome::BEHIND);
        }
        let address = config.cluster.address.as_ref();
        let name = address.map_or_else(|| config.host_name().to_string(), ToString::to_string);
        bucket.answer_probe(&name, &mut self.answered).await?;
        Ok(Outcome::CAUGHT_UP)
    }
}

impl Place {
    fn worker_name(self) -> &'static str {
        match self {
            Self::Bodies => "probes_of_bodies",
            Self::StandbyCopy => "probes_of_standby_copy",
            Self::Backups => "probes_of_backups",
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
