//! Opens the bucket or folder for backups that the configuration names.

use sterna_node_config::{BackupLocation, BackupSection};
use sterna_storage_transfer::backup::BackupTarget;
use sterna_storage_types::{ClusterKey, Error, Result};

/// Opens the backup target, without sending a request to a bucket. Fails with `Invalid` if no target is
/// configured.
pub async fn open_target(config: &BackupSection, cluster_key: ClusterKey) -> Result<BackupTarget> {
    match config.location() {
        None => Err(Error::Invalid("no place for backups is configured: set backup.store".into())),
        Some(BackupLocation::Folder(path)) => BackupTarget::folder(&path, cluster_key).await,
        Some(BackupLocation::Bucket(bucket)) => {
            BackupTarget::bucket(&bucket, cluster_key).map_err(|error| match error {
                // The error names a setting in `[bodies]`. The settings in `[backup]` have the same names.
                Error::Invalid(text) => Error::Invalid(text.replace("bodies.", "backup.").into()),
                error => error,
            })
        }
    }
}
