//! Counters that all nodes share, for example for rate limits. Each addition expires after one to two hours.
//!
//! Nodes count in memory and add their sums here from time to time, so that no request waits for a commit.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::shards::{ShardKey, ShardSet};
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::{Database, Transaction, tables};
use sterna_storage_types::{OperationId, Result, Timestamp, boxed};

tables! {
    /// What was added to a counter in one window.
    pub(crate) SHARED_COUNTERS: Counter {
        key: [b"r", window: u32, id: OperationId],
        database: Mail, stripe: Offset(5), owner: Installation,
        merge: Dropped("they expire within two hours"),
        ..presets::INTERNAL
    }
}

/// Length of a window. A total covers the current and the previous window.
const WINDOW_MS: i64 = 60 * 60 * 1000;

/// Handle of the shared counters, which are identified by key. Cheap to clone.
#[derive(Clone)]
pub struct SharedCounters {
    database: Database,
}

#[boxed]
impl SharedCounters {
    /// Creates a handle on the counters in this database.
    pub fn new(database: Database) -> Self {
        Self { database }
    }

    /// Adds to counters, and returns their totals over the last one to two hours, in the order of `changes`.
    /// If the call fails because the outcome of the commit is unknown, the additions may have been applied,
    /// so the caller should not repeat them.
    pub async fn add(&self, changes: &[(OperationId, i64)]) -> Result<Vec<i64>> {
        let add = async |tx: &mut Transaction| {
            let now = window(tx.now().await?);
            tx.read_ahead(|| changes.iter().flat_map(|(id, _)| keys(now, *id)));
            let mut totals = Vec::with_capacity(changes.len());
            for (id, change) in changes {
                SHARED_COUNTERS.at(now, *id).add(tx, *change);
                totals.push(read_total(tx, now, *id).await?);
            }
            Ok(totals)
        };
        self.database.run(add).await
    }

    /// Returns a counter's total over the last one to two hours.
    pub async fn total(&self, id: OperationId) -> Result<i64> {
        let mut tx = self.database.begin();
        let now = window(tx.now().await?);
        tx.read_ahead(|| keys(now, id));
        read_total(&mut tx, now, id).await
    }

    /// Sets a counter to zero.
    pub async fn reset(&self, id: OperationId) -> Result<()> {
        let reset = async |tx: &mut Transaction| {
            let now = window(tx.now().await?);
            SHARED_COUNTERS.at(now, id).clear(tx);
            SHARED_COUNTERS.at(now.saturating_sub(1), id).clear(tx);
            Ok(())
        };
        self.database.run_idempotent(reset).await
    }

    /// Deletes expired counters.
    pub async fn delete_expired(&self, shards: ShardSet) -> Result<()> {
        let oldest = window(self.database.now().await?).saturating_sub(1);
        let expired = SHARED_COUNTERS.prefix().before(oldest);
        self.database.clear_own(expired, shards, |key, _| ShardKey::octet(key, 5)).await
    }
}

fn window(now: Timestamp) -> u32 {
    u32::try_from(now.as_millis() / WINDOW_MS).unwrap_or(0)
}

/// Returns the keys that [`read_total`] reads.
fn keys(now: u32, id: OperationId) -> [Bytes; 2] {
    [now, now.saturating_sub(1)].map(|window| SHARED_COUNTERS.key(window, id))
}

/// Returns the sum of the window `now` and the one before it.
async fn read_total(tx: &mut Transaction, now: u32, id: OperationId) -> Result<i64> {
    let mut total = 0;
    for window in [now, now.saturating_sub(1)] {
        total += SHARED_COUNTERS.at(window, id).get_snapshot(tx).await?.unwrap_or_default().0.cast_signed();
    }
    Ok(total)
}

/// Longest time for which an addition stays part of a total.
pub const COUNTER_LIFE: Duration = Duration::from_millis(2 * WINDOW_MS.cast_unsigned());

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::distant::DistantEngine;
    use sterna_storage_kv::{MemoryEngine, RangeOptions};

    use super::*;

    #[tokio::test]
    async fn many_counters_take_one_read_and_one_commit() {
        let engine = DistantEngine::new();
        let counters = SharedCounters::new(Database::new(engine.clone()));
        let changes: Vec<_> = (0..50).map(|number| (OperationId([number; 16]), 1)).collect();
        counters.add(&changes).await.expect("added");
        engine.take_round_trips();
        assert_eq!(counters.add(&changes).await.expect("added"), [2; 50]);
        assert_eq!(engine.take_round_trips(), 4);
    }

    #[tokio::test]
    async fn counters_of_all_nodes_expire_together() {
        let database = Database::new(MemoryEngine::new());
        let one = SharedCounters::new(database.clone());
        let other = SharedCounters::new(database.clone());
        let a = OperationId([1; 16]);
        let b = OperationId([2; 16]);
        assert_eq!(one.add(&[(a, 5), (b, 1)]).await.expect("added"), [5, 1]);
        assert_eq!(other.add(&[(a, 2), (b, -3)]).await.expect("added"), [7, -2]);
        database.advance_clock(Duration::from_millis(WINDOW_MS.cast_unsigned())).await.expect("set");
        assert_eq!(one.add(&[(a, 1)]).await.expect("added"), [8]);
        assert_eq!(other.total(a).await.expect("read"), 8);
        database.advance_clock(COUNTER_LIFE).await.expect("set");
        assert_eq!(one.add(&[(a, 1)]).await.expect("added"), [1]);
        one.delete_expired(ShardSet::ALL).await.expect("deleted");
        let all = SHARED_COUNTERS.all();
        let left = database.begin().range(all, RangeOptions::default()).collect().await.expect("reads");
        assert_eq!(left.len(), 1);
    }
}
