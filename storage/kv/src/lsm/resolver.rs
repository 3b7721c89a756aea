//! Resolves queued transactions: checks each for conflicts with earlier writes, including the writes of log
//! entries in flight. Then encodes the writes of the conflict-free transactions as one log entry.

use bytes::Bytes;
use sterna_storage_types::Result;
use tokio::sync::oneshot;

use super::commit_queue::{CommitError, PendingCommit};
use super::conflict_window::ConflictWindow;
use super::write_batch::WriteBatchBuilder;
use crate::engine::{Committed, Version, Versionstamp};

/// Detects conflicts and assigns versions.
pub struct Resolver {
    window: ConflictWindow,
    next_version: u64,
}

/// Callers that wait for an entry's outcome, each with the version that its commit gets.
pub struct Waiters(Vec<(Version, oneshot::Sender<Result<Committed, CommitError>>)>);

impl Resolver {
    /// Creates a resolver that continues after version `applied`.
    pub fn new(applied: Version) -> Self {
        Self { window: ConflictWindow::new(applied), next_version: applied.0 + 1 }
    }

    /// Resolves transactions in order. Returns a log entry and the callers that wait for it, or `None` if no
    /// transaction is left to commit. The entry consists of `prefix` followed by the write batch of the
    /// conflict-free transactions.
    pub fn resolve(
        &mut self,
        pending: Vec<PendingCommit>,
        floor: Version,
        prefix: &[u8],
    ) -> Option<(Bytes, Waiters)> {
        self.window.expire(floor);
        let mut builder = WriteBatchBuilder::new(prefix, Version(self.next_version));
        let mut waiting = Vec::with_capacity(pending.len());
        for pending in pending {
            // A caller that has stopped waiting may already have reported a failure. Its transaction must
            // therefore not be committed. The exception is a transaction with `inline` set: `value_gc`
            // submits it to move a value into the tree, and never waits for the outcome.
            if !pending.inline && pending.done.is_closed() {
                continue;
            }
            if let Err(error) = self.window.check(&pending.commit) {
                pending.respond(Err(error.into()));
                continue;
            }
            let version = Version(self.next_version);
            self.next_version += 1;
            self.window.record(version, &pending.commit);
            builder.push(&pending.commit.mutations, version, pending.inline);
            waiting.push((version, pending.done));
        }
        (!waiting.is_empty()).then(|| (builder.finish(), Waiters(waiting)))
    }

    /// Rolls back the uncommitted versions, which are all those after `applied`. No entry may be in flight.
    pub fn take_back(&mut self, applied: Version) {
        self.next_version = applied.0 + 1;
        self.window.roll_back(applied);
    }
}

impl Waiters {
    /// Sends the outcome to each caller. Callers that have stopped waiting are ignored.
    pub fn tell(self, outcome: &Result<(), CommitError>) {
        for (version, done) in self.0 {
            let versionstamp = Versionstamp::new(version, 0);
            let _ = done.send(outcome.clone().map(|()| Committed { version, versionstamp }));
        }
    }
}
