//! Starts tasks without their types. Tokio's functions take several kilobytes of machine code for each type of
//! future or closure; these take an allocation for each task instead.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::task::{JoinError, JoinHandle};

type Output = Box<dyn Any + Send>;

/// Runs a task that nothing waits for, and drops its result.
pub fn spawn_detached<F: Future + Send + 'static>(task: F) {
    spawn_boxed(Box::pin(task.map(drop)));
}

#[inline(never)]
fn spawn_boxed(task: BoxFuture<'static, ()>) {
    tokio::spawn(task);
}

/// Like [`tokio::task::spawn_blocking`]: starts `work` at once, on a thread that may block.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> BlockingTask<T> {
    BlockingTask(spawn_blocking_boxed(Box::new(move || -> Output { Box::new(work()) })), PhantomData)
}

#[inline(never)]
fn spawn_blocking_boxed(work: Box<dyn FnOnce() -> Output + Send>) -> JoinHandle<Output> {
    tokio::task::spawn_blocking(work)
}

/// The result of [`spawn_blocking`]. The work goes on if this is dropped.
pub struct BlockingTask<T>(JoinHandle<Output>, PhantomData<fn() -> T>);

impl<T: 'static> Future for BlockingTask<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0
            .poll_unpin(context)
            .map_ok(|output| *output.downcast().expect("the type that the work returns"))
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn tasks_run_without_being_awaited() {
        let (first, after_first) = oneshot::channel();
        let (second, after_second) = oneshot::channel();
        spawn_blocking(move || first.send(1));
        spawn_detached(async move { second.send(after_first.await) });
        assert_eq!(after_second.await, Ok(Ok(1)));
    }

    #[tokio::test]
    async fn blocking_task_returns_result_or_panic() {
        assert_eq!(spawn_blocking(|| "done").await.unwrap(), "done");
        assert!(spawn_blocking::<()>(|| panic!("on purpose")).await.unwrap_err().is_panic());
    }
}
