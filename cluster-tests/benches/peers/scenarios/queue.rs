//! Time to claim the next due entry from a queue of a million messages, measured directly on the storage API.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine};
use sterna_storage_mail::queue::{Entry, Queue, QueueConfig};
use sterna_storage_types::{BodyId, QueueId, Secret, Timestamp};

use super::BenchContext;
use crate::results::percentile;

/// Entries that one transaction adds.
const BATCH: usize = 500;
/// Octets of an entry's envelope.
const PAYLOAD: usize = 400;
/// Maximum number of entries that the measurement claims.
const TAKEN: usize = 5_000;
/// One in this many entries is due. The other entries wait for their next attempt.
const DUE_SHARE: usize = 10;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let folder = tempfile::tempdir_in(&context.options.folder)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(async {
        let config = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        let database = Database::new(LocalEngine::open(config).await?);
        let objects = BodyStore::local_folder(folder.path().join("bodies")).await?;
        let key = Secret::new([1; 32]);
        let bodies = BodyStore::open(database.clone(), objects, key, BodyStoreConfig::default()).await?;
        let config = QueueConfig { single_node: true, ..QueueConfig::default() };
        let queue = Queue::open(database.clone(), bodies, config).await?;
        let total = context.options.sizes.queued;
        fill(&database, &queue, total).await?;
        let taken = TAKEN.min(total / DUE_SHARE);
        let mut waits = Vec::with_capacity(taken);
        let meter = context.meter();
        for _ in 0..taken {
            let began = Instant::now();
            let claims = queue.claim_due(queue.now(), 1).await?;
            waits.push(began.elapsed().as_secs_f64() * 1_000.0);
            let [claim] = claims.as_slice() else { bail!("{} entries were taken, not one", claims.len()) };
            // Remove the entry, as the worker does after a delivery.
            queue.remove(claim).await?;
        }
        let load = meter.read();
        for (key, part) in [("queue-p50", 0.5), ("queue-p99", 0.99)] {
            context.record(key, percentile(&mut waits, part).context("no entry was taken")?, load);
        }
        let left = queue.counts().await?.entries;
        if left != (total - taken) as u64 {
            bail!("{left} of {total} entries are left after {taken} were taken");
        }
        database.close().await;
        Ok(())
    })
}

async fn fill(database: &Database, queue: &Queue, total: usize) -> Result<()> {
    let now = queue.now();
    let payload = Bytes::from(vec![b'x'; PAYLOAD]);
    for first in (0..total).step_by(BATCH) {
        let entries = (first..(first + BATCH).min(total)).map(|number| {
            // Each entry gets its own millisecond, because ids created in the same millisecond could collide.
            let accepted = Timestamp::from_millis(now.as_millis() - (total - number) as i64);
            let entry = Entry::new(QueueId::new(accepted), now, BodyId::random(), 4096, payload.clone());
            let later = Duration::from_secs(3600 + (number % 10_000) as u64);
            Entry { due: if number % DUE_SHARE == 0 { now } else { now.plus(later) }, ..entry }
        });
        let entries: Vec<Entry> = entries.collect();
        database.run(async |tx| entries.iter().try_for_each(|entry| queue.put(tx, entry))).await?;
    }
    Ok(())
}
