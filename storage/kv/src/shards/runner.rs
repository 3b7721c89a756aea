//! Runs the rounds of a worker: pauses, wake-ups, backoff, the log of failures, progress and shutdown.

use std::future::pending;
use std::time::Duration;

use sterna_storage_types::{Error, boxed};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::duty::Shards;
use super::set::ShardSet;
use super::work::Progress;
use super::worker::{FailureLog, TaskLists, Worker};
use crate::priority::in_background;
use crate::{Watch, test_limits};

/// Longest pause of an idle worker. A watch can miss a task, for example if a voter of 1.1 serves the change feed.
const LONGEST_SLEEP: Duration = Duration::from_secs(30);

/// Extends the pause of an idle worker.
struct Sleep {
    /// Began before the round, so it also reports the tasks that came too late for it.
    watch: Watch,
    longest: Duration,
    place: usize,
}

impl Sleep {
    async fn run(self, shards: &Shards, owned: ShardSet) {
        // No task waits for this worker, so the age of the oldest one must not grow.
        shards.caught_up(self.place, None);
        let changed = async {
            tokio::select! {
                _ = self.watch => {}
                () = shards.changed_from(owned) => {}
            }
        };
        let _ = timeout(self.longest, changed).await;
    }
}

#[boxed]
impl Worker {
    /// Runs the worker in `shards` until `stop` is cancelled, and then its last round.
    pub async fn run(self, shards: Shards, stop: CancellationToken) {
        if self.is_background {
            in_background(self.run_to_end(&shards, &stop)).await;
        } else {
            self.run_to_end(&shards, &stop).await;
        }
    }

    async fn run_to_end(mut self, shards: &Shards, stop: &CancellationToken) {
        let Self { shutdown_timeout, loss_warning, .. } = self;
        let work = async {
            self.repeat(shards, stop).await;
            !stop.is_cancelled() || self.work.last_round().await.is_ok()
        };
        // A commit with an unknown result is retried for longer than a shutdown may take.
        let too_late = async {
            stop.cancelled().await;
            sleep(shutdown_timeout).await;
        };
        let is_complete = tokio::select! {
            is_complete = work => is_complete,
            () = too_late => false,
        };
        if let Some(message) = loss_warning.filter(|_| !is_complete) {
            tracing::warn!("{message}");
        }
    }

    async fn repeat(&mut self, shards: &Shards, stop: &CancellationToken) {
        let longest =
            test_limits::read(test_limits::INTERVALS, self.name).map_or(Duration::MAX, Duration::from_secs);
        let place = shards.add_worker();
        if self.waits_first {
            let pause = self.interval.min(longest);
            stop.run_until_cancelled(self.pause(pause, None, shards, shards.owned())).await;
        }
        while !stop.is_cancelled() {
            let begun = Instant::now();
            let owned = shards.owned();
            if let Some(changes) = &mut self.changes {
                changes.mark_unchanged();
            }
            shards.resume(place);
            let watch = self.lists.as_ref().and_then(TaskLists::watch);
            let mut idle = Duration::ZERO;
            let round = self.work.round(shards);
            let result =
                if self.finishes_round { Some(round.await) } else { stop.run_until_cancelled(round).await };
            let pause = match result {
                None => break,
                Some(Ok(outcome)) => {
                    self.backoff.reset();
                    match outcome.progress {
                        Progress::CaughtUp => shards.caught_up(place, Some(begun)),
                        Progress::CaughtUpTo(time) => shards.caught_up(place, Some(time)),
                        Progress::Behind => {}
                        Progress::Ended => break,
                    }
                    idle = outcome.idle.min(LONGEST_SLEEP).min(longest);
                    outcome.pause.unwrap_or(self.interval)
                }
                Some(Err(error)) => {
                    self.failure_log.log(self.name, &error);
                    self.backoff.next_delay()
                }
            };
            let asleep =
                watch.filter(|_| idle > pause).map(|watch| Sleep { watch, longest: idle - pause, place });
            stop.run_until_cancelled(self.pause(pause.min(longest), asleep, shards, owned)).await;
        }
        shards.caught_up(place, None);
    }

    /// Waits for the next round. `owned` are the shards with which the last one has begun.
    async fn pause(&mut self, pause: Duration, asleep: Option<Sleep>, shards: &Shards, owned: ShardSet) {
        let Self { work, changes, waits_first, wake_delay, .. } = self;
        let follows_shards = !*waits_first;
        let changed = async {
            if let Some(changes) = changes
                && changes.changed().await.is_ok()
            {
                return;
            }
            pending::<()>().await;
        };
        let woken = async {
            tokio::select! {
                () = work.woken() => {}
                () = changed => {}
                () = shards.changed_from(owned), if follows_shards => {}
            }
            if !wake_delay.is_zero() {
                sleep(*wake_delay).await;
            }
        };
        let due = async {
            sleep(pause).await;
            if let Some(asleep) = asleep {
                asleep.run(shards, owned).await;
            }
        };
        tokio::select! {
            biased;
            () = woken => {}
            () = due => {}
        }
    }
}

impl FailureLog {
    fn log(self, worker: &str, error: &Error) {
        let (message, is_warning) = match self {
            Self::Warn(message) => (message, true),
            Self::WarnUnlessTemporary(message) => (message, !error.is_temporary()),
            Self::Debug(message) => (message, false),
        };
        if is_warning {
            tracing::warn!(%error, worker, "{message}");
        } else {
            tracing::debug!(%error, worker, "{message}");
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::BoxFuture;
    use futures::poll;
    use sterna_storage_types::Result;
    use tokio::sync::{mpsc, watch};

    use super::*;
    use crate::priority::is_background;
    use crate::shards::{Outcome, Work};
    use crate::{Database, KeyRange, MemoryEngine};

    const NEVER: Duration = Duration::MAX;

    /// Reports the start of each round, and ends the round with the next result that the test sends.
    struct Scripted {
        started: mpsc::UnboundedSender<&'static str>,
        results: mpsc::UnboundedReceiver<Result<Outcome>>,
    }

    #[boxed]
    impl Work for Scripted {
        async fn round(&mut self, _: &Shards) -> Result<Outcome> {
            self.started.send(if is_background() { "background" } else { "round" }).expect("open");
            self.results.recv().await.expect("open")
        }

        async fn last_round(&mut self) -> Result<()> {
            self.started.send("last").expect("open");
            self.results.recv().await.expect("open").map(drop)
        }
    }

    struct Running {
        run: BoxFuture<'static, ()>,
        stop: CancellationToken,
        started: mpsc::UnboundedReceiver<&'static str>,
        results: mpsc::UnboundedSender<Result<Outcome>>,
    }

    impl Running {
        fn new(shards: &Shards, declare: impl FnOnce(Worker) -> Worker) -> Self {
            let (starts, started) = mpsc::unbounded_channel();
            let (results, received) = mpsc::unbounded_channel();
            let work = Box::new(Scripted { started: starts, results: received });
            let stop = CancellationToken::new();
            let run = declare(Worker::new("test", NEVER, work)).run(shards.clone(), stop.clone());
            Self { run, stop, started, results }
        }

        /// Runs the worker until it waits. Returns the round that it has started.
        async fn poll(&mut self) -> Option<&'static str> {
            assert!(poll!(&mut self.run).is_pending());
            self.started.try_recv().ok()
        }

        async fn end_round(&mut self, result: Result<Outcome>) -> Option<&'static str> {
            self.results.send(result).expect("open");
            self.poll().await
        }

        async fn next_round(&mut self) {
            tokio::select! {
                () = &mut self.run => panic!("the worker has ended"),
                _ = self.started.recv() => {}
            }
        }
    }

    #[tokio::test]
    async fn changes_and_new_shards_end_pause() {
        let shards = Shards::all();
        let version = watch::Sender::new(0);
        let mut worker = Running::new(&shards, |worker| worker.woken_by(version.subscribe()).in_background());
        let mut waiting = Running::new(&shards, Worker::waiting_first);
        assert_eq!([worker.poll().await, waiting.poll().await], [Some("background"), None]);
        version.send_replace(1);
        assert!(worker.end_round(Ok(Outcome::CAUGHT_UP)).await.is_some(), "a change during the round");
        assert_eq!(worker.end_round(Ok(Outcome::CAUGHT_UP)).await, None);
        drop(version);
        assert_eq!(worker.poll().await, None);
        shards.assign(ShardSet::default());
        assert_eq!([worker.poll().await, waiting.poll().await], [Some("background"), None]);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_worker_sleeps_until_its_list_changes() {
        const PAUSE: Duration = Duration::from_secs(1);
        let database = Database::new(MemoryEngine::new());
        let lists = TaskLists::new(&database, &[KeyRange::prefix(b"ab")]);
        let shards = Shards::all();
        let mut worker = Running::new(&shards, |worker| worker.sleeping_on(lists));
        worker.next_round().await;
        for (key, outcome, expected) in [
            ("ac1", Outcome::IDLE, LONGEST_SLEEP),
            ("ab1", Outcome::IDLE, PAUSE),
            ("ac2", Outcome::idle_for(5 * PAUSE), 5 * PAUSE),
            ("ac3", Outcome::CAUGHT_UP, PAUSE),
        ] {
            let mut tx = database.begin();
            tx.set(key, "written during the round");
            tx.commit().await.expect("commits");
            let begun = Instant::now();
            worker.results.send(Ok(outcome.next_in(PAUSE))).expect("open");
            worker.next_round().await;
            assert_eq!(begun.elapsed().as_secs(), expected.as_secs(), "{key}");
            assert!(shards.caught_up_to().is_some());
        }
    }

    #[tokio::test]
    async fn failure_and_outcome_replace_interval() {
        let mut worker = Running::new(&Shards::all(), |worker| worker.retrying_after(Duration::ZERO));
        worker.next_round().await;
        for result in [Err(Error::Closed), Ok(Outcome::MORE)] {
            worker.results.send(result).expect("open");
            worker.next_round().await;
        }
        assert_eq!(worker.end_round(Ok(Outcome::CAUGHT_UP)).await, None);
    }

    #[tokio::test]
    async fn stuck_worker_is_not_hidden_by_another() {
        let shards = Shards::all();
        let mut stuck = Running::new(&shards, |worker| worker.retrying_after(Duration::ZERO));
        let mut other = Running::new(&shards, |worker| worker);
        stuck.next_round().await;
        other.next_round().await;
        let start = shards.caught_up_to();
        let later = Instant::now() + Duration::from_secs(3600);
        other.end_round(Ok(Outcome::caught_up_to(later))).await;
        for result in [Err(Error::Closed), Ok(Outcome::MORE)] {
            stuck.results.send(result).expect("open");
            stuck.next_round().await;
            assert_eq!(shards.caught_up_to(), start);
        }
        stuck.results.send(Ok(Outcome::ENDED)).expect("open");
        stuck.run.await;
        assert_eq!(shards.caught_up_to(), Some(later));
    }

    #[tokio::test]
    async fn stopped_worker_is_not_behind() {
        let shards = Shards::all();
        let mut worker = Running::new(&shards, |worker| worker);
        worker.next_round().await;
        assert!(shards.caught_up_to().is_some());
        worker.stop.cancel();
        assert_eq!(worker.poll().await, Some("last"));
        assert_eq!(shards.caught_up_to(), None);
    }

    #[tokio::test]
    async fn shutdown_drops_or_finishes_round_before_last_one() {
        let mut dropping = Running::new(&Shards::all(), |worker| worker);
        let mut finishing = Running::new(&Shards::all(), Worker::finishing_round);
        for worker in [&mut dropping, &mut finishing] {
            worker.next_round().await;
            worker.stop.cancel();
        }
        assert_eq!([dropping.poll().await, finishing.poll().await], [Some("last"), None]);
        assert_eq!(finishing.end_round(Ok(Outcome::CAUGHT_UP)).await, Some("last"));
        finishing.results.send(Ok(Outcome::CAUGHT_UP)).expect("open");
        finishing.run.await;
    }

    #[tokio::test]
    async fn shutdown_timeout_ends_hanging_round() {
        let declare = |worker: Worker| worker.finishing_round().with_shutdown_timeout(Duration::ZERO);
        let mut worker = Running::new(&Shards::all(), declare);
        worker.next_round().await;
        worker.stop.cancel();
        worker.run.await;
    }
}
