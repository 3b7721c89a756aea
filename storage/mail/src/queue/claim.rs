//! Claims: a worker takes a due entry and has exclusive access to it until the worker ends the claim, or
//! until the node's heartbeat stops. Every write by that worker checks that the claim is still valid.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Error, QueueId, Result, Timestamp, boxed};
use tokio::time::Instant;

use super::due_index::DueIndexCache;
use super::entry::{
    self, DUE_ENTRIES, DestinationId, DestinationWait, Entry, EntryHeader, Incarnation, Place, SHARDS,
};
use super::heartbeat::{HEARTBEATS, beat};
use super::late_entries::QUEUE_CLAIMED_BATCH;
use super::store::Queue;

/// An entry claimed by this node. If this value is dropped before the claim is ended, the entry stays claimed
/// until the node stops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The entry as it was when claimed.
    pub entry: Entry,
    /// Number of times that a node stopped while it had claimed the entry, since the last complete attempt.
    pub crashes: u8,
    /// How strongly earlier crashes point to this entry as their cause; 0 if none does. The worker stores this
    /// score before it retries the entry ([`Queue::set_blame`]), so that the score remains if the node crashes.
    pub blame: u8,
    /// What has ended the entry's wait for its destinations, if not its due time.
    pub wake: Option<Wake>,
    incarnation: Incarnation,
    epoch: u64,
}

/// The reason for which an entry has stopped waiting for its destinations early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wake {
    /// It is the entry's turn at this destination.
    Turn(DestinationId),
    /// An administrator has asked for an attempt.
    Requested,
}

/// When an entry is tried again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextAttempt {
    /// The latest time, by the store clock.
    pub due: Timestamp,
    /// The entry's places in the queues of destinations. Its turn at any of them can come earlier.
    pub places: Vec<Place>,
}

/// Epoch of an entry that was claimed when it was added.
const FIRST_EPOCH: u64 = 1;

#[boxed]
impl Queue {
    /// Claims at most `limit` entries that are due at `now`. In addition, returns entries that this node
    /// tried to claim in an earlier commit with an unknown outcome. These include the entries passed to
    /// [`Queue::note_unknown_claim`].
    pub async fn claim_due(&self, now: Timestamp, limit: usize) -> Result<Vec<Claim>> {
        let mut claims = Vec::new();
        match self.claim_due_into(now, limit, &mut claims).await {
            Err(error) if claims.is_empty() => return Err(error),
            // No other worker will take the entries that were claimed before the error, so they must
            // still be returned to the caller.
            Err(error) => {
                // Meaning: the storage did not answer; queued mail is late.
                // Remedy: see the lines on storage.
                tracing::warn!(
                    %error,
                    "cannot claim more queue entries, continuing with the entries already claimed"
                )
            }
            Ok(()) => {}
        }
        Ok(claims)
    }

    async fn claim_due_into(&self, now: Timestamp, limit: usize, claims: &mut Vec<Claim>) -> Result<()> {
        let first = self.inner.next_shard.fetch_add(1, Ordering::Relaxed);
        let mut horizon = self.inner.horizon.lock().await;
        claims.extend(self.claim(&mut horizon, now, None).await?);
        self.claim_late_entries(now, claims).await?;
        horizon.refresh(&mut self.inner.db.begin(), &self.inner.unreadable, now, self.now()).await?;
        let mut shards = (0..SHARDS).map(|step| first.wrapping_add(step) % SHARDS).peekable();
        while claims.len() < limit && shards.peek().is_some() {
            let wanted = (limit - claims.len()).min(QUEUE_CLAIMED_BATCH);
            let mut ids = Vec::with_capacity(wanted);
            let mut read_shards = Vec::new();
            let mut tx = self.inner.db.begin();
            // One transaction claims entries of several shards, since each commit waits for the disk.
            while ids.len() < wanted
                && let Some(shard) = shards.peek().copied()
            {
                if horizon.is_due(shard, now) {
                    read_shards.push(shard);
                    ids.extend(self.due_of_shard(&mut tx, shard, now, wanted - ids.len()).await?);
                }
                // A shard that has filled the batch may have more due entries, so stay with that shard.
                if ids.len() < wanted {
                    shards.next();
                }
            }
            horizon.unknown_claims = ids;
            claims.extend(self.claim(&mut horizon, now, None).await?);
            let mut tx = self.inner.db.begin();
            for shard in read_shards {
                horizon.refresh_shard(&mut tx, shard, &self.inner.unreadable).await?;
            }
        }
        Ok(())
    }

    async fn due_of_shard(
        &self,
        tx: &mut Transaction,
        shard: u8,
        now: Timestamp,
        limit: usize,
    ) -> Result<Vec<QueueId>> {
        let range = DUE_ENTRIES.of(shard).through(now);
        let unreadable = &self.inner.unreadable;
        let most = Some(limit + unreadable.count());
        let options = RangeOptions { limit: most, snapshot: true, ..RangeOptions::default() };
        let due = tx.range(range, options).collect().await?;
        let due = DUE_ENTRIES.keys(&due)?.into_iter().map(|(_, _, id)| id);
        Ok(due.filter(|id| !unreadable.contains(*id)).take(limit).collect())
    }

    /// Claims the entries in `unknown_claims` and clears that list. If a temporary error occurs (such as an
    /// unknown commit outcome), or if the caller is cancelled, the list is kept for the next call. Entries that wait
    /// for the destination `turn` need not be due.
    pub(super) async fn claim(
        &self,
        horizon: &mut DueIndexCache,
        now: Timestamp,
        turn: Option<DestinationId>,
    ) -> Result<Vec<Claim>> {
        let ids = &horizon.unknown_claims;
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let claims = self.inner.db.run_idempotent(async |tx| self.claim_all(tx, ids, now, turn).await).await;
        if !claims.as_ref().is_err_and(Error::is_temporary) {
            horizon.unknown_claims.clear();
        }
        // An entry in `late_entries` may have been released by another node and then claimed here in the
        // normal way. Stop looking for it, or it would be claimed twice.
        let mut late = self.inner.late_entries.lock();
        claims.iter().flatten().for_each(|claim| late.found(claim.entry.id));
        drop(late);
        claims
    }

    /// Claims entries that were in fact committed, although [`Queue::put_claimed`] had an unknown outcome.
    async fn claim_late_entries(&self, now: Timestamp, claims: &mut Vec<Claim>) -> Result<()> {
        let begun = Instant::now();
        loop {
            let ids = self.inner.late_entries.lock().due(begun);
            if ids.is_empty() {
                return Ok(());
            }
            let found =
                self.inner.db.run_idempotent(async |tx| self.claim_all(tx, &ids, now, None).await).await?;
            let is_found = |id| found.iter().any(|claim| claim.entry.id == id);
            self.inner.late_entries.lock().looked(&ids, is_found, begun);
            claims.extend(found);
        }
    }

    async fn claim_all(
        &self,
        tx: &mut Transaction,
        ids: &[QueueId],
        now: Timestamp,
        turn: Option<DestinationId>,
    ) -> Result<Vec<Claim>> {
        let incarnation = self.inner.incarnation;
        entry::read_heads_ahead(tx, ids);
        if !HEARTBEATS.at(incarnation).exists(tx).await? {
            // Other nodes assumed that this node had stopped, and deleted its heartbeat. Write the heartbeat
            // again to show them that this node is still running.
            beat(tx, incarnation, self.own_lag());
        }
        let mut claims = Vec::new();
        for id in ids.iter().copied() {
            let before = match entry::head(tx, id).await {
                Err(Error::NotFound(_)) => continue,
                Err(error @ Error::Corrupt(_)) => {
                    self.inner.unreadable.add(id, &error);
                    continue;
                }
                head => head?,
            };
            let wake = before.wait.as_ref().and_then(|wait| wake_of(wait, before.due, turn));
            let is_due = before.due <= now || (turn.is_some() && wake.is_some());
            let head = match before.claim {
                // An earlier attempt by this node claimed the entry. The outcome of that attempt was unknown,
                // so the entry has not been passed to a worker yet.
                Some(holder) if holder == incarnation => before,
                None if !before.held && is_due => {
                    // After a takeover the entry must be due, since it is then in no queue of a destination.
                    let head = EntryHeader {
                        claim: Some(incarnation),
                        epoch: before.epoch + 1,
                        due: before.due.min(now),
                        wait: None,
                        ..before.clone()
                    };
                    head.replace(tx, id, Some(&before));
                    head
                }
                _ => continue,
            };
            let payload = entry::payload(tx, id).await?;
            let EntryHeader { crashes, blame, epoch, .. } = head;
            claims.push(Claim { entry: head.with(id, payload), crashes, blame, wake, incarnation, epoch });
        }
        Ok(claims)
    }

    /// Announces the read of [`Queue::put_claimed`].
    pub fn read_heartbeat_ahead(&self, tx: &mut Transaction) {
        tx.read_ahead(|| [HEARTBEATS.key(self.inner.incarnation)]);
    }

    /// Adds an entry as [`Queue::put`] does, but claimed by this node, for a caller that will process the
    /// entry immediately. The transaction may be retried: each attempt writes the same data. After the
    /// commit, [`Queue::initial_claim`] returns the claim.
    pub async fn put_claimed(&self, tx: &mut Transaction, entry: &Entry) -> Result<()> {
        let incarnation = self.inner.incarnation;
        if !HEARTBEATS.at(incarnation).exists(tx).await? {
            beat(tx, incarnation, self.own_lag());
        }
        let head = EntryHeader { claim: Some(incarnation), epoch: FIRST_EPOCH, ..EntryHeader::of(entry) };
        head.replace(tx, entry.id, None);
        self.inner.bodies.add_reference(tx, entry.body, Owner::Queue(entry.id));
        entry::set_payload(tx, entry.id, &entry.payload, true)
    }

    /// Records that the outcome of a [`Queue::put_claimed`] transaction is unknown. If that transaction was
    /// committed, or is committed within the next few minutes, [`Queue::claim_due`] returns the entry.
    pub fn note_unknown_claim(&self, id: QueueId) {
        self.inner.late_entries.lock().add(id, Instant::now());
    }

    /// Returns whether this node still looks for the entry after [`Queue::note_unknown_claim`].
    pub fn has_unknown_claim(&self, id: QueueId) -> bool {
        self.inner.late_entries.lock().contains(id)
    }

    /// Returns the claim that [`Queue::put_claimed`] made.
    pub fn initial_claim(&self, entry: Entry) -> Claim {
        Claim {
            entry,
            crashes: 0,
            blame: 0,
            wake: None,
            incarnation: self.inner.incarnation,
            epoch: FIRST_EPOCH,
        }
    }

    /// Fails with `NotFound` if the claim is no longer valid: the entry was cancelled, or another node has
    /// taken it over.
    pub async fn check_claim(&self, claim: &Claim) -> Result<()> {
        claimed_header(&mut self.inner.db.begin(), claim).await.map(|_| ())
    }

    /// Returns whether the claimed entry has been put on hold, and fails like [`Queue::check_claim`]. Call this before
    /// the irreversible step of a delivery (sending the final dot of SMTP DATA).
    pub async fn is_held(&self, claim: &Claim) -> Result<bool> {
        claimed_header(&mut self.inner.db.begin(), claim).await.map(|head| head.held)
    }

    /// As [`Queue::is_held`], in the caller's transaction, which then conflicts with a later hold.
    pub async fn is_held_in(&self, tx: &mut Transaction, claim: &Claim) -> Result<bool> {
        claimed_header(tx, claim).await.map(|head| head.held)
    }

    /// Writes a new payload and keeps the claim. Fails with `NotFound` if the claim is no longer valid (see
    /// [`Queue::check_claim`]).
    pub async fn update(&self, claim: &Claim, payload: &Bytes) -> Result<()> {
        self.inner.db.run(async |tx| self.update_in(tx, claim, payload).await).await
    }

    /// As [`Queue::update`], in the caller's transaction, so that a delivery is committed together with the
    /// payload update that records it.
    pub async fn update_in(&self, tx: &mut Transaction, claim: &Claim, payload: &Bytes) -> Result<()> {
        claimed_header(tx, claim).await?;
        entry::set_payload(tx, claim.entry.id, payload, false)
    }

    /// Ends the claim and makes the entry due again at `due`, with this payload. Fails with `NotFound` if the
    /// claim is no longer valid (see [`Queue::check_claim`]).
    pub async fn reschedule(&self, claim: &Claim, due: Timestamp, payload: &Bytes) -> Result<()> {
        self.inner.db.run(async |tx| self.reschedule_in(tx, claim, due, payload).await).await
    }

    /// As [`Queue::reschedule`], in the caller's transaction.
    pub async fn reschedule_in(
        &self,
        tx: &mut Transaction,
        claim: &Claim,
        due: Timestamp,
        payload: &Bytes,
    ) -> Result<()> {
        self.wait_in(tx, claim, &NextAttempt { due, places: Vec::new() }, payload).await
    }

    /// As [`Queue::reschedule_in`]. Until it is due, the entry also waits at its places, from which
    /// [`Queue::claim_waiting`] takes it.
    pub async fn wait_in(
        &self,
        tx: &mut Transaction,
        claim: &Claim,
        next: &NextAttempt,
        payload: &Bytes,
    ) -> Result<()> {
        let before = claimed_header(tx, claim).await?;
        let due = next.due;
        let wait = (!next.places.is_empty()).then(|| DestinationWait {
            places: next.places.clone(),
            since: self.now(),
            until: due,
        });
        let head = EntryHeader { claim: None, due, wait, crashes: 0, ..before.without_blame() };
        // A node of 1.1 finds only the entries for which it is woken.
        match self.inner.has_earlier_release.load(Ordering::Relaxed) {
            true => head.replace(tx, claim.entry.id, Some(&before)),
            false => head.replace_at(tx, claim.entry.id, &before, self.now()),
        }
        if *payload != claim.entry.payload {
            entry::set_payload(tx, claim.entry.id, payload, false)?;
        }
        Ok(())
    }

    /// Ends the claim and deletes the completed entry. Fails with `NotFound` if the claim is no longer valid
    /// (see [`Queue::check_claim`]).
    pub async fn remove(&self, claim: &Claim) -> Result<()> {
        self.inner.db.run(async |tx| self.remove_in(tx, claim).await).await
    }

    /// As [`Queue::remove`], in the caller's transaction.
    pub async fn remove_in(&self, tx: &mut Transaction, claim: &Claim) -> Result<()> {
        let head = claimed_header(tx, claim).await?;
        self.clear(tx, claim.entry.id, &head);
        Ok(())
    }

    /// Like [`Queue::remove`], for several claims in one commit. Returns for each whether the removal is certain. If
    /// it is not, the caller must remove the entry in the ordinary way.
    pub async fn remove_all(&self, claims: &[Claim]) -> Vec<bool> {
        let db = &self.inner.db;
        // Only the headers are read, with conflicts, so no new read version is needed.
        let removal = db.optimistic(db.run(async |tx| self.remove_valid(tx, claims).await));
        removal.await.unwrap_or_else(|_| vec![false; claims.len()])
    }

    /// Removes the entries of the claims that are valid, and returns which are.
    async fn remove_valid(&self, tx: &mut Transaction, claims: &[Claim]) -> Result<Vec<bool>> {
        let ids: Vec<QueueId> = claims.iter().map(|claim| claim.entry.id).collect();
        entry::read_heads_ahead(tx, &ids);
        let mut results = Vec::new();
        for claim in claims {
            match claimed_header(tx, claim).await {
                Ok(head) => {
                    self.clear(tx, claim.entry.id, &head);
                    results.push(true);
                }
                Err(Error::NotFound(_) | Error::Corrupt(_)) => results.push(false),
                Err(error) => return Err(error),
            }
        }
        Ok(results)
    }
}

fn wake_of(wait: &DestinationWait, due: Timestamp, turn: Option<DestinationId>) -> Option<Wake> {
    if due < wait.until {
        return Some(Wake::Requested);
    }
    turn.filter(|turn| wait.places.iter().any(|place| place.destination == *turn)).map(Wake::Turn)
}

/// Returns the entry's header. Fails with `NotFound` if the claim is no longer valid.
pub(super) async fn claimed_header(tx: &mut Transaction, claim: &Claim) -> Result<EntryHeader> {
    let head = entry::head(tx, claim.entry.id).await?;
    if head.claim == Some(claim.incarnation) && head.epoch == claim.epoch {
        return Ok(head);
    }
    Err(Error::NotFound(format!("claim on queue entry {}", claim.entry.id).into()))
}
