//! Graceful shutdown: listeners close, sessions finish their current work, and tasks that still run after the
//! grace period are dropped.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use sterna_storage_types::boxed;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Shutdown signal, shared by everything that must stop. Cheap to clone; clones share it.
#[derive(Debug, Clone, Default)]
pub struct Drain {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    started: CancellationToken,
    forced: CancellationToken,
    tasks: TaskTracker,
    /// Start and end of the grace period.
    period: Mutex<Option<(Instant, Instant)>>,
}

/// The time at which an idle session closes during shutdown. It is drawn at random from the first half of the
/// grace period, and stays the same no matter how often the session waits for it.
#[derive(Debug, Clone, Copy)]
pub struct ShutdownSlot(f32);

impl ShutdownSlot {
    /// Selects a random time.
    pub fn draw() -> Self {
        Self(rand::random::<f32>() / 2.0)
    }
}

#[boxed]
impl Drain {
    /// Creates a signal that has not fired.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns whether the shutdown has started, so that new work must be rejected.
    pub fn is_started(&self) -> bool {
        self.inner.started.is_cancelled()
    }

    /// Waits until the shutdown starts. The caller should then finish its current work and accept nothing
    /// new.
    pub async fn started(&self) {
        self.inner.started.cancelled().await;
    }

    /// Returns a token that is cancelled when the shutdown starts.
    pub fn token(&self) -> CancellationToken {
        self.inner.started.child_token()
    }

    /// Waits for the session's [`ShutdownSlot`]. The slots are spread out so that clients of idle sessions do
    /// not all reconnect at once.
    pub async fn wait_for_slot(&self, turn: ShutdownSlot) {
        self.started().await;
        if let Some(moment) = self.moment(turn) {
            tokio::time::sleep_until(moment).await;
        }
    }

    fn moment(&self, turn: ShutdownSlot) -> Option<Instant> {
        let (begins, ends) = (*self.inner.period.lock())?;
        Some(begins + (ends - begins).mul_f32(turn.0))
    }

    /// Runs a task until it ends or the grace period is over. [`Drain::shut_down`] waits for it.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(Box::pin(task));
    }

    fn spawn_boxed(&self, task: BoxFuture<'static, ()>) {
        let forced = self.inner.forced.clone();
        self.inner.tasks.spawn(async move {
            tokio::select! {
                () = task => {}
                () = forced.cancelled() => {}
            }
        });
    }

    /// Runs a background task until it ends or the shutdown starts.
    pub fn spawn_until_shutdown(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed_until_shutdown(Box::pin(task));
    }

    fn spawn_boxed_until_shutdown(&self, task: BoxFuture<'static, ()>) {
        let started = self.inner.started.clone();
        self.spawn(async move {
            tokio::select! {
                () = task => {}
                () = started.cancelled() => {}
            }
        });
    }

    /// Returns the number of running tasks.
    pub fn tasks(&self) -> usize {
        self.inner.tasks.len()
    }

    /// Starts the shutdown and waits until all tasks have ended; drops those that still run after `grace`.
    /// Returns whether all ended by themselves.
    pub async fn shut_down(&self, grace: Duration) -> bool {
        let now = Instant::now();
        *self.inner.period.lock() = Some((now, now + grace));
        self.inner.started.cancel();
        self.inner.tasks.close();
        let in_time = tokio::time::timeout(grace, self.inner.tasks.wait()).await.is_ok();
        self.inner.forced.cancel();
        self.inner.tasks.wait().await;
        in_time
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn drain_aborts_tasks_that_do_not_end() {
        let drain = Drain::new();
        let polite = drain.clone();
        drain.spawn(async move { polite.started().await });
        assert!(drain.shut_down(Duration::from_secs(60)).await);

        let drain = Drain::new();
        drain.spawn(std::future::pending());
        assert!(!drain.shut_down(Duration::from_millis(10)).await);
        assert_eq!(drain.tasks(), 0);
    }

    #[tokio::test]
    async fn drain_closes_sessions_within_half_grace_period() {
        let (drain, turns) = (Drain::new(), [(); 20].map(|()| ShutdownSlot::draw()));
        let moments = |drain: &Drain| turns.map(|turn| drain.moment(turn));
        assert_eq!(moments(&drain), [None; 20]);
        for turn in turns {
            let mine = drain.clone();
            drain.spawn(async move { mine.wait_for_slot(turn).await });
        }
        // The second half of the grace period is a margin for slow machines.
        assert!(drain.shut_down(Duration::from_secs(4)).await);
        let first = moments(&drain);
        let (begins, ends) = drain.inner.period.lock().expect("the shutdown has begun");
        let half = begins..=begins + (ends - begins) / 2;
        assert!(first.iter().all(|moment| moment.is_some_and(|moment| half.contains(&moment))));
        assert_eq!(moments(&drain), first, "a second wait ends at the same time");
    }
}
