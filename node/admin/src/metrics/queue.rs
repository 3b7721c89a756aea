//! Metrics for the length and age of the mail queue. Counting has to read every queue entry, so it runs in
//! the background and not on each scrape.

use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_kv::shards::{FailureLog, Outcome, Worker};
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::Result;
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

/// Returns the worker that counts the queue's entries.
pub fn watch(queue: Queue) -> Worker {
    Worker::calling("queue_metrics", QUEUE_COUNT_INTERVAL, queue, |queue, _| Box::pin(measure(queue)))
        .on_failure(FailureLog::Debug("cannot count the queue, retrying"))
}

async fn measure(queue: &Queue) -> Result<Outcome> {
    let began = Instant::now();
    let counts = queue.counts().await?;
    let age = counts.oldest.map_or(0.0, |oldest| queue.now().since(oldest).as_secs_f64());
    gauge!("sterna_queue_messages").set(counts.entries as f64);
    gauge!("sterna_queue_held_messages").set(counts.held as f64);
    gauge!("sterna_queue_oldest_age_seconds").set(age);
    // A long queue is counted less often.
    Ok(Outcome::CAUGHT_UP.next_in(QUEUE_COUNT_INTERVAL.max(began.elapsed() * QUEUE_COUNT_SHARE)))
}
