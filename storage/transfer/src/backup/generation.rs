//! The generation of a single server's data: a number that the server raises in its store, and then in its backup
//! target. A store whose number is lower than the target's is an old copy. The high bits count the data losses, so a
//! store that has recorded a further loss is not taken for one.

use sterna_storage_kv::{Database, Transaction, data_loss};
use sterna_storage_types::{Error, Result, boxed};

use super::state::BACKUP_GENERATION;
use super::target::BackupTarget;
use crate::migrate::identity;

/// The low bits of a generation, which count how often it was raised.
const COUNT_BITS: u32 = 32;
/// Stands for a single server in the name of the object. The nodes of a cluster are numbered from 1.
const SINGLE_SERVER: u64 = 0;

#[boxed]
impl BackupTarget {
    /// Raises the generation of the mail database `db`, if this target has its backups. If `db` is an old copy, changes
    /// nothing, and returns the number of data losses that it has to record.
    pub async fn raise_generation(&self, db: &Database) -> Result<Option<u16>> {
        let Some(installation) = identity(db).await? else { return Ok(None) };
        if !self.with_brief_retries().belongs_to(db).await? {
            return Ok(None);
        }
        let id = installation.cluster();
        // The target is read first and written last, so a concurrent call cannot make it seem ahead.
        let seen = match self.bucket.generation(id, SINGLE_SERVER).await {
            Err(Error::Corrupt(_)) => 0,
            seen => seen?.unwrap_or(0),
        };
        let raise = async |tx: &mut Transaction| {
            let count = BACKUP_GENERATION.at().get(tx).await?.unwrap_or(0);
            let own = (data_loss::count(tx).await? << COUNT_BITS) | count;
            if own >= seen {
                BACKUP_GENERATION.at().set(tx, &(count + 1));
            }
            Ok(own)
        };
        let own: u64 = db.run_idempotent(raise).await?;
        if own >= seen {
            return self.bucket.set_generation(id, SINGLE_SERVER, own + 1).await.map(|()| None);
        }
        let known = self.with_brief_retries().noted_losses().await?.max(seen >> COUNT_BITS);
        Ok(Some(u16::try_from(known - (own >> COUNT_BITS) + 1).unwrap_or(u16::MAX)))
    }
}
