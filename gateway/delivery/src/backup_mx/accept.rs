//! Accepts messages in a backup region.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_storage_types::{Error, QueueId, Result, Timestamp};
use tokio::sync::Notify;

use super::holding_store::HoldingStore;
use super::in_progress::HandOvers;
use super::primary::Primary;
use crate::deliver::PreparedMessage;
use crate::outbound::content::QUEUE_MEMORY_TIMEOUT;

/// Maximum time that a backup region delays its SMTP reply in order to hand the message over to the primary
/// region first. The backup region has already stored the message durably.
const HAND_OVER_REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Accepts messages for the primary region. Cheap to clone.
#[derive(Clone)]
pub struct BackupMx {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) store: HoldingStore,
    pub(super) primary: Primary,
    /// Limits the memory that is used to read held messages back from the store.
    pub(super) budget: Budget,
    pub(super) drain: Drain,
    pub(super) in_progress: HandOvers,
    /// Wakes the task that hands over held messages.
    pub(super) held: Notify,
}

impl BackupMx {
    /// Creates a backup MX. Hand-overs that continue after the SMTP reply run as tasks of `drain`.
    pub fn new(store: HoldingStore, primary: Primary, budget: Budget, drain: Drain) -> Self {
        let in_progress = HandOvers::default();
        let held = Notify::new();
        Self { inner: Arc::new(Inner { store, primary, budget, drain, in_progress, held }) }
    }

    /// Returns the holding store.
    pub fn store(&self) -> &HoldingStore {
        &self.inner.store
    }

    /// Returns the primary region.
    pub fn primary(&self) -> &Primary {
        &self.inner.primary
    }

    /// Returns the time on the clock of the holding store.
    pub(crate) fn now(&self) -> Timestamp {
        self.inner.store.queue().now()
    }

    /// Reserves the memory for reading a held message of this size.
    pub(super) async fn reserve(&self, octets: u64) -> Result<Reservation> {
        let budget = &self.inner.budget;
        let octets = usize::try_from(octets).unwrap_or(usize::MAX).min(budget.max_reservation_octets());
        let reserved = budget.reserve(octets, QUEUE_MEMORY_TIMEOUT).await;
        reserved.map_err(|error| Error::Overloaded(error.to_string().into()))
    }

    /// Retries the hand-over of a message that the primary region has refused. Fails with `NotFound` if the
    /// holding store has no such message.
    pub async fn retry(&self, id: QueueId) -> Result<()> {
        self.inner.store.queue().release(id).await?;
        self.inner.held.notify_one();
        Ok(())
    }

    /// Accepts the message. After `Ok` this server is responsible for it, and the caller may reply `250`. If
    /// the primary region is available, this call also waits for the hand-over, for at most
    /// `HAND_OVER_REPLY_TIMEOUT`. Until the hand-over succeeds, only this machine has the message.
    pub async fn accept(&self, message: PreparedMessage) -> Result<()> {
        let PreparedMessage { id, envelope, octets, memory, .. } = message;
        if envelope.recipients.is_empty() {
            return Err(Error::Invalid("a message without recipients".into()));
        }
        let turn = self.inner.in_progress.begin(id);
        let turn = turn.ok_or_else(|| Error::Exists(format!("queue id {id}").into()))?;
        let entry = self.inner.store.put(id, &envelope, &octets).await?;
        // From here on the caller may reply 250: the message is durable in this region, and stays here until
        // the primary region and the standbys have it.
        if !self.inner.primary.is_available() {
            drop(turn);
            self.inner.held.notify_one();
            return Ok(());
        }
        let (this, (done, is_done)) = (self.clone(), tokio::sync::oneshot::channel());
        self.inner.drain.spawn(async move {
            let is_handed_over = this.hand_over(&entry, envelope, &octets).await;
            drop((turn, memory));
            if !is_handed_over {
                this.inner.held.notify_one();
            }
            // The reply may have been sent already.
            let _ = done.send(());
        });
        let has_ended = tokio::select! {
            ended = tokio::time::timeout(HAND_OVER_REPLY_TIMEOUT, is_done) => ended.is_ok(),
            () = self.inner.primary.falls_silent() => false,
        };
        if !has_ended {
            // The hand-over is still running and may take a minute to fail, so probe the primary region to
            // detect an outage sooner. Once the outage is detected, the SMTP replies for later messages no
            // longer wait for a hand-over.
            let primary = self.inner.primary.clone();
            self.inner.drain.spawn(async move {
                primary.probe().await;
            });
        }
        Ok(())
    }
}
