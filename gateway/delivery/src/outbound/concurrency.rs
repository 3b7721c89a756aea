//! Limits parallel deliveries, in total and per destination, and limits the deliveries that wait for their
//! turn.
//!
//! All destinations share a fixed number of places for waiting deliveries. A destination gets another place
//! only if the number of free places is greater than the number that it already holds. Each additional slow
//! destination therefore gets fewer places than the previous one, and some places are left for other
//! destinations. A delivery that gets no place returns to the mail queue, and is retried when its destination
//! is likely to have capacity.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_smtp::HOSTS_TRACKED;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Minimum backoff of a queue entry while its destination has too many waiting deliveries.
const DESTINATION_BUSY_BACKOFF: Duration = Duration::from_secs(5);
/// Maximum backoff of a queue entry while its destination has too many waiting deliveries.
const DESTINATION_BUSY_MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// Time that is assumed between two deliveries to a destination until a measurement is available.
const BUSY_FIRST_INTERVAL: Duration = Duration::from_millis(10);
/// Upper limit for the measured time between two deliveries to a destination. The backoff of deliveries to a
/// busy destination is computed from that time.
const BUSY_MAX_INTERVAL: Duration = Duration::from_secs(2);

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
    pace: Mutex<Pace>,
}

/// Spreads out the retries of deliveries that could not wait because too many others were already waiting.
/// Retries are scheduled at twice the rate at which deliveries finish.
pub(super) struct Pace {
    /// Average time between the ends of two deliveries.
    interval: Duration,
    last_end: Instant,
    next_retry: Instant,
}

/// Too many deliveries are already waiting. Contains the time until the next attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Busy(pub(super) Duration);

/// Permit to deliver to one destination. Released when dropped.
pub(super) struct DeliveryPermit {
    _total: OwnedSemaphorePermit,
    _running: OwnedSemaphorePermit,
    destination: Arc<DestinationLimit>,
}

impl Drop for DeliveryPermit {
    fn drop(&mut self) {
        self.destination.pace.lock().record_end(Instant::now());
    }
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

impl Pace {
    pub(super) fn new(now: Instant) -> Self {
        Self { interval: BUSY_FIRST_INTERVAL, last_end: now, next_retry: now }
    }

    pub(super) fn record_end(&mut self, now: Instant) {
        let since_last = now.duration_since(self.last_end).min(BUSY_MAX_INTERVAL);
        self.interval = (self.interval * 7 + since_last) / 8;
        self.last_end = now;
    }

    pub(super) fn retry_after(&mut self, now: Instant) -> Duration {
        let retry = self.next_retry.max(now + DESTINATION_BUSY_BACKOFF);
        let retry = retry.min(now + DESTINATION_BUSY_MAX_BACKOFF);
        self.next_retry = retry + self.interval / 2;
        retry.duration_since(now)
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
                let busy = || Busy(destination.pace.lock().retry_after(Instant::now()));
                let _place = self.waiting_place(&destination).ok_or_else(busy)?;
                let never_closed = "these semaphores are never closed";
                let running = running.acquire_owned().await.expect(never_closed);
                (running, total.acquire_owned().await.expect(never_closed))
            }
        };
        Ok(DeliveryPermit { _total: total, _running: running, destination })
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
        let now = Instant::now();
        if destinations.len() >= HOSTS_TRACKED {
            // Drop unused entries, except those that have retries scheduled in the future.
            destinations.retain(|_, one| Arc::strong_count(one) > 1 || one.pace.lock().next_retry > now);
        }
        let one = Arc::new(DestinationLimit {
            running: Arc::new(Semaphore::new(self.limits.per_destination)),
            waiting: AtomicUsize::new(0),
            pace: Mutex::new(Pace::new(now)),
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

    #[tokio::test(start_paused = true)]
    async fn refused_deliveries_return_as_fast_as_others_end() {
        let mut pace = Pace::new(Instant::now());
        for _ in 0..100 {
            tokio::time::advance(Duration::from_millis(100)).await;
            pace.record_end(Instant::now());
        }
        let now = Instant::now();
        let retries: Vec<Duration> = (0..1001).map(|_| pace.retry_after(now)).collect();
        assert_eq!(retries[0], DESTINATION_BUSY_BACKOFF);
        let all = (retries[1000] - retries[0]).as_secs_f64();
        assert!((45.0..55.0).contains(&all), "1000 retries span {all} s, expected about 50 s");
        let last = (0..100_000).map(|_| pace.retry_after(now)).max();
        assert_eq!(last, Some(DESTINATION_BUSY_MAX_BACKOFF));
    }
}
