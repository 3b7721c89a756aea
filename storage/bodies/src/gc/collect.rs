//! Runs all steps of garbage collection, and implements the step that deletes bodies without references. In
//! each step, the transaction that decides to delete an object also checks that nothing needs the object
//! (invariant I5, docs/develop/architecture.md).

use bytes::Bytes;
use sterna_storage_kv::shards::{Duty, Shard, ShardKey};
use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction};
use sterna_storage_types::{BodyId, Error, Result, boxed};
use tokio::time::Instant;

use super::deletion::DeletionPass;
use super::unreferenced::schedule_deletion;
use crate::gc_state::GcTotals;
use crate::packing::pack::{BODIES_BATCH_TIME, clear_location};
use crate::records::body::BodyLocation;
use crate::records::object_name::ObjectName;
use crate::records::tables::{BODIES, GC_CANDIDATES, GC_CANDIDATES_BY_SHARD, REFERENCES};
use crate::replaced::forget_moves_before;
use crate::store::BodyStore;

#[boxed]
impl BodyStore {
    /// Collects the garbage of this node's shards once. Concurrent calls run one after another.
    pub async fn run_gc(&self) -> Result<GcTotals> {
        let mut memory = self.inner.collecting.lock().await;
        let mut collected = GcTotals::default();
        let unreferenced = self.collect_candidates(&mut collected).await;
        let rewritten = self.collect_segments(&mut memory, &mut collected).await;
        let swept = self.sweep(&mut memory, &mut collected).await;
        // Objects are deleted even if the earlier steps failed, because a full disk or object store accepts
        // no writes until something is deleted. For the same reason, the store clock is read from memory:
        // syncing it with the stored time may need a write. The time in memory may lag behind the stored
        // time, but is never ahead of it, so no object is deleted too early.
        let now = self.inner.db.clock().await?.now();
        let mut pass = DeletionPass::new(now, &mut collected);
        let settled = self.settle_objects(&mut memory, &mut pass).await;
        self.delete_unreferenced(&mut pass).await?;
        // Deletions are frequent enough for this, and an idle store reads nothing for it.
        if collected.objects > 0 {
            forget_moves_before(&self.inner.db, now.minus(self.inner.config.deletion_delay)).await?;
        }
        settled.and(unreferenced).and(rewritten).and(swept).map(|()| collected)
    }

    /// Goes through the bodies that are candidates for deletion, and deletes each one that has
    /// no reference left.
    async fn collect_candidates(&self, collected: &mut GcTotals) -> Result<()> {
        let mut left = KeyRange::new(GC_CANDIDATES_BY_SHARD.all().begin, GC_CANDIDATES.all().end);
        while !left.is_empty() {
            let page = self.collected_page(&mut left, locate_candidate).await?;
            let mut candidates =
                page.into_iter().map(|(key, _)| parse_candidate(key)).collect::<Result<Vec<_>>>()?;
            while !candidates.is_empty() {
                let run = self.inner.db.run(async |tx| {
                    let begun = Instant::now();
                    tx.read_ahead(|| candidates.iter().map(|(id, _)| *id).flat_map(first_reads));
                    let mut removed = 0;
                    let mut count = 0;
                    for (id, key) in candidates.iter().take_while(|_| begun.elapsed() < BODIES_BATCH_TIME) {
                        count += 1;
                        match remove_unreferenced(tx, *id, key).await {
                            Err(error @ Error::Corrupt(_)) => {
                                // Meaning: stored data is damaged.
                                // Remedy: run `sterna bodies verify --read`, check the disk,
                                // [restore](docs/operate/backup.md) what is lost.
                                tracing::error!(body = %id, %error, "damaged body skipped by garbage collection");
                            }
                            gone => removed += u64::from(gone?),
                        }
                    }
                    Ok((removed, count))
                });
                let (removed, count) = run.await?;
                collected.bodies += removed;
                Duty::GarbageCollection.count_done(removed);
                candidates.drain(..count);
            }
        }
        Ok(())
    }
}

fn locate_candidate(key: &[u8], _: &[u8]) -> ShardKey {
    match key.starts_with(GC_CANDIDATES_BY_SHARD.schema().prefix) {
        true => ShardKey::octet(key, 2),
        false => ShardKey::Scattered(Shard::of_id(key)),
    }
}

/// Returns the body of a candidate in either list, and the key.
fn parse_candidate(key: Bytes) -> Result<(BodyId, Bytes)> {
    let id = GC_CANDIDATES.parse(&key).or_else(|_| GC_CANDIDATES_BY_SHARD.parse(&key).map(|(_, id)| id))?;
    Ok((id, key))
}

/// Returns what [`remove_unreferenced`] reads first.
fn first_reads(id: BodyId) -> [Read; 2] {
    [Read::first(REFERENCES.of(id).range(), 1), BODIES.key(id).into()]
}

/// Deletes the body if it has no reference, and returns whether it was deleted. In both cases the body stops
/// being a candidate for deletion. If its record is damaged, fails with `Corrupt`, and the body remains a
/// candidate. If a deleted body has an object of its own, that object is kept for the deletion delay.
async fn remove_unreferenced(tx: &mut Transaction, id: BodyId, candidate: &Bytes) -> Result<bool> {
    // This read adds a conflict range, so the transaction is retried if a reference is added or dropped
    // meanwhile.
    let one = RangeOptions { limit: Some(1), ..RangeOptions::default() };
    let is_held = tx.range(REFERENCES.of(id).range(), one).next().await?.is_some();
    let record = if is_held { None } else { BODIES.at(id).get(tx).await? };
    tx.clear(candidate.clone());
    let Some(record) = record else { return Ok(false) };
    clear_location(tx, id, &record);
    if record.place == BodyLocation::Object {
        schedule_deletion(tx, ObjectName::Body(id)).await?;
    }
    BODIES.at(id).clear(tx);
    Ok(true)
}
