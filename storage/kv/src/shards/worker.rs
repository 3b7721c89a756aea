//! The declaration of a background worker: when its rounds run, and what happens after a failure and at shutdown.

use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::select_all;
use sterna_storage_types::Backoff;
use tokio::sync::watch;

use super::duty::Duty;
use super::work::{RoundFn, Rounds, Work};
use crate::key::table_prefix;
use crate::{Database, KeyRange, Watch};

/// Level and message with which a failed round is logged.
#[derive(Debug, Clone, Copy)]
pub enum FailureLog {
    /// A warning.
    Warn(&'static str),
    /// A warning, or a debug line if the error is temporary: other parts of the node report an unavailable store.
    WarnUnlessTemporary(&'static str),
    /// A debug line.
    Debug(&'static str),
}

/// The tables in which a worker finds its tasks.
pub struct TaskLists {
    database: Database,
    prefixes: Vec<Bytes>,
}

impl TaskLists {
    /// `lists` must not be empty, and the keys of each must begin with the same two octets.
    pub fn new(database: &Database, lists: &[KeyRange]) -> Self {
        let prefixes = lists.iter().map(|list| Bytes::copy_from_slice(table_prefix(&list.begin))).collect();
        Self { database: database.clone(), prefixes }
    }

    /// Watches for writes after this call. Returns `None` if the worker has to poll.
    pub(super) fn watch(&self) -> Option<Watch> {
        let watches: Option<Vec<Watch>> =
            self.prefixes.iter().map(|prefix| self.database.watch_table(prefix.clone())).collect();
        let mut watch: Watch = Box::pin(select_all(watches?).map(|(result, ..)| result));
        // The first poll begins the watches.
        (&mut watch).now_or_never().is_none().then_some(watch)
    }
}

/// A background worker that has not started yet.
#[must_use]
pub struct Worker {
    pub(super) name: &'static str,
    pub(super) interval: Duration,
    pub(super) work: Box<dyn Work>,
    pub(super) duty: Option<Duty>,
    pub(super) is_background: bool,
    pub(super) waits_first: bool,
    pub(super) changes: Option<watch::Receiver<u64>>,
    pub(super) lists: Option<TaskLists>,
    pub(super) wake_delay: Duration,
    pub(super) backoff: Backoff,
    pub(super) failure_log: FailureLog,
    pub(super) finishes_round: bool,
    pub(super) shutdown_timeout: Duration,
    pub(super) loss_warning: Option<&'static str>,
}

impl Worker {
    /// Declares a worker that pauses for `interval` after each round. Unless other methods change this, it runs on
    /// every node, begins at once, retries after the same interval, and drops its round at shutdown. `name` is in
    /// snake case, and appears in the log.
    pub fn new(name: &'static str, interval: Duration, work: Box<dyn Work>) -> Self {
        Self {
            name,
            interval,
            work,
            duty: None,
            is_background: false,
            waits_first: false,
            changes: None,
            lists: None,
            wake_delay: Duration::ZERO,
            backoff: Backoff::new(interval, interval),
            // Meaning: background work is late.
            // Remedy: nothing, unless it repeats.
            failure_log: FailureLog::WarnUnlessTemporary("background work failed, will retry"),
            finishes_round: false,
            shutdown_timeout: Duration::MAX,
            loss_warning: None,
        }
    }

    /// Like [`Self::new`], for work that needs only [`Work::round`].
    pub fn calling<S: Send + 'static>(
        name: &'static str,
        interval: Duration,
        state: S,
        round: RoundFn<S>,
    ) -> Self {
        Self::new(name, interval, Box::new(Rounds(state, round)))
    }

    /// Gives the rounds this node's shards of a duty, and begins a round when they change. The duty's metric shows
    /// the progress of the slowest of its workers.
    pub fn on_duty(self, duty: Duty) -> Self {
        Self { duty: Some(duty), ..self }
    }

    /// Gives the worker's transactions [low priority](crate::in_background).
    pub fn in_background(self) -> Self {
        Self { is_background: true, ..self }
    }

    /// Begins with a pause, and does not end a pause for a change of the shards.
    pub fn waiting_first(self) -> Self {
        Self { waits_first: true, ..self }
    }

    /// Ends a pause if the value has changed since the last round began.
    pub fn woken_by(self, changes: watch::Receiver<u64>) -> Self {
        Self { changes: Some(changes), ..self }
    }

    /// Extends the pause after an [idle](super::Outcome::IDLE) round until one of these lists is written or the shards
    /// change. The interval remains the shortest pause, so a busy list causes no further rounds.
    pub fn sleeping_on(self, lists: TaskLists) -> Self {
        Self { lists: Some(lists), ..self }
    }

    /// Waits after each wake-up, so that one round handles a series of changes.
    pub fn with_wake_delay(self, wake_delay: Duration) -> Self {
        Self { wake_delay, ..self }
    }

    /// Sets the pauses after failed rounds.
    pub fn with_backoff(self, backoff: Backoff) -> Self {
        Self { backoff, ..self }
    }

    /// Sets the same pause after each failed round.
    pub fn retrying_after(self, pause: Duration) -> Self {
        self.with_backoff(Backoff::new(pause, pause))
    }

    /// Sets how a failed round is logged.
    pub fn on_failure(self, failure_log: FailureLog) -> Self {
        Self { failure_log, ..self }
    }

    /// Lets a round that runs at shutdown come to its end.
    pub fn finishing_round(self) -> Self {
        Self { finishes_round: true, ..self }
    }

    /// Drops the running round and the last round once the shutdown has lasted this long.
    pub fn with_shutdown_timeout(self, shutdown_timeout: Duration) -> Self {
        Self { shutdown_timeout, ..self }
    }

    /// Sets a warning for the case that the last round fails or times out.
    pub fn warning_of_loss(self, message: &'static str) -> Self {
        Self { loss_warning: Some(message), ..self }
    }
}
