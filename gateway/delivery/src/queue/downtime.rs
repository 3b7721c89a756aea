//! Keeps scheduled mail on time. The store clock stops while no node runs, so after downtime the waiting entries
//! must become due earlier by that clock.

use std::time::Duration;

use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::{ClockLag, Queue};
use sterna_storage_types::{Error, QueueId, Result};

use crate::deliver::envelope::Envelope;

/// Interval at which the lag of the store clock is looked at. That reads nothing from the store.
const LAG_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Moves the due times of scheduled entries whenever the lag has changed. Never returns.
pub(super) async fn make_up(queue: Queue) {
    let mut applied: Option<ClockLag> = None;
    loop {
        tokio::time::sleep(LAG_CHECK_INTERVAL).await;
        let Some(lag) = queue.clock_lag() else {
            // A release without a lag puts its entry back to the original time.
            applied = None;
            continue;
        };
        if applied.is_none_or(|applied| lag.differs_from(applied)) {
            match advance_all(&queue, lag).await {
                Ok(()) => applied = Some(lag),
                // Meaning: the storage did not answer; queued mail is late.
                // Remedy: see the lines on storage.
                Err(error) => tracing::warn!(%error, "cannot read queue, retrying"),
            }
        }
    }
}

async fn advance_all(queue: &Queue, lag: ClockLag) -> Result<()> {
    let mut after = None;
    loop {
        let (ids, last) = queue.scheduled_ids(after).await?;
        for id in ids {
            match advance(queue, id, lag).await {
                // The entry has left the queue, or its attempt will report the damage.
                Err(Error::NotFound(_) | Error::Corrupt(_)) => {}
                advanced => advanced?,
            }
        }
        if last.is_none() {
            return Ok(());
        }
        after = last;
    }
}

/// The envelope keeps its times, so the release decides again by the lag that is known then.
async fn advance(queue: &Queue, id: QueueId, lag: ClockLag) -> Result<()> {
    let entry = queue.entry(id).await?.entry;
    let release = Envelope::decode(&entry.payload).ok().and_then(|envelope| envelope.future_release);
    match release.map(|release| lag.due(release.due, release.at)) {
        Some(due) if due < entry.due => queue.advance_scheduled(id, due).await,
        _ => Ok(()),
    }
}
