//! Checks of the local replica, if the engine has one.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::engine::{Chunk, ChunkLimit, LocalReplica};
use crate::{Database, KeyRange, Transaction};

/// Number of changes written while the replica is read.
const CHANGES: u64 = 60;
/// Time within which the last change must reach the replica.
const PATIENCE: Duration = Duration::from_secs(60);
/// Each change writes its number to all of these keys.
const KEYS: [&str; 3] = ["a", "b", "c"];

/// Checks that the replica shows only states that the database actually had, never goes back in time, and
/// eventually shows the last change.
pub(super) async fn are_states_that_were(database: Database) {
    let Some(copy) = database.local_replica() else { return };
    let begun = Arc::new(AtomicU64::new(0));
    let writing = tokio::spawn(write_all(database, begun.clone()));
    let mut last = 0;
    let started = Instant::now();
    while last < CHANGES {
        assert!(started.elapsed() < PATIENCE, "the replica is stuck at change {last}");
        let together = of_one_moment(&all(copy.as_ref(), KEYS.len(), false).await);
        let then = number(copy.get(b"c").await.expect("reads").as_ref());
        let newest = begun.load(Ordering::SeqCst);
        assert!(
            last <= together && together <= then && then <= newest,
            "changes out of order: previous read {last}, range read {together}, next read {then}, last begun \
             {newest}"
        );
        last = then;
        tokio::task::yield_now().await;
    }
    writing.await.expect("joins");
    for (reverse, first) in [(false, "a"), (true, "c")] {
        let part = all(copy.as_ref(), 1, reverse).await;
        assert_eq!((part.pairs[0].0.as_ref(), part.pairs.len(), part.more), (first.as_bytes(), 1, true));
    }
    assert_eq!(copy.get(b"absent").await.expect("reads"), None);
}

async fn write_all(database: Database, begun: Arc<AtomicU64>) {
    for change in 1..=CHANGES {
        begun.store(change, Ordering::SeqCst);
        let write = async |tx: &mut Transaction| {
            KEYS.iter().for_each(|key| tx.set(*key, change.to_be_bytes().to_vec()));
            Ok(())
        };
        database.run(write).await.expect("commits");
    }
}

async fn all(copy: &dyn LocalReplica, pairs: usize, reverse: bool) -> Chunk {
    let limit = ChunkLimit { pairs, octets: usize::MAX, reverse };
    copy.range(KeyRange::new("a", "d"), limit).await.expect("reads")
}

/// Returns the number of the change that produced this state. Asserts that the change was applied completely.
fn of_one_moment(chunk: &Chunk) -> u64 {
    assert!(chunk.pairs.is_empty() || chunk.pairs.len() == KEYS.len(), "incomplete state: {chunk:?}");
    let numbers: Vec<u64> = chunk.pairs.iter().map(|(_, value)| number(Some(value))).collect();
    assert!(numbers.iter().all(|number| *number == numbers[0]), "mixture of states: {numbers:?}");
    numbers.first().copied().unwrap_or(0)
}

fn number(value: Option<&Bytes>) -> u64 {
    value.map_or(0, |value| u64::from_be_bytes(value[..].try_into().expect("eight octets")))
}
