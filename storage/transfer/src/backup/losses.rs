//! Counts an installation's data losses in its backup target. A restore resets the count in the metadata, so two
//! restores would otherwise assign the same ids (`docs/develop/decisions.md#skipped-ids`).

use bytes::Bytes;
use object_store::path::Path;
use sterna_storage_kv::{Database, data_loss};
use sterna_storage_types::{Result, boxed};

use super::engine::BackupEngine;
use super::moment::Moment;
use super::target::{BackupTarget, SPARE, spare_path};

const LOSSES: &str = "losses";

#[boxed]
impl BackupTarget {
    /// Returns the number of data losses that have happened after the state that `restored` has.
    pub async fn losses_since(&self, restored: &Database) -> Result<u16> {
        let mut known = self.noted_losses().await?;
        // Sterna 1.0 has noted none, but its later backups show them. An unreadable one must block no restore.
        for moment in self.restorable_moments().await?.into_iter().rev() {
            if let Ok(losses) = self.with_brief_retries().with_spares().losses_at(moment).await {
                known = known.max(losses);
                break;
            }
        }
        let own = data_loss::count(&mut restored.begin()).await?;
        Ok(u16::try_from(known.saturating_sub(own)).unwrap_or(u16::MAX))
    }

    /// Notes the number of data losses that the mail database `db` has had. Returns `false` if the target does not
    /// have the backups of that installation.
    pub async fn note_losses(&self, db: &Database) -> Result<bool> {
        if !self.with_brief_retries().belongs_to(db).await? {
            return Ok(false);
        }
        self.note_restore(db).await
    }

    /// Like [`Self::note_losses`], for a database that was restored from this target, whose marker may be damaged.
    pub async fn note_restore(&self, db: &Database) -> Result<bool> {
        if self.is_read_only {
            return Ok(false);
        }
        let target = self.with_brief_retries();
        let losses = data_loss::count(&mut db.begin()).await?;
        if target.noted_losses().await? < losses {
            let path = Path::from(format!("{LOSSES}/{losses}"));
            target.objects.put_named(&spare_path(&path), Bytes::new()).await?;
            target.objects.put_named(&path, Bytes::new()).await?;
        }
        Ok(true)
    }

    pub(super) async fn noted_losses(&self) -> Result<u64> {
        let spares = format!("{SPARE}/{LOSSES}");
        let mut names = self.names(LOSSES).await?;
        names.extend(self.names(&spares).await?);
        Ok(names.iter().filter_map(|name| name.parse::<u16>().ok()).max().map_or(0, u64::from))
    }

    pub(super) async fn losses_at(&self, moment: Moment) -> Result<u64> {
        let manifest = self.manifest_of(moment).await?;
        let db = Database::new(BackupEngine::open(self, manifest.mail, &manifest.layers).await?);
        data_loss::count(&mut db.begin()).await
    }
}
