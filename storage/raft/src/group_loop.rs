//! Runs all tasks of openraft in one [`SharedTask`], the group's loop. So an entry is appended, handed to the followers'
//! connections and committed without waking a thread at each step.
//!
//! The loop also sends the heartbeats. Nothing in it may wait for the disk or compute for long: such work gets
//! a task or a thread of its own.

#![allow(deprecated, reason = "openraft still exports its default runtime")]

use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::impls::TokioRuntime;
use openraft::{AsyncRuntime, OptionalSend};
use tokio::sync::oneshot;

use crate::shared_task::SharedTask;

tokio::task_local! {
    /// The loop that the running future belongs to.
    static CURRENT: SharedTask;
}

/// Runs `start` with a new loop, which receives all that `start` spawns. The loop ends with its last future.
pub(crate) async fn with_new_loop<T>(start: BoxFuture<'_, T>) -> T {
    CURRENT.scope(SharedTask::spawn(), start).await
}

/// Like [`spawn`], but in a new loop.
pub(crate) fn spawn_apart(future: impl Future<Output = ()> + Send + 'static) -> LoopTask<()> {
    CURRENT.sync_scope(SharedTask::spawn(), || spawn(future))
}

/// Adds a future to the caller's loop. Outside a loop, it becomes a task of its own.
pub(crate) fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> LoopTask<T> {
    let (sender, receiver) = oneshot::channel();
    let future: BoxFuture<'static, T> = Box::pin(future);
    let run: BoxFuture<'static, ()> = Box::pin(async move {
        let outcome = AssertUnwindSafe(future).catch_unwind().await;
        drop(sender.send(outcome.map_err(|_| TaskError::Panicked)));
    });
    match CURRENT.try_with(SharedTask::clone) {
        Ok(task) => task.add(CURRENT.scope(task.clone(), run)),
        Err(_) => drop(tokio::spawn(run)),
    }
    LoopTask(receiver)
}

/// The output of a spawned future. That future goes on if this is dropped.
pub(crate) struct LoopTask<T>(oneshot::Receiver<Result<T, TaskError>>);

impl<T> Future for LoopTask<T> {
    type Output = Result<T, TaskError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll_unpin(context).map(|outcome| outcome.unwrap_or(Err(TaskError::Cancelled)))
    }
}

/// Why a spawned future has no output.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TaskError {
    #[error("the task has panicked")]
    Panicked,
    #[error("the runtime has shut down")]
    Cancelled,
}

/// openraft's runtime: tokio, except that tasks run in the group's loop.
#[derive(Debug)]
pub(crate) struct LoopRuntime(TokioRuntime);

impl AsyncRuntime for LoopRuntime {
    type JoinError = TaskError;
    type JoinHandle<T: OptionalSend + 'static> = LoopTask<T>;
    type Sleep = tokio::time::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = tokio::time::error::Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = tokio::time::Timeout<T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        tokio::time::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        tokio::time::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at::<R, F>(deadline, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        *error == TaskError::Panicked
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn nested_futures_share_loop_and_report_panics() {
        let start = async {
            let first = spawn(async { tokio::task::id() });
            let nested = spawn(async { spawn(async { tokio::task::id() }).await });
            let panicked: LoopTask<()> = spawn(async { panic!("test") });
            (first.await, nested.await, panicked.await)
        };
        let (first, nested, panicked) = with_new_loop(Box::pin(start)).await;
        assert!(first.is_ok());
        assert_eq!(nested, Ok(first));
        assert_eq!(panicked, Err(TaskError::Panicked));
    }
}
