//! Tests of the nodes that a node accepts before it has read the node list.

use sterna_storage_kv::Engine;
use sterna_storage_raft::{Group, GroupConfig, GroupRegistry};

use super::*;
use crate::copies::standby_objects::COPY_CALL;
use crate::propagation::{AppliedVersion, RpcHandler};

const REFUSED: &str = "too few voters have confirmed";

/// Node 1 was off while node 4 replaced node 3. Node 2 has a quorum.
struct Replacement {
    pki: TestPki,
    outdated: TestNode,
    /// The client of node 1.
    own: RpcClient,
    current: TestNode,
    removed: TestNode,
    joined: TestNode,
}

fn list_of(nodes: &[&TestNode]) -> NodeList {
    let mut list = NodeList::default();
    for node in nodes {
        list.addresses.extend(only(node.node, node.address).addresses);
        list.keys.insert(node.node, node.live.current().facts.key);
    }
    list
}

impl Replacement {
    async fn new() -> Self {
        let pki = TestPki::new().await;
        let [outdated, current, removed, joined] =
            [1, 2, 3, 4].map(|node| pki.start(node, Arc::new(EchoWithSender)));
        outdated.peers.replace(list_of(&[&outdated, &current, &removed]));
        let members = list_of(&[&outdated, &current, &joined]);
        current.peers.replace(NodeList { removed: [removed.node].into(), is_complete: true, ..members });
        let own = RpcClient::new(outdated.live.clone(), outdated.peers.clone(), Incarnation::random());
        Self { pki, outdated, own, current, removed, joined }
    }

    /// Calls node 1 on a new connection.
    async fn call_as(&self, live: CurrentCertificate) -> Result<Bytes, CallError> {
        call(&caller(live, &self.outdated), "x").await
    }
}

#[tokio::test]
async fn one_current_node_excludes_removed_and_unknown_nodes() {
    let nodes = Replacement::new().await;
    let removed = caller(nodes.removed.live.clone(), &nodes.outdated);
    let call_removed = || nodes.own.call(NodeId(3), Channel::Log, "x".into(), TIMEOUT.into());
    call(&removed, "x").await.expect("node 1 has not reached node 2 yet");
    call_removed().await.expect("node 1 has not reached node 2 yet");

    nodes.own.introduce_within(NodeId(1), TIMEOUT).await;
    assert_not_sent(call(&removed, "x").await, "not a member");
    assert_not_sent(
        removed.call(NodeId(1), Channel::Transactions, "x".into(), TIMEOUT.into()).await,
        REFUSED,
    );
    assert_not_sent(call_removed().await, "it was removed");
    for unlisted_key in [nodes.pki.live(4), nodes.pki.live(777)] {
        assert_not_sent(nodes.call_as(unlisted_key).await, REFUSED);
    }
    nodes.call_as(nodes.joined.live.clone()).await.expect("the new node may be the leader");
}

#[tokio::test]
async fn quorum_may_need_unknown_node_again() {
    let nodes = Replacement::new().await;
    nodes.own.introduce_within(NodeId(1), TIMEOUT).await;
    assert_not_sent(nodes.call_as(nodes.pki.live(5)).await, REFUSED);
    assert!(nodes.current.drain.shut_down(TIMEOUT).await);
    nodes.own.update_list(NodeId(1)).await;
    nodes.call_as(nodes.pki.live(5)).await.expect("it may have replaced node 2");
    assert_not_sent(nodes.call_as(nodes.removed.live.clone()).await, REFUSED);
}

#[tokio::test]
async fn false_report_ends_when_removed_node_stops() {
    let nodes = Replacement::new().await;
    nodes.removed.peers.replace(NodeList { removed: [nodes.current.node].into(), ..NodeList::default() });
    nodes.own.introduce_within(NodeId(1), TIMEOUT).await;
    for live in [nodes.current.live.clone(), nodes.removed.live.clone(), nodes.pki.live(777)] {
        assert_not_sent(nodes.call_as(live).await, REFUSED);
    }

    assert!(nodes.removed.drain.shut_down(TIMEOUT).await);
    nodes.own.update_list(NodeId(1)).await;
    nodes.call_as(nodes.current.live.clone()).await.expect("the report has ended");
    assert_not_sent(nodes.call_as(nodes.removed.live.clone()).await, REFUSED);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_voter_accepts_no_unknown_node() {
    let pki = TestPki::new().await;
    let node = pki.start(1, Arc::new(EchoWithSender));
    let folder = tempfile::tempdir().expect("a folder");
    let own = Arc::new(RpcClient::new(node.live.clone(), node.peers.clone(), Incarnation::random()));
    let config = GroupConfig::new("config", folder.path().join("config"), node.node);
    let group = Group::open(config, own).await.expect("opens");
    let engine: Arc<dyn Engine> = group.clone();
    node.peers.confirmations().set_group(&group, &engine);
    call(&caller(pki.live(7), &node), "x").await.expect("a new replica needs its leader");
    group.bootstrap(&[node.node]).await.expect("created");
    while !crate::groups::is_available(&group).await {
        tokio::task::yield_now().await;
    }
    assert_not_sent(call(&caller(pki.live(8), &node), "x").await, REFUSED);
    engine.close().await;
}

#[tokio::test]
async fn standby_gives_objects_only_to_listed_nodes() {
    let peers = NodeTable::new(only(NodeId(2), "127.0.0.1:1".parse().expect("an address")));
    let handler = RpcHandler::new(Arc::new(GroupRegistry::default()), AppliedVersion::default())
        .with_standby(Arc::new(EchoWithSender), peers);
    let ask = |node| handler.handle(NodeId(node), Channel::Changes, vec![COPY_CALL].into());
    assert_eq!(ask(2).await, "2 Changes C");
    assert!(ask(777).await.is_empty());
}
