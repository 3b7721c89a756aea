//! Finds the entry that makes a node crash. The takeover of a claim counts a crash for its entry, which is
//! then a suspect. Before a worker runs a suspect, it records blame in the entry, and it clears the blame if
//! the node survives. Blame that a later claim finds therefore belongs to a run that ended in a crash.

use bytes::Bytes;
use sterna_storage_types::{Error, QueueId, Result, boxed};

use super::claim::{Claim, claimed_header};
use super::entry::{self, EntryHeader};
use super::store::Queue;

#[boxed]
impl Queue {
    /// Stores [`Claim::blame`] before an attempt that may crash this node. If the node survives the attempt, it
    /// calls [`Queue::clear_blame`]. Fails with `NotFound` if the claim is no longer valid.
    pub async fn set_blame(&self, claim: &Claim, blame: u8) -> Result<()> {
        let set = self.inner.db.run_idempotent(async |tx| {
            let before = claimed_header(tx, claim).await?;
            let head = EntryHeader { blame, blamed_by: Some(self.inner.incarnation), ..before.clone() };
            head.replace(tx, claim.entry.id, Some(&before));
            Ok(())
        });
        set.await
    }

    /// Clears the blame that this node has set. It needs no claim: if this node was only cut off, and another
    /// node has meanwhile put the entry on hold for that blame, the hold ends too.
    pub async fn clear_blame(&self, id: QueueId) -> Result<()> {
        let clear = self.inner.db.run_idempotent(async |tx| {
            let before = match entry::head(tx, id).await {
                Err(Error::NotFound(_)) => return Ok(()),
                head => head?,
            };
            if before.blamed_by == Some(self.inner.incarnation) {
                let held = before.held && !before.is_held_for_crashes;
                EntryHeader { held, ..before.without_blame() }.replace(tx, id, Some(&before));
            }
            Ok(())
        });
        clear.await
    }

    /// Ends the claim and puts the entry on hold with this payload. Returns `false`, and only ends the claim,
    /// if the blame was cleared after the entry was claimed. Fails with `NotFound` if the claim is no longer
    /// valid.
    pub async fn hold_for_crashes(&self, claim: &Claim, payload: &Bytes) -> Result<bool> {
        let hold = self.inner.db.run(async |tx| {
            let before = claimed_header(tx, claim).await?;
            let is_blamed = before.blame > 0;
            let head = EntryHeader {
                claim: None,
                held: before.held || is_blamed,
                is_held_for_crashes: is_blamed && !before.held,
                ..before.clone()
            };
            head.replace(tx, claim.entry.id, Some(&before));
            if is_blamed {
                entry::set_payload(tx, claim.entry.id, payload, false)?;
            }
            Ok(is_blamed)
        });
        hold.await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::tests::Fixture;

    async fn claim(queue: &Queue) -> Claim {
        queue.claim_due(queue.now(), 10).await.expect("claims").pop().expect("a due entry")
    }

    #[tokio::test]
    async fn only_takeover_counts_a_crash() {
        let fixture = Fixture::new().await;
        let queue = fixture.queue(true).await;
        fixture.put(&queue, 0, 0, Bytes::new()).await;
        assert_eq!(claim(&queue).await.crashes, 0);
        let queue = fixture.queue(true).await;
        let suspect = claim(&queue).await;
        assert_eq!((suspect.crashes, suspect.blame), (1, 0));
        queue.set_blame(&suspect, 2).await.expect("set");
        queue.release_claims().await.expect("released");
        let queue = fixture.queue(true).await;
        let suspect = claim(&queue).await;
        assert_eq!((suspect.crashes, suspect.blame), (1, 0), "a shutdown is no crash");
        queue.reschedule(&suspect, suspect.entry.due, &Bytes::new()).await.expect("ended");
        assert_eq!(claim(&queue).await.crashes, 0, "a complete attempt ends the suspicion");
    }

    #[tokio::test]
    async fn surviving_node_ends_hold_for_crashes() {
        let fixture = Fixture::new().await;
        let cut_off = fixture.queue(true).await;
        let id = fixture.put(&cut_off, 0, 0, Bytes::new()).await.id;
        cut_off.set_blame(&claim(&cut_off).await, 2).await.expect("set");
        let other = fixture.queue(true).await;
        let blamed = claim(&other).await;
        assert_eq!(blamed.blame, 2);
        assert!(other.hold_for_crashes(&blamed, &Bytes::new()).await.expect("held"));
        other.clear_blame(id).await.expect("no effect");
        assert!(other.entry(id).await.expect("is there").entry.held);
        cut_off.clear_blame(id).await.expect("cleared");
        assert_eq!(claim(&other).await.blame, 0);
    }
}
