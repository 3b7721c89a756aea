//! Finds messages by address, Message-ID and time, the newest first.

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{QueueId, Result, Timestamp, boxed};

use super::log::{Log, period_at, period_of};
use super::step::{Term, TermHash};
use super::store::TraceStore;
use super::tables::Period;

/// Maximum keys that one page of a search reads. That takes a few tenths of a second.
pub(super) const TRACE_SEARCH_KEYS: usize = 20_000;
/// Keys that a search reads at once.
pub(super) const TRACE_SEARCH_BATCH: usize = 200;

/// What to look for. A message must match everything that is given.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Search {
    /// Search terms. The search scans the index of the first term, so the rarest one should come first.
    pub terms: Vec<Term>,
    /// Earliest time of the queue id.
    pub since: Option<Timestamp>,
    /// Latest time of the queue id.
    pub until: Option<Timestamp>,
    /// Queue id at which the previous page ended. Only older messages are returned.
    pub before: Option<QueueId>,
}

/// One page of results.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Found {
    /// The messages, newest first. May be empty even though further pages follow.
    pub messages: Vec<QueueId>,
    /// Where the next page begins ([`Search::before`]); `None` after the last one.
    pub next: Option<QueueId>,
}

#[boxed]
impl TraceStore {
    /// Returns at most `limit` messages. Reads at most `TRACE_SEARCH_KEYS` keys for one page.
    pub async fn search(&self, search: &Search, limit: usize) -> Result<Found> {
        let hashes: Vec<TermHash> = search.terms.iter().map(Term::hash).collect();
        let mut page = Page {
            search,
            log: self.log,
            hashes: &hashes,
            limit,
            left: TRACE_SEARCH_KEYS,
            found: Vec::new(),
        };
        let mut periods = self.periods().await?;
        periods.retain(|period| search.may_contain(*period));
        for period in periods.into_iter().rev() {
            // Each period has its own transaction, because some engines abort long transactions.
            if let Some(last) = page.read(&mut self.database.begin(), period).await? {
                return Ok(Found { messages: page.found, next: Some(last) });
            }
        }
        Ok(Found { messages: page.found, next: None })
    }

    /// Returns the periods that have steps, in order.
    pub(super) async fn periods(&self) -> Result<Vec<Period>> {
        let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
        let pairs = self.database.begin().range(self.log.periods.all(), options).collect().await?;
        self.log.periods.keys(&pairs)
    }
}

impl Search {
    pub(super) fn may_contain(&self, period: Period) -> bool {
        self.since.is_none_or(|since| period >= period_at(since))
            && self.until.is_none_or(|until| period <= period_at(until))
            && self.before.is_none_or(|before| period <= period_of(before))
    }

    pub(super) fn matches_time(&self, id: QueueId) -> bool {
        let time = id.time();
        self.since.is_none_or(|since| time >= since) && self.until.is_none_or(|until| time <= until)
    }
}

/// A page that is being filled.
struct Page<'s> {
    search: &'s Search,
    log: &'static Log,
    hashes: &'s [TermHash],
    limit: usize,
    /// How many keys may still be read.
    left: usize,
    found: Vec<QueueId>,
}

impl Page<'_> {
    /// Adds the messages of one period. If the page ends within the period, returns the last message that was
    /// examined.
    async fn read(&mut self, tx: &mut Transaction, period: Period) -> Result<Option<QueueId>> {
        let term = self.hashes.first().copied();
        let mut rest = self.log.messages(period, term, self.search.before);
        loop {
            let options = RangeOptions { limit: Some(TRACE_SEARCH_BATCH), reverse: true, snapshot: true };
            let pairs = tx.range(rest.clone(), options).collect().await?;
            let Some((last, _)) = pairs.last() else { return Ok(None) };
            rest.end = last.clone();
            for (key, _) in &pairs {
                let id = self.log.message_in(term, key)?;
                self.left = self.left.saturating_sub(1);
                let is_known = self.found.last() == Some(&id);
                if !is_known && self.search.matches_time(id) && self.has_other_terms(tx, id).await? {
                    self.found.push(id);
                }
                if self.found.len() >= self.limit || self.left == 0 {
                    return Ok(Some(id));
                }
            }
        }
    }

    async fn has_other_terms(&mut self, tx: &mut Transaction, id: QueueId) -> Result<bool> {
        for hash in self.hashes.iter().skip(1) {
            self.left = self.left.saturating_sub(1);
            if tx.get_snapshot(&self.log.term(*hash, id)).await?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
