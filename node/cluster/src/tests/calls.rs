//! Tests of calls: order, timeouts, limits and lost connections.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use futures::StreamExt;
use futures::stream::{FuturesOrdered, FuturesUnordered};
use parking_lot::Mutex;
use sterna_storage_raft::CALL_OCTETS;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc, oneshot};

use super::*;
use crate::rpc::connection::CALLS_IN_FLIGHT;

/// Never responds, and notifies the test of each call.
#[derive(Default)]
pub(super) struct NeverReply {
    asked: Notify,
    calls: AtomicU64,
}

#[boxed]
impl RequestHandler for NeverReply {
    async fn handle(&self, _: NodeId, _: Channel, _: Bytes) -> Bytes {
        self.calls.fetch_add(1, Ordering::Relaxed);
        self.asked.notify_one();
        std::future::pending().await
    }

    async fn peer_lost(&self, _: NodeId) {}
}

/// Records the order in which calls arrive.
#[derive(Default)]
struct RecordOrder {
    seen: Mutex<Vec<u64>>,
}

#[boxed]
impl RequestHandler for RecordOrder {
    async fn handle(&self, _: NodeId, _: Channel, request: Bytes) -> Bytes {
        let number = u64::from_be_bytes(request[..8].try_into().expect("eight octets"));
        self.seen.lock().push(number);
        // Lets other calls finish first: responses may come in any order.
        tokio::task::yield_now().await;
        request.slice(..8)
    }

    async fn peer_lost(&self, _: NodeId) {}
}

/// Counts concurrent calls.
#[derive(Default)]
struct Crowd {
    now: AtomicUsize,
    most: AtomicUsize,
}

#[boxed]
impl RequestHandler for Crowd {
    async fn handle(&self, _: NodeId, _: Channel, _: Bytes) -> Bytes {
        let now = 1 + self.now.fetch_add(1, Ordering::Relaxed);
        self.most.fetch_max(now, Ordering::Relaxed);
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
        self.now.fetch_sub(1, Ordering::Relaxed);
        Bytes::new()
    }

    async fn peer_lost(&self, _: NodeId) {}
}

/// A TCP proxy that forwards between clients and a node until the test cuts it.
struct Wire {
    address: SocketAddr,
    cut: Drain,
    accepted: Arc<AtomicUsize>,
}

impl Wire {
    async fn to(node: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound");
        let cut = Drain::new();
        let accepted = Arc::new(AtomicUsize::new(0));
        let tasks = cut.clone();
        let count = accepted.clone();
        tokio::spawn(async move {
            loop {
                let accepted = tokio::select! {
                    () = tasks.started() => return,
                    accepted = listener.accept() => accepted,
                };
                let (mut near, _) = accepted.expect("a connection");
                count.fetch_add(1, Ordering::Relaxed);
                let cut = tasks.clone();
                tasks.spawn(async move {
                    let mut far = TcpStream::connect(node).await.expect("listening");
                    tokio::select! {
                        () = cut.started() => {}
                        _ = tokio::io::copy_bidirectional(&mut near, &mut far) => {}
                    }
                });
            }
        });
        Self { address, cut, accepted }
    }
}

/// Reports each lost peer to the test, together with a channel that closes when the peer is back.
struct Host {
    missed: mpsc::UnboundedSender<(NodeId, oneshot::Receiver<()>)>,
}

#[boxed]
impl RequestHandler for Host {
    async fn handle(&self, _: NodeId, _: Channel, request: Bytes) -> Bytes {
        request
    }

    async fn peer_lost(&self, node: NodeId) {
        let (_missing, until) = oneshot::channel();
        self.missed.send((node, until)).expect("the test listens");
        std::future::pending().await
    }
}

#[tokio::test]
async fn disconnected_node_is_reported_until_it_returns() {
    let realm = TestPki::new().await;
    let (missed, mut told) = mpsc::unbounded_channel();
    let node = realm.start(1, Arc::new(Host { missed }));
    let wire = Wire::to(node.address).await;
    let peers = NodeTable::new(only(NodeId(1), wire.address));
    let caller = RpcClient::new(realm.live(7), peers.clone(), Incarnation::random());
    call(&caller, "here").await.expect("answered");
    assert!(told.is_empty());
    assert!(wire.cut.shut_down(TIMEOUT).await);
    let (who, until) = told.recv().await.expect("the lost peer is reported");
    assert_eq!(who, NodeId(7));
    peers.replace(only(NodeId(1), node.address));
    while call(&caller, "again").await.is_err() {
        tokio::task::yield_now().await;
    }
    until.await.expect_err("the channel closes when the peer reconnects");
}

#[tokio::test]
async fn interrupted_call_is_reported_as_lost() {
    let realm = TestPki::new().await;
    let silent = Arc::new(NeverReply::default());
    let node = realm.start(1, silent.clone());
    let wire = Wire::to(node.address).await;
    let peers = NodeTable::new(only(NodeId(1), wire.address));
    let caller = RpcClient::new(realm.live(7), peers.clone(), Incarnation::random());
    let cut = async {
        silent.asked.notified().await;
        assert!(wire.cut.shut_down(TIMEOUT).await);
    };
    let (outcome, ()) = tokio::join!(call(&caller, "half way"), cut);
    assert_lost(outcome);
    assert_not_sent(call(&caller, "nobody there").await, "refused");
    assert_not_sent(call(&caller, "left alone for a moment").await, "refused");
    // The backoff does not apply once the node has a new address.
    let elsewhere = realm.start(1, Arc::new(EchoWithSender));
    peers.replace(only(NodeId(1), elsewhere.address));
    assert_eq!(call(&caller, "moved").await.expect("an answer"), "7 Log moved");
}

#[tokio::test]
async fn restarted_node_is_reachable_at_same_address() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let caller = caller(realm.live(7), &node);
    call(&caller, "first life").await.expect("an answer");
    assert!(node.drain.shut_down(TIMEOUT).await);
    while call(&caller, "gone").await.is_ok() {}
    let _again = realm.start_at(1, Arc::new(EchoWithSender), node.address);
    while let Err(error) = call(&caller, "second life").await {
        assert!(matches!(error, CallError::NotSent(..)), "{error}");
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn timeout_reports_whether_call_was_sent() {
    let realm = TestPki::new().await;
    let handler = Arc::new(NeverReply::default());
    let node = realm.start(1, handler.clone());
    let caller = caller(realm.live(7), &node);
    let asked =
        |timeout: Duration| caller.call(NodeId(1), Channel::Log, Bytes::from_static(b"x"), timeout.into());
    let brief = Duration::from_millis(300);
    // The first calls may time out during the handshake.
    let sent = async {
        loop {
            let outcome = asked(brief).await;
            if !matches!(&outcome, Err(CallError::NotSent(_, told)) if told.contains("within 300ms")) {
                return outcome;
            }
        }
    };
    assert_lost(tokio::time::timeout(TIMEOUT, sent).await.expect("a call is sent"));
    let crowd = futures::future::join_all((0..CALLS_IN_FLIGHT).map(|_| asked(TIMEOUT)));
    let one_more = async {
        while handler.calls.load(Ordering::Relaxed) < CALLS_IN_FLIGHT as u64 {
            tokio::time::timeout(TIMEOUT, handler.asked.notified()).await.expect("all calls arrive");
        }
        // The limit on calls in flight is reached, so this call waits in the queue.
        let outcome = asked(brief).await;
        tokio::time::pause();
        tokio::time::advance(TIMEOUT).await;
        tokio::time::resume();
        outcome
    };
    let (crowd, one_more) = tokio::join!(crowd, one_more);
    assert_not_sent(one_more, "could not be sent");
    crowd.into_iter().for_each(assert_lost);
    let too_long =
        caller.call(NodeId(1), Channel::Log, vec![0; CALL_OCTETS + 1].into(), TIMEOUT.into()).await;
    assert_not_sent(too_long, "at most");
    assert_not_sent(
        caller.call(NodeId(9), Channel::Log, Bytes::new(), TIMEOUT.into()).await,
        "not a node of this cluster",
    );
}

#[tokio::test]
async fn longest_calls_pass_beside_short_ones() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(Echo));
    let caller = caller(realm.live(7), &node);
    let long: Bytes = (0..CALL_OCTETS).map(|at| at as u8).collect();
    let send = |request: Bytes| caller.call(NodeId(1), Channel::Snapshots, request, TIMEOUT.into());
    let (first, second, small) = tokio::join!(send(long.clone()), send(long.clone()), send("small".into()));
    assert!(first.expect("an answer") == long && second.expect("an answer") == long);
    assert_eq!(small.expect("an answer"), "small");
}

/// Responds with the request itself.
struct Echo;

#[boxed]
impl RequestHandler for Echo {
    async fn handle(&self, _: NodeId, _: Channel, request: Bytes) -> Bytes {
        request
    }

    async fn peer_lost(&self, _: NodeId) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_arrive_in_order() {
    // The first channel's calls run in the connection's task, the second one's in tasks of their own.
    for channel in [Channel::Log, Channel::Votes] {
        Box::pin(check_order(channel)).await;
    }
}

async fn check_order(channel: Channel) {
    let realm = TestPki::new().await;
    let scribe = Arc::new(RecordOrder::default());
    let node = realm.start(1, scribe.clone());
    let caller = caller(realm.live(7), &node);
    let request = |number: u64| {
        // Some requests are large, so that later, smaller requests can overtake them on the connection.
        let rest = if number.is_multiple_of(100) { 200_000 } else { 8 };
        let mut octets = number.to_be_bytes().to_vec();
        octets.resize(8 + rest, 0);
        caller.call(NodeId(1), channel, octets.into(), TIMEOUT.into())
    };
    let mut answers: FuturesOrdered<_> = (0..10_000).map(request).collect();
    let mut expected = 0u64;
    while let Some(answer) = answers.next().await {
        assert_eq!(answer.expect("an answer"), expected.to_be_bytes().to_vec());
        expected += 1;
    }
    assert_eq!(expected, 10_000);
    assert!(scribe.seen.lock().iter().copied().eq(0..10_000), "calls arrive in the order sent");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_in_flight_are_limited() {
    let realm = TestPki::new().await;
    let crowd = Arc::new(Crowd::default());
    let node = realm.start(1, crowd.clone());
    let caller = caller(realm.live(7), &node);
    let mut calls: FuturesUnordered<_> = (0..2_000).map(|_| call(&caller, "")).collect();
    while let Some(outcome) = calls.next().await {
        outcome.expect("an answer");
    }
    let most = crowd.most.load(Ordering::Relaxed);
    assert!((2..=CALLS_IN_FLIGHT).contains(&most), "{most}");
}

/// Responds after a delay that exceeds the timeout of some callers.
struct Late;

#[boxed]
impl RequestHandler for Late {
    async fn handle(&self, _: NodeId, _: Channel, request: Bytes) -> Bytes {
        tokio::time::sleep(Duration::from_millis(u64::from(request[0]))).await;
        request
    }

    async fn peer_lost(&self, _: NodeId) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_calls_keep_connection_open() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(Late));
    let wire = Wire::to(node.address).await;
    let peers = NodeTable::new(only(NodeId(1), wire.address));
    let caller = RpcClient::new(realm.live(7), peers, Incarnation::random());
    call(&caller, "\0").await.expect("an answer");
    let brief = Duration::from_millis(50);
    let ask = |number: usize| {
        // The delays are close to the callers' timeout.
        let request = vec![40 + (number % 20) as u8];
        caller.call(NodeId(1), Channel::Log, request.into(), brief.into())
    };
    let ended = futures::future::join_all((0..4_000).map(ask)).await;
    assert!(ended.iter().any(Result::is_err));
    call(&caller, "\0").await.expect("an answer");
    assert_eq!(wire.accepted.load(Ordering::Relaxed), 1, "only one connection was opened");
}

#[tokio::test]
async fn queued_call_octets_are_limited() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(NeverReply::default()));
    let caller = caller(realm.live(7), &node);
    let quarter = Bytes::from(vec![0; CALL_OCTETS]);
    let refused = AtomicU64::new(0);
    let calls = (0..8).map(|_| async {
        let outcome =
            caller.call(NodeId(1), Channel::Log, quarter.clone(), Duration::from_millis(500).into()).await;
        if matches!(&outcome, Err(CallError::NotSent(_, told)) if told.contains("too many calls")) {
            refused.fetch_add(1, Ordering::Relaxed);
        }
        outcome
    });
    let ended = futures::future::join_all(calls).await;
    assert!(ended.iter().all(Result::is_err));
    assert!(refused.into_inner() >= 2, "{ended:?}");
}
