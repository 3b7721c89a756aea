//! Keeps a server whose volume is missing from starting as a new installation. An empty data folder looks like a
//! first start, so the server looks for the bodies and backups of an earlier installation before it creates a key
//! and metadata. A place that cannot be read does not prevent the start.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use anyhow::bail;
use futures::TryStreamExt;
use sterna_node_config::{BackupLocation, BackupStore, Config, body_storage};
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::ObjectClient;
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_types::{ClusterKey, Result, boxed};
use tokio::time::timeout;

/// How long a first start waits for each of the two places.
const LOOK_TIMEOUT: Duration = Duration::from_secs(5);

const REMEDY: &str =
    "is its volume mounted? If the data is lost, stop this service and run `sterna backup restore --all`";

/// Fails if a single server has no metadata, and finds the bodies or backups of an installation.
pub(crate) async fn check_single_server(config: &Config) -> anyhow::Result<()> {
    check_lost_log(config).await?;
    let data = &config.server.data;
    let has_metadata = match std::fs::read_dir(data.join("metadata")) {
        Ok(mut entries) => entries.next().is_some(),
        // The engine reports any other error.
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    };
    if has_metadata || !config.metadata.is_alone() {
        return Ok(());
    }
    if let Ok(Ok(Some(place))) = timeout(LOOK_TIMEOUT, Box::pin(used_bodies(config))).await {
        bail!(
            "{} has no metadata, but {place} belongs to another cluster or to an earlier installation: {REMEDY}. \
             A new installation needs another place in [bodies]",
            data.display()
        );
    }
    check_backups(config).await
}

/// Returns whether a single server has a store, but neither tables nor a record in its log.
pub fn is_emptied(config: &Config) -> bool {
    let store = config.server.data.join("metadata");
    config.metadata.is_alone()
        && store.join("tree").is_dir()
        && holds_only(&store.join("log"), has_no_record)
        && holds_only(&store.join("tree/tables"), |table| Ok(table.metadata()?.len() == 0))
}

/// Fails if the store is emptied, although there are bodies or backups.
#[boxed]
async fn check_lost_log(config: &Config) -> anyhow::Result<()> {
    if !is_emptied(config) {
        return Ok(());
    }
    let mut found = timeout(LOOK_TIMEOUT, Box::pin(used_bodies(config))).await;
    if !matches!(found, Ok(Ok(Some(_)))) {
        found = timeout(LOOK_TIMEOUT, Box::pin(used_backups(config))).await;
    }
    if let Ok(Ok(Some(place))) = found {
        bail!(
            "{} is missing or empty, so this server has lost all metadata, but {place} has been used: stop this \
             service, move the data folder aside, and run `sterna backup restore --all` with its cluster.key. If it has \
             a folder `bodies`, put that into the new data folder first",
            config.server.data.join("metadata/log").display()
        );
    }
    Ok(())
}

/// Returns whether a folder is missing or has only empty files.
fn holds_only(folder: &Path, is_empty: fn(&Path) -> io::Result<bool>) -> bool {
    match std::fs::read_dir(folder) {
        Ok(mut entries) => entries.all(|entry| entry.and_then(|it| is_empty(&it.path())).unwrap_or(false)),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

/// Returns whether the header of a log file's first record is incomplete or zeroed.
fn has_no_record(segment: &Path) -> io::Result<bool> {
    // The file's header and a record's header have 32 octets each.
    let mut start = [0_u8; 64];
    match File::open(segment)?.read_exact(&mut start) {
        Ok(()) => Ok(start.ends_with(&[0; 32])),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(true),
        Err(error) => Err(error),
    }
}

/// Fails if a new installation finds backups in its target. With a cluster key in the data folder it only warns,
/// because an operator may want to restore single accounts from them.
pub(crate) async fn check_backups(config: &Config) -> anyhow::Result<()> {
    let data = &config.server.data;
    let Ok(Ok(Some(place))) = timeout(LOOK_TIMEOUT, Box::pin(used_backups(config))).await else {
        return Ok(());
    };
    if !data.join("cluster.key").exists() {
        bail!(
            "{} has no metadata, but {place} has the backups of an earlier installation: {REMEDY}. \
             A new installation needs another place in [backup]",
            data.display()
        );
    }
    // Meaning: the data folder had a cluster key and no metadata. The server has no domains or accounts.
    // Remedy: unless that is intended, stop it, and mount its volume or
    // [restore everything](docs/operate/backup.md#restore-everything).
    tracing::warn!(place, "starting a new installation beside the backups of an earlier one");
    Ok(())
}

/// Returns the name of the place for bodies if an installation has used it.
async fn used_bodies(config: &Config) -> Result<Option<String>> {
    let bucket = body_storage::open(config, true).await?;
    if bucket.is_shared() {
        return Ok(bucket.owner().await?.map(|_| bucket.name().to_owned()));
    }
    // The folder within the data folder has no marker.
    let objects = ObjectClient::new(bucket, LOOK_TIMEOUT, None);
    for folder in ObjectName::FOLDERS {
        if objects.list(folder).try_next().await?.is_some() {
            return Ok(Some("its folder `bodies`".to_owned()));
        }
    }
    Ok(None)
}

/// Returns the name of the backup target if an installation has used it.
async fn used_backups(config: &Config) -> Result<Option<String>> {
    // The marker is not encrypted, so any key will do.
    let key = ClusterKey::random();
    let target = match config.backup.location() {
        None if config.backup.store == BackupStore::Bodies => {
            BackupTarget::beside_bodies(body_storage::open(config, true).await?, config.body_store(), key)
        }
        None => return Ok(None),
        Some(BackupLocation::Folder(path)) => BackupTarget::existing_folder(&path, key).await?,
        Some(BackupLocation::Bucket(bucket)) => BackupTarget::bucket(&bucket, key)?,
    };
    Ok(target.is_claimed().await?.then(|| target.name().to_owned()))
}
