//! Opens the bucket or folder for backups that the configuration names.

use sterna_node_config::{BackupLocation, BackupSection};
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_types::{ClusterKey, Error, Result, boxed};

use crate::folder_access::SystemUser;

/// Opens the backup target, without sending a request to a bucket. Fails with `Invalid` if no target is
/// configured.
#[boxed]
pub async fn open_target(config: &BackupSection, cluster_key: ClusterKey) -> Result<BackupTarget> {
    let target = match config.location() {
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

/// Replaces the error by one that names the folder and the user, if the folder for backups is not writable.
pub(super) async fn with_cause(config: &BackupSection, error: Error) -> Error {
    let Some(BackupLocation::Folder(path)) = config.location() else { return error };
    match tokio::task::spawn_blocking(move || SystemUser::current().write_problem(&path)).await {
        Ok(Some(problem)) => Error::Unavailable(format!("backup.folder: {problem}").into()),
        _ => error,
    }
}
