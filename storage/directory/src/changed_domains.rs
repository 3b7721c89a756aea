//! Reads from the change log in which domains addresses have changed, for work that follows the directory.

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Versionstamp};
use sterna_storage_types::{DomainId, Error, Result, boxed};
use tokio::time::timeout;

use crate::change_log::{LogPosition, version_of};
use crate::records::{CacheKey, Change};
use crate::store::Directory;
use crate::tables::DIRECTORY_LOG;

/// Entries that one call reads.
const CHANGES_PAGE: usize = 100;
/// How long a caller waits for this node to apply the latest change.
const CATCH_UP_WAIT: Duration = Duration::from_secs(2);

#[boxed]
impl Directory {
    /// Returns the domains in which the next entries after `position` have changed addresses, groups or the set of
    /// accounts, and advances `position`. Returns `None` if this node has applied no further entry. The log keeps
    /// its entries for a day. A move of the metadata begins a new log, which is read from its start.
    pub async fn changed_domains(
        &self,
        position: &mut Option<LogPosition>,
    ) -> Result<Option<BTreeSet<DomainId>>> {
        let applied = self.version();
        let mut tx = self.shared.database.begin();
        let is_after_move = tx.read_version().await?.is_after_move();
        let after = position.filter(|at| at.is_after_move == is_after_move).map(|at| Versionstamp(at.stamp));
        let options = RangeOptions { limit: Some(CHANGES_PAGE), ..RangeOptions::SNAPSHOT };
        let entries = tx.range(DIRECTORY_LOG.after(after), options).collect().await?;
        let mut domains = BTreeSet::new();
        let mut last = None;
        for (key, value) in entries {
            let stamp: Versionstamp = DIRECTORY_LOG.parse(&key)?;
            if version_of(stamp.0) > applied {
                break;
            }
            for touched in Change::decode(&value)?.touched {
                if let CacheKey::Address(domain, _) | CacheKey::Members(domain) = touched {
                    domains.insert(domain);
                }
            }
            last = Some(LogPosition { stamp: stamp.0, is_after_move });
        }
        *position = last.or(*position);
        Ok(last.map(|_| domains))
    }

    /// Waits until lookups show all changes that are committed now. Fails with `Unavailable` if that takes long.
    pub async fn catch_up(&self) -> Result<()> {
        let latest = self.latest_version().await?;
        let waited = timeout(CATCH_UP_WAIT, self.applied().reach(latest)).await;
        waited.map_err(|_| Error::Unavailable("this node's directory is behind".into()))?
    }
}
