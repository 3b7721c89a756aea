//! Tests that a peer that stops responding is detected in time and does not affect other peers.

use sterna_storage_raft::CALL_OCTETS;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

use super::calls::NeverReply;
use super::*;
use crate::formation::server::CLUSTER_HANDSHAKE;
use crate::formation::start::PENDING_CONNECTIONS;
use crate::rpc::call_queue::CONNECT_BACKOFF_MIN;
use crate::rpc::connect::{PING_INTERVAL, PING_TIMEOUT};
use crate::rpc::reach::CONNECT_TIMEOUT;

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn silent_peer_delays_only_its_own_calls() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    // Accepts connections and never responds, like a hung process.
    let deaf = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let mut members = only(NodeId(1), node.address);
    members.addresses.extend(only(NodeId(2), deaf.local_addr().expect("bound")).addresses);
    let caller = RpcClient::new(realm.live(7), NodeTable::new(members), Incarnation::random());
    let brief = Duration::from_millis(200);
    let silent = caller.call(NodeId(2), Channel::Log, vec![0; CALL_OCTETS].into(), brief.into()).await;
    assert_not_sent(silent, "within 200ms");
    // A long response timeout does not extend the send timeout.
    let timeouts = CallTimeouts { sending: brief, answer: TIMEOUT };
    assert_not_sent(caller.call(NodeId(2), Channel::Log, Bytes::new(), timeouts).await, "within 200ms");
    // After a connection attempt has failed, calls fail immediately instead of waiting for the next attempt.
    assert_not_sent(caller.call(NodeId(2), Channel::Log, Bytes::new(), TIMEOUT.into()).await, "no answer");
    tokio::time::pause();
    for _ in 0..3 {
        tokio::time::sleep(CONNECT_BACKOFF_MIN * 2).await;
        assert_not_sent(caller.call(NodeId(2), Channel::Log, Bytes::new(), brief.into()).await, "no answer");
    }
    tokio::time::resume();
    call(&caller, "meanwhile").await.expect("an answer");
}

#[tokio::test]
async fn stalled_peer_is_detected_within_seconds() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(NeverReply::default()));
    let stalled = stalling(node.address).await;
    let peers = NodeTable::new(only(NodeId(1), stalled.address));
    let caller = RpcClient::new(realm.live(7), peers, Incarnation::random());
    let stop = async {
        // Waits until the proxy has forwarded 1 MiB. By then the handshake is complete and the call is being
        // sent.
        stalled.passed.notified().await;
        stalled.stop.notify_waiters();
        tokio::time::pause();
        tokio::time::Instant::now()
    };
    let long = caller.call(NodeId(1), Channel::Log, vec![0; CALL_OCTETS].into(), TIMEOUT.into());
    let (outcome, begun) = tokio::join!(long, stop);
    assert_lost(outcome);
    assert!(begun.elapsed() < CONNECT_TIMEOUT + 2 * (PING_INTERVAL + PING_TIMEOUT), "{:?}", begun.elapsed());
}

/// TCP proxy that stops forwarding at some moment but keeps its connections open.
struct Stalling {
    address: SocketAddr,
    passed: Arc<Notify>,
    stop: Arc<Notify>,
}

async fn stalling(node: SocketAddr) -> Stalling {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("bound");
    let passed = Arc::new(Notify::new());
    let stop = Arc::new(Notify::new());
    let told = passed.clone();
    let stopped = stop.clone();
    tokio::spawn(async move {
        let (near, _) = listener.accept().await.expect("a connection");
        let far = TcpStream::connect(node).await.expect("listening");
        let ((mut near_in, mut near_out), (mut far_in, mut far_out)) = (near.into_split(), far.into_split());
        let there = async {
            let (mut octets, mut sum) = ([0; 4096], 0);
            while let Ok(read @ 1..) = near_in.read(&mut octets).await {
                far_out.write_all(&octets[..read]).await.expect("writable");
                sum += read;
                if sum > 1 << 20 {
                    told.notify_one();
                }
            }
        };
        let back = tokio::io::copy(&mut far_in, &mut near_out);
        tokio::select! {
            () = stopped.notified() => {}
            _ = async { tokio::join!(there, back) } => {}
        }
        // Keeps both sides open without sending anything.
        std::future::pending::<()>().await;
    });
    Stalling { address, passed, stop }
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn incomplete_handshake_is_closed_in_time() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let mut slow = TcpStream::connect(node.address).await.expect("listening");
    // Sends the start of a TLS record, then one octet at a time.
    let trickle = async {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let interval = Duration::from_millis(500);
        // Counts only the intervals, to which a busy machine adds none.
        let mut waited = Duration::ZERO;
        let mut octets = [0x16, 3, 1, 1, 0].into_iter().chain(std::iter::repeat(0));
        let mut answer = [0; 16];
        loop {
            let octet = octets.next().expect("endless");
            if slow.write_all(&[octet]).await.is_err() {
                return waited;
            }
            let pause = tokio::time::timeout(interval, slow.read(&mut answer)).await;
            if matches!(pause, Ok(Ok(0) | Err(_))) {
                return waited;
            }
            waited += interval;
        }
    };
    let caller = caller(realm.live(7), &node);
    let (closed_after, served) = tokio::join!(trickle, call(&caller, "meanwhile"));
    served.expect("an answer");
    assert!(closed_after < CLUSTER_HANDSHAKE + Duration::from_secs(5), "{closed_after:?}");
}

#[tokio::test]
async fn silent_connections_do_not_block_nodes() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let crowd = (0..PENDING_CONNECTIONS + 50).map(|_| TcpStream::connect(node.address));
    let crowd = futures::future::join_all(crowd).await;
    assert!(crowd.iter().all(Result::is_ok));
    // The call would fail if it had to wait until the crowd's handshakes time out.
    assert!(CONNECT_TIMEOUT < CLUSTER_HANDSHAKE);
    call(&caller(realm.live(7), &node), "room for one more").await.expect("an answer");
}
