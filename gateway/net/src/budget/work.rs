//! Metered tasks, and long work that leaves the async workers.
//!
//! Code declares long work with [`compute`], [`spawn_compute`] or [`long_work`]. Work that was not declared
//! is measured: once it has put its payer in debt, every poll of that payer's tasks is treated as long work.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use rustix::time::{ClockId, clock_gettime};
use sterna_storage_types::spawn_blocking;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinError;

use super::payer::Payer;
use super::pool::Budget;
use super::processor::{ProcessorShare, Turn};
use super::task::Task;

/// Shorter polls are not charged. The scheduler shares them out fairly enough, and reading the thread's clock
/// is a system call.
const SHORTEST_CHARGED_POLL: Duration = Duration::from_millis(1);

thread_local! {
    /// The turn in which this thread computes.
    static TURN: RefCell<Option<Turn>> = const { RefCell::new(None) };
    /// Time that this thread has spent in declared long work and in metered polls. A poll is not charged for
    /// what was added while it ran.
    static ACCOUNTED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    /// The last reading of this thread's processor time, and when it was taken.
    static CLOCK: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) };
}

/// A future whose memory and processor time are charged to a payer.
pub struct Metered<F> {
    future: Pin<Box<F>>,
    meter: Meter,
}

/// The part of [`Metered`] that does not depend on the future's type, and is therefore compiled only once.
#[derive(Default)]
struct Meter {
    /// Unless the future is a task of its own, this is set when it is polled inside of one.
    task: Option<Arc<Task>>,
    /// The payer, if it is not that of the surrounding task.
    other_payer: Option<Payer>,
    is_long: bool,
    waiting: Option<BoxFuture<'static, Turn>>,
}

impl Budget {
    /// Charges the work of a connection or a background task to `payer`.
    pub fn metered<F: Future>(&self, payer: Payer, future: F) -> Metered<F> {
        let meter = Meter { task: Some(Task::new(self.clone(), payer)), ..Meter::default() };
        Metered { future: Box::pin(future), meter }
    }
}

/// Charges part of the running task to another payer, such as the owner of a script.
pub fn on_behalf_of<F: Future>(payer: Payer, future: F) -> Metered<F> {
    Metered { future: Box::pin(future), meter: Meter { other_payer: Some(payer), ..Meter::default() } }
}

/// Polls a future that computes between its awaits beside the async workers, each time in a turn of the
/// running task's payer.
pub fn long_work<F: Future>(future: F) -> Metered<F> {
    Metered { future: Box::pin(future), meter: Meter { is_long: true, ..Meter::default() } }
}

/// Calls `work` beside the async workers, in a turn of the running task's payer. The other futures of the
/// task wait meanwhile.
pub async fn compute<T>(work: impl FnOnce() -> T) -> T {
    long_work(async { work() }).await
}

/// Like [`compute`], but the other futures of the task go on. Fails if `work` panics or the runtime shuts
/// down.
pub async fn spawn_compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    let Some(task) = Task::running() else { return spawn_blocking(work).await };
    let share = task.with_share(|share| Arc::clone(&share.processor));
    let mut waiting = None;
    let turn = poll_fn(|context| poll_turn(&share, &mut waiting, context)).await;
    let in_turn = move || {
        let _turn = turn;
        task.enter(work)
    };
    spawn_blocking(in_turn).await
}

impl<F: Future> Future for Metered<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Self { future, meter } = self.get_mut();
        let mut outcome = Poll::Pending;
        meter.run(context, &mut |context| outcome = future.as_mut().poll(context));
        outcome
    }
}

impl Meter {
    /// Calls `poll` and charges its time. Does not call it while the payer has to wait for a turn.
    fn run(&mut self, context: &mut Context<'_>, poll: &mut dyn FnMut(&mut Context<'_>)) {
        let Self { task, other_payer, is_long, waiting } = self;
        if task.is_none() {
            *task = Task::running().map(|task| other_payer.map(|payer| task.part(payer)).unwrap_or(task));
        }
        let Some(task) = task else {
            return if *is_long { beside_workers(|| poll(context)) } else { poll(context) };
        };
        let share = task.with_share(|share| Arc::clone(&share.processor));
        let is_in_turn = TURN.with_borrow_mut(|held| {
            // One payer's work must not occupy the turn of another.
            held.take_if(|turn| !turn.is_of(&share));
            held.is_some()
        });
        let started = Instant::now();
        let turn = match !is_in_turn && (*is_long || share.is_in_debt(started)) {
            true => match poll_turn(&share, waiting, context) {
                Poll::Ready(turn) => Some(turn),
                Poll::Pending => return,
            },
            false => None,
        };
        *waiting = None;
        let stopwatch = Stopwatch::start(started);
        let mut poll = || task.enter(|| poll(context));
        match turn {
            Some(turn) => {
                TURN.set(Some(turn));
                let _release = ReleaseTurn;
                beside_workers(poll);
            }
            None => poll(),
        }
        if let Some(used) = stopwatch.stop().filter(|_| !*is_long) {
            share.charge(used, Instant::now());
        }
    }
}

/// Takes the turn that this thread has, if it is one of `share`, and otherwise waits for one.
fn poll_turn(
    share: &Arc<ProcessorShare>,
    waiting: &mut Option<BoxFuture<'static, Turn>>,
    context: &mut Context<'_>,
) -> Poll<Turn> {
    match TURN.take().filter(|turn| turn.is_of(share)) {
        Some(turn) => Poll::Ready(turn),
        None => waiting.get_or_insert_with(|| Arc::clone(share).turn().boxed()).poll_unpin(context),
    }
}

/// Releases this thread's turn when dropped, also after a panic.
struct ReleaseTurn;

impl Drop for ReleaseTurn {
    fn drop(&mut self) {
        TURN.take();
    }
}

/// Calls `poll` after another thread has taken over this worker's other tasks. A runtime with one thread
/// cannot do that.
fn beside_workers<T>(poll: impl FnOnce() -> T) -> T {
    let runtime = Handle::try_current().ok();
    match runtime.filter(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread) {
        // `block_in_place` switches cooperative yielding off, and `block_on` switches it on again. Without
        // it, a future that always finds its socket ready would keep the turn, and miss its timeouts.
        Some(runtime) => tokio::task::block_in_place(|| runtime.block_on(async { poll() })),
        None => poll(),
    }
}

/// Measures the processor time of one poll.
struct Stopwatch {
    started: Instant,
    /// The thread's processor time, read at most [`SHORTEST_CHARGED_POLL`] before `started`.
    thread_time: Duration,
    accounted: Duration,
}

impl Stopwatch {
    fn start(now: Instant) -> Self {
        let recent = CLOCK.get().filter(|(read_at, _)| now.duration_since(*read_at) < SHORTEST_CHARGED_POLL);
        let thread_time = recent.map_or_else(|| read_thread_time(now), |(_, thread_time)| thread_time);
        Self { started: now, thread_time, accounted: ACCOUNTED.get() }
    }

    /// Returns the time to charge for a long poll, without the metered polls inside it.
    fn stop(self) -> Option<Duration> {
        let now = Instant::now();
        let mut used = now.duration_since(self.started);
        if used >= SHORTEST_CHARGED_POLL {
            // On a busy machine, the thread may not have run for most of that time.
            used = used.min(read_thread_time(now).saturating_sub(self.thread_time));
        }
        let inside = ACCOUNTED.replace(self.accounted + used).saturating_sub(self.accounted);
        Some(used.saturating_sub(inside)).filter(|own| *own >= SHORTEST_CHARGED_POLL)
    }
}

fn read_thread_time(now: Instant) -> Duration {
    let thread_time = Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    CLOCK.set(Some((now, thread_time)));
    thread_time
}
