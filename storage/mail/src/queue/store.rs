//! Handle of the queue: adds and lists entries, and carries out the commands of administrators.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::{Clock, Database, Transaction, Watch};
use sterna_storage_types::{Error, OperationId, QueueId, Result, Timestamp, boxed};

use super::clock_lag::{ClockLag, LagHistory};
use super::due_index::DueIndexCache;
use super::entry::{self, Entry, EntryHeader, Incarnation, ListedEntry, QUEUE_ENTRIES};
use super::heartbeat::{HeartbeatHistory, beat};
use super::late_entries::LateEntries;
use super::node_settings::NodeSettingsRecord;
use super::unreadable::UnreadableEntries;
use crate::submissions::{scheduled, write};

/// Maximum queue entries on one page of a listing.
///
/// Past the limit: the page ends; `next` leads to the rest.
pub(super) const QUEUE_LISTED_BATCH: usize = 1000;
/// Maximum size of the queue entries on one page of a listing, in octets.
///
/// Past the limit: the page ends; `next` leads to the rest.
pub(super) const QUEUE_LISTED_OCTETS: usize = 4 << 20;
/// Queue entries that one transaction makes due.
const QUEUE_RETRIED_BATCH: usize = 100;

/// Settings for claims.
#[derive(Debug, Clone)]
pub struct QueueConfig {
    /// True if only this node uses the queue, as with the `local` engine. Claims of an earlier process are
    /// then released at once.
    pub single_node: bool,
    /// This node takes over another node's claims after it has seen that node's heartbeat stay unchanged for
    /// this long.
    pub takeover_timeout: Duration,
    /// Interval at which this node checks the heartbeats of the other nodes. It also writes its own then, unless the
    /// lease for background work has carried it meanwhile.
    pub heartbeat_interval: Duration,
}

impl Default for QueueConfig {
    fn default() -> Self {
        Self {
            single_node: false,
            // Checks are 5 seconds apart. One check sees a stopped node's last heartbeat, and the fourth
            // check after that finds the timeout expired. So the takeover begins at most 25 seconds after the
            // heartbeat was written.
            takeover_timeout: Duration::from_secs(18),
            heartbeat_interval: Duration::from_secs(5),
        }
    }
}

/// The queue; cheap to clone.
#[derive(Clone)]
pub struct Queue {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) db: Database,
    clock: Clock,
    pub(super) bodies: BodyStore,
    pub(super) config: QueueConfig,
    pub(super) incarnation: Incarnation,
    pub(super) sightings: Mutex<HeartbeatHistory>,
    /// When the heartbeat was last committed, and whether the lease for background work carried it.
    pub(super) last_beat: Mutex<Option<(tokio::time::Instant, bool)>>,
    pub(super) lag: Mutex<LagHistory>,
    /// What this process has last published about its settings.
    pub(super) settings: Mutex<Option<NodeSettingsRecord>>,
    /// Shard at which the next search for due entries starts, so that every shard gets its turn.
    pub(super) next_shard: AtomicU8,
    /// Cached due times. The lock also serializes claiming, because concurrent claims of one node would only
    /// conflict with each other.
    pub(super) horizon: tokio::sync::Mutex<DueIndexCache>,
    /// Watches on the wake-up counters, keyed by counter number. Contains only watches that have not fired.
    pub(super) wakeups: Mutex<BTreeMap<u8, Watch>>,
    /// Whether the heartbeats, as last read, show a node of a release before 2.0.
    pub(super) has_earlier_release: AtomicBool,
    pub(super) unreadable: UnreadableEntries,
    pub(super) late_entries: Mutex<LateEntries>,
}

/// Number of entries in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counts {
    /// All entries.
    pub entries: u64,
    /// Entries claimed by workers.
    pub claimed: u64,
    /// Entries on hold.
    pub held: u64,
    /// When the oldest entry was accepted. Held junk and scheduled mail do not count, because they need no
    /// attention.
    pub oldest: Option<Timestamp>,
}

#[boxed]
impl Queue {
    /// Opens the queue as a new incarnation (one run of this node), and writes the incarnation's first
    /// heartbeat.
    pub async fn open(db: Database, bodies: BodyStore, config: QueueConfig) -> Result<Self> {
        let incarnation = Incarnation(rand::random());
        let clock = db.clock().await?;
        let inner = Inner {
            db,
            clock,
            bodies,
            config,
            incarnation,
            sightings: Mutex::default(),
            last_beat: Mutex::default(),
            lag: Mutex::default(),
            settings: Mutex::default(),
            next_shard: AtomicU8::new(rand::random()),
            horizon: tokio::sync::Mutex::default(),
            wakeups: Mutex::default(),
            has_earlier_release: AtomicBool::new(true),
            unreadable: UnreadableEntries::default(),
            late_entries: Mutex::default(),
        };
        let queue = Self { inner: Arc::new(inner) };
        if queue.inner.db.formats().is_without_node_list() {
            queue.check_running_format().await?;
        }
        let register = queue.inner.db.run(async |tx| {
            beat(tx, incarnation, None);
            Ok(())
        });
        register.await?;
        if queue.inner.config.single_node {
            queue.take_over_all().await?;
        } else {
            // The first requests need the common data format. After a failure, the next heartbeat reads it.
            let _ = queue.read_heartbeats().await;
        }
        Ok(queue)
    }

    /// Returns the time of the store clock, which decides when entries are due or expire ([`Clock::now`]).
    pub fn now(&self) -> Timestamp {
        self.inner.clock.now()
    }

    /// Returns the lag of the store clock on which the running nodes agree; `None` while one has not stated its lag.
    pub fn clock_lag(&self) -> Option<ClockLag> {
        self.inner.lag.lock().agreed
    }

    /// Returns a current reading of this node's wall clock, or the time of the other nodes if it is clearly behind.
    pub fn not_behind(&self, wall_clock: Timestamp) -> Timestamp {
        let now = self.now();
        self.inner.lag.lock().not_behind(wall_clock, now)
    }

    /// Returns the lag that this node states in its heartbeat.
    pub(super) fn own_lag(&self) -> Option<ClockLag> {
        self.inner.lag.lock().own()
    }

    /// Returns the shared counters in the queue's database.
    pub fn shared_counters(&self) -> SharedCounters {
        SharedCounters::new(self.inner.db.clone())
    }

    /// Adds an entry with a reference to its body. The same transaction must either commit the body or hold
    /// another reference to the body. Once the transaction commits, Sterna is responsible for the delivery
    /// (invariant I3, docs/develop/architecture.md). Fails with `TooLarge` if the payload is too long.
    pub fn put(&self, tx: &mut Transaction, entry: &Entry) -> Result<()> {
        EntryHeader::of(entry).replace(tx, entry.id, None);
        self.inner.bodies.add_reference(tx, entry.body, Owner::Queue(entry.id));
        entry::set_payload(tx, entry.id, &entry.payload, true)
    }

    /// Returns an entry. Fails with `NotFound` if there is none.
    pub async fn entry(&self, id: QueueId) -> Result<ListedEntry> {
        let mut tx = self.inner.db.begin();
        let head = entry::head(&mut tx, id).await?;
        let payload = entry::payload(&mut tx, id).await?;
        Ok(ListedEntry { claimed: head.claim.is_some(), entry: head.with(id, payload) })
    }

    /// Returns at most `limit` readable entries after the entry `after`, oldest first. Returns fewer if their
    /// payloads are long. An empty result means that there are no more.
    pub async fn list(&self, after: Option<QueueId>, limit: usize) -> Result<Vec<ListedEntry>> {
        let limit = limit.min(QUEUE_LISTED_BATCH);
        let mut tx = self.inner.db.begin();
        let read = entry::read_entries(&mut tx, after, limit, QUEUE_LISTED_OCTETS, &self.inner.unreadable);
        let listed = read.await?.into_iter();
        Ok(listed.map(|(head, entry)| ListedEntry { claimed: head.claim.is_some(), entry }).collect())
    }

    /// Counts all readable entries. Reads every header, so it is meant for administrators and metrics, not
    /// for each message.
    pub async fn counts(&self) -> Result<Counts> {
        let mut counts = Counts::default();
        let mut after = None;
        loop {
            let heads = self.heads(&mut self.inner.db.begin(), after, QUEUE_LISTED_BATCH).await?;
            let Some((last, _)) = heads.last() else { return Ok(counts) };
            after = Some(*last);
            for (_, head) in &heads {
                counts.entries += 1;
                counts.claimed += u64::from(head.claim.is_some());
                counts.held += u64::from(head.held);
                if head.junk_since.is_none() && !head.is_scheduled {
                    counts.oldest =
                        Some(counts.oldest.map_or(head.created, |oldest| oldest.min(head.created)));
                }
            }
        }
    }

    /// Puts the entry on hold, which stops further delivery attempts. A worker that has claimed it keeps the claim,
    /// and asks [`Self::is_held`]. Held junk no longer expires. Fails with `NotFound` if there is no such entry.
    pub async fn hold(&self, id: QueueId) -> Result<()> {
        self.set_held(id, true).await
    }

    /// Releases an entry from hold; its schedule continues. If an hourly limit has held it, the account's hour and the
    /// entry's age start again. Fails with `NotFound` if there is no such entry.
    pub async fn release(&self, id: QueueId) -> Result<()> {
        self.set_held(id, false).await
    }

    async fn set_held(&self, id: QueueId, held: bool) -> Result<()> {
        let set = |head: &mut EntryHeader| {
            if head.held && !held {
                // The entry stays a suspect, so its next run is watched too.
                *head = head.without_blame();
                if head.limit.take().is_some() {
                    head.created = self.now();
                }
            }
            (head.held, head.is_held_for_crashes) = (held, false);
            head.junk_since = None;
            head.is_overdue = false;
            head.is_announced &= held;
            Ok(())
        };
        self.change(id, set).await
    }

    /// Makes the entry due at `now`, unless a worker has claimed it. Fails with `NotFound` if there is no
    /// such entry, and with `Invalid` if it is on hold.
    pub async fn retry_now(&self, id: QueueId, now: Timestamp) -> Result<()> {
        let retried = self.inner.db.run_idempotent(async |tx| {
            if make_due(tx, std::slice::from_ref(&id), now).await?.is_empty() {
                entry::head(tx, id).await?;
                return Err(Error::Invalid("the message is held: release it first".into()));
            }
            Ok(())
        });
        retried.await
    }

    /// Like [`Self::retry_now`], with few commits. Skips the entries that are gone or on hold, and returns the others.
    pub async fn retry_all(&self, ids: &[QueueId], now: Timestamp) -> Result<Vec<QueueId>> {
        let mut retried = Vec::new();
        for batch in ids.chunks(QUEUE_RETRIED_BATCH) {
            let found = self.inner.db.run_idempotent(async |tx| make_due(tx, batch, now).await).await?;
            retried.extend(found);
        }
        Ok(retried)
    }

    /// Replaces the entry's payload with the result of `rewrite`, and makes the entry due at `now`. An entry
    /// on hold stays on hold. Fails with `NotFound` if there is no such entry, and with `Invalid` while a
    /// worker has claimed it.
    pub async fn rewrite(
        &self,
        id: QueueId,
        now: Timestamp,
        rewrite: impl Fn(&Bytes) -> Result<Bytes> + Send + Sync,
    ) -> Result<()> {
        let rewritten = self.inner.db.run_once(OperationId::random(), async |tx| {
            let before = entry::head(tx, id).await?;
            if before.claim.is_some() {
                return Err(Error::Invalid("the message is being delivered: try again".into()));
            }
            let payload = rewrite(&entry::payload(tx, id).await?)?;
            entry::set_payload(tx, id, &payload, false)?;
            // Write the header even if it is unchanged, so that a worker that claims the entry meanwhile gets
            // a conflict.
            EntryHeader { due: before.due.min(now), ..before.clone() }.replace(tx, id, Some(&before));
            Ok(())
        });
        rewritten.await
    }

    /// Deletes the entry, without delivery or report. A worker that has claimed it loses its claim. Fails
    /// with `NotFound` if there is no such entry. If the entry's header is unreadable, the body stays stored,
    /// since the body's id is recorded only in that header.
    pub async fn cancel(&self, id: QueueId) -> Result<()> {
        let cancelled = self.inner.db.run_once(OperationId::random(), async |tx| {
            match entry::head(tx, id).await {
                Err(Error::Corrupt(_)) => entry::clear_unreadable(tx, id).await?,
                head => self.cancel_in(tx, id, &head?).await?,
            }
            Ok(())
        });
        cancelled.await
    }

    /// Deletes the entry, and marks the waiting recipients of its submission as cancelled.
    pub(super) async fn cancel_in(
        &self,
        tx: &mut Transaction,
        id: QueueId,
        head: &EntryHeader,
    ) -> Result<()> {
        self.clear(tx, id, head);
        if let Some(limit) = head.limit {
            self.restart_hour(tx, limit.account);
            self.refund_in(tx, limit).await?;
        }
        match head.submitter {
            Some(account) => write::cancel(tx, account, id).await,
            None => Ok(()),
        }
    }

    /// Deletes the entry and the reference to its body.
    pub(super) fn clear(&self, tx: &mut Transaction, id: QueueId, head: &EntryHeader) {
        if let Some(account) = head.submitter.filter(|_| head.is_scheduled) {
            scheduled::remove(tx, account, id);
        }
        entry::clear(tx, id, head);
        self.inner.bodies.drop_reference(tx, head.body, Owner::Queue(id));
    }

    pub(super) async fn change(
        &self,
        id: QueueId,
        change: impl Fn(&mut EntryHeader) -> Result<()> + Send + Sync,
    ) -> Result<()> {
        let changed = self.inner.db.run_once(OperationId::random(), async |tx| {
            let before = entry::head(tx, id).await?;
            let mut head = before.clone();
            change(&mut head)?;
            if let (Some(limit), None) = (before.limit, head.limit) {
                self.restart_hour(tx, limit.account);
            }
            if head != before {
                head.replace(tx, id, Some(&before));
            }
            Ok(())
        });
        changed.await
    }

    /// Reads at most `limit` headers after the entry `after`, and skips the payloads between them.
    pub(super) async fn heads(
        &self,
        tx: &mut Transaction,
        after: Option<QueueId>,
        limit: usize,
    ) -> Result<Vec<(QueueId, EntryHeader)>> {
        entry::read_heads(tx, after, limit, |id, error| self.inner.unreadable.add(id, error)).await
    }
}

/// Makes the unclaimed ones of these entries due, and returns those that exist and are not on hold.
async fn make_due(tx: &mut Transaction, ids: &[QueueId], now: Timestamp) -> Result<Vec<QueueId>> {
    entry::read_heads_ahead(tx, ids);
    let mut found = Vec::new();
    for id in ids.iter().copied() {
        let Some(before) = QUEUE_ENTRIES.at(id).get(tx).await?.filter(|head| !head.held) else { continue };
        if before.claim.is_none() && now < before.due {
            EntryHeader { due: now, ..before.clone() }.replace(tx, id, Some(&before));
        }
        found.push(id);
    }
    Ok(found)
}
