//! Accepts messages in a backup region.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{self, BoxFuture};
use parking_lot::Mutex;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{Error, QueueId, Result, Timestamp, boxed};
use tokio::sync::{Notify, oneshot};

use super::holding_store::HoldingStore;
use super::in_progress::{HandOver, HandOvers};
use super::peers::Peers;
use super::primary::Primary;
use crate::deliver::{Envelope, PreparedMessage};
use crate::outbound::content::QUEUE_MEMORY_TIMEOUT;

/// Maximum time that a backup region delays its SMTP reply in order to hand the message over to the primary
/// region first. The backup region has already stored the message durably.
const HAND_OVER_REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the SMTP reply still waits for the copies on other nodes after the primary region has the message.
const COPIES_REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Copies of messages that are not handed over, and whose accepting node is silent or has lost them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Orphans {
    /// Their number.
    pub messages: u64,
    /// Age of the oldest one.
    pub oldest: Duration,
}

/// Accepts messages for the primary region. Cheap to clone.
#[derive(Clone)]
pub struct BackupMx {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) store: HoldingStore,
    pub(super) primary: Primary,
    pub(super) peers: Arc<dyn Peers>,
    /// Limits the memory that is used to read held messages back from the store.
    pub(super) budget: Budget,
    pub(super) drain: Drain,
    pub(super) in_progress: HandOvers,
    /// Wakes the task that hands over held messages.
    pub(super) held: Notify,
    /// Result of the last check of the copies.
    pub(super) orphans: Mutex<Orphans>,
}

#[boxed]
impl BackupMx {
    /// Creates a backup MX. Hand-overs that continue after the SMTP reply run as tasks of `drain`.
    pub fn new(
        store: HoldingStore,
        primary: Primary,
        peers: Arc<dyn Peers>,
        budget: Budget,
        drain: Drain,
    ) -> Self {
        let in_progress = HandOvers::default();
        let held = Notify::new();
        let orphans = Mutex::default();
        Self { inner: Arc::new(Inner { store, primary, peers, budget, drain, in_progress, held, orphans }) }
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

    /// Returns the messages that wait in this node's copies because the accepting node is lost.
    pub fn orphans(&self) -> Orphans {
        *self.inner.orphans.lock()
    }

    /// Accepts the message. After `Ok` this server is responsible for it, and the caller may reply `250`: the
    /// message is on this node, and also on a majority of the region or in the primary region. A node without
    /// such a second place fails with `Unavailable`, unless its region has only one or two nodes. If the
    /// primary region is available, this call also waits for the hand-over, for at most
    /// `HAND_OVER_REPLY_TIMEOUT`.
    pub async fn accept(&self, message: PreparedMessage) -> Result<()> {
        let PreparedMessage { id, envelope, octets, memory, .. } = message;
        if envelope.recipients.is_empty() {
            return Err(Error::Invalid("a message without recipients".into()));
        }
        let turn = self.inner.in_progress.begin(id);
        let turn = turn.ok_or_else(|| Error::Exists(format!("queue id {id}").into()))?;
        let entry = self.inner.store.put(id, &envelope, &octets).await?;
        let wake = WakeOnDrop { mx: self.clone(), is_needed: true.into() };
        let accepting = Arc::new(Accepting { entry, octets, _memory: memory, _turn: turn, wake });
        let handed_over = self.begin_hand_over(&accepting, envelope).shared();
        let copies = async {
            let is_enough = async {
                if !handed_over.clone().await {
                    std::future::pending::<()>().await;
                }
                tokio::time::sleep(COPIES_REPLY_TIMEOUT).await;
            };
            tokio::select! {
                copied = Box::pin(self.copy_to_majority(&accepting.entry, &accepting.octets)) => copied,
                () = is_enough => Ok(()),
            }
        };
        let (copied, ()) = tokio::join!(copies, self.wait_for_hand_over(handed_over.clone()));
        if let Err(error) = copied
            && !handed_over.await
        {
            // The sender keeps the message, so this region must not deliver it too.
            self.inner.store.withdraw(&accepting.entry).await?;
            return Err(error);
        }
        // From here on the caller may reply 250: the message is durable in two places, and stays in this
        // region until the primary region and the standbys have it.
        Ok(())
    }

    /// Starts the hand-over in a task of its own, if the primary region is available. The returned future
    /// says whether the message was handed over.
    fn begin_hand_over(&self, accepting: &Arc<Accepting>, envelope: Envelope) -> BoxFuture<'static, bool> {
        if !self.inner.primary.is_available() {
            return future::ready(false).boxed();
        }
        let this = self.clone();
        let accepting = Arc::clone(accepting);
        let (done, is_done) = oneshot::channel();
        self.inner.drain.spawn(async move {
            let is_handed_over = this.hand_over(&accepting.entry, envelope, &accepting.octets).await;
            accepting.wake.is_needed.store(!is_handed_over, Ordering::Relaxed);
            drop(accepting);
            // The reply may have been sent already.
            let _ = done.send(is_handed_over);
        });
        is_done.map(|is_handed_over| is_handed_over.unwrap_or(false)).boxed()
    }

    /// Waits until the hand-over has ended, or the SMTP reply should wait no longer for it.
    async fn wait_for_hand_over(&self, handed_over: impl Future<Output = bool>) {
        let has_ended = tokio::select! {
            biased;
            ended = tokio::time::timeout(HAND_OVER_REPLY_TIMEOUT, handed_over) => ended.is_ok(),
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
    }
}

/// A stored message that the SMTP session and the first hand-over share. Until both have ended, no other task
/// hands it over.
struct Accepting {
    entry: Entry,
    octets: Bytes,
    _memory: Option<Reservation>,
    _turn: HandOver,
    /// Declared after the turn, so that it is dropped after it.
    wake: WakeOnDrop,
}

/// Wakes the task that hands over held messages, unless the message was handed over.
struct WakeOnDrop {
    mx: BackupMx,
    is_needed: AtomicBool,
}

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        if *self.is_needed.get_mut() {
            self.mx.inner.held.notify_one();
        }
    }
}
