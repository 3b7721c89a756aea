//! Limits the CPU time of the indexer, so that it does not slow down deliveries and downloads.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_net::budget::long_work;
use tokio::time::{Instant, sleep};

/// While a node stores or serves by IMAP more messages a second than this, its indexer makes longer pauses.
const INDEXER_BURST_MESSAGES_PER_SECOND: u32 = 500;
/// Longest time by which a burst of mail extends one pause of the indexer.
const INDEXER_BURST_PAUSE: Duration = Duration::from_secs(2);
/// How long the indexer gives way to a burst. A longer one, such as an import, must share the processor with it.
const INDEXER_BURST_PATIENCE: Duration = Duration::from_secs(5 * 60);
/// Bursts with less time between them count as one.
const BURST_GAP: Duration = Duration::from_secs(60);

/// How often a pause checks whether a burst of mail has ended.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The pace of a node's indexer. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Pace {
    /// When the latest burst of mail was first and last noticed.
    burst: Arc<Mutex<Option<(Instant, Instant)>>>,
}

impl Pace {
    /// Runs `work`, and then pauses for as long as the work took. At the beginning of a burst of mail, the pause is
    /// extended until the burst ends, by at most [`INDEXER_BURST_PAUSE`]. `handled` returns the number of messages
    /// that this node has stored or served so far.
    ///
    /// `work` is declared as long. Otherwise it would put the account in debt, and every command of the
    /// account's sessions would have to leave the async workers.
    pub(super) async fn run<T>(&self, handled: impl Fn() -> u64, work: impl Future<Output = T>) -> T {
        let mut since = Instant::now();
        let mut before = handled();
        let result = long_work(work).await;
        sleep(since.elapsed()).await;
        let deadline = Instant::now() + INDEXER_BURST_PAUSE;
        while is_burst(handled() - before, since.elapsed())
            && self.note_burst() < INDEXER_BURST_PATIENCE
            && Instant::now() < deadline
        {
            (since, before) = (Instant::now(), handled());
            sleep(CHECK_INTERVAL).await;
        }
        result
    }

    /// Notes that there is a burst now, and returns how long it has lasted.
    fn note_burst(&self) -> Duration {
        let now = Instant::now();
        let mut burst = self.burst.lock();
        let began = burst.filter(|(_, seen)| now - *seen < BURST_GAP).map_or(now, |(began, _)| began);
        *burst = Some((began, now));
        now - began
    }
}

fn is_burst(messages: u64, time: Duration) -> bool {
    messages as f64 > time.as_secs_f64() * f64::from(INDEXER_BURST_MESSAGES_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORK: Duration = Duration::from_millis(10);
    const BURST: u32 = 2 * INDEXER_BURST_MESSAGES_PER_SECOND;

    /// Returns the length of the pause, if `rate` messages a second arrive until `load` has passed.
    async fn pause_under(rate: u32, load: Duration) -> Duration {
        let began = Instant::now();
        let handled = || (began.elapsed().min(load) * rate).as_secs();
        Pace::default().run(handled, sleep(WORK)).await;
        began.elapsed() - WORK
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn indexing_occupies_no_async_worker() {
        let (sender, receiver) = std::sync::mpsc::channel();
        let work = async move {
            tokio::spawn(async move { sender.send(()).expect("the work waits") });
            receiver.recv_timeout(Duration::from_secs(30))
        };
        let indexer = tokio::spawn(async move { Pace::default().run(|| 0, work).await });
        assert_eq!(indexer.await.expect("no panic"), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn pause_equals_work_under_normal_load() {
        assert_eq!(pause_under(0, Duration::MAX).await, WORK);
        assert_eq!(pause_under(INDEXER_BURST_MESSAGES_PER_SECOND / 2, Duration::MAX).await, WORK);
    }

    #[tokio::test(start_paused = true)]
    async fn pause_lasts_until_burst_ends() {
        let burst = INDEXER_BURST_PAUSE / 2;
        let pause = pause_under(BURST, burst).await;
        assert!((burst..burst + 2 * CHECK_INTERVAL).contains(&pause), "{pause:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn endless_burst_does_not_stop_indexing() {
        assert_eq!(pause_under(BURST, Duration::MAX).await, WORK + INDEXER_BURST_PAUSE);
    }

    #[tokio::test(start_paused = true)]
    async fn long_burst_shares_processor_with_indexer() {
        let pace = Pace::default();
        let began = Instant::now();
        let handled = || (began.elapsed() * BURST).as_secs();
        while began.elapsed() < INDEXER_BURST_PATIENCE + INDEXER_BURST_PAUSE {
            pace.run(handled, sleep(WORK)).await;
        }
        for (gap, pause) in [(Duration::ZERO, WORK), (BURST_GAP, WORK + INDEXER_BURST_PAUSE)] {
            sleep(gap).await;
            let start = Instant::now();
            pace.run(handled, sleep(WORK)).await;
            assert_eq!(start.elapsed() - WORK, pause);
        }
    }
}
