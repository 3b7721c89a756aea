//! Background tasks of the body store. Each node packs staged bodies and collects garbage in its shards,
//! and retries the startup check of the bucket until the check succeeds.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::in_background;
use sterna_storage_kv::lease::Lease;
use sterna_storage_kv::shards::{Duty, Shards, WorkSharing};
use sterna_storage_types::{Backoff, Error};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::config::BodyStoreConfig;
use super::gc_state::GcTotals;
use super::objects::Failures;
use super::records::keys;
use super::store::BodyStore;

/// Interval between checks of a bucket that could not be checked at startup.
const CHECKED_EVERY: Duration = Duration::from_secs(10);
/// How often a node polls for bodies that other nodes have staged. It is not notified of those bodies.
const LOOKED_EVERY: Duration = Duration::from_secs(5);
/// First delay after a failed packing run. The delay doubles with each failure, and has jitter.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
/// Longest delay after a failed packing run. Once the object store has recovered, packing resumes within this
/// time. It resumes earlier if an unrelated request shows that the object store has recovered.
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// A failed packing run.
#[derive(Debug, Clone, Copy)]
pub(super) struct PackFailure {
    /// Delay before the next run, including jitter. The wait ends early if the object store recovers.
    pub(super) pause: Duration,
    /// The counters of failed object store requests, as they were when the run started. Any request that
    /// failed after the start may have caused the run to fail, so a recovery from such a failure ends the
    /// wait.
    pub(super) known_failures: Failures,
}

impl BodyStore {
    /// Starts the background tasks. Staged bodies are packed as soon as they fill a segment or reach
    /// `max_staged_age`. Garbage is collected at the configured interval. On shutdown, running work is
    /// finished first.
    pub fn spawn_workers(&self, sharing: &WorkSharing, tasks: &TaskTracker, stop: CancellationToken) {
        self.inner.sharing.get_or_init(|| sharing.clone());
        tasks.spawn(self.clone().check_until(stop.clone()));
        tasks.spawn(in_background(self.clone().pack_until(stop.clone(), sharing.shards(Duty::Packing))));
        tasks.spawn(in_background(self.clone().collect_until(stop, sharing.shards(Duty::GarbageCollection))));
    }

    /// Repeats the bucket check until it succeeds.
    async fn check_until(self, stop: CancellationToken) {
        while !self.inner.is_checked.load(Ordering::Relaxed) {
            if stop.run_until_cancelled(tokio::time::sleep(CHECKED_EVERY)).await.is_none() {
                return;
            }
            match stop.run_until_cancelled(self.check_bucket()).await {
                Some(Ok(Some(report))) => tracing::info!(?report, "bucket check succeeded"),
                Some(Err(Error::Invalid(reason))) => {
                    tracing::error!(%reason, "bucket failed its check, bodies stay in the metadata")
                }
                Some(Err(error)) => tracing::warn!(%error, "bucket check failed, will be retried"),
                Some(Ok(None)) | None => {}
            }
        }
    }

    /// Returns the lease under which earlier releases pack and collect garbage.
    pub fn former_lease(&self) -> Lease {
        self.lease_of(keys::lease())
    }

    /// Returns this node's handle to the lease that is stored under `key` in the body store's database.
    pub fn lease_of(&self, key: Bytes) -> Lease {
        let BodyStoreConfig { node_id, single_node, .. } = self.inner.config;
        Lease::new(self.inner.db.clone(), key, node_id, single_node)
    }

    async fn pack_until(self, stop: CancellationToken, shards: Shards) {
        let mut failed: Option<PackFailure> = None;
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX).with_jitter(0.5);
        while stop.run_until_cancelled(self.wait_for_next_pack(failed)).await.is_some() {
            if shards.owned().is_empty() {
                failed = None;
                backoff.reset();
                continue;
            }
            let known_failures = self.inner.objects.failures();
            let begun = Instant::now();
            match self.pack_once().await {
                Ok(packed) => {
                    shards.caught_up(begun);
                    failed = None;
                    backoff.reset();
                    if packed.bodies > 0 {
                        tracing::debug!(?packed, "packed staged bodies");
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "packing failed, bodies stay staged");
                    failed = Some(PackFailure { pause: backoff.next_delay(), known_failures });
                }
            }
        }
    }

    /// Waits until enough bodies for a segment are staged or `max_staged_age` has passed. After a failed
    /// packing run, ignores both conditions and waits until the backoff ends or the object store recovers. If
    /// reads had failed, any answer from the object store counts as recovery. If only writes had failed, a
    /// write must succeed.
    pub(super) async fn wait_for_next_pack(&self, failed: Option<PackFailure>) {
        // The result is ignored: the caller continues after a timeout too.
        let _ = match failed {
            Some(PackFailure { pause, known_failures }) => {
                tokio::time::timeout(pause, self.inner.objects.is_back_after(known_failures)).await
            }
            None => tokio::time::timeout(self.inner.config.max_staged_age, self.segment_staged()).await,
        };
    }

    /// Waits until this node or other nodes have staged enough bodies for a segment.
    async fn segment_staged(&self) {
        let wanted = &self.inner.pack_hint.wanted;
        if self.inner.config.single_node {
            return wanted.notified().await;
        }
        loop {
            // What this node has staged may belong to the shards of others, so it is only a reason to count.
            let _ = tokio::time::timeout(LOOKED_EVERY, wanted.notified()).await;
            match self.is_enough_staged().await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::debug!(%error, "counting staged bodies failed"),
            }
        }
    }

    async fn collect_until(self, stop: CancellationToken, shards: Shards) {
        let interval = self.inner.config.collect_interval;
        while stop.run_until_cancelled(tokio::time::sleep(interval)).await.is_some() {
            if shards.owned().is_empty() {
                continue;
            }
            let begun = Instant::now();
            match self.run_gc().await.inspect(|_| shards.caught_up(begun)) {
                Ok(collected) if collected != GcTotals::default() => {
                    tracing::debug!(?collected, "garbage collected")
                }
                Ok(_) => {}
                Err(error) => tracing::warn!(%error, "garbage collection failed, will be retried"),
            }
        }
    }
}
