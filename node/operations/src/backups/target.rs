//! Opens the bucket or folder for backups that the configuration names.

use sterna_node_config::{BackupLocation, BackupSection, BackupStore, Config, body_storage};
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_types::{ClusterKey, Error, Result, boxed};

use crate::folder_access::SystemUser;

/// Opens the backup target, without sending a request to a bucket. Fails with `Invalid` if backups are turned
/// off.
#[boxed]
pub async fn open_target(whole: &Config, cluster_key: ClusterKey) -> Result<BackupTarget> {
    let config = &whole.backup;
    let target = match config.location() {
        None if config.store == BackupStore::Bodies => {
            let bodies = body_storage::open_with_backups(whole).await?;
            Ok(BackupTarget::beside_bodies(bodies, whole.body_store(), cluster_key))
        }
        None => Err(Error::Invalid("no place for backups is configured: set backup.store".into())),
        Some(BackupLocation::Folder(path)) if config.is_read_only => {
            BackupTarget::existing_folder(&path, cluster_key).await
        }
        Some(BackupLocation::Folder(path)) => match BackupTarget::folder(&path, cluster_key).await {
            Err(error) => Err(with_cause(config, error).await),
            opened => opened,
        },
        Some(BackupLocation::Bucket(bucket)) => {
            BackupTarget::bucket(&bucket, cluster_key).map_err(|error| match error {
                // The error names a setting in `[bodies]`. The settings in `[backup]` have the same names.
                Error::Invalid(text) => Error::Invalid(text.replace("bodies.", "backup.").into()),
                error => error,
            })
        }
    }?;
    Ok(if config.is_read_only { target.read_only() } else { target })
}

/// Like [`open_target`], for a complete restore. After a switch of regions, the newest backups beside the bodies are
/// in `standby.bodies`.
#[boxed]
pub async fn open_newest_target(config: &Config, cluster_key: ClusterKey) -> Result<BackupTarget> {
    let target = open_target(config, cluster_key.clone()).await?;
    if target.copies_bodies() {
        return Ok(target);
    }
    let Some(bodies) = body_storage::open_other(config).await? else { return Ok(target) };
    let other = BackupTarget::beside_bodies(bodies, config.body_store(), cluster_key);
    let explain = |error: Error| {
        let hint = "if the bucket of a region is lost, name the other in [bodies], and remove standby.bodies";
        Error::Unavailable(format!("{error}: {hint}").into())
    };
    let own_time = target.newest_time().await.map_err(explain)?;
    let other_time = other.newest_time().await.map_err(explain)?;
    Ok(if other_time > own_time { other } else { target })
}

/// Replaces the error by one that names the folder and the user, if the folder for backups is not writable.
pub(super) async fn with_cause(config: &BackupSection, error: Error) -> Error {
    let Some(BackupLocation::Folder(path)) = config.location() else { return error };
    match tokio::task::spawn_blocking(move || SystemUser::current().write_problem(&path)).await {
        Ok(Some(problem)) => Error::Unavailable(format!("backup.folder: {problem}").into()),
        _ => error,
    }
}
