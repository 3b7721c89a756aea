//! Input queue of the commit thread, which is a task in a Raft group. It holds transactions and events, such as
//! the outcome of an earlier log entry. The total size of the queued transactions is limited.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use sterna_storage_types::{Error, Result};
use tokio::sync::{Notify, oneshot};

use crate::engine::{CommitRequest, Committed, Mutation};
use crate::range::KeyRange;

/// Maximum transactions in one write batch, so that the first does not wait long for the last.
const WRITE_BATCH_TRANSACTIONS: usize = 128;
/// Size at which a write batch is closed, in octets.
pub const WRITE_BATCH_OCTETS: usize = 1024 * 1024;
/// Maximum size of the commits that wait for the resolver. Beyond it commits fail with `Overloaded`.
///
/// Past the limit: `452 4.3.1`, `NO [UNAVAILABLE]`.
const COMMIT_QUEUE_OCTETS: usize = 32 * 1024 * 1024;
/// How often a write stall is checked, because it may end without a notification.
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Queued transactions and events of type `E`. Events are handled before transactions.
pub struct CommitQueue<E> {
    state: Mutex<CommitQueueState<E>>,
    filled: Condvar,
    filled_async: Notify,
}

struct CommitQueueState<E> {
    commits: VecDeque<PendingCommit>,
    octets: usize,
    events: VecDeque<E>,
    // The last error of a flush, and the last error of a compaction. If writes are stalled waiting for a task
    // that has failed, commits fail with that task's error.
    trouble: [Option<Error>; 2],
    is_closing: bool,
}

/// A maintenance task. If it falls behind, the tree cannot accept more writes.
#[derive(Debug, Clone, Copy)]
pub enum Maintenance {
    /// Writes sealed memtables to tables.
    Flush,
    /// Merges tables.
    Compaction,
}

/// A transaction that waits for its commit.
pub struct PendingCommit {
    pub(crate) commit: CommitRequest,
    /// Whether all its values are stored inline in the tree. Otherwise long values stay in the log, and the
    /// tree holds only pointers to them.
    pub(crate) inline: bool,
    pub(crate) octets: usize,
    pub(crate) done: oneshot::Sender<Result<Committed, CommitError>>,
}

/// Why a transaction was not committed.
#[derive(Debug, Clone)]
pub enum CommitError {
    /// Error for the caller.
    Error(Error),
    /// This node is not the leader, or has stopped being the leader. Nothing was changed, so the transaction
    /// can be retried on the current leader.
    NotLeader,
}

impl From<Error> for CommitError {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

/// Next action of the commit thread.
pub enum NextAction<E> {
    /// Handles an event of the engine.
    Event(E),
    /// Checks these commits for conflicts, and writes those that pass.
    Resolve(Vec<PendingCommit>),
    /// Fails these commits with the error.
    Refuse(Vec<PendingCommit>, CommitError),
    /// Ends the thread.
    End,
}

/// Whether the commit thread can resolve transactions.
pub enum ResolverState {
    /// A new entry may be created.
    Ready,
    /// Too many entries are in flight.
    Busy,
    /// All queued transactions fail with this error.
    Refusing(CommitError),
}

impl<E> Default for CommitQueue<E> {
    fn default() -> Self {
        let commits = VecDeque::new();
        let events = VecDeque::new();
        let waiting =
            CommitQueueState { commits, octets: 0, events, trouble: [None, None], is_closing: false };
        Self { state: Mutex::new(waiting), filled: Condvar::new(), filled_async: Notify::new() }
    }
}

impl PendingCommit {
    /// Creates a queue item for a commit, and the receiver of its outcome.
    pub fn new(commit: CommitRequest) -> (Self, oneshot::Receiver<Result<Committed, CommitError>>) {
        let (done, outcome) = oneshot::channel();
        let octets = octets_of(&commit);
        (Self { commit, inline: false, octets, done }, outcome)
    }

    /// Returns the size of the transaction.
    pub fn octets(&self) -> usize {
        self.octets
    }

    /// Sends the outcome to the caller, which may have stopped waiting.
    pub fn respond(self, outcome: Result<Committed, CommitError>) {
        let _ = self.done.send(outcome);
    }
}

impl<E> CommitQueue<E> {
    /// Queues a transaction. Fails with `Overloaded` if the queue is full.
    pub fn push(&self, pending: PendingCommit) -> Result<()> {
        let mut waiting = self.state.lock();
        if waiting.is_closing {
            return Err(Error::Closed);
        }
        if waiting.octets > 0 && waiting.octets + pending.octets > COMMIT_QUEUE_OCTETS {
            return Err(Error::Overloaded("the commit queue is full".into()));
        }
        waiting.octets += pending.octets;
        waiting.commits.push_back(pending);
        self.notify();
        Ok(())
    }

    /// Sends an event to the commit thread.
    pub fn send_event(&self, event: E) {
        self.state.lock().events.push_back(event);
        self.notify();
    }

    /// Records the outcome of a flush or compaction. `None` means success.
    pub(crate) fn set_maintenance_error(&self, with: Maintenance, trouble: Option<Error>) {
        self.state.lock().trouble[with as usize] = trouble;
        self.notify();
    }

    /// Returns the error of the last flush or compaction, if it failed.
    pub fn trouble(&self, with: Maintenance) -> Option<Error> {
        self.state.lock().trouble[with as usize].clone()
    }

    /// Makes the commit thread exit once it has processed the queue.
    pub fn close(&self) {
        self.state.lock().is_closing = true;
        self.notify();
    }

    /// Waits for the next action. `is_idle` means that no entry is in flight, so the thread may exit.
    /// `waits_for` returns the maintenance task that is stalling writes, if any.
    pub fn next(
        &self,
        readiness: &ResolverState,
        is_idle: bool,
        waits_for: impl Fn() -> Option<Maintenance>,
    ) -> NextAction<E> {
        let mut waiting = self.state.lock();
        loop {
            if let Some(action) = waiting.action(readiness, is_idle, &waits_for) {
                return action;
            }
            self.filled.wait_for(&mut waiting, STALL_CHECK_INTERVAL);
        }
    }

    /// Like [`Self::next`], for a task.
    pub async fn next_async(
        &self,
        readiness: &ResolverState,
        is_idle: bool,
        waits_for: impl Fn() -> Option<Maintenance>,
    ) -> NextAction<E> {
        loop {
            let is_stalled = {
                let mut waiting = self.state.lock();
                if let Some(action) = waiting.action(readiness, is_idle, &waits_for) {
                    return action;
                }
                !waiting.commits.is_empty() && matches!(readiness, ResolverState::Ready)
            };
            tokio::select! {
                () = self.filled_async.notified() => {}
                () = tokio::time::sleep(STALL_CHECK_INTERVAL), if is_stalled => {}
            }
        }
    }

    fn notify(&self) {
        self.filled.notify_one();
        self.filled_async.notify_one();
    }
}

impl<E> CommitQueueState<E> {
    fn action(
        &mut self,
        readiness: &ResolverState,
        is_idle: bool,
        waits_for: &impl Fn() -> Option<Maintenance>,
    ) -> Option<NextAction<E>> {
        if let Some(event) = self.events.pop_front() {
            return Some(NextAction::Event(event));
        }
        if self.commits.is_empty() {
            return (self.is_closing && is_idle).then_some(NextAction::End);
        }
        match readiness {
            ResolverState::Refusing(reason) => Some(self.refuse_all(reason.clone())),
            ResolverState::Ready => match waits_for() {
                None => Some(NextAction::Resolve(self.take_some())),
                Some(chore) => {
                    let error = self.trouble[chore as usize].clone()?;
                    Some(self.refuse_all(error.into()))
                }
            },
            ResolverState::Busy => None,
        }
    }

    fn refuse_all(&mut self, reason: CommitError) -> NextAction<E> {
        self.octets = 0;
        NextAction::Refuse(self.commits.drain(..).collect(), reason)
    }

    /// Dequeues the transactions for the next log entry.
    fn take_some(&mut self) -> Vec<PendingCommit> {
        let mut octets = 0;
        let mut taken = Vec::new();
        while let Some(next) = self.commits.front()
            && taken.len() < WRITE_BATCH_TRANSACTIONS
            && (taken.is_empty() || octets + next.octets <= WRITE_BATCH_OCTETS)
        {
            octets += next.octets;
            taken.extend(self.commits.pop_front());
        }
        self.octets = self.octets.saturating_sub(octets);
        taken
    }
}

/// Returns how many octets a transaction counts towards the queue's limit.
pub(crate) fn octets_of(commit: &CommitRequest) -> usize {
    let of = |mutation: &Mutation| match mutation {
        Mutation::Set(key, value) => key.len() + value.len(),
        Mutation::SetVersionstampedKey { key, value, .. } => key.len() + value.len(),
        Mutation::SetVersionstampedValue { key, value, .. } => key.len() + value.len(),
        Mutation::ClearRange(range) => range.octets(),
        Mutation::Clear(key) | Mutation::Add(key, _) | Mutation::Max(key, _) | Mutation::Min(key, _) => {
            key.len() + 8
        }
    };
    let ranges = commit.read_conflicts.iter().chain(&commit.write_conflicts).map(KeyRange::octets);
    commit.mutations.iter().map(of).sum::<usize>() + ranges.sum::<usize>() + 32 * (1 + commit.mutations.len())
}
