//! Lists the entries within a caller's scope, the newest first. Such a search reads the index of the scope,
//! and not that of the terms that the caller asks for, so its work does not depend on the entries of others.

use sterna_storage_kv::RangeOptions;
use sterna_storage_types::{QueueId, Result, boxed};

use super::search::{Search, TRACE_SEARCH_BATCH, TRACE_SEARCH_KEYS};
use super::step::{Term, TermHash};
use super::store::TraceStore;
use super::tables::Period;

/// The index entries with which a search begins. An entry needs only one of the terms.
#[derive(Debug, Clone, Default)]
pub struct Scope {
    /// The terms of the scope.
    pub terms: Vec<Term>,
    /// The terms for periods in which an earlier release has written, which stored no [`Term::Party`]. If the
    /// list is empty, all entries of those periods are read.
    pub earlier_terms: Vec<Term>,
}

/// A search in progress.
pub struct ScopedSearch {
    store: TraceStore,
    scope: Scope,
    search: Search,
    /// The periods that have not been started, oldest first.
    periods: Vec<Period>,
    period: Period,
    /// The lists of the present period that may have more entries. `None` is the list of all entries.
    lists: Vec<Option<TermHash>>,
    /// Entries that have been read but not returned, oldest first.
    ready: Vec<QueueId>,
}

#[boxed]
impl TraceStore {
    /// Starts to list the entries of a scope that match the times of `search`.
    pub async fn search_within(&self, scope: Scope, search: Search) -> Result<ScopedSearch> {
        let mut periods = self.periods().await?;
        periods.retain(|period| search.may_contain(*period));
        let store = self.clone();
        let lists = Vec::new();
        let ready = Vec::new();
        Ok(ScopedSearch { store, scope, search, periods, period: 0, lists, ready })
    }
}

#[boxed]
impl ScopedSearch {
    /// Returns the next entry of the scope, whether or not it has the terms of the search.
    pub async fn next_entry(&mut self) -> Result<Option<QueueId>> {
        loop {
            match self.ready.pop() {
                Some(id) if self.search.matches_time(id) => return Ok(Some(id)),
                Some(_) => {}
                None if !self.lists.is_empty() => self.read().await?,
                None => match self.periods.pop() {
                    Some(period) => self.start(period).await?,
                    None => return Ok(None),
                },
            }
        }
    }

    /// Examines up to `limit` further entries, and returns those that have all terms of the search. Returns
    /// `None` at the end of the scope.
    pub async fn next_matches(&mut self, limit: usize) -> Result<Option<Vec<QueueId>>> {
        let mut ids = Vec::new();
        while ids.len() < limit
            && let Some(id) = self.next_entry().await?
        {
            ids.push(id);
        }
        if ids.is_empty() {
            return Ok(None);
        }
        let log = self.store.log;
        let mut tx = self.store.database.begin();
        for term in &self.search.terms {
            let hash = term.hash();
            let wanted: Vec<_> = ids.iter().map(|id| log.term(hash, *id)).collect();
            let mut found = tx.get_many(&wanted, true).await?.into_iter();
            ids.retain(|_| found.next().flatten().is_some());
        }
        Ok(Some(ids))
    }

    /// Returns whether an entry has all terms of the search.
    pub async fn has_terms(&self, id: QueueId) -> Result<bool> {
        let mut tx = self.store.database.begin();
        for term in &self.search.terms {
            if tx.get_snapshot(&self.store.log.term(term.hash(), id)).await?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn start(&mut self, period: Period) -> Result<()> {
        let log = self.store.log;
        let mut tx = self.store.database.begin();
        let size = log.sizes.at(period).get_snapshot(&mut tx).await?;
        let is_earlier = log.scoped_sizes.at(period).get_snapshot(&mut tx).await? != size;
        let terms = if is_earlier { &self.scope.earlier_terms } else { &self.scope.terms };
        self.lists = terms.iter().map(|term| Some(term.hash())).collect();
        if is_earlier && terms.is_empty() {
            self.lists.push(None);
        }
        self.period = period;
        Ok(())
    }

    /// Reads the newest entries of each list, and keeps those that no unread entry can precede.
    async fn read(&mut self) -> Result<()> {
        let log = self.store.log;
        let batch = (TRACE_SEARCH_KEYS / self.lists.len()).clamp(2, TRACE_SEARCH_BATCH);
        let mut ids = Vec::new();
        let mut oldest_known = None;
        let mut oldest_of_lists = Vec::new();
        let mut tx = self.store.database.begin();
        for list in &self.lists {
            let range = log.messages(self.period, *list, self.search.before);
            let options = RangeOptions { limit: Some(batch), reverse: true, snapshot: true };
            let pairs = tx.range(range, options).collect().await?;
            let found =
                pairs.iter().map(|(key, _)| log.message_in(*list, key)).collect::<Result<Vec<_>>>()?;
            if found.len() == batch {
                oldest_known = oldest_known.max(found.last().copied());
            }
            oldest_of_lists.push(found.last().copied());
            ids.extend(found);
        }
        let mut oldest_of_lists = oldest_of_lists.into_iter();
        self.lists.retain(|_| {
            let oldest = oldest_of_lists.next().flatten();
            oldest.zip(oldest_known).is_some_and(|(oldest, known)| oldest <= known)
        });
        ids.retain(|id| Some(*id) >= oldest_known);
        ids.sort_unstable();
        ids.dedup();
        self.search.before = oldest_known.or(self.search.before);
        self.ready = ids;
        Ok(())
    }
}
