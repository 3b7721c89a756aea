//! Opens the bucket or folder for backups that the configuration names.

use sterna_node_config::{BackupLocation, BackupSection, BackupStore, Config, body_storage};
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_types::{ClusterKey, Error, Result, Timestamp, boxed};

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

/// Opens the backups beside the other region's bodies, if `target` is beside this region's. A switch or promotion
/// leaves the earlier backups there.
#[boxed]
pub(super) async fn open_other_target(
    config: &Config,
    target: &BackupTarget,
    cluster_key: ClusterKey,
) -> Result<Option<BackupTarget>> {
    if target.copies_bodies() {
        return Ok(None);
    }
    let Some(bodies) = body_storage::open_other(config).await? else { return Ok(None) };
    let other = BackupTarget::beside_bodies(bodies, config.body_store(), cluster_key);
    Ok(Some(if config.backup.is_read_only { other.read_only() } else { other }))
}

/// Opens the target for a complete restore to the time `at`. If both regions have one, also returns the other.
#[boxed]
pub async fn open_restore_targets(
    config: &Config,
    cluster_key: ClusterKey,
    at: Option<Timestamp>,
) -> Result<(BackupTarget, Option<BackupTarget>)> {
    let target = open_target(config, cluster_key.clone()).await?;
    let Some(other) = open_other_target(config, &target, cluster_key).await? else {
        return Ok((target, None));
    };
    let explain = |error: Error| {
        let hint = "if the bucket of a region is lost, name the other in [bodies], and remove standby.bodies";
        Error::Unavailable(format!("{error}: {hint}").into())
    };
    let is_later = other.has_later_state(&target, at).await.map_err(explain)?;
    Ok(if is_later { (other, Some(target)) } else { (target, Some(other)) })
}

/// Replaces the error by one that names the folder and the user, if the folder for backups is not writable.
pub(super) async fn with_cause(config: &BackupSection, error: Error) -> Error {
    let Some(BackupLocation::Folder(path)) = config.location() else { return error };
    match tokio::task::spawn_blocking(move || SystemUser::current().write_problem(&path)).await {
        Ok(Some(problem)) => Error::Unavailable(format!("backup.folder: {problem}").into()),
        _ => error,
    }
}
