//! Runs the futures of a connection or a group in one tokio task. A call passes through several of them. As separate
//! tasks they would wake another thread at most steps, which costs more than the steps themselves.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use futures::channel::mpsc;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use tokio::task::coop::has_budget_remaining;

/// How often the task polls futures that have woken each other before it yields to other tasks.
const SHARED_TASK_ROUNDS: usize = 16;

/// Handle of a task that runs many futures, which start in the order in which they were added. The task ends
/// when all handles are dropped and all futures have ended.
#[derive(Clone)]
pub struct SharedTask(mpsc::UnboundedSender<BoxFuture<'static, ()>>);

impl SharedTask {
    /// Starts the task. Requires a tokio runtime.
    pub fn spawn() -> Self {
        let (sender, added) = mpsc::unbounded::<BoxFuture<'static, ()>>();
        let mut all: BoxFuture<'static, ()> =
            Box::pin(added.for_each_concurrent(None, std::convert::identity));
        let relay = Arc::new(WakeRelay(Mutex::new(TaskState::Woken)));
        tokio::spawn(poll_fn(move |context| poll_rounds(&mut all, &relay, context)));
        Self(sender)
    }

    /// Adds a future. A panic ends only that future.
    pub fn add(&self, future: impl Future + Send + 'static) {
        let mut future = Box::pin(AssertUnwindSafe(future).catch_unwind());
        let polled = poll_fn(move |context| {
            if has_budget_remaining() {
                return future.as_mut().poll(context).map(drop);
            }
            // This makes the task yield. Otherwise it would first poll all other woken futures in vain.
            context.waker().wake_by_ref();
            Poll::Pending
        });
        // An error means that the runtime is shutting down.
        let _ = self.0.unbounded_send(Box::pin(polled));
    }
}

enum TaskState {
    Waiting(Waker),
    Polling,
    Woken,
}

/// Wakes the task only while it waits. Tokio treats a wake of a running task as a yield, and wakes a thread.
struct WakeRelay(Mutex<TaskState>);

impl Wake for WakeRelay {
    fn wake(self: Arc<Self>) {
        let before = std::mem::replace(&mut *self.0.lock(), TaskState::Woken);
        if let TaskState::Waiting(task) = before {
            task.wake();
        }
    }
}

/// Polls `all` again as long as it is woken during a poll.
fn poll_rounds(all: &mut BoxFuture<'static, ()>, relay: &Arc<WakeRelay>, task: &Context<'_>) -> Poll<()> {
    let waker = Waker::from(relay.clone());
    for _ in 0..SHARED_TASK_ROUNDS {
        *relay.0.lock() = TaskState::Polling;
        if all.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
            return Poll::Ready(());
        }
        let mut state = relay.0.lock();
        if matches!(*state, TaskState::Polling) {
            *state = TaskState::Waiting(task.waker().clone());
            return Poll::Pending;
        }
    }
    task.waker().wake_by_ref();
    Poll::Pending
}

#[cfg(test)]
mod tests {
    use tokio::runtime::Handle;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn futures_share_one_task_despite_panic() {
        let task = SharedTask::spawn();
        task.add(async { panic!("test") });
        // The chain is longer than the rounds and the budget of one poll.
        let (first, mut last) = oneshot::channel::<u32>();
        for _ in 0..1000 {
            let (sender, next) = oneshot::channel::<u32>();
            let before = std::mem::replace(&mut last, next);
            task.add(async move { sender.send(before.await.expect("receives") + 1) });
        }
        drop(task);
        tokio::task::yield_now().await;
        assert_eq!(Handle::current().metrics().num_alive_tasks(), 1);
        first.send(0).expect("sends");
        assert_eq!(last.await, Ok(1000));
        tokio::task::yield_now().await;
        assert_eq!(Handle::current().metrics().num_alive_tasks(), 0);
    }
}
