//! Request handling: invalid requests, nodes that refuse, lagging voters, closing.

use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures::FutureExt;
use sterna_storage_kv::engine::{ChunkLimit, CommitRequest, Mutation, Version};
use sterna_storage_kv::{Engine, KEY_OCTETS, KeyRange, VALUE_OCTETS, durable_fs};

use super::*;
use crate::rpc::message::{Get, GetRange, GroupRequest, Request, Response};
use crate::{Channel, RequestHandler};

async fn ask(cluster: &Cluster, to: NodeId, channel: Channel, call: Request) -> Response {
    let request = GroupRequest { group: "mail".into(), to: 0, from: 0, call }.encode();
    let answer =
        cluster.net.of(NodeId(100)).call(to, channel, request, PATIENCE.into()).await.expect("answers");
    Response::decode(&answer).expect("an answer")
}

fn bad_calls() -> Vec<Request> {
    let key = |length: usize| Bytes::from(vec![b'k'; length]);
    let set = |key: Bytes, octets: usize| Mutation::Set(key, vec![0; octets].into());
    let clear = |begin: Bytes, end: Bytes| Mutation::ClearRange(KeyRange { begin, end });
    let mutations = [
        vec![set(Bytes::new(), 1)],
        vec![set(key(70_000), 1)],
        vec![set(key(KEY_OCTETS + 1), 1)],
        vec![set(Bytes::from_static(b"\xffm"), 1)],
        vec![set(key(1), VALUE_OCTETS + 1)],
        vec![set(key(1), VALUE_OCTETS); 120],
        vec![Mutation::Add(Bytes::new(), 1)],
        vec![Mutation::Clear(key(70_000))],
        vec![clear(Bytes::new(), key(1))],
        vec![clear(key(1), key(70_000))],
        vec![clear(key(1), Bytes::from_static(b"\xff\xff"))],
        vec![Mutation::SetVersionstampedKey { key: key(12), offset: 3, value: key(1) }],
    ];
    let commit = |mutations| Request::Commit(CommitRequest { mutations, ..CommitRequest::default() });
    let mut calls: Vec<Request> = mutations.into_iter().map(commit).collect();
    let at = Version(1);
    for key in [Bytes::new(), key(70_000)] {
        calls.push(Request::Get(Get { at, key: key.clone() }));
        calls.push(Request::Watch(Get { at, key }));
    }
    let limit = ChunkLimit { pairs: 10, octets: 1000, reverse: false };
    calls.push(Request::Range(GetRange { at, range: KeyRange { begin: key(1), end: key(70_000) }, limit }));
    calls
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_calls_are_rejected_and_harmless() {
    let cluster = Cluster::of(3, 1).await;
    let leader = cluster.leader().await;
    for call in bad_calls() {
        let text = format!("{call:?}");
        let answer = ask(&cluster, leader, Channel::Transactions, call).await;
        let is_refused = matches!(answer, Response::Failed(Error::Invalid(_) | Error::TooLarge(_)));
        assert!(is_refused, "{answer:?} to {}", &text[..text.len().min(300)]);
    }
    let answer = ask(&cluster, leader, Channel::Votes, Request::ReadVersion(())).await;
    assert!(matches!(answer, Response::Failed(Error::Invalid(_))), "{answer:?} on the wrong channel");
    count_surely(&cluster.database(leader), 1).await;
    cluster.assert_equal().await;
    for group in cluster.groups.values() {
        assert_eq!(group.status().stopped_reason, None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commit_is_retried_if_never_applied() {
    let cluster = Cluster::of(3, 1).await;
    // A node that has not opened the group yet.
    cluster.net.add(NodeId(9), Arc::new(GroupRegistry::default()));
    let mut voters = vec![NodeId(9)];
    voters.extend(cluster.groups.keys());
    // A node starts at list position `id % voters.len()`, so node 100 tries node 9 first.
    let outside = RemoteEngine::new("mail", NodeId(100), voters, cluster.net.of(NodeId(100)), cluster.life);
    let set = Mutation::Set(Bytes::from_static(b"key"), Bytes::from_static(b"value"));
    let commit = CommitRequest { mutations: vec![set], ..CommitRequest::default() };
    outside.commit(commit).await.expect("commits");
}

/// Accepts every request and never responds, like a stalled process.
#[derive(Default)]
struct Still {
    requests: AtomicUsize,
}

#[sterna_storage_types::boxed]
impl RequestHandler for Still {
    async fn handle(&self, _: NodeId, _: Channel, _: Bytes) -> Bytes {
        self.requests.fetch_add(1, Ordering::Relaxed);
        std::future::pending().await
    }

    async fn peer_lost(&self, _: NodeId) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_voter_delays_clients_only_once() {
    let cluster = leader_loss::three().await;
    let still = Arc::new(Still::default());
    let requests = || still.requests.load(Ordering::Relaxed);
    cluster.net.add(NodeId(9), still.clone());
    let mut voters = vec![NodeId(9)];
    voters.extend(cluster.groups.keys());
    // A node starts at list position `id % voters.len()`, so node 100 tries node 9 first.
    let reader =
        RemoteEngine::new("mail", NodeId(100), voters.clone(), cluster.net.of(NodeId(100)), cluster.life);
    reader.read_version().await.expect("another voter answers");
    let before = requests();
    for _ in 0..10 {
        reader.read_version().await.expect("the stalled voter is skipped");
    }
    assert_eq!(requests(), before);
    let writer = RemoteEngine::new("mail", NodeId(100), voters, cluster.net.of(NodeId(100)), cluster.life);
    let set = Mutation::Set(Bytes::from_static(b"key"), Bytes::from_static(b"value"));
    let commit = CommitRequest { mutations: vec![set], ..CommitRequest::default() };
    let first = writer.commit(commit.clone()).await;
    assert!(matches!(first, Err(Error::CommitUnknown)), "{first:?}");
    let before = requests();
    writer.commit(commit).await.expect("uses the other voters");
    assert_eq!(requests(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn lagging_voter_reads_from_others() {
    let cluster = Cluster::of(3, 1).await;
    let behind = cluster.follower().await;
    let leader = cluster.leader().await;
    count_surely(&cluster.database(leader), 1).await;
    cluster.assert_equal().await;
    cluster.net.stall_log(Some(behind));
    count_surely(&cluster.database(leader), 2).await;
    let group = &cluster.groups[&behind];
    for _ in 0..2 {
        let read = cluster.database(behind).run(async |tx| tx.get(b"count").await).await;
        let found = read.expect("other voters serve the read").expect("the key exists");
        assert_eq!(u64::from_le_bytes(found[..].try_into().expect("eight octets")), 2);
        assert!(group.lags(), "the voter must remember that it lags");
    }
    cluster.net.stall_log(None);
    wait_until(|| !group.lags()).await;
    assert_eq!(counted(&cluster.database(behind)).await, 2);
}

/// Begins to close the group, and cancels that. The proposer ends only afterwards: on a busy machine,
/// the other threads could otherwise complete the close within its first poll.
fn cancel_close(group: &Group) {
    let (cancelled, is_cancelled) = tokio::sync::oneshot::channel::<()>();
    let pipeline = group.pipeline.lock().take().expect("the group is open");
    *group.pipeline.lock() = Some(crate::group_loop::spawn(async move {
        is_cancelled.await.expect("the close is cancelled");
        pipeline.await.expect("no panic");
    }));
    assert!(group.close().now_or_never().is_none(), "close must still be pending");
    cancelled.send(()).expect("the task waits");
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelled_close_can_be_repeated() {
    let mut cluster = Cluster::of(1, 1).await;
    let node = NodeId(1);
    let path = cluster.config(node).path;
    count_surely(&cluster.database(node), 1).await;
    let group = cluster.groups[&node].clone();
    cancel_close(&group);
    assert!(durable_fs::lock_folder(&path).is_err());
    group.close().await;
    assert!(durable_fs::lock_folder(&path).is_ok());
    // Late writers must not change the folder.
    let late = group.log.change(|held| held.tree = 9).await;
    assert!(matches!(late, Err(Error::Closed)), "{late:?}");
    cluster.kill(node);
    drop(group);
    let group = cluster.open(node).await.expect("opens");
    cancel_close(&group);
    cluster.kill(node);
    drop(group);
    cluster.open(node).await.expect("opens");
    cluster.leader().await;
    assert_eq!(counted(&cluster.database(node)).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_open_releases_folder_lock() {
    let mut cluster = Cluster::of(1, 1).await;
    let node = NodeId(1);
    cluster.groups[&node].close().await;
    cluster.kill(node);
    let timing = ElectionTiming { heartbeat: TIMING.election_max * 2, ..TIMING };
    let config = GroupConfig { timing, ..cluster.config(node) };
    let path = config.path.clone();
    let failed = Group::open(config, cluster.net.of(node)).await;
    assert!(matches!(failed, Err(Error::Invalid(_))), "{:?}", failed.err());
    assert!(durable_fs::lock_folder(&path).is_ok());
    cluster.open(node).await.expect("opens");
}
