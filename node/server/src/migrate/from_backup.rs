//! `sterna backup restore --all`: fills an empty installation from a backup, in the same way that a migration
//! fills it from another installation. The command can be repeated after an interruption.

use anyhow::Context;
use sterna_node_admin::backups::open_target;
use sterna_node_config::{Config, cluster_key};
use sterna_storage_kv::record_data_loss;
use sterna_storage_transfer::backup::{BackupContents, BackupSummary};
use sterna_storage_transfer::migrate::{InstallationDatabases, MetadataMigration, ResumePoint};
use sterna_storage_types::Timestamp;

use super::body_storage::BodyStorage;
use super::installation::Installation;
use super::run::into_anyhow;

/// Result of a restore.
pub struct RestoredInstallation {
    pub summary: BackupSummary,
    /// Number of objects with message bodies.
    pub objects: u64,
}

/// Restores a backup into the installation that `config` names. Uses the latest backup that is not newer than
/// `at`. The installation must be empty, apart from its cluster key. The original installation may have
/// assigned more ids after the backup was made. To avoid reusing them, the restored server skips these ids at
/// its next start.
pub async fn restore_all(
    config: &Config,
    at: Option<Timestamp>,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<RestoredInstallation> {
    let file = config.server.data.join("cluster.key");
    let key = cluster_key::load(&file).with_context(|| {
        format!("backups can only be read with the cluster key: put your copy of it at {}", file.display())
    })?;
    let target = open_target(&config.backup, key.clone()).await.map_err(into_anyhow)?;
    let backup = target.open(at).await.map_err(into_anyhow)?;
    let installation = Installation::target(config, &key).await?;
    let restored = fill(config, &backup, &installation.databases(), progress).await;
    installation.close().await;
    Ok(RestoredInstallation { summary: backup.summary, objects: restored? })
}

/// Copies bodies and metadata. Returns the number of objects.
async fn fill(
    config: &Config,
    backup: &BackupContents,
    databases: &InstallationDatabases,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<u64> {
    let begun = MetadataMigration::begin(Some(backup.databases.clone()), databases.clone()).await;
    let (mut mover, beginning) = begun.map_err(into_anyhow)?;
    if beginning == ResumePoint::Done {
        anyhow::bail!("this installation is already restored: start the server");
    }
    let bodies = BodyStorage::of(config).target().await?;
    let objects = backup.copy_objects(bodies, progress).await.map_err(into_anyhow)?;
    mover.copy_until_equal(&|pass| progress(objects + pass.pairs)).await.map_err(into_anyhow)?;
    mover.carry_clocks().await.map_err(into_anyhow)?;
    record_data_loss(&databases.mail).await?;
    if !databases.mail.same_engine(&databases.config) {
        record_data_loss(&databases.config).await?;
    }
    mover.activate_target(true).await.map_err(into_anyhow)?;
    Ok(objects)
}
