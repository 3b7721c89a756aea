//! A queue for each destination that cannot take its mail at once. An entry in it keeps a due time of its own, so it
//! expires on time, and a node of any release can deliver it.

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Error, QueueId, Result, boxed};

use super::claim::Claim;
use super::entry::{self, DESTINATION_ENTRIES, DestinationId};
use super::late_entries::QUEUE_CLAIMED_BATCH;
use super::store::Queue;

#[boxed]
impl Queue {
    /// Returns the first destination after `after` for which entries wait.
    pub async fn next_destination(&self, after: Option<DestinationId>) -> Result<Option<DestinationId>> {
        let options = RangeOptions { limit: Some(1), snapshot: true, ..RangeOptions::default() };
        let mut tx = self.inner.db.begin();
        let first = tx.range(DESTINATION_ENTRIES.after(after), options).collect().await?;
        Ok(DESTINATION_ENTRIES.keys(&first)?.first().map(|(destination, _, _)| *destination))
    }

    /// Claims at most `limit` of the first entries that wait for the destination, and returns whether more may wait.
    /// Like [`Queue::claim_due`], it first returns the entries of an earlier claim with an unknown outcome.
    pub async fn claim_waiting(
        &self,
        destination: DestinationId,
        limit: usize,
    ) -> Result<(Vec<Claim>, bool)> {
        // The lock keeps this node from claiming one of the entries in another way meanwhile.
        let mut horizon = self.inner.horizon.lock().await;
        if !horizon.unknown_claims.is_empty() {
            return Ok((self.claim(&mut horizon, self.now(), None).await?, true));
        }
        let limit = limit.clamp(1, QUEUE_CLAIMED_BATCH);
        let first = self.inner.db.run_idempotent(async |tx| first_waiting(tx, destination, limit).await);
        let (ids, has_more) = first.await?;
        horizon.unknown_claims = ids;
        Ok((self.claim(&mut horizon, self.now(), Some(destination)).await?, has_more))
    }
}

/// Returns the entries of the destination's first `limit` keys, and whether more keys follow. Deletes those of the
/// keys that no header confirms.
async fn first_waiting(
    tx: &mut Transaction,
    destination: DestinationId,
    limit: usize,
) -> Result<(Vec<QueueId>, bool)> {
    let options = RangeOptions { limit: Some(limit + 1), snapshot: true, ..RangeOptions::default() };
    let mut pairs = tx.range(DESTINATION_ENTRIES.of(destination).range(), options).collect().await?;
    let has_more = pairs.len() > limit;
    pairs.truncate(limit);
    let listed: Vec<QueueId> = DESTINATION_ENTRIES.keys(&pairs)?.into_iter().map(|(_, _, id)| id).collect();
    entry::read_heads_ahead(tx, &listed);
    let mut ids = Vec::new();
    for ((key, _), id) in pairs.into_iter().zip(listed) {
        match entry::head(tx, id).await {
            // An entry that is listed twice would be returned as two claims.
            Ok(head) if head.index_keys(id).contains(&key) && !ids.contains(&id) => ids.push(id),
            Ok(_) | Err(Error::NotFound(_) | Error::Corrupt(_)) => tx.clear(key),
            Err(error) => return Err(error),
        }
    }
    Ok((ids, has_more))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bytes::Bytes;

    use super::*;
    use crate::queue::tests::Fixture;
    use crate::queue::{NextAttempt, Place, Wake};

    const FAR: DestinationId = DestinationId([1; 16]);
    const OTHER: DestinationId = DestinationId([2; 16]);
    const HOUR: Duration = Duration::from_secs(3600);

    /// Adds an entry that waits for both destinations, for an hour at most.
    async fn put_waiting(fixture: &Fixture, queue: &Queue, yields: bool) -> QueueId {
        fixture.put(queue, 0, 0, Bytes::new()).await;
        let claim = queue.claim_due(queue.now(), 1).await.expect("reads").pop().expect("a due entry");
        let places = [FAR, OTHER].map(|destination| Place { destination, yields }).to_vec();
        let next = NextAttempt { due: queue.now().plus(HOUR), places };
        let mut tx = fixture.db.begin();
        queue.wait_in(&mut tx, &claim, &next, &Bytes::new()).await.expect("a valid claim");
        tx.commit().await.expect("committed");
        claim.entry.id
    }

    fn wakes(claims: &[Claim]) -> Vec<(QueueId, Option<Wake>)> {
        claims.iter().map(|claim| (claim.entry.id, claim.wake)).collect()
    }

    #[tokio::test]
    async fn entries_take_turns_and_survive_takeover() {
        let fixture = Fixture::new().await;
        let queue = fixture.queue(true).await;
        let bulk = put_waiting(&fixture, &queue, true).await;
        let personal = put_waiting(&fixture, &queue, false).await;
        assert_eq!(queue.next_destination(Some(FAR)).await.expect("reads"), Some(OTHER));
        for (id, expects_more) in [(personal, true), (bulk, false)] {
            let (claims, has_more) = queue.claim_waiting(FAR, 1).await.expect("claims");
            assert_eq!((wakes(&claims), has_more), (vec![(id, Some(Wake::Turn(FAR)))], expects_more));
        }
        assert_eq!(queue.next_destination(None).await.expect("reads"), None);
        let restarted = fixture.queue(true).await;
        let soon = restarted.now().plus(Duration::from_secs(10));
        assert_eq!(restarted.claim_due(soon, 10).await.expect("claims").len(), 2);
    }

    #[tokio::test]
    async fn waiting_entry_obeys_hold_retry_and_due_time() {
        let fixture = Fixture::new().await;
        let queue = fixture.queue(true).await;
        let retried = put_waiting(&fixture, &queue, false).await;
        queue.hold(retried).await.expect("is there");
        assert_eq!(queue.next_destination(None).await.expect("reads"), None);
        queue.release(retried).await.expect("is there");
        assert_eq!(queue.next_destination(None).await.expect("reads"), Some(FAR));
        let expiring = put_waiting(&fixture, &queue, false).await;
        queue.retry_now(retried, queue.now()).await.expect("is there");
        let claims = queue.claim_due(queue.now(), 10).await.expect("claims");
        assert_eq!(wakes(&claims), [(retried, Some(Wake::Requested))]);
        let claims = queue.claim_due(queue.now().plus(HOUR), 10).await.expect("claims");
        assert_eq!(wakes(&claims), [(expiring, None)]);
        let overtaken = put_waiting(&fixture, &queue, false).await;
        let gone = QueueId::new(queue.now());
        assert_eq!(queue.retry_all(&[gone, overtaken], queue.now()).await.expect("commits"), [overtaken]);
        let (claims, _) = queue.claim_waiting(FAR, 10).await.expect("claims");
        assert_eq!(wakes(&claims), [(overtaken, Some(Wake::Requested))]);
    }

    #[tokio::test]
    async fn key_left_by_earlier_release_gives_no_second_claim() {
        let fixture = Fixture::new().await;
        let queue = fixture.queue(true).await;
        let id = fixture.put(&queue, 0, 0, Bytes::new()).await.id;
        assert_eq!(queue.claim_due(queue.now(), 1).await.expect("claims").len(), 1);
        let mut tx = fixture.db.begin();
        tx.set(DESTINATION_ENTRIES.key(FAR, 0, id), Bytes::new());
        tx.commit().await.expect("committed");
        assert_eq!(queue.claim_waiting(FAR, 10).await.expect("reads"), (Vec::new(), false));
        assert_eq!(queue.next_destination(None).await.expect("reads"), None);
    }
}
