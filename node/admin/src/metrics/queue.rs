//! Metrics for the length and age of the mail queue. Counting has to read every queue entry, so it runs in
//! the background and not on each scrape.

use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::boxed;
use tokio::time::Instant;

/// Interval at which the queue is counted for the metrics.
const QUEUE_COUNT_INTERVAL: Duration = Duration::from_secs(15);
/// Minimum pause after each count of the queue, as a multiple of the time that the count took. Counting a
/// long queue therefore takes at most a twentieth of the node's time.
const QUEUE_COUNT_SHARE: u32 = 20;

/// Describes the metrics.
pub(super) fn describe() {
    describe_gauge!("sterna_queue_messages", "Messages in the queue that all nodes share");
    describe_gauge!("sterna_queue_held_messages", "Messages on hold, by an administrator or after an error");
    describe_gauge!(
        "sterna_queue_oldest_age_seconds",
        "Age of the oldest message in the queue, except held junk"
    );
}

/// Counts the queue's entries periodically and never returns.
#[boxed]
pub async fn watch(queue: Queue) {
    loop {
        let began = Instant::now();
        match queue.counts().await {
            Ok(counts) => {
                let age = counts.oldest.map_or(0.0, |oldest| queue.now().since(oldest).as_secs_f64());
                gauge!("sterna_queue_messages").set(counts.entries as f64);
                gauge!("sterna_queue_held_messages").set(counts.held as f64);
                gauge!("sterna_queue_oldest_age_seconds").set(age);
            }
            Err(error) => tracing::debug!(%error, "cannot count the queue, retrying"),
        }
        // A long queue is counted less often.
        let pause = QUEUE_COUNT_INTERVAL.max(began.elapsed() * QUEUE_COUNT_SHARE);
        tokio::time::sleep(pause).await;
    }
}
