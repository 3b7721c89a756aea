//! Looks for orphans after a data loss: the objects that the lost commits have written. They can have mail that is erased
//! later. Only the operator deletes them, because they can also be the last copy of lost mail.

use std::time::Duration;

use futures::TryStreamExt;
use object_store::path::Path;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, Worker};
use sterna_storage_kv::{Transaction, data_loss};
use sterna_storage_types::{Result, boxed};

use crate::named_objects::is_known;
use crate::records::object_name::ObjectName;
use crate::records::sweep_state::OrphanSearch;
use crate::records::tables::ORPHAN_SEARCH;
use crate::store::BodyStore;

/// Interval at which a node checks for a new data loss, and whether the known orphan is still there.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10 * 60);

#[boxed]
impl BodyStore {
    /// Returns the worker that looks for orphans. Only the primary region may run it.
    pub fn orphan_worker(&self) -> Worker {
        Worker::calling("orphan_search", SEARCH_INTERVAL, self.clone(), |store, shards| {
            Box::pin(async move {
                if shards.owned().contains(Shard::of_job("orphan_search")) {
                    store.search_orphans().await?;
                }
                Ok(Outcome::CAUGHT_UP)
            })
        })
        .on_duty(Duty::Scrub)
        .in_background()
        .waiting_first()
        .on_failure(FailureLog::Debug("cannot look for orphans, will be retried"))
    }

    /// Returns whether a data loss has left orphans. `None` if the search after the last loss has not ended.
    pub async fn has_orphans(&self) -> Result<Option<bool>> {
        let (losses, last) = self.last_search().await?;
        Ok((last.found.is_some() || last.losses == losses).then_some(last.found.is_some()))
    }

    /// Lists the objects up to the first orphan: once after each data loss, and again when that orphan is gone.
    pub async fn search_orphans(&self) -> Result<()> {
        let (losses, last) = self.last_search().await?;
        let is_current = match last.found {
            Some(path) => self.is_orphan(&Path::from(path)).await?,
            None => last.losses == losses,
        };
        if is_current {
            return Ok(());
        }
        let search = OrphanSearch { losses, found: self.first_orphan().await? };
        let save = async |tx: &mut Transaction| {
            ORPHAN_SEARCH.at().set(tx, &search);
            Ok(())
        };
        self.inner.db.run_idempotent(save).await
    }
}

impl BodyStore {
    /// Returns the number of data losses, and the result of the last search.
    async fn last_search(&self) -> Result<(u64, OrphanSearch)> {
        let mut tx = self.inner.db.begin();
        let losses = data_loss::count(&mut tx).await?;
        Ok((losses, ORPHAN_SEARCH.at().get_snapshot(&mut tx).await?.unwrap_or_default()))
    }

    async fn first_orphan(&self) -> Result<Option<String>> {
        // An unmounted folder would seem to have none.
        self.inner.objects.ensure_marked().await?;
        for folder in [ObjectName::FOLDERS[0], ObjectName::FOLDERS[1]] {
            let mut listed = self.inner.objects.list_in_fixed_memory(folder);
            while let Some((path, _)) = listed.try_next().await? {
                if self.is_orphan(&path).await? {
                    return Ok(Some(path.to_string()));
                }
            }
        }
        Ok(None)
    }

    async fn is_orphan(&self, path: &Path) -> Result<bool> {
        let Some(name) = ObjectName::from_path(path) else { return Ok(false) };
        let is_named = is_known(&mut self.inner.db.begin(), name).await?;
        // Garbage collection may have deleted the object since it was listed.
        Ok(!is_named && self.inner.objects.size(name).await?.is_some())
    }
}
