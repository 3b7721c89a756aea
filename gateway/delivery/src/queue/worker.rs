//! Claims and processes due queue entries, up to a configured number at a time. At shutdown, finishes the
//! entries that are in progress.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_storage_bodies::BodyStore;
use sterna_storage_directory::Directory;
use sterna_storage_kv::Database;
use sterna_storage_mail::queue::{Claim, Queue};
use sterna_storage_types::{Live, Timestamp, boxed};
use tokio::sync::mpsc::Receiver;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

use super::destinations::Destinations;
use super::downtime;
use super::removals::Removals;
use super::schedule::RetrySchedule;
use super::slots::Slots;
use crate::deliver::Deliverer;
use crate::deliver::relay_marks::RelayMarks;
use crate::dkim::SignerCache;
use crate::outbound::Outbound;
use crate::scripts::MailFilter;

/// Number of entries that the queue worker claims at once.
const QUEUE_CLAIMS: usize = 64;
/// Backoff of the queue worker after a storage error.
pub(super) const QUEUE_BACKOFF: Duration = Duration::from_secs(1);

/// Settings of the queue worker.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WorkerConfig {
    /// Maximum number of entries processed at once, not counting entries that are being delivered to other
    /// servers.
    pub entries: usize,
    /// Backoff after the first failure, in seconds; doubles up to `retry_longest_s`.
    pub retry_first_s: u64,
    /// Maximum backoff, in seconds.
    pub retry_longest_s: u64,
    /// Time until delivery is given up, in seconds.
    pub give_up_after_s: u64,
    /// Time until an account gets a DSN about a delayed message, in seconds.
    pub report_delay_after_s: u64,
}

impl Default for WorkerConfig {
    fn default() -> Self {
        let RetrySchedule { first_backoff: first, max_backoff: longest, give_up_after, report_delay_after } =
            RetrySchedule::default();
        Self {
            entries: 1000,
            retry_first_s: first.as_secs(),
            retry_longest_s: longest.as_secs(),
            give_up_after_s: give_up_after.as_secs(),
            report_delay_after_s: report_delay_after.as_secs(),
        }
    }
}

impl WorkerConfig {
    /// Returns the retry schedule.
    pub fn schedule(&self) -> RetrySchedule {
        RetrySchedule {
            first_backoff: Duration::from_secs(self.retry_first_s.max(1)),
            max_backoff: Duration::from_secs(self.retry_longest_s.max(1)),
            give_up_after: Duration::from_secs(self.give_up_after_s),
            report_delay_after: Duration::from_secs(self.report_delay_after_s),
        }
    }
}

/// The stores and services that the worker uses.
#[derive(Clone)]
pub struct WorkerParts {
    /// The metadata store.
    pub database: Database,
    /// The message bodies.
    pub bodies: BodyStore,
    /// The queue entries.
    pub queue: Queue,
    /// Resolves recipients, for DSNs and for domains that have become local.
    pub directory: Directory,
    /// Delivers to local accounts.
    pub deliverer: Deliverer,
    /// Delivers to other servers.
    pub outbound: Live<Outbound>,
    /// Meters the work on each entry, and limits the memory of messages that are read whole.
    pub budget: Budget,
    /// Runs the Sieve scripts of group members.
    pub filter: MailFilter,
    /// Base URL of the unsubscribe links of mailing lists. If it is `None`, members write to the list's
    /// owners instead.
    pub unsubscribe_url: Option<String>,
}

/// Processes the queue on this node. Cheap to clone.
#[derive(Clone)]
pub struct Worker {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) parts: WorkerParts,
    config: Live<WorkerConfig>,
    /// DKIM signers for reports.
    pub(super) signers: SignerCache,
    /// The key for the marks of relayed mail. It is read when it is first needed.
    pub(super) relay_marks: std::sync::OnceLock<RelayMarks>,
    pub(super) slots: Slots,
    pub(super) destinations: Destinations,
    pub(super) removals: Removals,
    /// Locks under which recipients are counted against daily limits, chosen by the hash of a counter.
    pub(super) counting: [Mutex<()>; 32],
    /// When the worker was created.
    pub(super) created: Instant,
    /// Held while an entry runs that was active in a crash.
    pub(super) suspects_turn: Mutex<()>,
    /// Number of such entries that wait for their turn.
    pub(super) waiting_suspects: AtomicUsize,
}

#[boxed]
impl Worker {
    /// Creates a worker. It processes nothing until [`Self::run`] is called. It ignores changes of `entries`.
    pub fn new(parts: WorkerParts, config: Live<WorkerConfig>) -> Self {
        let inner = Inner {
            parts,
            signers: SignerCache::default(),
            relay_marks: std::sync::OnceLock::new(),
            slots: Slots::new(config.load().entries.max(1)),
            destinations: Destinations::default(),
            removals: Removals::default(),
            config,
            counting: Default::default(),
            created: Instant::now(),
            suspects_turn: Mutex::default(),
            waiting_suspects: AtomicUsize::new(0),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Returns the retry schedule.
    pub(super) fn schedule(&self) -> RetrySchedule {
        self.inner.config.load().schedule()
    }

    /// Runs until shutdown starts. Each entry in progress is a task of `drain`, so that shutdown waits for
    /// it. Idle outbound connections are closed by another task of `drain`.
    pub async fn run(&self, drain: Drain) {
        drain.spawn(Outbound::close_idle_connections(self.inner.parts.outbound.clone(), drain.clone()));
        drain.spawn_until_shutdown(downtime::make_up(self.inner.parts.queue.clone()));
        drain.spawn_until_shutdown(self.clone().serve_destinations(drain.clone()));
        let permits = self.inner.slots.all.clone();
        let handed = self.inner.parts.deliverer.handoff().open();
        drain.spawn(self.clone().take_new(handed, permits.clone(), drain.clone()));
        while !drain.is_started() {
            tokio::select! {
                () = drain.started() => {}
                () = self.take_due(&permits, &drain) => {}
            }
        }
    }

    /// Starts attempts for the entries that this node has just accepted and claimed. At shutdown it takes no
    /// further entries, but still starts those that are already waiting.
    async fn take_new(self, mut handed: Receiver<Claim>, permits: Arc<Semaphore>, drain: Drain) {
        loop {
            let claim = tokio::select! {
                biased;
                () = drain.started() => {
                    handed.close();
                    handed.recv().await
                }
                claim = handed.recv() => claim,
            };
            let Some(claim) = claim else { return };
            let Ok(slot) = permits.clone().acquire_owned().await else { return };
            let worker = self.clone();
            let own_drain = drain.clone();
            drain.spawn(async move { worker.process(claim, slot, &own_drain).await });
        }
    }

    /// Claims as many due entries as the limit permits; waits if there are none.
    async fn take_due(&self, permits: &Arc<Semaphore>, drain: &Drain) {
        // Wait until at least one permit is free. The semaphore is never closed.
        let Ok(room) = permits.clone().acquire_owned().await else { return };
        let limit = (permits.available_permits() + 1).min(QUEUE_CLAIMS);
        drop(room);
        let queue = &self.inner.parts.queue;
        let now = queue.now();
        match queue.claim_due(now, limit).await {
            Ok(claims) if claims.is_empty() => self.wait(now).await,
            Ok(claims) => {
                for claim in claims {
                    let worker = self.clone();
                    let permits = permits.clone();
                    let own_drain = drain.clone();
                    drain.spawn(async move {
                        let Ok(slot) = permits.acquire_owned().await else { return };
                        worker.process(claim, slot, &own_drain).await;
                    });
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot read queue, retrying");
                tokio::time::sleep(QUEUE_BACKOFF).await;
            }
        }
    }

    async fn wait(&self, now: Timestamp) {
        if let Err(error) = self.inner.parts.queue.wait_for_due(now).await {
            // Meaning: the storage did not answer; queued mail is late.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "cannot watch queue for due entries, retrying");
            tokio::time::sleep(QUEUE_BACKOFF).await;
        }
    }
}
