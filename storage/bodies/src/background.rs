//! Background workers of the body store. Each node packs staged bodies and collects garbage in its shards,
//! and retries the startup check of the bucket until the check succeeds.

use std::sync::atomic::Ordering;
use std::time::Duration;

use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shards, Work, WorkSharing, Worker};
use sterna_storage_types::{Backoff, BodyId, Error, Result, boxed};
use tokio::time::Instant;

use super::config::BodyStoreConfig;
use super::gc_state::GcTotals;
use super::objects::Failures;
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

/// Packs staged bodies.
struct Packer {
    store: BodyStore,
    /// After a failed run, the counters of failed object store requests as they were when it started. Any request
    /// that failed after the start may have caused the run to fail, so a recovery from such a failure ends the wait.
    known_failures: Option<Failures>,
    /// Whether a single server has staged enough for a segment since the last run.
    is_filled: bool,
    /// The lowest id that was staged before the last run. Its transaction may have committed after that run.
    lowest_before: Option<BodyId>,
    /// When the last run over the whole index began.
    whole_run_at: Instant,
}

impl Packer {
    fn new(store: BodyStore) -> Self {
        Self {
            store,
            known_failures: None,
            is_filled: false,
            lowest_before: None,
            whole_run_at: Instant::now(),
        }
    }

    /// Packs, and returns the time until the next run. The index begins with the tombstones of all packed bodies
    /// until they are compacted, so a single server begins at what it has staged lately. What that misses is packed
    /// by a run over the whole index, at the latest after `max_staged_age`.
    async fn pack(&mut self) -> Result<Duration> {
        let age = self.store.inner.config.max_staged_age;
        let begun = Instant::now();
        let lowest = self.store.inner.pack_hint.take_lowest();
        let before = std::mem::replace(&mut self.lowest_before, lowest);
        let is_partial = std::mem::take(&mut self.is_filled) && begun - self.whole_run_at < age / 2;
        let first = lowest.into_iter().chain(before).min().filter(|_| is_partial);
        let packed = self.store.pack_from(first).await?;
        if packed.bodies > 0 {
            tracing::debug!(?packed, "packed staged bodies");
        }
        if first.is_some() {
            return Ok(age.saturating_sub(self.whole_run_at.elapsed()));
        }
        self.whole_run_at = begun;
        Ok(age)
    }
}

#[boxed]
impl Work for Packer {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let mut outcome = Outcome::CAUGHT_UP;
        if !shards.owned().is_empty() {
            self.known_failures = Some(self.store.inner.objects.failures());
            outcome = outcome.next_in(self.pack().await?);
        }
        self.known_failures = None;
        Ok(outcome)
    }

    async fn woken(&mut self) {
        self.store.wait_for_next_pack(self.known_failures).await;
        self.is_filled = self.store.inner.config.single_node && self.known_failures.is_none();
    }
}

impl BodyStore {
    /// Returns the workers, which `sharing` must run. Staged bodies are packed as soon as they fill a segment or
    /// reach `max_staged_age`. Garbage is collected at the configured interval.
    pub fn workers(&self, sharing: &WorkSharing) -> Vec<Worker> {
        self.inner.sharing.get_or_init(|| sharing.clone());
        let BodyStoreConfig { max_staged_age, collect_interval, .. } = self.inner.config;
        let packer = Packer::new(self.clone());
        vec![
            Worker::calling("bucket_check", CHECKED_EVERY, self.clone(), |store, _| {
                Box::pin(store.check_again())
            })
            .waiting_first()
            // Meaning: the bucket does not answer or refuses writes. Mail is accepted and needs space on the
            // disk.
            // Remedy: read the reason: [outage or wrong
            // setting](docs/operate/bucket.md#when-the-bucket-is-unavailable).
            .on_failure(FailureLog::Warn("bucket check failed, will be retried")),
            Worker::new("packing", max_staged_age, Box::new(packer))
                .on_duty(Duty::Packing)
                .in_background()
                .waiting_first()
                .finishing_round()
                .with_backoff(Backoff::new(BACKOFF_MIN, BACKOFF_MAX).with_jitter(0.5))
                // Meaning: the bucket does not answer or refuses writes. Mail is accepted and needs space on
                // the disk.
                // Remedy: read the reason: [outage or wrong
                // setting](docs/operate/bucket.md#when-the-bucket-is-unavailable).
                .on_failure(FailureLog::Warn("packing failed, bodies stay staged")),
            Worker::calling("garbage_collection", collect_interval, self.clone(), |store, shards| {
                Box::pin(store.collect_garbage(shards))
            })
            .on_duty(Duty::GarbageCollection)
            .in_background()
            .waiting_first()
            .finishing_round()
            // Meaning: background work is late.
            // Remedy: nothing, unless it repeats.
            .on_failure(FailureLog::Warn("garbage collection failed, will be retried")),
        ]
    }

    /// Repeats the bucket check, unless it has succeeded.
    async fn check_again(&self) -> Result<Outcome> {
        if self.inner.is_checked.load(Ordering::Relaxed) {
            return Ok(Outcome::ENDED);
        }
        match self.check_bucket().await {
            Ok(Some(report)) => tracing::info!(?report, "bucket check succeeded"),
            Ok(None) => {}
            Err(Error::Invalid(reason)) => {
                // Meaning: the bucket belongs to another installation, or lacks a feature.
                // Remedy: correct `[bodies]`.
                tracing::error!(%reason, "bucket failed its check, bodies stay in the metadata")
            }
            Err(error) => return Err(error),
        }
        Ok(Outcome::CAUGHT_UP)
    }

    /// Waits until enough bodies for a segment are staged. After a failed packing run, waits until the object store
    /// recovers instead. If reads had failed, any answer from the object store counts as recovery. If only writes had
    /// failed, a write must succeed.
    pub(super) async fn wait_for_next_pack(&self, known_failures: Option<Failures>) {
        match known_failures {
            Some(known_failures) => self.inner.objects.is_back_after(known_failures).await,
            None => self.segment_staged().await,
        }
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

    async fn collect_garbage(&self, shards: &Shards) -> Result<Outcome> {
        if !shards.owned().is_empty() {
            let collected = self.run_gc().await?;
            if collected != GcTotals::default() {
                tracing::debug!(?collected, "garbage collected");
            }
        }
        Ok(Outcome::CAUGHT_UP)
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Timestamp;

    use super::*;
    use crate::testing::{DOMAIN, Fixture, config, noise, owner};

    #[tokio::test]
    async fn filled_segment_is_packed_without_reading_earlier_keys() {
        let max_staged_age = Duration::from_secs(3600);
        let config =
            BodyStoreConfig { segment_octets: 50_000, single_node: true, max_staged_age, ..config() };
        let fixture = Fixture::with(config).await;
        let mut packer = Packer::new(fixture.bodies.clone());
        let other = fixture.reopened().await;
        let early = other.write_dated(DOMAIN, &noise(1, 100), Timestamp::from_millis(1)).await.unwrap();
        fixture.commit(&early, owner(1)).await.unwrap();
        fixture.put(&noise(2, 60_000), owner(2)).await;
        packer.woken().await;
        assert!(packer.pack().await.unwrap() <= max_staged_age);
        assert_eq!(fixture.bodies.pack_backlog().await.unwrap().bodies, 1);
        packer.pack().await.unwrap();
        assert_eq!(fixture.bodies.pack_backlog().await.unwrap().bodies, 0);
    }
}
