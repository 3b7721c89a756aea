//! The worker that returns snoozed mail to the inbox.

use std::time::Duration;

use sterna_node_cluster::stores::Stores;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Worker};
use sterna_storage_types::Timestamp;

/// How often a node looks for due timers.
const SNOOZE_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the worker. Like scheduled mail, it goes by the wall clock on which the running nodes agree, so that one
/// wrong clock ends no snooze.
pub(crate) fn worker(stores: Stores) -> Worker {
    Worker::calling("snooze", SNOOZE_INTERVAL, stores, |stores, shards| {
        Box::pin(async move {
            let Some(lag) = stores.queue.clock_lag() else { return Ok(Outcome::CAUGHT_UP) };
            let now = stores.mail_db.now().await?.as_millis().saturating_add(lag.millis);
            stores.mail.return_snoozed(Timestamp::from_millis(now), shards).await
        })
    })
    .on_duty(Duty::MailboxTasks)
    .in_background()
    .waiting_first()
    // Meaning: snoozed messages return late.
    // Remedy: nothing, unless it repeats.
    .on_failure(FailureLog::Warn("cannot list the timers of snoozed mail, will retry"))
}
