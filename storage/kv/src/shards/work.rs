//! What a feature writes to get a background worker: one round of its work.

use std::time::Duration;

use futures::future::BoxFuture;
use sterna_storage_types::{Result, boxed};
use tokio::time::{Instant, sleep};

use super::duty::Shards;
use crate::engine::Watch;

/// Background work that is repeated in rounds.
#[boxed]
pub trait Work: Send + 'static {
    /// Does what is due in `shards`. A worker without a duty has all shards. The future may be dropped at shutdown.
    async fn round(&mut self, shards: &Shards) -> Result<Outcome>;

    /// Completes when the next round should begin before the pause is over, also after a failed round.
    async fn woken(&mut self) {
        std::future::pending::<()>().await;
    }

    /// Runs once at shutdown, for example to store what is still in memory.
    async fn last_round(&mut self) -> Result<()> {
        Ok(())
    }
}

/// Waits for the watch that a round has left, as a [`Work::woken`] does. Without one, it never completes. If the
/// watch fails, it waits for `retry`.
#[boxed]
pub async fn wait_for_watch(watch: Option<Watch>, retry: Duration) {
    let Some(watch) = watch else { return std::future::pending::<()>().await };
    if watch.await.is_err() {
        sleep(retry).await;
    }
}

/// A round as a function of the worker's state: `|state, shards| Box::pin(state.work(shards))`.
pub type RoundFn<S> = for<'a> fn(&'a mut S, &'a Shards) -> BoxFuture<'a, Result<Outcome>>;

/// Work that consists of its rounds alone.
pub(super) struct Rounds<S>(pub(super) S, pub(super) RoundFn<S>);

#[boxed]
impl<S: Send + 'static> Work for Rounds<S> {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        (self.1)(&mut self.0, shards).await
    }
}

/// The result of a round that has not failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outcome {
    pub(super) progress: Progress,
    /// Replaces the worker's interval for the next pause.
    pub(super) pause: Option<Duration>,
    /// The time for which nothing is due unless the worker's lists change.
    pub(super) idle: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    CaughtUp,
    CaughtUpTo(Instant),
    Behind,
    Ended,
}

impl Outcome {
    /// All tasks are done that were due when the round began.
    pub const CAUGHT_UP: Self = Self { progress: Progress::CaughtUp, pause: None, idle: Duration::ZERO };
    /// Nothing is to do until the worker's [lists](super::Worker::sleeping_on) or its shards change.
    pub const IDLE: Self = Self::idle_for(Duration::MAX);
    /// Some due tasks are left, so the age of the oldest task keeps growing.
    pub const BEHIND: Self = Self { progress: Progress::Behind, ..Self::CAUGHT_UP };
    /// Some due tasks are left, and the next round begins at once.
    pub const MORE: Self = Self { pause: Some(Duration::ZERO), ..Self::BEHIND };
    /// No work will ever be due again. The worker ends, without a last round.
    pub const ENDED: Self = Self { progress: Progress::Ended, ..Self::CAUGHT_UP };

    /// Like [`Self::IDLE`], but something becomes due after `idle`.
    pub const fn idle_for(idle: Duration) -> Self {
        Self { idle, ..Self::CAUGHT_UP }
    }

    /// Returns [`Self::CAUGHT_UP`] or [`Self::BEHIND`].
    pub fn caught_up_if(is_done: bool) -> Self {
        if is_done { Self::CAUGHT_UP } else { Self::BEHIND }
    }

    /// Reports that all tasks are done that were due at `time`.
    pub fn caught_up_to(time: Instant) -> Self {
        Self { progress: Progress::CaughtUpTo(time), ..Self::CAUGHT_UP }
    }

    /// Begins the next round after `pause` instead of the worker's interval.
    #[must_use]
    pub fn next_in(self, pause: Duration) -> Self {
        Self { pause: Some(pause), ..self }
    }
}
