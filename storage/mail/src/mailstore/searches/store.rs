//! Starts, continues, reads and deletes searches.

use std::time::Duration;

use sterna_storage_kv::shards::{ShardKey, ShardPager, ShardSet};
use sterna_storage_kv::{PageOptions, Pager, Transaction, Watch};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, QueueId, Result, Uid, boxed};

use super::records::{
    Counted, FoundCopy, ResultList, SEARCH_COUNTERS, SEARCH_RESULTS, SEARCH_TASKS, SEARCHES,
    SEARCHES_REVISION, SearchPosition, StoredSearch,
};
use crate::mailstore::MailStore;

/// How long a search across accounts and its results are kept.
///
/// Past the limit: `404`.
pub const SEARCH_RETENTION: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Tasks that one transaction writes, and searches that one reads.
const SEARCH_BATCH: usize = 500;

/// The work that a search has left in one account.
#[derive(Debug, Clone, Copy)]
pub struct SearchTask {
    /// The search.
    pub id: QueueId,
    /// The account.
    pub account: AccountId,
    /// Where the next step begins.
    pub position: SearchPosition,
}

/// What one step of a task has done.
#[derive(Debug, Default)]
pub struct SearchStep {
    /// Number of messages that it has examined.
    pub messages: u64,
    /// Its results.
    pub found: Vec<(MailboxKey, Uid, FoundCopy)>,
    /// Where the next step begins; `None` if the account is done.
    pub next: Option<SearchPosition>,
}

/// The progress of a search.
#[derive(Debug, Clone, Copy)]
pub struct SearchCounts {
    /// Accounts that are done.
    pub accounts: u64,
    /// Messages that were examined.
    pub messages: u64,
    /// Length of [`ResultList::Hits`].
    pub hits: u64,
    /// Length of [`ResultList::Unsearched`].
    pub unsearched: u64,
}

#[boxed]
impl MailStore {
    /// Stores a search in these accounts, which must be distinct, and returns its id. The search itself is written last,
    /// so the tasks of a failed call never run, and expire.
    pub async fn start_search(&self, search: &StoredSearch, accounts: &[AccountId]) -> Result<QueueId> {
        let id = QueueId::new(self.inner.db.now().await?);
        for batch in accounts.chunks(SEARCH_BATCH) {
            let add = async |tx: &mut Transaction| {
                batch
                    .iter()
                    .for_each(|account| SEARCH_TASKS.at(id, *account).set(tx, &SearchPosition::default()));
                Ok(())
            };
            self.inner.db.run_idempotent(add).await?;
        }
        let start = async |tx: &mut Transaction| {
            SEARCHES.at(id).set(tx, search);
            SEARCHES_REVISION.at().add(tx, 1);
            Ok(id)
        };
        self.inner.db.run_idempotent(start).await
    }

    /// Returns a search, unless it has expired.
    pub async fn stored_search(&self, id: QueueId) -> Result<Option<StoredSearch>> {
        let mut tx = self.inner.db.begin();
        let is_kept = id.time() >= tx.now().await?.minus(SEARCH_RETENTION);
        Ok(SEARCHES.at(id).get_snapshot(&mut tx).await?.filter(|_| is_kept))
    }

    /// Returns the searches that an account has started, or all for `None`. The oldest comes first.
    pub async fn stored_searches(&self, owner: Option<AccountId>) -> Result<Vec<(QueueId, StoredSearch)>> {
        let oldest = QueueId::new(self.inner.db.now().await?.minus(SEARCH_RETENTION));
        let mut pager = Pager::new(SEARCHES.prefix().since(oldest), PageOptions::pairs(SEARCH_BATCH));
        let mut searches = Vec::new();
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            searches.extend(SEARCHES.entries(&pairs)?);
            searches
                .retain(|(_, search)| owner.is_none() || search.owner.map(|(account, _)| account) == owner);
        }
        Ok(searches)
    }

    /// Returns the progress of a search.
    pub async fn search_counts(&self, id: QueueId) -> Result<SearchCounts> {
        let mut tx = self.inner.db.begin();
        let page = tx.page(&SEARCH_COUNTERS.of(id).range(), PageOptions::pairs(SEARCH_BATCH)).await?;
        let mut counts = [0; 4];
        for ((_, counted), counter) in SEARCH_COUNTERS.entries(&page.pairs)? {
            counts[counted as usize] = counter.0;
        }
        let [accounts, messages, hits, unsearched] = counts;
        Ok(SearchCounts { accounts, messages, hits, unsearched })
    }

    /// Returns at most `limit` results, by account, mailbox and UID. An empty page is the last.
    pub async fn search_results(
        &self,
        id: QueueId,
        list: ResultList,
        after: Option<(MailboxKey, Uid)>,
        limit: usize,
    ) -> Result<Vec<(MailboxKey, Uid, FoundCopy)>> {
        let last = after.map(|(mailbox, uid)| SEARCH_RESULTS.key(id, list, mailbox, uid));
        let range = SEARCH_RESULTS.of(id).and(list).range().after(last.as_deref());
        let page = self.inner.db.begin().page(&range, PageOptions::pairs(limit)).await?;
        let entries = SEARCH_RESULTS.entries(&page.pairs)?.into_iter();
        Ok(entries.map(|((_, _, mailbox, uid), found)| (mailbox, uid, found)).collect())
    }

    /// Returns the first account after `after` in which a search has a hit.
    pub async fn next_account_with_hit(
        &self,
        id: QueueId,
        after: Option<AccountId>,
    ) -> Result<Option<AccountId>> {
        let last = after.map(|account| (MailboxKey { account, mailbox: MailboxId(u64::MAX) }, Uid::MAX));
        Ok(self
            .search_results(id, ResultList::Hits, last, 1)
            .await?
            .pop()
            .map(|(mailbox, ..)| mailbox.account))
    }

    /// Returns the searches that have tasks, and a watch that fires with the next new search.
    pub async fn unfinished_searches(&self) -> Result<(Vec<QueueId>, Watch)> {
        let watch = self.inner.db.begin().watch(&SEARCHES_REVISION.key()).await?;
        let mut ids: Vec<QueueId> = Vec::new();
        loop {
            let rest = SEARCH_TASKS.after(ids.last().copied());
            let page = self.inner.db.begin().page(&rest, PageOptions::pairs(1)).await?;
            let Some((id, _)) = SEARCH_TASKS.keys(&page.pairs)?.pop() else { return Ok((ids, watch)) };
            ids.push(id);
        }
    }

    /// Returns at most `limit` tasks of a search in these shards.
    pub async fn search_tasks(&self, id: QueueId, shards: ShardSet, limit: usize) -> Result<Vec<SearchTask>> {
        let locate = |_: &[u8], _: &[u8]| ShardKey::Account(2 + size_of::<QueueId>());
        let mut pager = ShardPager::new(SEARCH_TASKS.of(id).range(), PageOptions::pairs(limit), locate);
        let pairs = pager.next(&self.inner.db, shards).await?.unwrap_or_default();
        let tasks = SEARCH_TASKS.entries(&pairs)?.into_iter().take(limit);
        Ok(tasks.map(|((id, account), position)| SearchTask { id, account, position }).collect())
    }

    /// Stores a step. Returns `false` if the task has moved on, because another node has stored the step or the
    /// search is deleted.
    pub async fn finish_search_step(&self, task: SearchTask, step: &SearchStep) -> Result<bool> {
        let SearchTask { id, account, position } = task;
        let finish = async |tx: &mut Transaction| {
            if SEARCH_TASKS.at(id, account).get(tx).await? != Some(position) {
                return Ok(false);
            }
            match &step.next {
                Some(next) => SEARCH_TASKS.at(id, account).set(tx, next),
                None => SEARCH_TASKS.at(id, account).clear(tx),
            }
            for (mailbox, uid, found) in &step.found {
                let list = if found.gap.is_none() { ResultList::Hits } else { ResultList::Unsearched };
                SEARCH_RESULTS.at(id, list, *mailbox, *uid).set(tx, found);
            }
            let hits = step.found.iter().filter(|(_, _, found)| found.gap.is_none()).count();
            SEARCH_COUNTERS.at(id, Counted::Accounts).add(tx, i64::from(step.next.is_none()));
            SEARCH_COUNTERS.at(id, Counted::Messages).add(tx, step.messages as i64);
            SEARCH_COUNTERS.at(id, Counted::Hits).add(tx, hits as i64);
            SEARCH_COUNTERS.at(id, Counted::Unsearched).add(tx, (step.found.len() - hits) as i64);
            Ok(true)
        };
        self.inner.db.run_idempotent(finish).await
    }

    /// Ends a search, and deletes its results. What a failed call leaves expires.
    pub async fn delete_search(&self, id: QueueId) -> Result<()> {
        let results = [SEARCH_RESULTS.of(id).range(), SEARCH_COUNTERS.of(id).range()];
        for range in [SEARCHES.of(id).range(), SEARCH_TASKS.of(id).range()].into_iter().chain(results) {
            self.inner.db.clear_range_in_batches(range).await?;
        }
        Ok(())
    }

    /// Deletes the searches that have expired.
    pub async fn delete_expired_searches(&self) -> Result<()> {
        let oldest = QueueId::new(self.inner.db.now().await?.minus(SEARCH_RETENTION));
        let searches = [SEARCHES.prefix().before(oldest), SEARCH_TASKS.prefix().before(oldest)];
        let results = [SEARCH_RESULTS.prefix().before(oldest), SEARCH_COUNTERS.prefix().before(oldest)];
        for range in searches.into_iter().chain(results) {
            // Usually there is nothing, and a read costs less than a commit.
            if Pager::new(range.clone(), PageOptions::pairs(1)).next(&self.inner.db).await?.is_some() {
                self.inner.db.clear_range_in_batches(range).await?;
            }
        }
        Ok(())
    }
}
