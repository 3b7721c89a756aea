//! Commit thread: checks transactions for conflicts, appends their writes to the log as one entry, applies
//! entries once they are durable, and responds to the callers.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use crate::engine::Version;
use crate::lsm::commit_queue::{CommitError, CommitQueue, NextAction, PendingCommit, ResolverState};
use crate::lsm::resolver::{Resolver, Waiters};
use crate::lsm::store::{EntryToApply, LsmStore};
use crate::wal::{Entry, Position};
use crate::watches::WatchRegistry;

/// Maximum number of entries that are appended but not yet applied.
const IN_FLIGHT: usize = 2;
/// The term of every entry. A log without replication has only one term.
const TERM: u64 = 1;

/// Outcome of a log append. Outcomes arrive in the order of the appends, so each one belongs to the oldest
/// entry in flight.
pub(super) type AppendResult = Result<Vec<Position>>;

/// An entry appended but not applied yet.
struct InFlight {
    index: u64,
    payload: Bytes,
    waiting: Waiters,
}

/// State of the commit thread.
pub(super) struct CommitPipeline {
    inbox: Arc<CommitQueue<AppendResult>>,
    store: Arc<LsmStore>,
    watches: Arc<WatchRegistry>,
    wake_upkeep: Box<dyn Fn() + Send>,
    resolver: Resolver,
    in_flight: VecDeque<InFlight>,
    next_index: u64,
    // Whether the last entry had a single transaction, and no other entry was in flight.
    was_alone: bool,
    // Error of a failed entry. The entries in flight after it fail with the same error; no new entry is
    // created until all of them have failed.
    failed: Option<Error>,
    // Whether the pipeline has stopped accepting commits, because a durable entry could not be applied or the
    // log has closed.
    is_stopped: bool,
}

impl CommitPipeline {
    pub(super) fn new(
        inbox: Arc<CommitQueue<AppendResult>>,
        store: Arc<LsmStore>,
        watches: Arc<WatchRegistry>,
        wake_upkeep: Box<dyn Fn() + Send>,
    ) -> Self {
        let applied = store.applied();
        Self {
            inbox,
            watches,
            wake_upkeep,
            resolver: Resolver::new(Version(applied.version)),
            in_flight: VecDeque::with_capacity(IN_FLIGHT),
            next_index: applied.index + 1,
            was_alone: false,
            failed: None,
            is_stopped: false,
            store,
        }
    }

    /// Runs until closed.
    pub(super) fn run(mut self) {
        loop {
            let readiness = match () {
                () if self.is_stopped => ResolverState::Refusing(Error::Closed.into()),
                () if self.in_flight.len() < IN_FLIGHT && self.failed.is_none() => ResolverState::Ready,
                () => ResolverState::Busy,
            };
            match self.inbox.next(&readiness, self.in_flight.is_empty(), || self.store.write_stall()) {
                NextAction::Event(outcome) => self.finish(outcome),
                NextAction::Resolve(pending) => self.resolve(pending),
                NextAction::Refuse(pending, reason) => {
                    pending.into_iter().for_each(|pending| pending.respond(Err(reason.clone())));
                }
                NextAction::End => return,
            }
        }
    }

    /// Checks transactions for conflicts, in order, and appends the conflict-free ones to the log.
    fn resolve(&mut self, pending: Vec<PendingCommit>) {
        let floor = Version(self.store.oldest_version());
        let is_alone = pending.len() == 1 && self.in_flight.is_empty();
        let Some((payload, waiting)) = self.resolver.resolve(pending, floor, &[]) else { return };
        let index = self.next_index;
        self.next_index += 1;
        let entry = Entry { index, term: TERM, payload: payload.clone() };
        self.in_flight.push_back(InFlight { index, payload, waiting });
        // While transactions come one at a time, this thread has nothing else to do during the sync.
        if std::mem::replace(&mut self.was_alone, is_alone) && is_alone {
            return self.finish(self.store.log.append_now(&[entry]));
        }
        let inbox = self.inbox.clone();
        let appended = self.store.log.append(vec![entry], move |outcome| inbox.send_event(outcome));
        if let Err(error) = appended {
            self.inbox.send_event(Err(error));
        }
    }

    /// Applies the oldest entry in flight, and responds to its callers.
    fn finish(&mut self, outcome: AppendResult) {
        let Some(InFlight { index, payload, waiting }) = self.in_flight.pop_front() else { return };
        let outcome = outcome.and_then(|positions| self.apply(index, &payload, &positions));
        let applied = outcome.map_err(|error| match (error, &self.failed) {
            // After a failed sync the entry may or may not be on disk.
            (Error::Closed, _) => Error::CommitUnknown,
            (_, Some(first)) => first.clone(),
            (error, None) => error,
        });
        if let Err(error) = &applied {
            self.is_stopped |= matches!(error, Error::CommitUnknown);
            // Meaning: the disk is full or reports errors; clients get temporary errors.
            // Remedy: free space, check the disk.
            tracing::warn!(%error, index, "committing a log entry failed");
            self.failed = Some(error.clone());
        }
        waiting.tell(&applied.map_err(CommitError::Error));
        if self.failed.is_some() && self.in_flight.is_empty() {
            self.failed = None;
            self.next_index = self.store.log.last_index() + 1;
            self.resolver.take_back(Version(self.store.applied().version));
        }
    }

    fn apply(&mut self, index: u64, batch: &Bytes, positions: &[Position]) -> Result<()> {
        let position = *positions
            .first()
            .ok_or_else(|| Error::Corrupt("the log returned no position for an entry".into()))?;
        let sealed = self.store.applied().sealed;
        let entry = EntryToApply { index, term: TERM, batch, position, internal_pair: None };
        let batch = self.store.apply(entry).map_err(|error| {
            // The entry is in the log, but only part of it was applied to the tree. Only a restart repairs
            // that, by replaying the log.
            self.is_stopped = true;
            (self.store.on_fatal)(&io::Error::other(error));
            Error::Closed
        })?;
        if self.store.applied().sealed != sealed {
            (self.wake_upkeep)();
        }
        self.watches.batch_applied(&batch);
        Ok(())
    }
}
