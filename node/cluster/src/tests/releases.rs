//! Tests of nodes and data folders whose release cannot read the cluster's data format.

use sterna_storage_kv::release::VERSION;

use super::*;

/// Returns a node list whose nodes all read a format that this release does not read.
fn of_later_format(members: NodeList) -> NodeList {
    NodeList { data_format: DataFormat::stated(Some(&u8::MAX)), ..members }
}

#[tokio::test]
async fn node_behind_data_format_is_refused_both_ways() {
    let realm = TestPki::new().await;
    let node = realm.start(1, Arc::new(EchoWithSender));
    let reason = format!("it runs Sterna {VERSION}, which reads data formats up to");
    let peers = NodeTable::new(of_later_format(only(node.node, node.address)));
    let ahead = RpcClient::new(realm.live(7), peers, Incarnation::random());
    assert_not_sent(call(&ahead, "x").await, &reason);
    node.peers.replace(of_later_format(NodeList::default()));
    assert_not_sent(call(&caller(realm.live(8), &node), "x").await, &reason);
    assert_eq!(node.peers.take_data_format(NodeId(8)), None, "a refused node must not lower the format");
}

#[test]
fn data_folder_of_later_format_is_refused() {
    let data = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(data.path().join("cluster")).expect("created");
    let folder = ClusterFolder::below(data.path());
    let members = NodeList { data_format: DataFormat::CURRENT, ..NodeList::default() };
    folder.save_members(&members).expect("written");
    assert_eq!(folder.members().expect("readable"), members);
    folder.save_members(&of_later_format(members)).expect("written");
    let told = folder.members().expect_err("too new").to_string();
    assert!(told.contains(&format!("the data folder has data format 255 of Sterna {VERSION}")), "{told}");
}
