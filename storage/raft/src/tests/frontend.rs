//! The calls of a node without a replica: batches of reads, scans, and the change feed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::join_all;
use parking_lot::Mutex;
use sterna_storage_kv::engine::{CallHandler, CallReply, CommitRequest, Committed, Engine, Mutation};
use sterna_storage_kv::{Database, KeyRange, Watch};
use sterna_storage_types::{Error, boxed};

use super::{Cluster, PATIENCE, count_surely, wait_for, wait_until};
use crate::rpc::message::{GroupRequest, Request, Response};
use crate::{CallError, CallTimeouts, Channel, NodeId, RemoteEngine, Transport};

const NODE: NodeId = NodeId(100);

/// Records the calls of a node.
struct Recorder {
    transport: Arc<dyn Transport>,
    calls: Mutex<Vec<(NodeId, Channel)>>,
    /// Whether `ChangesOf` and `Bundle` get the response of Sterna 1.1.
    is_old_voter: AtomicBool,
}

#[boxed]
impl Transport for Recorder {
    async fn call(
        &self,
        to: NodeId,
        channel: Channel,
        request: Bytes,
        timeouts: CallTimeouts,
    ) -> Result<Bytes, CallError> {
        self.calls.lock().push((to, channel));
        if self.is_old_voter.load(Ordering::Relaxed)
            && matches!(
                GroupRequest::decode(&request).expect("decodes").call,
                Request::ChangesOf(_) | Request::Bundle(_)
            )
        {
            return Ok(Response::Failed(Error::Invalid("unknown request".into())).encode());
        }
        self.transport.call(to, channel, request, timeouts).await
    }
}

impl Recorder {
    fn called(&self, channel: Channel) -> Vec<NodeId> {
        self.calls.lock().iter().filter(|call| call.1 == channel).map(|call| call.0).collect()
    }
}

async fn frontend(cluster: &Cluster) -> (Database, Arc<Recorder>) {
    let recorder = Arc::new(Recorder {
        transport: cluster.net.of(NODE),
        calls: Mutex::default(),
        is_old_voter: AtomicBool::new(false),
    });
    let voters = cluster.groups.keys().copied().collect();
    let database =
        Database::new(Arc::new(RemoteEngine::new("mail", NODE, voters, recorder.clone(), cluster.life)));
    count_surely(&database, 0).await;
    recorder.calls.lock().clear();
    (database, recorder)
}

/// Answers with the request, and with the value of a key.
struct Echo(Database);

#[boxed]
impl CallHandler for Echo {
    async fn answer(&self, request: Bytes) -> Result<CallReply, Error> {
        let read = async {
            self.0.begin().get(&request).await.expect("reads");
        };
        let recorded = self.0.record_reads(Box::pin(read)).await?;
        Ok(CallReply { result: request, recorded: Some(recorded) })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn call_brings_current_reads_or_is_not_taken() {
    let cluster = Cluster::of(3, 31).await;
    let (early, _) = frontend(&cluster).await;
    assert_eq!(early.call_leader(key(1), true).await.expect("answers"), None);
    for group in cluster.groups.values() {
        group.serve_calls(Arc::new(Echo(Database::new(group.clone()))));
    }
    let (database, _) = frontend(&cluster).await;
    for value in ["first", "second"] {
        early
            .run_idempotent(async |tx| {
                tx.set(key(1), value);
                Ok(())
            })
            .await
            .expect("commits");
        let command = async {
            assert_eq!(database.call_leader(key(1), false).await.expect("answers"), Some(key(1)));
            assert_eq!(database.begin().get(&key(1)).await.expect("reads").expect("set"), value);
        };
        database.command(command).await;
    }
}

/// Returns whether key 1 has a value, or `None` after an error.
async fn is_set_after_call(database: &Database) -> Option<bool> {
    let command = async {
        database.call_leader(key(1), false).await.ok()?;
        database.begin().get(&key(1)).await.ok()
    };
    database.command(command).await.map(|value| value.is_some())
}

#[tokio::test(flavor = "multi_thread")]
async fn call_to_deposed_leader_brings_no_stale_read() {
    let cluster = Cluster::of(3, 32).await;
    for group in cluster.groups.values() {
        group.serve_calls(Arc::new(Echo(Database::new(group.clone()))));
    }
    let (database, _) = frontend(&cluster).await;
    assert!(!wait_for(async || is_set_after_call(&database).await).await);

    // The frontend still reaches the old leader, and asks it first.
    let deposed = cluster.leader().await;
    let others = cluster.others(deposed);
    cluster.net.cut_off(deposed, &others);
    count_surely(&cluster.database(others[0]), 1).await;
    assert!(wait_for(async || is_set_after_call(&database).await).await);
}

fn key(number: u64) -> Bytes {
    format!("k{number:06}").into()
}

/// Watches the keys with the numbers below `count`.
async fn watch(database: &Database, count: u64) -> Vec<Watch> {
    let mut tx = database.begin();
    let mut watches = Vec::new();
    for number in 0..count {
        watches.push(tx.watch(&key(number)).await.expect("watches"));
    }
    assert!(watches.iter_mut().all(is_pending));
    watches
}

fn is_pending(watch: &mut Watch) -> bool {
    tokio::task::unconstrained(watch).now_or_never().is_none()
}

async fn completes(watch: Watch) {
    tokio::time::timeout(PATIENCE, watch).await.expect("in time").expect("no error");
}

#[tokio::test(flavor = "multi_thread")]
async fn version_and_reads_take_one_call() {
    let cluster = Cluster::of(1, 1).await;
    let (database, recorder) = frontend(&cluster).await;
    let keys: Vec<_> = (0..500).map(key).collect();
    let values = database.begin().get_many(&keys, false).await.expect("reads");
    assert_eq!(values.iter().flatten().count(), 1);
    assert_eq!(recorder.called(Channel::Transactions).len(), 1);
}

const CONCURRENT: u64 = 50;

/// Writes `value` to keys from 1 on, concurrently. The commits of even keys conflict.
async fn commit_concurrently(
    engine: &RemoteEngine,
    leader: &Database,
    value: &'static str,
) -> Vec<Result<Committed, Error>> {
    let at = leader.begin().read_version().await.expect("reads");
    let mut tx = leader.begin();
    tx.set("contended", value);
    tx.commit().await.expect("commits");
    let mut commits = Vec::new();
    for number in 1..=CONCURRENT {
        let read = if number.is_multiple_of(2) { Bytes::from("contended") } else { key(number) };
        commits.push(engine.commit(CommitRequest {
            read_version: Some(at),
            read_conflicts: vec![KeyRange::key(&read)],
            mutations: vec![Mutation::Set(key(number), value.into())],
            ..CommitRequest::default()
        }));
    }
    join_all(commits).await
}

/// Checks each outcome of [`commit_concurrently`], and reads its keys concurrently.
async fn check_outcomes(engine: &RemoteEngine, outcomes: &[Result<Committed, Error>], value: &'static str) {
    let at = engine.read_version().await.expect("reads");
    let keys: Vec<_> = (1..=CONCURRENT).map(key).collect();
    let reads: Vec<_> = keys.iter().map(|key| engine.get(at, key)).collect();
    let values = join_all(reads).await;
    for (outcomes, values) in outcomes.chunks(2).zip(values.chunks(2)) {
        assert!(matches!(outcomes, [Ok(_), Err(Error::Conflict)]), "{outcomes:?}");
        assert!(matches!(values, [Ok(Some(stored)), Ok(None)] if *stored == value), "{values:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_share_calls_and_keep_their_outcomes() {
    let cluster = Cluster::of(1, 33).await;
    let voter = cluster.leader().await;
    let leader = cluster.database(voter);
    let (_, recorder) = frontend(&cluster).await;
    let engine = RemoteEngine::new("mail", NODE, vec![voter], recorder.clone(), cluster.life);
    let calls = || recorder.called(Channel::Transactions).len() as u64;

    let outcomes = commit_concurrently(&engine, &leader, "shared").await;
    check_outcomes(&engine, &outcomes, "shared").await;
    assert!(calls() < CONCURRENT, "{} calls for as many commits as reads", calls());

    cluster.net.cut_way(NODE, voter);
    let before = calls();
    let heal = async {
        wait_until(|| calls() > before + 3).await;
        cluster.net.heal();
    };
    let (outcomes, ()) = futures::join!(commit_concurrently(&engine, &leader, "sent again"), heal);
    check_outcomes(&engine, &outcomes, "sent again").await;

    recorder.is_old_voter.store(true, Ordering::Relaxed);
    let beside_old = RemoteEngine::new("mail", NODE, vec![voter], recorder.clone(), cluster.life);
    let outcomes = commit_concurrently(&beside_old, &leader, "alone").await;
    check_outcomes(&beside_old, &outcomes, "alone").await;
    recorder.is_old_voter.store(false, Ordering::Relaxed);

    cluster.net.cut_way(voter, NODE);
    let outcomes = commit_concurrently(&engine, &leader, "unanswered").await;
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Err(Error::CommitUnknown))), "{outcomes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_waits_for_watched_keys() {
    let cluster = Cluster::of(1, 4).await;
    let (database, recorder) = frontend(&cluster).await;
    let calls = || recorder.called(Channel::Watches).len();
    let write = async |number: u64| {
        let mut tx = database.begin();
        tx.set(key(number), "value");
        tx.commit().await.expect("commits");
    };
    let mut watches = watch(&database, 1).await;
    wait_until(|| calls() == 1).await;
    for number in 10..60 {
        write(number).await;
    }
    assert_eq!(calls(), 1, "no watched key has changed");

    // The open call does not name this key.
    let mut late = database.begin().watch(&key(1)).await.expect("watches");
    assert!(is_pending(&mut late));
    wait_until(|| calls() > 1).await;
    write(1).await;
    completes(late).await;
    assert!(watches.iter_mut().all(is_pending));
    write(0).await;
    completes(watches.remove(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn table_watch_reports_writes_of_other_nodes() {
    let cluster = Cluster::of(1, 6).await;
    let voters = cluster.groups.keys().copied().collect();
    let engine = Arc::new(RemoteEngine::new("mail", NODE, voters, cluster.net.of(NODE), cluster.life));
    let database = Database::new(engine.clone());
    count_surely(&database, 0).await;
    assert!(engine.watch_table("ta".into()).is_none(), "the feed has no position yet");
    let mut keys = watch(&database, 1).await;
    let watch_table = |prefix: &'static str| {
        let mut table = engine.watch_table(prefix.into()).expect("the feed is being read");
        assert!(is_pending(&mut table));
        table
    };
    let voter = cluster.database(cluster.leader().await);
    let write = async |key: &'static str| {
        let mut tx = voter.begin();
        tx.set(key, "task");
        tx.commit().await.expect("commits");
    };
    let mut other = watch_table("tb");
    for key in ["ta1", "ta2"] {
        let table = watch_table("ta");
        write(key).await;
        completes(table).await;
        assert!(is_pending(&mut other) && keys.iter_mut().all(is_pending));
    }
    write("tb1").await;
    completes(other).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_continues_if_voter_refuses_filter() {
    let cluster = Cluster::of(1, 5).await;
    let (database, recorder) = frontend(&cluster).await;
    recorder.is_old_voter.store(true, Ordering::Relaxed);
    let mut watches = watch(&database, 3).await;
    wait_until(|| recorder.called(Channel::Watches).len() > 1).await;
    for number in [2, 1] {
        count_surely(&database, number).await;
        completes(watches.pop().expect("a watch")).await;
        assert!(watches.iter_mut().all(is_pending));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/test runs it"]
async fn calls_do_not_grow_with_watches() {
    let cluster = Cluster::of(1, 2).await;
    let (database, recorder) = frontend(&cluster).await;
    let mut watches = watch(&database, 15_000).await;
    count_surely(&database, 14_000).await;
    completes(watches.remove(14_000)).await;
    let mut tx = database.begin();
    tx.clear_range(KeyRange::new("a", key(1)));
    tx.commit().await.expect("commits");
    completes(watches.remove(0)).await;
    assert!(watches.iter_mut().all(is_pending));
    // One call has a filter of the first watches, two report the commits, one is open, and one may have timed out.
    let calls = recorder.called(Channel::Watches).len();
    assert!(calls <= 5, "{calls} calls");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/test runs it"]
async fn feed_leaves_voter_that_is_cut_off() {
    let cluster = Cluster::of(3, 3).await;
    let (database, recorder) = frontend(&cluster).await;
    let mut watches = watch(&database, 10).await;
    wait_until(|| !recorder.called(Channel::Watches).is_empty()).await;
    let source = recorder.called(Channel::Watches)[0];
    let others = cluster.others(source);
    cluster.net.cut_off(source, &others);
    count_surely(&cluster.database(others[0]), 5).await;
    completes(watches.remove(5)).await;
    assert!(watches.iter_mut().all(is_pending), "the other voter continues without a gap");
}

#[tokio::test(flavor = "multi_thread")]
async fn scan_keeps_its_version_while_keys_move() {
    const KEYS: u64 = 1_200;
    let cluster = Cluster::of(3, 1).await;
    let (database, _) = frontend(&cluster).await;
    let keys = KeyRange::new(key(0), key(2 * KEYS));
    let move_to = async |first: u64| {
        let write = database.run_idempotent(async |tx| {
            tx.clear_range(keys.clone());
            (first..first + KEYS).for_each(|number| tx.set(key(number), "value"));
            Ok(())
        });
        write.await.expect("commits");
    };
    move_to(KEYS).await;
    let mut scan = database.full_scan().await.expect("begins").expect("a voter holds the scan");
    move_to(0).await;
    scan.seek(&keys);
    let read = move || scan.map(|pair| pair.expect("reads").0).collect::<Vec<_>>();
    let read = tokio::task::spawn_blocking(read).await.expect("joins");
    assert_eq!(read, (KEYS..2 * KEYS).map(key).collect::<Vec<_>>());

    // These are more scans than the voters hold at once, so the dropped ones must end.
    for _ in 0..30 {
        assert!(database.full_scan().await.expect("begins").is_some());
    }
}
