//! Decides which mailbox is indexed next. Each node indexes the accounts of its shards.
//!
//! Two workers walk the list of due mailboxes, and give each account a time slice. Every account begins in the
//! quick lane. One that does not finish there moves to the slow lane, where accounts take turns until they
//! are done. So an account with much or costly mail delays the others by one short slice.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use sterna_gateway_net::budget::{Budget, Payer};
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, Shards, Worker};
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

/// How often a node looks for mailboxes that are due.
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
/// Test: `slow_documents_do_not_delay_other_mailboxes`.
const QUICK_TIMEOUT: Duration = Duration::from_secs(3);
/// Time slice of an account in the slow lane. It is long enough to fill index parts of a useful size.
const SLOW_SLICE: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    Quick,
    Slow,
}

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
        let (slow, documents) = Default::default();
        let scheduler = Scheduler { indexer: self, budget, slow, documents, documents_at: Instant::now() };
        let of_lane = |(name, lane): (&'static str, Lane)| {
            Worker::calling(name, POLL_INTERVAL, (scheduler.clone(), lane), |(scheduler, lane), shards| {
                Box::pin(scheduler.round(*lane, shards))
            })
            .on_duty(Duty::Indexing)
            .in_background()
            .waiting_first()
            .with_backoff(Backoff::new(POLL_INTERVAL, BACKOFF_MAX).with_jitter(0.5))
            .on_failure(FailureLog::Debug("cannot write the search index, will retry"))
        };
        [("quick_indexing", Lane::Quick), ("slow_indexing", Lane::Slow)].map(of_lane).into()
    }
}

impl Scheduler {
    async fn round(&mut self, lane: Lane, shards: &Shards) -> Result<Outcome> {
        if shards.owned().is_empty() || lane == Lane::Slow && self.slow.lock().is_empty() {
            return Ok(Outcome::CAUGHT_UP);
        }
        let with_new_documents = lane == Lane::Slow || Instant::now() >= self.documents_at;
        let outcome = Box::pin(self.index_due(lane, shards, with_new_documents)).await?;
        if with_new_documents {
            self.documents_at = Instant::now() + DOCUMENTS_INTERVAL;
        }
        Ok(outcome)
    }

    /// Walks the list of due mailboxes once.
    async fn index_due(&self, lane: Lane, shards: &Shards, with_new_documents: bool) -> Result<Outcome> {
        let store = &self.indexer.store;
        store.check_index_writable()?;
        let begun = Instant::now();
        if lane == Lane::Quick && shards.owned().contains(Shard::of_job("index existing mail")) {
            store.schedule_existing_mail(self.indexer.text_version()).await?;
        }
        // The accounts of the slow lane that have not used up their slice in this walk.
        let mut served: HashSet<_> =
            self.slow.lock().keys().copied().filter(|_| lane == Lane::Slow).collect();
        let mut last: Option<DueMailbox> = None;
        // The slice of the account with which the previous page has ended.
        let mut current: Option<TimeSlice> = None;
        loop {
            let mut page =
                store.due_for_indexing_after(last.as_ref(), INDEXER_MAILBOXES, with_new_documents).await?;
            let mut by_account: BTreeMap<_, Vec<_>> = BTreeMap::new();
            page.iter().for_each(|due| by_account.entry(due.mailbox.account).or_default().push(due));
            by_account.retain(|account, _| match lane {
                Lane::Quick => !self.slow.lock().contains_key(account),
                Lane::Slow => served.contains(account),
            });
            let turns = by_account.into_iter().map(|(account, mailboxes)| {
                self.take_turn(lane, shards, mailboxes, current.take_if(|slice| slice.account == account))
            });
            let at_once = if store.has_remote_bodies() { REMOTE_ACCOUNTS } else { 1 };
            let turns = stream::iter(turns.collect::<Vec<_>>()).buffer_unordered(at_once);
            for (slice, is_done) in turns.try_collect::<Vec<_>>().await? {
                if !is_done {
                    served.remove(&slice.account);
                }
                if page.last().is_some_and(|due| due.mailbox.account == slice.account) {
                    current = Some(slice);
                }
            }
            if page.len() < INDEXER_MAILBOXES {
                let mut slow = self.slow.lock();
                slow.retain(|account, _| !served.contains(account));
                return Ok(Outcome::caught_up_to(slow.values().copied().fold(begun, Instant::min)));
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
