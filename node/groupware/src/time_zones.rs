//! Follows the system's database of time zones.

use std::time::Duration;

use sterna_gateway_calendar::zone::{self, Status};
use sterna_storage_kv::shards::{Outcome, Worker};
use sterna_storage_types::spawn_blocking;

/// Pause between two readings of the file, which has about 100 kB.
const TIME_ZONES_INTERVAL: Duration = Duration::from_secs(60);

/// Reads the system's time zones, and logs a change. It blocks.
pub fn load() {
    let Some(Status { version, fault, .. }) = zone::refresh() else { return };
    let path = zone::system_path();
    match fault {
        None => tracing::debug!(%version, "time zones loaded"),
        // Meaning: the system's database of [time zones](docs/start/installation.md#time-zones) is damaged or
        // unreadable. The node goes on with the rules of `version`.
        // Remedy: install the package `tzdata` again. The file is read again within a minute.
        Some(error) => tracing::warn!(path = %path.display(), %error, %version, "cannot load the time zones"),
    }
}

/// Returns the worker that loads them again.
pub fn worker() -> Worker {
    Worker::calling("time_zones", TIME_ZONES_INTERVAL, (), |(), _| {
        Box::pin(async {
            // An error means that the runtime is shutting down.
            let _ = spawn_blocking(load).await;
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .waiting_first()
}
