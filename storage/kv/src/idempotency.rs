//! Stores results of operations under their ids, so that a retry returns the first result. An index by expiry
//! time lets a worker read only the results that have expired.

use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{Error, OperationId, Result, Timestamp, boxed};

use super::range::{KeyRange, Page, PageOptions};
use super::record::Record;
use super::transaction::Transaction;
use crate::engine::RANGE_CHUNK_PAIRS;
use crate::retry::COMMIT_UNKNOWN_TIMEOUT;
use crate::table::{Row, presets};
use crate::tables;

/// How long a commit's result is kept if only the caller knows its operation id. This time covers the
/// caller's retries, plus a margin of 23 hours. The margin is for a machine that has just resumed from
/// suspension. Its reading of the store clock lags by the length of the suspension, so the results that it
/// stores expire that much earlier. Each STORE, EXPUNGE, COPY or change of mailboxes stores a result of about
/// 45 octets, so a million commands per day take 45 MB.
pub const COMMIT_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
const _: () = assert!(COMMIT_RETENTION.as_secs() > 23 * 60 * 60 + 2 * COMMIT_UNKNOWN_TIMEOUT.as_secs());

const SHARDS: u8 = 16;
const SLOT_MILLIS: i64 = 10 * 60 * 1000;

tables! {
    /// The result of an operation.
    pub OPERATION_RESULTS: StoredResult {
        key: [b"I", operation: OperationId],
        database: Each, stripe: Part("operation"), owner: Installation,
        merge: By("merge_queue"),
        ..presets::INTERNAL
    }
    /// The results by the ten-minute `slot` of the store clock in which they expire. The shards keep concurrent commits
    /// from all writing to the same key range.
    pub(crate) RESULT_EXPIRIES: () {
        key: [b"i", shard: u8, slot: u32, operation: OperationId],
        database: Each, stripe: Part("operation"), owner: Installation,
        ..presets::follows("OPERATION_RESULTS")
    }
}

/// The encoded result of an operation.
#[derive(Serialize, Deserialize)]
pub struct StoredResult {
    result: Vec<u8>,
}

impl Record for StoredResult {
    const VERSION: u8 = 1;
}

/// Returns the result that an earlier transaction stored under the id. This is meant for transactions that
/// perform several operations. For a single operation, use [`super::Database::run_once`].
pub async fn load_result<T: DeserializeOwned>(
    tx: &mut Transaction,
    operation: OperationId,
) -> Result<Option<T>> {
    let Some(stored) = OPERATION_RESULTS.at(operation).get(tx).await? else { return Ok(None) };
    let result = postcard::from_bytes(&stored.result);
    result.map(Some).map_err(|error| Error::Corrupt(format!("result of an operation: {error}").into()))
}

/// Returns whether a result is stored under the id.
#[boxed]
pub async fn is_done(tx: &mut Transaction, operation: OperationId) -> Result<bool> {
    Ok(tx.get_snapshot(&key(operation)).await?.is_some())
}

/// Stores the result of an operation. It expires at `until`, on the store clock. The caller must first call
/// [`load_result`] in the same transaction.
pub fn store_result<T: Serialize>(
    tx: &mut Transaction,
    operation: OperationId,
    until: Timestamp,
    value: &T,
) -> Result<()> {
    let result = postcard::to_stdvec(value)
        .map_err(|error| Error::Invalid(format!("result of an operation: {error}").into()))?;
    OPERATION_RESULTS.at(operation).set(tx, &StoredResult { result });
    expiry(operation, until).set(tx, &());
    Ok(())
}

/// Stores a marker, which records only that the operation is done. The marker expires at `until`. If a marker
/// already exists, its expiry is moved to `until`. [`load_result`] reads a marker as `()`.
///
/// The marker's value is its expiry time, which is needed to find its entry in the expiry index. A result
/// that [`store_result`] stored as `()` does not contain that time, so this function leaves its expiry
/// unchanged.
#[boxed]
pub async fn renew_marker(tx: &mut Transaction, operation: OperationId, until: Timestamp) -> Result<()> {
    if let Some(stored) = OPERATION_RESULTS.at(operation).get(tx).await? {
        let Ok(earlier) = postcard::from_bytes::<Timestamp>(&stored.result) else { return Ok(()) };
        expiry(operation, earlier).clear(tx);
    }
    store_result(tx, operation, until, &until)
}

/// Returns the ranges of the expiry index that have expired.
pub(super) fn expired_ranges(now: Timestamp) -> impl Iterator<Item = KeyRange> {
    (0..SHARDS).map(move |shard| RESULT_EXPIRIES.of(shard).before(slot(now)))
}

/// Deletes one batch of expired results, and returns their page of the index.
pub(super) async fn delete_expired_batch(tx: &mut Transaction, due: &KeyRange) -> Result<Page> {
    let page = tx.page(due, PageOptions::pairs(RANGE_CHUNK_PAIRS)).await?;
    for (entry, _) in &page.pairs {
        let (_, _, operation) = RESULT_EXPIRIES.parse(entry)?;
        tx.clear(key(operation));
        tx.clear(entry.clone());
    }
    Ok(page)
}

/// Returns the key of an operation's result.
pub fn key(operation: OperationId) -> Bytes {
    OPERATION_RESULTS.key(operation)
}

pub(super) fn expiry(operation: OperationId, until: Timestamp) -> Row<()> {
    RESULT_EXPIRIES.at(operation.0[0] % SHARDS, slot(until), operation)
}

fn slot(time: Timestamp) -> u32 {
    u32::try_from(time.as_millis() / SLOT_MILLIS).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::database::OPERATION_RETENTION;
    use crate::{Database, MemoryEngine, RangeOptions};

    async fn now(database: &Database) -> Timestamp {
        database.now().await.expect("reads")
    }

    #[tokio::test]
    async fn operation_applies_once_until_trimmed() {
        let database = Database::new(MemoryEngine::new());
        let operation = OperationId::derived(&[b"delivery"]);
        let append = async || {
            let append = async |tx: &mut Transaction| {
                tx.add("count", 1);
                let count = tx.get(b"count").await?.expect("just added");
                Ok(count[0])
            };
            database.run_once(operation, append).await.expect("commits")
        };
        assert_eq!((append().await, append().await), (1, 1));
        assert_eq!(database.delete_expired_results(now(&database).await).await.expect("trims"), 0);
        let later = now(&database).await.plus(OPERATION_RETENTION * 2);
        assert_eq!(database.delete_expired_results(later).await.expect("trims"), 1);
        assert_eq!(append().await, 2);
    }

    #[tokio::test]
    async fn clock_hours_ahead_keeps_needed_operation_results() {
        let database = Database::new(MemoryEngine::new());
        for kept in [COMMIT_RETENTION, OPERATION_RETENTION] {
            let done = database.run_once_with_retention(OperationId::random(), kept, async |_| Ok(()));
            done.await.expect("commits");
        }
        let begun = now(&database).await;
        let ahead = |hours: u64| begun.plus(Duration::from_secs(hours * 60 * 60));
        assert_eq!(database.delete_expired_results(ahead(23)).await.expect("trims"), 0);
        assert_eq!(database.delete_expired_results(ahead(25)).await.expect("trims"), 2);
    }

    /// Each result is deleted only once its own retention time has passed, and no index entry remains.
    #[tokio::test]
    async fn trimming_removes_exactly_expired_operations() {
        let database = Database::new(MemoryEngine::new());
        let begun = now(&database).await;
        let hour = Duration::from_secs(3600);
        for hours in 1..=3 {
            for _ in 0..RANGE_CHUNK_PAIRS {
                let kept =
                    database.run_once_with_retention(OperationId::random(), hour * hours, async |_| Ok(()));
                kept.await.expect("commits");
            }
        }
        let mut removed = Vec::new();
        for minutes in [0, 59, 75, 119, 135, 200] {
            let now = begun.plus(Duration::from_secs(60 * minutes));
            removed.push(database.delete_expired_results(now).await.expect("trims"));
        }
        let each = RANGE_CHUNK_PAIRS;
        assert_eq!(removed, [0, 0, each, 0, each, each]);
        let left = async |tx: &mut Transaction| {
            tx.range(KeyRange::new("A", "j"), RangeOptions::default()).collect().await
        };
        assert!(database.run(left).await.expect("reads").is_empty());
    }
}
