//! A semaphore with a bounded priority queue, for the password checks of unknown clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Position of a password check in the queue. The check with the lowest rank is served first and evicted
/// last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    pub(super) likelihood: Likelihood,
    /// Number of recent unsuccessful attempts from the source, not counting this attempt.
    pub(super) failures: usize,
}

/// What the node knows about a password before it computes the hash.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Likelihood {
    /// The password matches the hint in this node's memory. That hint is 16 bits of a hash of the last
    /// correct password, so one wrong password in 65,536 matches by chance.
    #[default]
    Likely,
    /// The password matches the account's stored hint. One wrong password in 16 matches by chance.
    Possible,
    /// Nothing suggests that the password is right.
    Unlikely,
}

/// A fixed number of slots, and the callers that wait for one.
pub(super) struct RankedSlots {
    state: Mutex<State>,
    most_waiting: usize,
}

struct State {
    free: usize,
    /// The waiting callers, ordered by rank and then by arrival. The map is empty while a slot is free.
    waiting: BTreeMap<(Rank, u64), oneshot::Sender<Slot>>,
    arrivals: u64,
}

/// A slot in use. When it is dropped, the next waiting caller gets it.
pub(super) struct Slot(Option<Arc<RankedSlots>>);

impl RankedSlots {
    pub(super) fn new(slots: usize, most_waiting: usize) -> Arc<Self> {
        let state = State { free: slots, waiting: BTreeMap::new(), arrivals: 0 };
        Arc::new(Self { state: Mutex::new(state), most_waiting })
    }

    /// Returns the number of slots that are not in use.
    pub(super) fn free(&self) -> usize {
        self.state.lock().free
    }

    /// Waits for a slot. Returns `None` if the caller is evicted, which happens when it is the last entry of
    /// an overfull queue.
    pub(super) async fn acquire(self: &Arc<Self>, rank: Rank) -> Option<Slot> {
        let (sender, receiver) = oneshot::channel();
        {
            let mut state = self.state.lock();
            if state.free > 0 {
                state.free -= 1;
                return Some(Slot(Some(self.clone())));
            }
            state.arrivals += 1;
            let place = (rank, state.arrivals);
            state.waiting.insert(place, sender);
            if state.waiting.len() > self.most_waiting {
                state.waiting.pop_last();
            }
        }
        receiver.await.ok()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let Some(slots) = self.0.take() else { return };
        loop {
            let mut state = slots.state.lock();
            let Some((_, next)) = state.waiting.pop_first() else {
                state.free += 1;
                return;
            };
            drop(state);
            match next.send(Self(Some(slots.clone()))) {
                Ok(()) => return,
                // The waiting caller was cancelled. Disarm the returned slot, so that this loop finds the
                // next caller and `drop` does not recurse.
                Err(mut unused) => unused.0 = None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Poll;

    use futures::poll;

    use super::*;

    #[tokio::test]
    async fn full_queue_evicts_highest_rank() {
        let slots = RankedSlots::new(1, 3);
        let acquire = |failures| Box::pin(slots.acquire(Rank { likelihood: Likelihood::Unlikely, failures }));
        let held = acquire(9).await.expect("free");
        let [mut evicted, mut second, mut cancelled, mut first] = [2, 1, 0, 0].map(acquire);
        for waiting in [&mut evicted, &mut second, &mut cancelled, &mut first] {
            assert!(poll!(waiting).is_pending());
        }
        assert!(evicted.await.is_none());
        assert!(acquire(1).await.is_none(), "the earlier caller of equal rank keeps its place");
        drop((cancelled, held));
        assert!(poll!(&mut second).is_pending());
        assert!(matches!(poll!(&mut first), Poll::Ready(Some(_))));
        assert!(second.await.is_some());
        assert_eq!(slots.free(), 1);
    }
}
