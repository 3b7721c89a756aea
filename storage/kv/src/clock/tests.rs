//! Tests of the store clock's guarantees, with and without processes that sync it.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use sterna_storage_types::{Error, Timestamp};
use tokio::time::Instant;

use super::Clock;
use super::reading::CLOCK_MAX_EXTRAPOLATION;
use crate::clock_sync::{CLOCK_SYNC_INTERVAL, CLOCK_WRITE_THRESHOLD, read};
use crate::testing::faulty::{CommitFault, FaultyEngine};
use crate::{Database, Engine, MemoryEngine};

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

async fn stored(database: &Database) -> Timestamp {
    database.run(async |tx| read(tx).await).await.expect("reads").expect("the clock exists")
}

/// An event, some time after the previous one.
#[derive(Debug, Clone)]
enum Step {
    /// A node syncs the clock.
    Keep(usize),
    /// A node syncs the clock, and its commit ends with `CommitUnknown`. The flag says whether the commit was
    /// applied.
    Doubt(usize, bool),
    /// A node's process restarts.
    Restart(usize),
    /// A node's wall clock jumps to this Unix time, in seconds.
    Leap(usize, i64),
    /// A node's machine is suspended until its next event: its monotonic clock stops.
    Suspend(usize),
}

const NODES: usize = 3;

fn step() -> impl Strategy<Value = (u64, Step)> {
    let node = 0..NODES;
    let what = prop_oneof![
        8 => node.clone().prop_map(Step::Keep),
        2 => (node.clone(), any::<bool>()).prop_map(|(node, done)| Step::Doubt(node, done)),
        1 => node.clone().prop_map(Step::Restart),
        2 => (node.clone(), 0..4_000_000_000i64).prop_map(|(node, to)| Step::Leap(node, to)),
        1 => node.prop_map(Step::Suspend),
    ];
    (prop_oneof![0..15_000u64, 0..15_000u64, 0..500_000u64], what)
}

/// A node that syncs the clock, with its own wall and monotonic clocks.
struct Node {
    wall: Timestamp,
    // Milliseconds that its monotonic clock counts per second.
    rate: u32,
    counted: Duration,
    is_suspended: bool,
    clock: Option<Clock>,
    shown: Option<Timestamp>,
}

struct World {
    engine: Arc<FaultyEngine>,
    start: Instant,
    passed: Duration,
    nodes: Vec<Node>,
    // Initial time of the store clock, and how long after the start of the test the clock was created.
    founded: Option<(Timestamp, Duration)>,
    stored: Option<Timestamp>,
}

/// Rate of the fastest monotonic clock that counts as correct.
const FASTEST: u32 = 1_001;

impl World {
    fn new() -> Self {
        let node = |rate| Node {
            wall: Timestamp::from_secs(1_800_000_000),
            rate,
            counted: Duration::ZERO,
            is_suspended: false,
            clock: None,
            shown: None,
        };
        let nodes = [999, 1_000, FASTEST].map(node).into();
        let start = Instant::now();
        let passed = Duration::ZERO;
        Self { engine: FaultyEngine::new(0), start, passed, nodes, founded: None, stored: None }
    }

    fn pass(&mut self, time: Duration) {
        self.passed += time;
        for node in &mut self.nodes {
            if !node.is_suspended {
                node.counted += time * node.rate / 1_000;
            }
        }
    }

    async fn run(&mut self, step: Step) {
        let at = match step {
            Step::Keep(at) | Step::Doubt(at, _) => at,
            Step::Restart(at) => {
                (self.nodes[at].clock, self.nodes[at].shown) = (None, None);
                return;
            }
            Step::Leap(at, to) => return self.nodes[at].wall = Timestamp::from_secs(to),
            Step::Suspend(at) => return self.nodes[at].is_suspended = true,
        };
        let node = &mut self.nodes[at];
        node.is_suspended = false;
        let wall = node.wall;
        let monotonic = self.start + node.counted;
        if let Step::Doubt(_, done) = step {
            self.engine.script_commits([CommitFault::Unknown { done }], 0);
        }
        match &node.clock {
            Some(clock) => clock.sync_locked(|| monotonic).await.expect("syncs"),
            None => {
                let opened = Clock::open_at(self.engine.clone(), || wall, || monotonic).await;
                node.clock = Some(opened.expect("opened"));
            }
        }
        self.founded.get_or_insert((wall, self.passed));
    }

    /// Asserts that the clock never goes back, and never gets ahead of a correct clock that started at the
    /// same time.
    async fn check(&mut self) {
        let Some((founded, when)) = self.founded else { return };
        self.engine.script_commits([], 0);
        let stored = stored(&Database::new(self.engine.clone())).await;
        let most = founded.plus((self.passed - when) * FASTEST / 1_000);
        assert!(self.stored.is_none_or(|before| before <= stored) && stored <= most);
        self.stored = Some(stored);
        for node in &mut self.nodes {
            let Some(clock) = &node.clock else { continue };
            let shown = clock.inner.known.lock().time_at(self.start + node.counted);
            assert!(node.shown.is_none_or(|before| before <= shown) && shown <= most);
            node.shown = Some(shown);
        }
    }
}

proptest! {
    #[test]
    fn store_clock_never_runs_backwards_or_fast(steps in prop::collection::vec(step(), 1..60)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime");
        runtime.block_on(async {
            let mut world = World::new();
            for (millis, step) in steps {
                world.pass(Duration::from_millis(millis));
                world.run(step).await;
                world.check().await;
            }
        });
    }
}

/// Opens the clock in another process, whose monotonic clock starts at `start`.
async fn opened(engine: &Arc<MemoryEngine>, start: Instant) -> Clock {
    let wall = || Timestamp::from_secs(1_800_000_000);
    Clock::open_at(engine.clone(), wall, || start).await.expect("opened")
}

#[tokio::test]
async fn store_clock_stops_when_not_persisted() {
    let engine = MemoryEngine::new();
    let start = Instant::now();
    let clock = opened(&engine, start).await;
    let shown_after = |time: Duration| clock.inner.known.lock().time_at(start + time);
    let founded = shown_after(Duration::ZERO);
    assert_eq!(shown_after(seconds(59)), founded.plus(seconds(59)));
    let stands = founded.plus(CLOCK_MAX_EXTRAPOLATION);
    assert_eq!((shown_after(seconds(60)), shown_after(seconds(3600))), (stands, stands));
    for kept in 0..=1000 {
        clock.sync_locked(|| start + seconds(3600) + CLOCK_SYNC_INTERVAL * kept).await.expect("syncs");
    }
    let time = CLOCK_SYNC_INTERVAL * 1000;
    assert_eq!(shown_after(seconds(3600) + time), stands.plus(time));
    let stored = stored(&Database::new(engine)).await;
    assert!(stands.plus(time).since(stored) <= CLOCK_WRITE_THRESHOLD, "the stored time is nearly current");
}

#[tokio::test]
async fn stopped_clock_reads_time_from_store() {
    let engine = MemoryEngine::new();
    let start = Instant::now();
    let one = opened(&engine, start).await;
    let other = opened(&engine, start).await;
    let founded = other.current(|| start).await.expect("served from memory");
    for minute in 1..=10 {
        one.current(|| start + seconds(60 * minute)).await.expect("syncs");
    }
    let later = start + seconds(600);
    assert_eq!(
        other.current(|| later).await.expect("read"),
        founded.plus(seconds(600)),
        "stored by the other node"
    );
    engine.close().await;
    assert!(other.current(|| later + seconds(59)).await.is_ok(), "served from memory");
    assert!(matches!(other.current(|| later + seconds(60)).await, Err(Error::Closed)));
}
