//! Opens the newest backup of a single server as a state of its store, for a salvage.

use sterna_storage_kv::{Database, release};
use sterna_storage_types::{Result, Timestamp};

use super::engine::BackupEngine;
use super::foreign_message::is_damage;
use super::moment::Moment;
use super::target::BackupTarget;
use crate::migrate::InstallationDatabases;

/// The metadata in a backup or restore point.
pub(crate) struct BackedUpState {
    pub(crate) at: Timestamp,
    /// The version that the store had.
    pub(crate) version: u64,
    pub(crate) databases: InstallationDatabases,
}

impl BackupTarget {
    /// Returns the newest state that opens, and whose version is known. Backups of Sterna 1.0 have no version.
    pub(crate) async fn newest_state(&self) -> Result<Option<BackedUpState>> {
        let target = self.with_spares();
        for moment in target.restorable_moments().await?.into_iter().rev() {
            match target.state_at(moment).await {
                Ok(None) => {}
                Err(error) if is_damage(&error) => {}
                state => return state,
            }
        }
        Ok(None)
    }

    async fn state_at(&self, moment: Moment) -> Result<Option<BackedUpState>> {
        let manifest = self.manifest_of(moment).await?;
        release::check_readable("the backup", manifest.data_format, None)?;
        // The two databases of a cluster have different states.
        let lineage = manifest.lineage.filter(|lineage| lineage.mail == lineage.directory);
        let Some(version) = lineage.map(|lineage| lineage.mail.version) else { return Ok(None) };
        let mail = Database::new(BackupEngine::open(self, manifest.mail, &manifest.layers).await?);
        let config = Database::new(BackupEngine::open(self, manifest.directory, &[]).await?);
        Ok(Some(BackedUpState { at: moment.at, version, databases: InstallationDatabases { mail, config } }))
    }
}
