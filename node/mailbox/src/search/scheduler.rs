//! Decides which mailbox is indexed next. Each node indexes the accounts of its shards.
//!
//! Two workers walk the list of due mailboxes, and give each account a time slice. Every account begins in the
//! quick lane. One that does not finish there moves to the slow lane, where accounts take turns until they
//! are done. So an account with much or costly mail delays the others by one short slice.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use sterna_gateway_message::search::TEXT_VERSION;
use sterna_gateway_net::budget::{Budget, Payer};
use sterna_storage_kv::in_background;
use sterna_storage_kv::shards::{Duty, FailureLog, FairSlots, FairTasks, Outcome, Shard, Shards, Worker};
use sterna_storage_mail::mailstore::DueMailbox;
use sterna_storage_types::{AccountId, Backoff, Result};
use tokio::time::{Instant, timeout};

use super::indexer::Indexer;
use super::time_slice::{DocumentTimes, TimeSlice};

/// Number of mailboxes that the indexer lists at once.
const INDEXER_MAILBOXES: usize = 500;
/// Accounts that each lane indexes at the same time if bodies come over the network. Each may hold memory for
/// an upload, of which half is left to deliveries.
const REMOTE_ACCOUNTS: usize = 3;
/// Accounts that the slow lane indexes at the same time otherwise, so that one cannot stop it.
const SLOW_ACCOUNTS: usize = 2;

/// Shortest pause between two looks for mailboxes that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often mailboxes with new documents are indexed, even if they have few new messages.
const DOCUMENTS_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Longest delay after an error.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Time slice of an account in the quick lane. A slice ends after a message or a merge.
const QUICK_SLICE: Duration = Duration::from_secs(1);
/// Time after which the quick lane of the search index abandons a mailbox, even within a message or a merge.
///
/// Past the limit: the account's mailboxes are indexed in the slow lane, where they delay no ordinary
/// account.
const QUICK_TIMEOUT: Duration = Duration::from_secs(3);
/// Time slice of an account in the slow lane. It is long enough to fill index parts of a useful size.
const SLOW_SLICE: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    Quick,
    Slow,
}

/// The turns of the slow lane. Each returns whether its account is done.
type SlowTurns = FairTasks<AccountId, Result<bool>>;

/// The state of one lane's worker. `slow` and `documents` are shared with the other.
#[derive(Clone)]
struct Scheduler {
    indexer: Indexer,
    budget: Budget,
    /// The accounts in the slow lane, with the time when they came. Only the quick lane adds to them, and only
    /// the slow lane removes.
    slow: Arc<Mutex<HashMap<AccountId, Instant>>>,
    documents: DocumentTimes,
    /// When the quick lane next includes the mailboxes with new documents.
    documents_at: Instant,
}

impl Indexer {
    /// Returns the workers of both lanes. The work on a mailbox is charged to its account in `budget`.
    pub fn workers(self, budget: Budget) -> Vec<Worker> {
        let lists = self.store.indexing_lists();
        let (slow, documents) = Default::default();
        let scheduler = Scheduler { indexer: self, budget, slow, documents, documents_at: Instant::now() };
        let slots = if scheduler.indexer.store.has_remote_bodies() { REMOTE_ACCOUNTS } else { SLOW_ACCOUNTS };
        let state = (scheduler.clone(), SlowTurns::new(FairSlots::new(slots, slots)));
        let slow = Worker::calling("slow_indexing", POLL_INTERVAL, state, |(scheduler, turns), shards| {
            Box::pin(scheduler.slow_round(turns, shards))
        });
        let quick = Worker::calling("quick_indexing", POLL_INTERVAL, scheduler, |scheduler, shards| {
            Box::pin(scheduler.quick_round(shards))
        });
        let declare = |worker: Worker| {
            worker
                .on_duty(Duty::Indexing)
                .in_background()
                .waiting_first()
                .with_backoff(Backoff::new(POLL_INTERVAL, BACKOFF_MAX).with_jitter(0.5))
                .on_failure(FailureLog::Debug("cannot write the search index, will retry"))
        };
        [quick.sleeping_on(lists), slow].map(declare).into()
    }
}

impl Scheduler {
    async fn quick_round(&mut self, shards: &Shards) -> Result<Outcome> {
        if shards.owned().is_empty() {
            return Ok(Outcome::IDLE);
        }
        let with_new_documents = Instant::now() >= self.documents_at;
        let is_idle = Box::pin(self.index_due(shards, with_new_documents)).await?;
        if with_new_documents {
            self.documents_at = Instant::now() + DOCUMENTS_INTERVAL;
        }
        let until_documents = self.documents_at.saturating_duration_since(Instant::now());
        Ok(if is_idle { Outcome::idle_for(until_documents) } else { self.outcome() })
    }

    /// Starts a turn for each account of the slow lane that has none. It does not wait for them, because a turn waits
    /// for its account's share of the budget.
    async fn slow_round(&self, turns: &mut SlowTurns, shards: &Shards) -> Result<Outcome> {
        while let Some((account, is_done)) = turns.try_join_next() {
            if is_done.transpose()? == Some(true) {
                self.slow.lock().remove(&account);
            }
        }
        let mut idle: BTreeMap<AccountId, Vec<DueMailbox>> =
            self.slow.lock().keys().map(|account| (*account, Vec::new())).collect();
        idle.retain(|account, _| !turns.contains(*account));
        if idle.is_empty() {
            return Ok(self.outcome());
        }
        let store = &self.indexer.store;
        store.check_index_writable()?;
        let mut last: Option<DueMailbox> = None;
        loop {
            let page =
                store.due_for_indexing_after(shards.owned(), last.as_ref(), INDEXER_MAILBOXES, true).await?;
            last = page.last().filter(|_| page.len() >= INDEXER_MAILBOXES).cloned();
            for due in page {
                if let Some(mailboxes) = idle.get_mut(&due.mailbox.account) {
                    mailboxes.push(due);
                }
            }
            if last.is_none() {
                break;
            }
        }
        for (account, mailboxes) in idle {
            let scheduler = self.clone();
            let shards = shards.clone();
            let turn = async move {
                let due: Vec<&DueMailbox> = mailboxes.iter().collect();
                Result::<bool>::Ok(
                    due.is_empty() || scheduler.take_turn(Lane::Slow, &shards, due, None).await?.1,
                )
            };
            turns.start(account, None, Box::pin(in_background(turn)));
        }
        Ok(self.outcome())
    }

    fn outcome(&self) -> Outcome {
        self.slow.lock().values().copied().min().map_or(Outcome::CAUGHT_UP, Outcome::caught_up_to)
    }

    /// Walks the list of due mailboxes once, for the quick lane. Returns whether it was empty.
    async fn index_due(&self, shards: &Shards, with_new_documents: bool) -> Result<bool> {
        let store = &self.indexer.store;
        store.check_index_writable()?;
        if shards.owned().contains(Shard::of_job("index existing mail")) {
            store.schedule_existing_mail(TEXT_VERSION).await?;
        }
        let mut last: Option<DueMailbox> = None;
        // The slice of the account with which the previous page has ended.
        let mut current: Option<TimeSlice> = None;
        loop {
            let mut page = store
                .due_for_indexing_after(shards.owned(), last.as_ref(), INDEXER_MAILBOXES, with_new_documents)
                .await?;
            let mut by_account: BTreeMap<_, Vec<_>> = BTreeMap::new();
            page.iter().for_each(|due| by_account.entry(due.mailbox.account).or_default().push(due));
            by_account.retain(|account, _| !self.slow.lock().contains_key(account));
            let turns = by_account.into_iter().map(|(account, mailboxes)| {
                self.take_turn(
                    Lane::Quick,
                    shards,
                    mailboxes,
                    current.take_if(|slice| slice.account == account),
                )
            });
            let at_once = if store.has_remote_bodies() { REMOTE_ACCOUNTS } else { 1 };
            let turns = stream::iter(turns.collect::<Vec<_>>()).buffer_unordered(at_once);
            for (slice, _) in turns.try_collect::<Vec<_>>().await? {
                if page.last().is_some_and(|due| due.mailbox.account == slice.account) {
                    current = Some(slice);
                }
            }
            if page.len() < INDEXER_MAILBOXES {
                return Ok(page.is_empty() && last.is_none());
            }
            last = page.pop();
        }
    }

    /// Indexes mailboxes of one account, as long as this node owns its shard. Returns the account's slice, and
    /// whether it has sufficed.
    async fn take_turn(
        &self,
        lane: Lane,
        shards: &Shards,
        mailboxes: Vec<&DueMailbox>,
        begun: Option<TimeSlice>,
    ) -> Result<(TimeSlice, bool)> {
        let slice = begun.unwrap_or_else(|| self.slice(lane, mailboxes[0]));
        for due in mailboxes {
            if !shards.owned().has_account(slice.account) {
                break;
            }
            if slice.is_over() || !Box::pin(self.index(lane, due, &slice)).await? {
                self.slow.lock().entry(slice.account).or_insert_with(Instant::now);
                return Ok((slice, false));
            }
        }
        Ok((slice, true))
    }

    fn slice(&self, lane: Lane, due: &DueMailbox) -> TimeSlice {
        let ends = Some(Instant::now() + if lane == Lane::Quick { QUICK_SLICE } else { SLOW_SLICE });
        TimeSlice {
            account: due.mailbox.account,
            day: due.today,
            ends,
            documents: self.documents.clone(),
            is_continued: lane == Lane::Slow,
        }
    }

    /// Indexes a mailbox at the cost of its account. Returns `false` if the time did not suffice.
    async fn index(&self, lane: Lane, due: &DueMailbox, slice: &TimeSlice) -> Result<bool> {
        let indexing = self.budget.metered(Payer::Account(slice.account), self.indexer.index(due, slice));
        match lane {
            Lane::Quick => timeout(QUICK_TIMEOUT, indexing).await.unwrap_or(Ok(false)),
            Lane::Slow => indexing.await,
        }
    }
}
