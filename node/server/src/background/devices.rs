//! Binds declared devices to their accounts as soon as both exist, since a device may first send after a rename.

use std::time::Duration;

use sterna_gateway_checks::devices::DeviceConfig;
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::{Outcome, Worker};
use sterna_storage_types::Result;

/// Interval of the rounds that no change of the directory has caused.
const INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Returns the worker for these devices.
pub(super) fn worker(directory: Directory, declared: Vec<DeviceConfig>) -> Worker {
    let changes = directory.subscribe();
    Worker::calling("devices", INTERVAL, (directory, declared), |state, _| {
        Box::pin(round(&state.0, &state.1))
    })
    .woken_by(changes)
}

async fn round(directory: &Directory, declared: &[DeviceConfig]) -> Result<Outcome> {
    for device in declared {
        for network in &device.networks {
            directory.device(&network.to_string(), &device.account).await?;
        }
    }
    Ok(Outcome::CAUGHT_UP)
}
