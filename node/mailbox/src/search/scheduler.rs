//! Decides which mailbox is indexed next. A lease lets only one node of a cluster index at a time. If two
//! nodes did index at once, the only harm would be duplicated work.
//!
//! Two tasks walk the list of due mailboxes, and give each account a time slice. Every account begins in the
//! quick lane. One that does not finish there moves to the slow lane, where accounts take turns until they
//! are done. So an account with much or costly mail delays the others by one short slice.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_message::search::TEXT_VERSION;
use sterna_gateway_net::budget::{Budget, Payer};
use sterna_storage_kv::lease::RENEW_INTERVAL;
use sterna_storage_stores::mailstore::{DueMailbox, MailStore};
use sterna_storage_types::{AccountId, Backoff, Result};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::indexer::Indexer;
use super::time_slice::{DocumentTimes, TimeSlice};

/// Number of mailboxes that the indexer lists at once.
const INDEXER_MAILBOXES: usize = 100;

/// How often the leaseholder looks for mailboxes that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often mailboxes with new documents are indexed, even if they have few new messages.
const DOCUMENTS_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Longest delay after an error.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Time slice of an account in the quick lane. A slice ends after a message or a merge.
const QUICK_SLICE: Duration = Duration::from_secs(1);
/// Time after which the quick lane abandons a mailbox, even within a message or a merge.
const QUICK_TIMEOUT: Duration = Duration::from_secs(3);
/// Time slice of an account in the slow lane. It is long enough to fill index parts of a useful size.
const SLOW_SLICE: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    Quick,
    Slow,
}

/// What the tasks of both lanes share.
#[derive(Clone)]
struct Scheduler {
    indexer: Indexer,
    budget: Budget,
    is_leaseholder: watch::Receiver<bool>,
    /// The accounts in the slow lane. Only the quick lane adds to them, and only the slow lane removes.
    slow: Arc<Mutex<HashSet<AccountId>>>,
    documents: DocumentTimes,
}

impl Indexer {
    /// Starts the background tasks, which end soon after `stop` is cancelled. The work on a mailbox is
    /// charged to its account in `budget`.
    pub fn spawn(self, budget: Budget, tasks: &TaskTracker, stop: CancellationToken) {
        let (leads, is_leaseholder) = watch::channel(false);
        tasks.spawn(lead_until(self.store.clone(), stop.clone(), leads));
        let (slow, documents) = Default::default();
        let scheduler = Scheduler { indexer: self, budget, is_leaseholder, slow, documents };
        tasks.spawn(scheduler.clone().index_until(Lane::Quick, stop.clone()));
        tasks.spawn(scheduler.index_until(Lane::Slow, stop));
    }
}

async fn lead_until(store: MailStore, stop: CancellationToken, leads: watch::Sender<bool>) {
    let mut lease = store.index_lease();
    loop {
        match lease.acquire(Instant::now).await {
            Ok(held) => drop(leads.send_replace(held)),
            Err(error) => tracing::debug!(%error, "renewing the lease for the search index failed"),
        }
        if stop.run_until_cancelled(tokio::time::sleep(RENEW_INTERVAL)).await.is_none() {
            break;
        }
    }
    if let Err(error) = lease.release().await {
        tracing::debug!(%error, "releasing the lease for the search index failed, it will expire");
    }
}

impl Scheduler {
    async fn index_until(self, lane: Lane, stop: CancellationToken) {
        let mut backoff = Backoff::new(POLL_INTERVAL, BACKOFF_MAX).with_jitter(0.5);
        let mut pause = POLL_INTERVAL;
        let mut documents_at = Instant::now();
        while stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
            pause = POLL_INTERVAL;
            if !*self.is_leaseholder.borrow() || lane == Lane::Slow && self.slow.lock().is_empty() {
                continue;
            }
            let with_new_documents = lane == Lane::Slow || Instant::now() >= documents_at;
            match stop.run_until_cancelled(Box::pin(self.index_due(lane, with_new_documents))).await {
                None => return,
                Some(Ok(())) => {
                    backoff.reset();
                    if with_new_documents {
                        documents_at = Instant::now() + DOCUMENTS_INTERVAL;
                    }
                }
                Some(Err(error)) => {
                    pause = backoff.next_delay();
                    tracing::debug!(%error, "cannot write the search index, will retry");
                }
            }
        }
    }

    /// Walks the list of due mailboxes once, as long as this node holds the lease.
    async fn index_due(&self, lane: Lane, with_new_documents: bool) -> Result<()> {
        let store = &self.indexer.store;
        store.check_index_writable()?;
        if lane == Lane::Quick {
            store.schedule_existing_mail(TEXT_VERSION).await?;
        }
        // The accounts of the slow lane that have not used up their slice in this walk.
        let mut served = if lane == Lane::Slow { self.slow.lock().clone() } else { HashSet::new() };
        let (mut last, mut current): (Option<DueMailbox>, Option<TimeSlice>) = (None, None);
        loop {
            let mut page =
                store.due_for_indexing_after(last.as_ref(), INDEXER_MAILBOXES, with_new_documents).await?;
            for due in &page {
                if !*self.is_leaseholder.borrow() {
                    return Ok(());
                }
                let account = due.mailbox.account;
                let is_served = match lane {
                    Lane::Quick => !self.slow.lock().contains(&account),
                    Lane::Slow => served.contains(&account),
                };
                if !is_served {
                    continue;
                }
                // The mailboxes of an account follow each other in the list.
                current.take_if(|slice| slice.account != account);
                let slice = current.get_or_insert_with(|| self.slice(lane, due));
                if slice.is_over() || !self.index(lane, due, slice).await? {
                    match lane {
                        Lane::Quick => self.slow.lock().insert(account),
                        Lane::Slow => served.remove(&account),
                    };
                }
            }
            if page.len() < INDEXER_MAILBOXES {
                self.slow.lock().retain(|account| !served.contains(account));
                return Ok(());
            }
            last = page.pop();
        }
    }

    fn slice(&self, lane: Lane, due: &DueMailbox) -> TimeSlice {
        let ends = Some(Instant::now() + if lane == Lane::Quick { QUICK_SLICE } else { SLOW_SLICE });
        TimeSlice { account: due.mailbox.account, day: due.today, ends, documents: self.documents.clone() }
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
