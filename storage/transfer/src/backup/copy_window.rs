//! Limits how many body objects are copied or read at once, and their memory. A distant bucket needs many requests in
//! flight, but on a slow link those would all time out. So no more octets are in flight than have lately finished.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Objects that may be in flight however slow the link is.
const NARROWEST: usize = 4;
/// Most objects in flight: as many as a bucket's client sends requests by default.
const WIDEST: usize = 64;
/// Octets of all objects in flight. A longer object is alone.
const WINDOW_OCTETS: u64 = 64 << 20;
/// The time over which finished objects count. A request times out after five seconds.
const RECENT: Duration = Duration::from_millis(1500);

/// The objects in flight of one backup, verification or restore.
pub(super) struct CopyWindow {
    /// How many objects the caller may work on at once. Each transfer needs a reservation.
    pub(super) width: usize,
    load: Mutex<Load>,
    /// Lets the objects wait in order, so that short ones do not starve a long one.
    turn: tokio::sync::Mutex<()>,
    released: Notify,
}

#[derive(Default)]
struct Load {
    objects: usize,
    octets: u64,
    /// The objects that took less than [`RECENT`], with their ends and lengths.
    finished: VecDeque<(Instant, u64)>,
    finished_octets: u64,
}

/// The place of one object in the window, until this is dropped.
pub(super) struct Reservation<'a> {
    window: &'a CopyWindow,
    octets: u64,
    begun: Instant,
}

impl CopyWindow {
    pub(super) fn new() -> Self {
        Self { width: WIDEST, ..Self::narrow() }
    }

    /// Creates a window that never widens.
    pub(super) fn narrow() -> Self {
        Self { width: NARROWEST, load: Mutex::default(), turn: Default::default(), released: Notify::new() }
    }

    /// Waits until an object may transfer and hold so many octets. It must have no other reservation.
    pub(super) async fn reserve(&self, octets: u64) -> Reservation<'_> {
        let octets = octets.min(WINDOW_OCTETS);
        let _turn = self.turn.lock().await;
        while !self.admit(octets) {
            self.released.notified().await;
        }
        Reservation { window: self, octets, begun: Instant::now() }
    }

    fn admit(&self, octets: u64) -> bool {
        let mut load = self.load.lock();
        while let Some(&(ended, octets)) = load.finished.front()
            && ended.elapsed() > RECENT
        {
            load.finished.pop_front();
            load.finished_octets -= octets;
        }
        let total = load.octets + octets;
        let fits = total <= WINDOW_OCTETS && (load.objects < NARROWEST || total <= load.finished_octets);
        if fits {
            load.objects += 1;
            load.octets = total;
        }
        fits
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let mut load = self.window.load.lock();
        load.objects -= 1;
        load.octets -= self.octets;
        if self.begun.elapsed() < RECENT {
            load.finished.push_back((Instant::now(), self.octets));
            load.finished_octets += self.octets;
        }
        self.window.released.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt, stream};
    use sterna_storage_bodies::objects::TransferRate;

    use super::*;

    /// Sends 2,000 objects over one link. Returns the most objects in flight, and the longest time of one.
    async fn transfer(octets_per_second: Option<u64>, length: fn(u64) -> u64) -> (usize, Duration) {
        let window = &CopyWindow::new();
        let link = &TransferRate::new(octets_per_second);
        let copy = |number| async move {
            let reservation = window.reserve(length(number)).await;
            let in_flight = window.load.lock().objects;
            for _ in 0..length(number).div_ceil(64 << 10) {
                link.wait_for(length(number).min(64 << 10)).await;
            }
            tokio::time::sleep(Duration::from_millis(170)).await;
            (in_flight, reservation.begun.elapsed())
        };
        let results = stream::iter(0..2000).map(copy).buffer_unordered(window.width);
        results.fold((0, Duration::ZERO), async |most, one| (most.0.max(one.0), most.1.max(one.1))).await
    }

    #[tokio::test(start_paused = true)]
    async fn window_is_limited_by_memory_and_link() {
        assert_eq!(transfer(None, |_| 100_000).await.0, WIDEST);
        assert_eq!(transfer(None, |_| 8 << 20).await.0, 8);
        assert_eq!(transfer(None, |_| 65 << 20).await.0, 1);
        let mixed = |number: u64| if number > 1000 && number.is_multiple_of(3) { 1 << 20 } else { 5000 };
        let (most, longest) = transfer(Some(2_500_000), mixed).await;
        assert!(most == WIDEST && longest < 2 * RECENT, "{most} objects, {longest:?}");
    }
}
