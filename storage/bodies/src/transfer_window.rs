//! Limits the octets that a node reads ahead from the bucket at once to what its link carries. Requests that share
//! a slow link would otherwise all reach their timeout, and the bucket would count as unavailable.

use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_types::Result;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Size of the window at the start, and its minimum, in KiB.
const SMALLEST_WINDOW_KIB: u32 = 1024;
/// Its maximum, in KiB.
const LARGEST_WINDOW_KIB: u32 = 64 * 1024;
/// A window whose reads take less time grows by [`GROWTH_FACTOR`].
const QUICK_READ: Duration = Duration::from_millis(500);
const GROWTH_FACTOR: u32 = 4;
/// A read that takes longer shrinks the window by its length. It is well below the timeout of a request.
const SLOW_READ: Duration = Duration::from_secs(2);

/// The window of one node.
pub(crate) struct TransferWindow {
    free_kib: Semaphore,
    size_kib: Mutex<u32>,
}

impl Default for TransferWindow {
    fn default() -> Self {
        Self {
            free_kib: Semaphore::new(SMALLEST_WINDOW_KIB as usize),
            size_kib: Mutex::new(SMALLEST_WINDOW_KIB),
        }
    }
}

impl TransferWindow {
    /// Runs a read of `octets` once it fits into the window, and adapts the window to the time that it takes.
    pub(crate) async fn run<T>(&self, octets: u64, read: impl Future<Output = Result<T>>) -> Result<T> {
        let kib = octets.div_ceil(1024).min(u64::from(SMALLEST_WINDOW_KIB / 2)) as u32;
        let permit = self.free_kib.acquire_many(kib).await.expect("the semaphore is never closed");
        // Reads that leave most of the window free say nothing about a larger one.
        let is_used = self.free_kib.available_permits() as u32 <= *self.size_kib.lock() / 2;
        let begun = Instant::now();
        let outcome = read.await;
        let mut size_kib = self.size_kib.lock();
        if begun.elapsed() > SLOW_READ && *size_kib - kib >= SMALLEST_WINDOW_KIB {
            permit.forget();
            *size_kib -= kib;
        } else if begun.elapsed() < QUICK_READ && is_used && outcome.is_ok() {
            let more = (kib * (GROWTH_FACTOR - 1)).min(LARGEST_WINDOW_KIB - *size_kib);
            self.free_kib.add_permits(more as usize);
            *size_kib += more;
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::future::join_all;

    use super::*;

    const READ_OCTETS: u64 = 512 * 1024;

    /// Starts 48 reads at once, over a link whose rate they share. Returns the time of the slowest one, without its
    /// wait for the window, and the most reads at once.
    async fn download(window: &TransferWindow, octets_per_ms: u64) -> (Duration, u64) {
        let running = Cell::new(0);
        let most = Cell::new(0);
        let read = || async {
            let begun = Instant::now();
            running.set(running.get() + 1);
            most.set(most.get().max(running.get()));
            let mut left = READ_OCTETS;
            while left > 0 {
                tokio::time::sleep(Duration::from_millis(10)).await;
                left = left.saturating_sub(10 * octets_per_ms / running.get());
            }
            running.set(running.get() - 1);
            Ok(begun.elapsed())
        };
        let times = join_all((0..48).map(|_| window.run(READ_OCTETS, read()))).await;
        (times.into_iter().flatten().max().expect("reads"), most.get())
    }

    #[tokio::test(start_paused = true)]
    async fn window_follows_rate_of_link() {
        let window = TransferWindow::default();
        for octets_per_ms in [500, 1_000, 3_000] {
            let (slowest, _) = download(&window, octets_per_ms).await;
            assert!(slowest < Duration::from_secs(3), "{slowest:?} at {octets_per_ms} kB/s");
        }
        download(&window, 80_000).await;
        assert_eq!(download(&window, 80_000).await.1, 48);
        download(&window, 1_000).await;
        download(&window, 1_000).await;
        let (slowest, _) = download(&window, 1_000).await;
        assert!(slowest < Duration::from_secs(3), "{slowest:?} after the link has become slow");
    }
}
