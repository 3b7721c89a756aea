//! Tests of the budget's memory, processor time and writes.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use futures::FutureExt;
use sterna_storage_types::{AccountId, DomainId};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, unconstrained};

use super::*;

const MIB: usize = 1 << 20;
const ANN: Payer = Payer::Account(AccountId(1));
const BOB: Payer = Payer::Account(AccountId(2));
/// Only a test that fails waits this long.
const DEADLINE: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_millis(20);

#[tokio::test]
async fn reserved_memory_is_counted_and_returned() {
    let budget = Budget::new(10 * 1024);
    let mut first = budget.reserve(5_000, TIMEOUT).await.expect("fits");
    assert_eq!(budget.available_octets(), 5 * 1024);
    assert_eq!(first.grow_to(11 * 1024, Duration::MAX).await, Err(Exhausted::TooLarge), "fails at once");
    first.grow_to(10 * 1024, TIMEOUT).await.expect("exactly fits");
    assert!(budget.reserve(1, TIMEOUT).await.is_err());
    first.shrink_to(1024);
    assert_eq!(budget.available_octets(), 9 * 1024);
    drop(first);
    assert_eq!(budget.available_octets(), 10 * 1024);
}

#[tokio::test]
async fn large_reservations_leave_room_for_small_ones() {
    let budget = Budget::new(16 * MIB);
    assert_eq!(budget.max_reservation_octets(), 10 * MIB);
    let mut first = budget.reserve(10 * MIB, TIMEOUT).await.expect("fits");
    let second = budget.reserve(4 * MIB, TIMEOUT).await.expect("fits");
    let waiting = {
        let budget = budget.clone();
        tokio::spawn(
            async move { budget.reserve(2 * MIB, Duration::from_secs(30)).await.map(|r| r.octets()) },
        )
    };
    assert!(budget.reserve(2 * MIB, TIMEOUT).await.is_err(), "no memory is left for a large reservation");
    let small =
        budget.reserve(MIB, TIMEOUT).await.expect("a small reservation does not wait behind a large one");
    first.shrink_to(9 * MIB);
    assert_eq!(
        first.grow_to(14 * MIB, TIMEOUT).await,
        Err(Exhausted::TooLarge),
        "more than the maximum of one reservation"
    );
    drop((small, second));
    assert_eq!(waiting.await.expect("no panic"), Ok(2 * MIB));
    drop(first);
    assert_eq!((budget.available_octets(), budget.pools.large.available_permits()), (16 * MIB, 12 * 1024));
}

#[tokio::test]
async fn failed_growth_keeps_existing_reservation() {
    let budget = Budget::new(4 * MIB);
    let small: Vec<_> = futures::future::join_all((0..3).map(|_| budget.reserve(MIB, TIMEOUT))).await;
    assert!(small.iter().all(Result::is_ok));
    let mut growing = budget.reserve(MIB, TIMEOUT).await.expect("fits");
    assert!(growing.grow_to(3 * MIB, TIMEOUT).await.is_err());
    assert_eq!((growing.octets(), budget.pools.large.available_permits()), (MIB, 3 * 1024));
}

#[tokio::test]
async fn client_gets_quarter_of_large_memory() {
    let shared = ["192.0.2.0/24".parse().expect("a network")];
    let budget = Budget::new(64 * MIB).with_shared_sources(shared.to_vec().into());
    let reserve = async |client: &str, octets| {
        let payer = budget.client(client.parse().expect("an address"));
        budget.metered(payer, budget.reserve(octets, TIMEOUT)).await
    };
    let mut held = Vec::new();
    for subnet in 0..4 {
        held.push(reserve(&format!("2001:db8:0:{subnet}::1"), 4 * MIB).await.expect("within 12 MiB"));
    }
    assert!(reserve("2001:db8:0:9::1", 2 * MIB).await.is_err(), "the /48 has used up its share");
    reserve("2001:db8:0:9::1", MIB).await.expect("small reservations have a share of their own");
    let alone = reserve("198.51.100.1", 29 * MIB).await.expect("one reservation may exceed the share");
    assert!(reserve("198.51.100.1", 2 * MIB).await.is_err());
    drop((alone, held.pop()));
    held.push(reserve("2001:db8:0:9::1", 4 * MIB).await.expect("part of the share was released"));
    for _ in 0..4 {
        held.push(reserve("192.0.2.1", 8 * MIB).await.expect("many clients have this address"));
    }
    drop(held);
    assert_eq!((budget.available_octets(), budget.pools.large.available_permits()), (64 * MIB, 48 * 1024));
}

#[tokio::test]
async fn spare_memory_is_limited_to_half() {
    let budget = Budget::new(10 * 1024);
    let first = budget.try_reserve_optional(3 * 1024).expect("leaves 7 of 10 KiB");
    assert_eq!((first.octets(), budget.available_octets()), (3 * 1024, 7 * 1024));
    assert!(budget.try_reserve_optional(3 * 1024).is_none(), "would leave 4 of 10 KiB");
    assert_eq!(budget.available_octets(), 7 * 1024);
}

#[tokio::test]
async fn waiting_reservation_succeeds_when_memory_returns() {
    let budget = Budget::new(4096);
    let held = budget.reserve(4096, TIMEOUT).await.expect("fits");
    let waiting = {
        let budget = budget.clone();
        tokio::spawn(async move { budget.reserve(2048, Duration::from_secs(30)).await.map(|r| r.octets()) })
    };
    drop(held);
    assert_eq!(waiting.await.expect("no panic"), Ok(2048));
}

#[tokio::test]
async fn small_reservations_of_one_payer_leave_room() {
    let budget = Budget::new(64 * MIB);
    let mut held = Vec::new();
    while let Ok(one) = budget.metered(ANN, budget.reserve(MIB, TIMEOUT)).await {
        held.push(one);
    }
    assert_eq!(held.len(), 8);
    budget.metered(BOB, budget.reserve(20 * MIB, TIMEOUT)).await.expect("another payer is not affected");
    assert!(budget.metered(ANN, async { budget.try_reserve_optional(1024) }).await.is_none());
}

#[tokio::test]
async fn login_moves_later_reservations_to_account() {
    let budget = Budget::new(64 * MIB);
    let _held = budget.metered(ANN, budget.reserve(13 * MIB, TIMEOUT)).await.expect("fits");
    let session = async {
        let mut reservation = budget.empty_reservation();
        charge_to(ANN);
        assert_eq!(reservation.try_grow_to(2 * MIB), Err(Exhausted::Busy), "the account's share is used up");
        charge_to_client();
        assert_eq!(reservation.try_grow_to(2 * MIB), Ok(()));
    };
    budget.metered(budget.client([192, 0, 2, 1].into()), session).await;
}

#[tokio::test]
async fn tasks_that_hold_and_wait_all_finish() {
    let budget = Budget::new(64 * MIB);
    let request = || async {
        let _first = budget.reserve(5 * MIB, DEADLINE).await?;
        tokio::task::yield_now().await;
        budget.reserve(20 * MIB, DEADLINE).await.map(drop)
    };
    let outcomes = futures::future::join_all((0..20).map(|_| budget.metered(ANN, request()))).await;
    assert_eq!(outcomes, [Ok(()); 20]);
    assert_eq!(budget.available_octets(), 64 * MIB);
}

#[tokio::test]
async fn task_beyond_its_limit_fails_at_once() {
    let budget = Budget::new(64 * MIB);
    let request = async {
        let first = budget.reserve(20 * MIB, DEADLINE).await.expect("fits");
        assert_eq!([first.max_octets(), budget.empty_reservation().max_octets()], [37 * MIB, 18 * MIB]);
        let mut second = budget.empty_reservation();
        assert_eq!(second.grow_to(30 * MIB, DEADLINE).now_or_never(), Some(Err(Exhausted::TooLarge)));
        let (grown, ()) = futures::join!(second.grow_concurrently(30 * MIB, DEADLINE), async { drop(first) });
        assert_eq!(grown, Ok(()));
    };
    budget.metered(ANN, request).await;
    assert_eq!(budget.available_octets(), 64 * MIB);
}

#[tokio::test]
async fn payers_beyond_their_shares_delay_no_other() {
    let budget = Budget::new(64 * MIB);
    let reserve = |payer, octets| budget.metered(payer, budget.reserve(octets, DEADLINE));
    let largest = reserve(ANN, budget.max_reservation_octets()).await.expect("fits");
    let mut waiting = reserve(BOB, 20 * MIB);
    assert!((&mut waiting).now_or_never().is_none());
    let mut whole_share = reserve(Payer::Account(AccountId(4)), 13 * MIB);
    assert!((&mut whole_share).now_or_never().is_none());
    assert!(matches!(reserve(Payer::Account(AccountId(3)), 10 * MIB).now_or_never(), Some(Ok(_))));
    drop(largest);
    waiting.await.expect("the memory is free");
}

#[tokio::test]
async fn small_reservations_of_one_task_leave_room() {
    let budget = Budget::new(64 * MIB);
    let request = async {
        let mut held = Vec::new();
        while let Ok(one) = budget.reserve(MIB, TIMEOUT).await {
            held.push(one);
        }
        budget.available_octets()
    };
    assert_eq!(budget.metered(ANN, request).await, 8 * MIB);
}

#[tokio::test]
async fn idle_payers_are_forgotten() {
    let budget = Budget::new(64 * MIB);
    let _held = budget.metered(ANN, budget.reserve(13 * MIB, TIMEOUT)).await.expect("fits");
    for id in 100..10_000 {
        budget.metered(Payer::Account(AccountId(id)), async {}).await;
    }
    assert!(budget.known_payers() < 100, "{}", budget.known_payers());
    assert!(budget.metered(ANN, budget.reserve(2 * MIB, TIMEOUT)).await.is_err(), "a share in use is kept");
}

/// Work that occupies its thread until it is released.
struct Blocked {
    started: oneshot::Receiver<()>,
    release: mpsc::Sender<()>,
    task: JoinHandle<()>,
}

impl Blocked {
    /// Spawns the future that `run` makes of the blocking function.
    fn spawn<F>(run: impl FnOnce(Box<dyn FnOnce() + Send>) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (start, started) = oneshot::channel();
        let (release, released) = mpsc::channel();
        let task = tokio::spawn(run(Box::new(move || {
            let _ = start.send(());
            released.recv_timeout(DEADLINE).expect("released by the test");
        })));
        Self { started, release, task }
    }

    async fn running(mut self) -> Self {
        (&mut self.started).await.expect("starts");
        self
    }

    async fn finish(self) {
        self.release.send(()).expect("still blocked");
        self.task.await.expect("no panic");
    }
}

/// Keeps the thread busy until the payer is in debt.
async fn run_into_debt(budget: &Budget, payer: Payer) {
    let started = Instant::now();
    while !budget.share_of(payer).processor.is_in_debt(Instant::now() + Duration::from_secs(2)) {
        assert!(started.elapsed() < DEADLINE, "long polls are not charged");
        let busy = async {
            let poll = Instant::now();
            while poll.elapsed() < Duration::from_millis(300) {}
        };
        budget.metered(payer, busy).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_work_waits_only_for_own_payer() {
    let budget = Budget::with_processors(MIB, 2);
    let first = Blocked::spawn(|block| budget.metered(ANN, compute(block))).running().await;
    let spawned = |block| async { spawn_compute(block).await.expect("no panic") };
    let second = Blocked::spawn(|block| budget.metered(ANN, spawned(block))).running().await;
    let mut third = Blocked::spawn(|block| budget.metered(ANN, compute(block)));

    let neighbour = tokio::spawn(budget.metered(BOB, compute(|| 7)));
    assert_eq!(neighbour.await.expect("no panic"), 7);
    assert!(third.started.try_recv().is_err(), "a payer has two turns");

    first.finish().await;
    third.running().await.finish().await;
    second.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn accounts_of_one_move_share_its_turns() {
    let budget = Budget::with_processors(MIB, 2);
    let pass = |account| {
        Blocked::spawn(|block| {
            budget.metered(Payer::Account(AccountId(account)), async {
                use_turns_of(Payer::Move(DomainId(1)));
                compute(block).await;
            })
        })
    };
    let first = pass(1).running().await;
    let second = pass(2).running().await;
    let mut third = pass(3);

    assert_eq!(tokio::spawn(budget.metered(ANN, compute(|| 7))).await.expect("no panic"), 7);
    assert!(third.started.try_recv().is_err(), "a move has two turns");

    first.finish().await;
    third.running().await.finish().await;
    second.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undeclared_long_work_leaves_async_workers() {
    let budget = Budget::with_processors(MIB, 2);
    run_into_debt(&budget, ANN).await;
    let blocked = Blocked::spawn(|block| budget.metered(ANN, async { block() })).running().await;
    assert_eq!(tokio::spawn(budget.metered(BOB, async { 7 })).await.expect("the only worker is free"), 7);
    blocked.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn work_for_another_payer_frees_own_turn() {
    let budget = Budget::with_processors(MIB, 2);
    let for_ann = |block| long_work(on_behalf_of(ANN, compute(block)));
    let first = Blocked::spawn(|block| budget.metered(BOB, for_ann(block))).running().await;
    let second = Blocked::spawn(|block| budget.metered(BOB, for_ann(block))).running().await;
    assert_eq!(tokio::spawn(budget.metered(BOB, compute(|| 7))).await.expect("no panic"), 7);
    first.finish().await;
    second.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nested_work_stays_within_turns_and_ends() {
    let budget = Budget::with_processors(MIB, 2);
    let running = Arc::new(AtomicUsize::new(0));
    let task = |_| {
        let running = Arc::clone(&running);
        let step = move || {
            let others = running.fetch_add(1, Ordering::SeqCst);
            std::thread::yield_now();
            running.fetch_sub(1, Ordering::SeqCst);
            others
        };
        let steps = async move {
            let mut most = 0;
            for _ in 0..10 {
                most =
                    most.max(compute(&step).await).max(spawn_compute(step.clone()).await.expect("no panic"));
            }
            most
        };
        tokio::spawn(budget.metered(ANN, long_work(steps)))
    };
    for others in futures::future::join_all((0..20).map(task)).await {
        assert!(others.expect("no panic") < 2);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_work_yields_to_its_timeout() {
    let endless = async {
        let started = Instant::now();
        while started.elapsed() < DEADLINE {
            tokio::task::consume_budget().await;
        }
    };
    let work = long_work(tokio::time::timeout(TIMEOUT, endless));
    assert!(tokio::spawn(Budget::new(MIB).metered(ANN, work)).await.expect("no panic").is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn panic_releases_turn() {
    let budget = Budget::with_processors(MIB, 2);
    for _ in 0..3 {
        let outcome = tokio::spawn(budget.metered(ANN, compute(|| panic!("on purpose")))).await;
        assert!(outcome.is_err());
    }
    assert_eq!(budget.metered(ANN, compute(|| 7)).await, 7);
}

#[tokio::test]
async fn writes_wait_only_for_own_payer() {
    let budget = Budget::new(16 * MIB);
    let started = AtomicUsize::new(0);
    let endless = async || {
        started.fetch_add(1, Ordering::Relaxed);
        std::future::pending::<()>().await;
    };
    for (octets, at_once) in [(0, 128), (MIB / 2, 4), (50 * MIB, 1)] {
        let write = |_| budget.metered(ANN, unconstrained(copying(octets, committing(endless()))));
        let mut writes: Vec<_> = (0..200).map(write).collect();
        assert!(writes.iter_mut().all(|write| write.now_or_never().is_none()));
        assert_eq!(started.swap(0, Ordering::Relaxed), at_once);
        let neighbour = budget.metered(BOB, copying(octets, committing(async {})));
        assert!(neighbour.now_or_never().is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn deliveries_are_bounded_and_take_turns_behind_users() {
    const SLOTS: usize = 64;
    let budget = Budget::with_processors(16 * MIB, 2);
    let [flood, other] = [1, 2].map(|host| budget.client([192, 0, 2, host].into()));
    let started = parking_lot::Mutex::new(Vec::new());
    let deliver = |payer: Payer| {
        let started = &started;
        let stalled = async move {
            started.lock().push(payer);
            tokio::time::sleep(DEADLINE).await;
        };
        budget.metered(payer, unconstrained(delivering(stalled)))
    };
    let mut all: Vec<_> = std::iter::repeat_n(flood, 200).chain([other, ANN]).map(deliver).collect();
    assert!(all.iter_mut().all(|delivery| delivery.now_or_never().is_none()));
    assert_eq!(*started.lock(), [vec![flood; SLOTS], vec![ANN]].concat());
    let began = tokio::time::Instant::now();
    futures::future::join_all(all).await;
    assert!(began.elapsed() < 2 * DEADLINE, "stalled commits give up their slots");
    let place = started.lock().iter().position(|payer| *payer == other);
    assert!(place.is_some_and(|place| place <= 2 * SLOTS), "{place:?}");
}
