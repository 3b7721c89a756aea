//! Tests of waiting until a change of the directory is applied on all nodes.

use std::collections::BTreeSet;

use sterna_storage_directory::Directory;
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_raft::GroupRegistry;

use super::*;
use crate::propagation::{
    AppliedVersion, OwnVersion, PROPAGATION_POLL_TIMEOUT, PROPAGATION_TIMEOUT, Propagation, RpcHandler,
};

/// Returns a directory on a database of its own, which has applied this version.
async fn directory_at(version: u64) -> Directory {
    let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
    advance(&directory, version).await;
    directory
}

async fn advance(directory: &Directory, version: u64) {
    while directory.latest_version().await.expect("reads") < version {
        directory.update_settings(|_| {}).await.expect("commits");
    }
    directory.catch_up().await.expect("applied");
    assert_eq!(directory.version(), version);
}

/// Two nodes: node 1 listens, and node 2, which has applied version 9, queries node 1.
struct Pair {
    caller: RpcClient,
    members: NodeList,
    own: AppliedVersion,
    other: AppliedVersion,
    _directory: Directory,
}

impl Pair {
    async fn new() -> Self {
        let realm = TestPki::new().await;
        let own = AppliedVersion::default();
        let other = AppliedVersion::default();
        let directory = directory_at(9).await;
        own.set(directory.applied());
        let node =
            realm.start(1, Arc::new(RpcHandler::new(Arc::new(GroupRegistry::default()), other.clone())));
        let mut members = only(node.node, node.address);
        members.addresses.insert(NodeId(2), "localhost:1".parse().expect("an address"));
        Self { caller: caller(realm.live(2), &node), members, own, other, _directory: directory }
    }

    async fn standing(&self, version: u64, timeout: Duration) -> Propagation {
        let own = OwnVersion { node: NodeId(2), applied: &self.own };
        Propagation::asked(&self.caller, &self.members, own, version, timeout).await
    }
}

#[track_caller]
fn assert_behind(standing: &Propagation, told: &[(u64, &str)]) {
    assert_eq!(standing.nodes, 2);
    let is_so = standing.pending.len() == told.len()
        && standing
            .pending
            .iter()
            .zip(told)
            .all(|((node, reason), (expected, text))| node.0 == *expected && reason.contains(text));
    assert!(is_so, "{standing:?}");
}

#[tokio::test]
async fn node_answers_once_change_is_applied() {
    let pair = Pair::new().await;
    assert_behind(&pair.standing(9, TIMEOUT).await, &[(1, "is starting")]);
    let directory = directory_at(8).await;
    pair.other.set(directory.applied());
    assert_behind(&pair.standing(8, TIMEOUT).await, &[]);
    let mut asked = std::pin::pin!(pair.standing(9, TIMEOUT));
    assert!(futures::poll!(&mut asked).is_pending());
    advance(&directory, 9).await;
    assert_behind(&asked.await, &[]);
}

#[tokio::test]
async fn lagging_node_answers_before_timeout() {
    let pair = Pair::new().await;
    let directory = directory_at(8).await;
    pair.other.set(directory.applied());
    let begun = std::time::Instant::now();
    let limit = PROPAGATION_TIMEOUT;
    assert_behind(&pair.standing(9, limit).await, &[(1, "node 1 has not applied the change yet")]);
    assert!(begun.elapsed() >= PROPAGATION_POLL_TIMEOUT, "the node waits for the poll timeout");
    // The node that asks can itself be the node that has not applied the change.
    advance(&directory, 10).await;
    assert_behind(&pair.standing(10, limit).await, &[(2, "node 2 has not applied the change yet")]);
}

#[tokio::test]
async fn unreachable_node_is_named_as_pending() {
    let mut pair = Pair::new().await;
    pair.other.set(directory_at(9).await.applied());
    pair.members.addresses.insert(NodeId(3), "localhost:2".parse().expect("an address"));
    let standing = pair.standing(9, TIMEOUT).await;
    assert_eq!(standing.nodes, 3);
    let named: BTreeSet<u64> = standing.pending.iter().map(|(node, _)| node.0).collect();
    assert_eq!(named, BTreeSet::from([3]), "{standing:?}");
    let realm = TestPki::new().await;
    let echo = realm.start(1, Arc::new(EchoWithSender));
    let asking = caller(realm.live(2), &echo);
    let members = only(echo.node, echo.address);
    let own = OwnVersion { node: NodeId(2), applied: &pair.own };
    let standing = Propagation::asked(&asking, &members, own, 9, TIMEOUT).await;
    assert!(standing.pending[0].1.contains("unexpected response"), "{standing:?}");
}
