//! Reads from the change log which accounts have changed, so that a copy of their data need not be read again.

use std::collections::BTreeSet;

use sterna_storage_kv::{Pager, Versionstamp};
use sterna_storage_types::{AccountId, Result, boxed};

use crate::change_log::{LogPosition, latest, stamp};
use crate::records::CacheKey;
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{DIRECTORY_LOG, DIRECTORY_LOG_START};

#[boxed]
impl Directory {
    /// Returns the position of the latest change.
    pub async fn log_position(&self) -> Result<LogPosition> {
        let mut tx = self.shared.database.begin();
        let stamp = latest(&mut tx).await?;
        Ok(LogPosition { stamp, is_after_move: tx.read_version().await?.is_after_move() })
    }

    /// Returns the accounts of all domains that were created, changed or deleted after a position. Returns `None` if
    /// the log no longer says so, or has more than `limit` changes.
    pub async fn accounts_changed_after(
        &self,
        position: LogPosition,
        limit: usize,
    ) -> Result<Option<Vec<AccountId>>> {
        let database = &self.shared.database;
        let mut accounts = BTreeSet::new();
        let mut entries = 0;
        let mut pager = Pager::new(DIRECTORY_LOG.after(Some(Versionstamp(position.stamp))), DIRECTORY_PAGE);
        while let Some(page) = pager.next(database).await? {
            entries += page.len();
            for key in DIRECTORY_LOG.values(&page)?.into_iter().flat_map(|change| change.touched) {
                if let CacheKey::Account(account) = key {
                    accounts.insert(account);
                }
            }
            if entries.max(accounts.len()) > limit {
                return Ok(None);
            }
        }
        // Checked last, since the log may be trimmed or moved between two pages.
        let mut tx = database.begin();
        let start = stamp(tx.get_snapshot(&DIRECTORY_LOG_START.key()).await?);
        let is_complete =
            start <= position.stamp && tx.read_version().await?.is_after_move() == position.is_after_move;
        Ok(is_complete.then(|| accounts.into_iter().collect()))
    }
}
