//! Hands held messages over to the primary region, oldest first. A hand-over can be repeated after a crash at
//! any point: the primary region adds each message only once, and the message is deleted here only
//! afterwards.

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use sterna_gateway_net::Drain;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::queue::Entry;
use sterna_storage_transfer::standby::Receipt;
use sterna_storage_types::{Error, Result, boxed};

use super::accept::{BackupMx, Inner};
use crate::deliver::{Envelope, metrics};

/// Number of held messages that a backup region hands over to the primary region in parallel. Each hand-over
/// needs several round trips between the regions.
pub(super) const HAND_OVERS_PARALLEL: usize = 64;
/// Number of held messages that are listed at once.
pub(super) const HAND_OVER_BATCH: usize = 512;
/// A backup region stops its current round of hand-overs after the primary region has postponed this many
/// messages for lack of space.
const HAND_OVERS_POSTPONED: usize = 16;
/// Interval at which a backup region probes the primary region while the primary region does not answer.
pub(super) const PRIMARY_PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// Interval at which a backup region looks for held mail that was postponed.
pub(super) const HELD_CHECK_INTERVAL: Duration = Duration::from_secs(30);

#[boxed]
impl BackupMx {
    /// Hands over held messages until shutdown starts. While the primary region is unavailable, the task only
    /// probes that region.
    pub async fn run(self, drain: Drain) {
        tokio::select! {
            () = drain.started() => {}
            () = self.hand_over_forever() => {}
            () = self.release_forever() => {}
            () = Box::pin(self.repair_forever()) => {}
            () = Box::pin(self.check_copies_forever()) => {}
        }
    }

    async fn hand_over_forever(&self) {
        let Inner { primary, held, .. } = &*self.inner;
        loop {
            if !primary.is_available() && !primary.probe().await {
                tokio::select! {
                    () = tokio::time::sleep(PRIMARY_PROBE_INTERVAL) => {}
                    () = primary.changed() => {}
                }
                continue;
            }
            match self.hand_over_held().await {
                Ok(0) => {}
                // Meaning: logged on nodes of a [backup region](docs/operate/regions.md).
                Ok(messages) => tracing::info!(messages, "held mail handed over to the primary region"),
                Err(error) => {
                    // Meaning: a backup node keeps the mail because it cannot hand the mail over.
                    // Remedy: restore the primary region. `primary region available` is logged when the
                    // outage is over.
                    tracing::warn!(%error, "cannot hand over held mail, retrying");
                    tokio::time::sleep(PRIMARY_PROBE_INTERVAL).await;
                    continue;
                }
            }
            tokio::select! {
                () = held.notified() => {}
                () = primary.changed() => {}
                () = tokio::time::sleep(HELD_CHECK_INTERVAL) => {}
            }
        }
    }

    /// Hands over all messages that the store holds now, and returns their number. Stops early if an error
    /// would also affect the remaining messages.
    pub(super) async fn hand_over_held(&self) -> Result<u64> {
        let mut after = None;
        let mut count = 0;
        let mut postponed = 0;
        loop {
            let page = self.inner.store.page(after, HAND_OVER_BATCH).await?;
            let Some(last) = page.last() else { return Ok(count) };
            after = Some(last.id);
            let due = page.into_iter().filter(|entry| !entry.held);
            // Hand-overs start in queue order. Their concurrency is limited, so the response time of the
            // primary region determines how fast they proceed.
            let mut results = stream::iter(due)
                .map(|entry| async move { self.hand_over_stored(&entry).await })
                .buffered(HAND_OVERS_PARALLEL);
            while let Some(result) = results.next().await {
                match result {
                    Ok(is_handed_over) => count += u64::from(is_handed_over),
                    Err(error) if is_postponed(&error) && postponed < HAND_OVERS_POSTPONED => {
                        postponed += 1;
                    }
                    Err(error) => return Err(error),
                }
            }
        }
    }

    /// Loads a held message and hands it over. Returns whether this call completed the hand-over.
    async fn hand_over_stored(&self, entry: &Entry) -> Result<bool> {
        let Some(_turn) = self.inner.in_progress.begin(entry.id) else { return Ok(false) };
        if let Some(receipt) = self.inner.in_progress.unrecorded(entry.body) {
            return self.record(entry, receipt).await.map(|()| false);
        }
        // The message may have been released since it was listed. A release deletes the queue entry first.
        if self.inner.store.is_kept(entry.body).await? || !self.inner.store.has(entry).await? {
            return Ok(false);
        }
        let _memory = self.reserve(entry.body_size).await?;
        let read = async {
            let mut envelope = Envelope::decode(&entry.payload)?;
            envelope.holds_on_failure = true;
            Ok((envelope, self.inner.store.read(entry.body, 0..entry.body_size).await?))
        };
        let outcome = match read.await {
            Ok((envelope, message)) => self.commit(entry, envelope, &message).await,
            // The message is gone: an operator has deleted it, or another message has taken its queue id.
            Err(Error::NotFound(_)) => return Ok(false),
            Err(error) => Err(error),
        };
        self.end(entry, outcome).await
    }

    /// Hands over a message that was just accepted, and returns whether that succeeded. If it failed, the
    /// message stays in the holding store.
    pub(super) async fn hand_over(&self, entry: &Entry, envelope: Envelope, message: &Bytes) -> bool {
        let outcome = self.commit(entry, envelope, message).await;
        match self.end(entry, outcome).await {
            Ok(is_handed_over) => is_handed_over,
            Err(error) => {
                // Meaning: a backup node keeps the mail because it cannot hand the mail over.
                // Remedy: restore the primary region. `primary region available` is logged when the outage is
                // over.
                tracing::warn!(id = %entry.id, %error, "not handed over to the primary region yet, message held");
                false
            }
        }
    }

    /// Adds a message to the queue of the primary region, which then runs the recipients' scripts.
    pub(super) async fn commit(
        &self,
        entry: &Entry,
        mut envelope: Envelope,
        message: &Bytes,
    ) -> Result<Receipt> {
        envelope.postpone_scripts();
        self.note_outage(self.inner.primary.commit(entry, envelope, message).await)
    }

    /// Returns the outcome of a request to the primary region, and records if it shows an outage.
    pub(super) fn note_outage<T>(&self, outcome: Result<T>) -> Result<T> {
        if outcome.as_ref().is_err_and(|error| error.is_temporary() && !is_postponed(error)) {
            self.inner.primary.set_available(false);
        }
        outcome
    }

    /// Finishes a hand-over, and returns whether it succeeded. After a
    /// permanent error the message is set aside for the operator. A temporary error is returned.
    async fn end(&self, entry: &Entry, outcome: Result<Receipt>) -> Result<bool> {
        let id = entry.id;
        match outcome {
            Ok(receipt) => {
                metrics::handed_over();
                self.record(entry, receipt).await.map(|()| true)
            }
            Err(error) if error.is_temporary() => Err(error),
            Err(error) => {
                // Meaning: logged on a backup node.
                // Remedy: see [undeliverable messages](docs/operate/regions.md#undeliverable-messages).
                tracing::error!(%id, %error, "the primary region refuses a held message, keeping it here");
                self.inner.store.set_aside(id).await.map(|()| false)
            }
        }
    }

    /// Keeps a message that was handed over for the standbys, or deletes it if there are none. If the disk is
    /// full, this is postponed, so that other messages can still be handed over.
    async fn record(&self, entry: &Entry, receipt: Receipt) -> Result<()> {
        let recorded = match receipt.is_awaited {
            true => self.inner.store.keep(entry, receipt).await,
            false => self.inner.store.remove(entry.id).await,
        };
        let is_postponed = matches!(recorded, Err(Error::DiskFull(_)));
        self.inner.in_progress.set_unrecorded(entry.body, is_postponed.then_some(receipt));
        if is_postponed { Ok(()) } else { recorded }
    }
}

/// Returns whether the error means that the primary region has no space for this message now. Shorter
/// messages may still fit.
fn is_postponed(error: &Error) -> bool {
    matches!(error, Error::DiskFull(_) | Error::Overloaded(_))
}
