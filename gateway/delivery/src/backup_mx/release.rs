//! Deletes a message that was handed over, once it would survive the loss of the primary region (invariant
//! I11 in docs/develop/architecture.md). After such a loss, supplies what the standby's copies lack: the
//! whole message, or only its body.

use std::time::Duration;

use futures::{StreamExt, stream};
use sterna_storage_transfer::standby::{Derivation, DerivedBody, Kept, Protection};
use sterna_storage_types::{BodyId, Error, Result, boxed};
use tokio::time::Instant;

use super::accept::{BackupMx, Inner};
use super::hand_over::{HAND_OVER_BATCH, HAND_OVERS_PARALLEL, HELD_CHECK_INTERVAL, PRIMARY_PROBE_INTERVAL};
use super::primary::PrimaryStores;

/// Shortest interval at which a backup node reads the standbys' answers about its kept messages.
const KEPT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[boxed]
impl BackupMx {
    /// Checks the kept messages at intervals, and never returns.
    pub(super) async fn release_forever(&self) {
        loop {
            let begun = Instant::now();
            let checked = if self.inner.primary.is_available() { self.check_kept().await } else { Ok(()) };
            let pause = match checked {
                // The checks take at most a fifth of the time, however many messages are kept.
                Ok(()) => (begun.elapsed() * 4).clamp(KEPT_CHECK_INTERVAL, HELD_CHECK_INTERVAL),
                Err(error) => {
                    // Meaning: backup nodes keep their mail for longer.
                    // Remedy: restore the link between the regions; after a promotion, the bucket.
                    tracing::warn!(%error, "cannot check the mail that is kept for the standby, retrying");
                    PRIMARY_PROBE_INTERVAL
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Writes the bodies of held messages that a promotion has left without one. [`Self::run`] does the same
    /// in the background, so this call may fail or be cancelled. It only serves to finish that work before
    /// users and the queue read the messages.
    pub async fn complete_promotion(&self) -> Result<()> {
        let Inner { store, primary, .. } = &*self.inner;
        let mut after = None;
        loop {
            let page = store.page(after, HAND_OVER_BATCH).await?;
            let Some(last) = page.last() else { return self.check_kept().await };
            after = Some(last.id);
            for entry in &page {
                // The reply to a hand-over may have been lost together with the primary region.
                if !store.is_kept(entry.body).await?
                    && let Some(receipt) = primary.receipt(entry.body).await?
                    && receipt.is_awaited
                {
                    store.keep(entry, receipt).await?;
                }
            }
        }
    }

    /// Checks each kept message once. A failure for one message does not stop the checks of the others.
    pub(super) async fn check_kept(&self) -> Result<()> {
        let Inner { store, primary, .. } = &*self.inner;
        let mut after = None;
        let mut outcome = Ok(());
        loop {
            let page = store.kept_page(after).await?;
            let Some(last) = page.last() else { return outcome };
            after = Some(last.body);
            let receipts: Vec<_> = page.iter().map(|kept| (kept.body, kept.receipt)).collect();
            let protections = primary.protection(&receipts).await?;
            let mut results = stream::iter(page.into_iter().zip(protections))
                .map(|(kept, protection)| self.release(kept, protection))
                .buffer_unordered(HAND_OVERS_PARALLEL);
            while let Some(result) = results.next().await {
                outcome = outcome.and(result);
            }
        }
    }

    /// Gives up as much of a message as its protection allows.
    async fn release(&self, kept: Kept, protection: Protection) -> Result<()> {
        let Inner { store, primary, held, .. } = &*self.inner;
        match protection {
            Protection::Missing => return Ok(()),
            // No promotion can lose the hand-over any more, so only the body may be needed again.
            Protection::Staged => return store.remove(kept.id).await,
            Protection::Safe => {}
            Protection::AfterLoss if primary.has_hand_over(kept.body, kept.receipt).await? => {
                Box::pin(self.supply_body(&kept)).await?;
            }
            Protection::AfterLoss => {
                store.forget(kept.body).await?;
                held.notify_one();
                return Ok(());
            }
        }
        // In the opposite order, a crash in between would cause another hand-over.
        store.remove(kept.id).await?;
        store.forget(kept.body).await
    }

    /// Writes those bodies of the message again that cannot be read. Adds no message, so a message that its
    /// recipient has moved or deleted stays where it is.
    pub(super) async fn supply_body(&self, kept: &Kept) -> Result<()> {
        let PrimaryStores { database, queue, .. } = self.inner.primary.stores()?;
        let original = kept.receipt.body;
        let mut is_written = self.supply(kept, original, None).await?;
        for derived in DerivedBody::all(database, original).await? {
            is_written |= self.supply(kept, derived.id, Some(&derived)).await?;
        }
        DerivedBody::forget_all(database, original).await?;
        // A delivery may have failed for lack of the body, before this node joined the promoted cluster.
        if is_written && let Err(error) = queue.retry_now(kept.id, queue.now()).await {
            tracing::debug!(id = %kept.id, %error, "no queue entry to retry");
        }
        Ok(())
    }

    /// Writes one body again if it cannot be read, and returns whether it did.
    async fn supply(&self, kept: &Kept, body: BodyId, derived: Option<&DerivedBody>) -> Result<bool> {
        let PrimaryStores { database, bodies, .. } = self.inner.primary.stores()?;
        let write = async {
            let Derivation { tail_octets, front, .. } = match derived {
                Some(derived) => derived.derivation(database).await?,
                None => Derivation { tail_octets: kept.body_size, front: Vec::new(), parts: 0 },
            };
            let copies = if front.is_empty() { 1 } else { 2 };
            let _memory = self.reserve(copies * kept.body_size).await?;
            if !bodies.is_damaged(body).await? {
                return Ok(false);
            }
            let tail = kept.body_size.saturating_sub(tail_octets)..kept.body_size;
            let mut text = self.inner.store.read(kept.body, tail).await?;
            if !front.is_empty() {
                text = [&front[..], &text[..]].concat().into();
            }
            bodies.rewrite(body, &text).await?;
            // Meaning: after a promotion: the standby had not copied this body, and a backup node has
            // supplied it.
            // Remedy: nothing.
            tracing::info!(id = %kept.id, "missing body written from the held message");
            Ok::<_, Error>(true)
        };
        match Box::pin(write).await {
            // The message was deleted meanwhile, or another node has written the body.
            Err(Error::NotFound(_)) => Ok(false),
            written => written,
        }
    }
}
