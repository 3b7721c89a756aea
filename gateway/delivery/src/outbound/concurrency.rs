//! Limits parallel deliveries, in total and per destination, and limits the deliveries that wait for their
//! turn.
//!
//! All destinations share a fixed number of places for waiting deliveries. A destination gets another place
//! only if the number of free places is greater than the number that it already holds. Each additional slow
//! destination therefore gets fewer places than the previous one, and some places are left for other
//! destinations. A delivery that gets no place waits in the stored queue of its destination.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use sterna_gateway_smtp::HOSTS_TRACKED;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum numbers of deliveries.
#[derive(Clone, Copy)]
pub(super) struct ConcurrencyLimits {
    /// Parallel deliveries in total.
    pub(super) connections: usize,
    /// Parallel deliveries to one destination.
    pub(super) per_destination: usize,
    /// Waiting deliveries, for all destinations together.
    pub(super) waiting: usize,
}

/// Limits parallel deliveries.
pub(super) struct Concurrency {
    destinations: Mutex<HashMap<String, Arc<DestinationLimit>>>,
    total: Arc<Semaphore>,
    /// Number of waiting deliveries. This lock is also held while the `waiting` count of a destination is
    /// changed.
    waiting: Mutex<usize>,
    limits: ConcurrencyLimits,
}

/// Limits the deliveries to one destination.
struct DestinationLimit {
    running: Arc<Semaphore>,
    waiting: AtomicUsize,
}

/// Too many deliveries are already waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Busy;

/// Permit to deliver to one destination. Released when dropped.
pub(super) struct DeliveryPermit {
    _total: OwnedSemaphorePermit,
    _running: OwnedSemaphorePermit,
    /// Keeps the destination's limit from being dropped as unused.
    _destination: Arc<DestinationLimit>,
}

/// The place of one waiting delivery. Released when dropped.
struct WaitingPlace<'c> {
    all: &'c Mutex<usize>,
    destination: &'c DestinationLimit,
}

impl Drop for WaitingPlace<'_> {
    fn drop(&mut self) {
        let mut all = self.all.lock();
        *all -= 1;
        self.destination.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Concurrency {
    pub(super) fn new(limits: ConcurrencyLimits) -> Self {
        let total = Arc::new(Semaphore::new(limits.connections.max(1)));
        let per_destination = limits.per_destination.max(1);
        Self {
            destinations: Mutex::default(),
            total,
            waiting: Mutex::default(),
            limits: ConcurrencyLimits { per_destination, ..limits },
        }
    }

    /// Waits for a permit to deliver to `destination`, unless too many deliveries wait already.
    pub(super) async fn permit(&self, destination: &str) -> Result<DeliveryPermit, Busy> {
        let destination = self.destination(destination);
        let running = Arc::clone(&destination.running);
        let total = Arc::clone(&self.total);
        let free =
            running.clone().try_acquire_owned().and_then(|one| Ok((one, total.clone().try_acquire_owned()?)));
        let (running, total) = match free {
            Ok(permits) => permits,
            Err(_) => {
                let _place = self.waiting_place(&destination).ok_or(Busy)?;
                let never_closed = "these semaphores are never closed";
                let running = running.acquire_owned().await.expect(never_closed);
                (running, total.acquire_owned().await.expect(never_closed))
            }
        };
        Ok(DeliveryPermit { _total: total, _running: running, _destination: destination })
    }

    fn waiting_place<'c>(&'c self, destination: &'c DestinationLimit) -> Option<WaitingPlace<'c>> {
        let mut all = self.waiting.lock();
        let free = self.limits.waiting.saturating_sub(*all);
        if destination.waiting.load(Ordering::Relaxed) >= free {
            return None;
        }
        *all += 1;
        destination.waiting.fetch_add(1, Ordering::Relaxed);
        Some(WaitingPlace { all: &self.waiting, destination })
    }

    fn destination(&self, name: &str) -> Arc<DestinationLimit> {
        let mut destinations = self.destinations.lock();
        if let Some(known) = destinations.get(name) {
            return known.clone();
        }
        if destinations.len() >= HOSTS_TRACKED {
            destinations.retain(|_, one| Arc::strong_count(one) > 1);
        }
        let one = Arc::new(DestinationLimit {
            running: Arc::new(Semaphore::new(self.limits.per_destination)),
            waiting: AtomicUsize::new(0),
        });
        destinations.insert(name.to_owned(), one.clone());
        one
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn busy_destination_does_not_block_others() {
        let limits = ConcurrencyLimits { connections: 3, per_destination: 1, waiting: 2 };
        let deliveries = Concurrency::new(limits);
        let held = deliveries.permit("a").await;
        let mut waiting = Box::pin(deliveries.permit("a"));
        assert!(futures::poll!(&mut waiting).is_pending());
        assert!(deliveries.permit("a").await.is_err(), "the last place is for another destination");
        let _other = deliveries.permit("b").await.expect("free");
        let mut other_waiting = Box::pin(deliveries.permit("b"));
        assert!(futures::poll!(&mut other_waiting).is_pending());
        drop(held);
        assert!(waiting.await.is_ok());
    }

    #[tokio::test]
    async fn slow_destinations_leave_places_for_others() {
        let limits = ConcurrencyLimits { connections: 100, per_destination: 1, waiting: 1000 };
        let deliveries = Concurrency::new(limits);
        let mut running = Vec::new();
        let mut waiting = Vec::new();
        let mut counts = Vec::new();
        for name in ["a", "b", "c", "d"] {
            running.push(deliveries.permit(name).await);
            let before = waiting.len();
            loop {
                let mut one = Box::pin(deliveries.permit(name));
                if one.as_mut().now_or_never().is_some() {
                    break;
                }
                waiting.push(one);
            }
            counts.push(waiting.len() - before);
        }
        assert_eq!(counts, [500, 250, 125, 63]);
    }
}
