//! Tests of waiting until a change of the directory is applied on all nodes.

use std::collections::BTreeSet;

use sterna_storage_raft::GroupRegistry;
use tokio::sync::watch;

use super::*;
use crate::propagation::{
    AppliedVersion, OwnVersion, PROPAGATION_POLL_TIMEOUT, PROPAGATION_TIMEOUT, Propagation, RpcHandler,
};

/// Two nodes: node 1 listens, and node 2, which has applied version 9, queries node 1.
struct Pair {
    caller: RpcClient,
    members: NodeList,
    own: AppliedVersion,
    other: AppliedVersion,
}

impl Pair {
    async fn new() -> Self {
        let realm = TestPki::new().await;
        let own = AppliedVersion::default();
        let other = AppliedVersion::default();
        own.set(watch::Sender::new(9).subscribe());
        let node =
            realm.start(1, Arc::new(RpcHandler::new(Arc::new(GroupRegistry::default()), other.clone())));
        let mut members = only(node.node, node.address);
        members.addresses.insert(NodeId(2), "localhost:1".parse().expect("an address"));
        Self { caller: caller(realm.live(2), &node), members, own, other }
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
    let version = watch::Sender::new(8);
    pair.other.set(version.subscribe());
    assert_behind(&pair.standing(8, TIMEOUT).await, &[]);
    let mut asked = std::pin::pin!(pair.standing(9, TIMEOUT));
    assert!(futures::poll!(&mut asked).is_pending());
    version.send_replace(9);
    assert_behind(&asked.await, &[]);
}

#[tokio::test]
async fn lagging_node_answers_before_timeout() {
    let pair = Pair::new().await;
    let version = watch::Sender::new(8);
    pair.other.set(version.subscribe());
    let begun = std::time::Instant::now();
    let limit = PROPAGATION_TIMEOUT;
    assert_behind(&pair.standing(9, limit).await, &[(1, "node 1 has not applied the change yet")]);
    assert!(begun.elapsed() >= PROPAGATION_POLL_TIMEOUT, "the node waits for the poll timeout");
    // The node that asks can itself be the node that has not applied the change.
    version.send_replace(10);
    assert_behind(&pair.standing(10, limit).await, &[(2, "node 2 has not applied the change yet")]);
}

#[tokio::test]
async fn unreachable_node_is_named_as_pending() {
    let mut pair = Pair::new().await;
    pair.other.set(watch::Sender::new(9).subscribe());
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
