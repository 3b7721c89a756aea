//! The worker that erases the objects that a data loss has left.

use std::time::Duration;

use sterna_node_cluster::stores::Stores;
use sterna_node_operations::doctor::are_orphans_announced;
use sterna_storage_auxiliary::doctor::DoctorStore;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, Worker};

/// Interval at which a node checks for a new data loss, and whether the orphans are due or gone.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Returns the worker. Only the primary region may run it.
pub(crate) fn worker(stores: Stores) -> Worker {
    Worker::calling("orphan_search", SEARCH_INTERVAL, stores, |stores, shards| {
        Box::pin(async move {
            if !shards.owned().contains(Shard::of_job("orphan_search")) {
                return Ok(Outcome::CAUGHT_UP);
            }
            let doctor = DoctorStore::new(stores.mail_db.clone());
            let is_announced = are_orphans_announced(&doctor, &stores.directory).await?;
            if stores.bodies.search_orphans(is_announced).await? {
                let held = stores.directory.held_accounts().await?;
                stores.bodies.erase_orphans(&held).await?;
            }
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .on_duty(Duty::Scrub)
    .in_background()
    .waiting_first()
    .on_failure(FailureLog::Debug("cannot look for orphans, will be retried"))
}
