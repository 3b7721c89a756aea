//! A semaphore with a bounded queue for password checks, in which sources of equal rank take turns.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The keyed hash of a network.
type Key = [u8; 16];

/// Maximum number of password checks that wait while most passwords are wrong. A long queue of guesses would only
/// delay the owners behind them. Also the number of one source's waiting checks whose hints count.
///
/// Past the limit: as with `PASSWORD_CHECKS_WAITING`.
const GUESSES_WAITING: usize = 256;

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

/// The rank of a waiting caller, its round, and the number of its arrival. A source has one caller in each round.
type Position = (Rank, u64, u64);

#[derive(Default)]
struct State {
    free: usize,
    /// The map is empty while a slot is free.
    waiting: BTreeMap<Position, (Option<Key>, oneshot::Sender<Slot>)>,
    /// The sources that have waiting callers.
    sources: HashMap<Option<Key>, Backlog>,
    /// The latest round that has been served.
    round: u64,
    arrivals: u64,
    /// One bit for each of the last checks since a slot was free. It is set if the password was wrong.
    wrong: u64,
}

#[derive(Default)]
struct Backlog {
    callers: usize,
    last_round: u64,
}

impl State {
    fn insert(&mut self, mut rank: Rank, source: Option<Key>, sender: oneshot::Sender<Slot>) -> Position {
        let backlog = self.sources.entry(source).or_default();
        if backlog.callers >= GUESSES_WAITING {
            rank.likelihood = Likelihood::Unlikely;
        }
        backlog.callers += 1;
        backlog.last_round = backlog.last_round.max(self.round) + 1;
        self.arrivals += 1;
        let position = (rank, backlog.last_round, self.arrivals);
        self.waiting.insert(position, (source, sender));
        position
    }

    fn remove(&mut self, position: Position) -> Option<oneshot::Sender<Slot>> {
        let (source, sender) = self.waiting.remove(&position)?;
        let backlog = self.sources.get_mut(&source)?;
        backlog.callers -= 1;
        if backlog.callers == 0 {
            self.sources.remove(&source);
        }
        Some(sender)
    }

    fn take_first(&mut self) -> Option<oneshot::Sender<Slot>> {
        let position = *self.waiting.first_key_value()?.0;
        self.round = self.round.max(position.1);
        self.remove(position)
    }

    fn evict_excess(&mut self, most_waiting: usize) {
        let is_attacked = self.wrong.count_ones() > u64::BITS / 2;
        let most = if is_attacked { most_waiting.min(GUESSES_WAITING) } else { most_waiting };
        while self.waiting.len() > most
            && let Some(last) = self.waiting.keys().next_back().copied()
        {
            self.remove(last);
        }
    }
}

/// Removes a caller from the queue when it stops waiting.
struct Waiting<'a>(&'a RankedSlots, Position);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.state.lock().remove(self.1);
    }
}

/// A slot in use. When it is dropped, the next waiting caller gets it.
pub(super) struct Slot(Option<Arc<RankedSlots>>);

impl RankedSlots {
    pub(super) fn new(slots: usize, most_waiting: usize) -> Arc<Self> {
        let state = State { free: slots, ..State::default() };
        Arc::new(Self { state: Mutex::new(state), most_waiting })
    }

    /// Returns the number of slots that are not in use.
    pub(super) fn free(&self) -> usize {
        self.state.lock().free
    }

    /// Returns the number of waiting callers of a source.
    pub(super) fn waiting_from(&self, source: Option<Key>) -> usize {
        self.state.lock().sources.get(&source).map_or(0, |backlog| backlog.callers)
    }

    /// Records the result of a check that had a slot.
    pub(super) fn record(&self, is_right: bool) {
        let mut state = self.state.lock();
        if state.free == 0 {
            state.wrong = (state.wrong << 1) | u64::from(!is_right);
            state.evict_excess(self.most_waiting);
        }
    }

    /// Waits for a slot. Returns `None` if the caller is evicted, which happens when it is the
    /// last entry of an overfull queue. All callers without a source count as one source.
    pub(super) async fn acquire(self: &Arc<Self>, rank: Rank, source: Option<Key>) -> Option<Slot> {
        let (sender, receiver) = oneshot::channel();
        let position = {
            let mut state = self.state.lock();
            if state.free > 0 {
                state.free -= 1;
                return Some(Slot(Some(self.clone())));
            }
            let position = state.insert(rank, source, sender);
            state.evict_excess(self.most_waiting);
            position
        };
        let _waiting = Waiting(self, position);
        receiver.await.ok()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let Some(slots) = self.0.take() else { return };
        loop {
            let mut state = slots.state.lock();
            let Some(next) = state.take_first() else {
                state.wrong = 0;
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
        let acquire =
            |failures| Box::pin(slots.acquire(Rank { likelihood: Likelihood::Unlikely, failures }, None));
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

    #[tokio::test]
    async fn sources_take_turns() {
        let slots = RankedSlots::new(1, 100);
        let served = Mutex::new(Vec::new());
        let held = slots.acquire(Rank::default(), None).await;
        let check = |source: u8| {
            let (slots, served) = (&slots, &served);
            async move {
                let _slot = slots.acquire(Rank::default(), Some([source; 16])).await.expect("a slot");
                served.lock().push(source);
            }
        };
        let mut checks = Box::pin(futures::future::join_all([1, 1, 1, 2, 2, 3].map(check)));
        assert!(poll!(&mut checks).is_pending());
        drop(held);
        checks.await;
        assert_eq!(*served.lock(), [1, 2, 3, 1, 2, 1]);
        assert!(slots.state.lock().sources.is_empty());
    }

    #[tokio::test]
    async fn queue_is_short_while_most_passwords_are_wrong() {
        let slots = RankedSlots::new(1, 1_000);
        for (is_right, kept) in [(false, GUESSES_WAITING), (true, 1_000)] {
            let held = slots.acquire(Rank::default(), None).await;
            let mut waiting: Vec<_> =
                (0..1_000).map(|_| Box::pin(slots.acquire(Rank::default(), None))).collect();
            for caller in &mut waiting {
                assert!(poll!(caller).is_pending());
            }
            assert_eq!(slots.waiting_from(None), 1_000);
            (0..u64::BITS).for_each(|_| slots.record(is_right));
            assert_eq!(slots.waiting_from(None), kept);
            drop(waiting);
            assert_eq!(slots.waiting_from(None), 0, "cancelled callers leave");
            drop(held);
        }
    }
}
