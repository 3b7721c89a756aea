//! Tests of the cluster API on a cluster of one node, with real Raft groups and a real port.

use sterna_node_cluster::join::bootstrap;
use sterna_node_config::Config;
use sterna_storage_raft::NodeId;
use sterna_storage_types::Timestamp;

use super::*;
use crate::http::api::installation::cluster::{TOKEN_LIFETIME, TOKEN_USES};

/// Creates a cluster and starts its only node.
async fn bootstrap_cluster(folder: &std::path::Path) -> Arc<ClusterNode> {
    let data = folder.display();
    let text = format!(
        "[server]\ndata = \"{data}\"\n[metadata]\nengine = \"raft\"\n[cluster]\nlisten = [\"127.0.0.1:0\"]\naddress = \"one.example:8426\"\n[bodies]\nfolder = \"{data}/bodies\"\n"
    );
    let config = Config::parse(&text).expect("valid");
    let address = config.cluster.address.clone().expect("set");
    bootstrap::init(folder, &address, Timestamp::now()).expect("made");
    let membership = ClusterNode::start(&config, Readiness::default()).await.expect("starts");
    membership.wait_for_quorum().await.expect("the node reaches quorum");
    membership
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_token_uses_and_lifetime_are_limited() {
    let folder = tempfile::tempdir().expect("a folder");
    let membership = bootstrap_cluster(folder.path()).await;
    let server = Server::start_in(Some(membership.clone())).await;
    let longest = TOKEN_LIFETIME.as_secs();
    for (uses, lifetime) in [(0, 60), (TOKEN_USES + 1, 60), (1, 0), (1, longest + 1)] {
        let wrong = json!({ "uses": uses, "lifetime_seconds": lifetime });
        server.fails(Method::POST, "/cluster/tokens", wrong, (400, "invalid")).await;
    }
    let right = json!({ "uses": TOKEN_USES, "lifetime_seconds": longest });
    let made = server.ok(Method::POST, "/cluster/tokens", right).await;
    assert_eq!(
        (made["address"].as_str(), made["token"].as_str().map(str::len)),
        (Some("one.example:8426"), Some(48))
    );
    assert!(made["authority"].as_str().is_some_and(|hash| hash.starts_with("sha256:")), "{made}");
    for left in [1, 0] {
        let withdrawn = server.ok(Method::DELETE, "/cluster/tokens", Value::Null).await;
        assert_eq!(withdrawn["tokens"], left);
    }
    membership.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_voter_cannot_be_removed() {
    let folder = tempfile::tempdir().expect("a folder");
    let membership = bootstrap_cluster(folder.path()).await;
    let server = Server::start_in(Some(membership.clone())).await;
    let seen = server.ok(Method::GET, "/cluster", Value::Null).await;
    assert_eq!(membership.identity().node, NodeId(1));
    assert_eq!((&seen["node"], &seen["nodes"][0]["state"]), (&json!(1), &json!("member")));
    for (at, name) in ["config", "mail"].into_iter().enumerate() {
        let group = &seen["groups"][at];
        assert_eq!(
            (&group["name"], &group["voters"], &group["leader"]),
            (&json!(name), &json!([1]), &json!(1))
        );
    }
    server.fails(Method::DELETE, "/cluster/nodes/1", Value::Null, (400, "invalid")).await;
    server.fails(Method::DELETE, "/cluster/nodes/9", Value::Null, (404, "not_found")).await;
    server.fails(Method::POST, "/cluster/nodes/9/voter", Value::Null, (404, "not_found")).await;
    server.fails(Method::POST, "/cluster/nodes/9/copy", Value::Null, (404, "not_found")).await;
    server.ok(Method::POST, "/cluster/nodes/1/copy", Value::Null).await;
    let again = server.ok(Method::GET, "/cluster", Value::Null).await;
    assert_eq!((&again["groups"][0]["voters"], &again["groups"][0]["learners"]), (&json!([1]), &json!([])));
    server.ok(Method::POST, "/cluster/nodes/1/lead", Value::Null).await;
    membership.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn api_change_reports_where_it_is_applied() {
    let folder = tempfile::tempdir().expect("a folder");
    let membership = bootstrap_cluster(folder.path()).await;
    let server = Server::start_in(Some(membership.clone())).await;
    let early = server.ok(Method::PATCH, "/settings", json!({ "postmaster": "a@b.example" })).await;
    assert_eq!((&early["in_force"]["on_nodes"], &early["in_force"]["of_nodes"]), (&json!(0), &json!(1)));
    assert_eq!(early["in_force"]["not_yet"], json!([{ "node": 1, "reason": "node 1 is starting" }]));
    membership.tell_progress(server.state.directory.applied());
    server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    let made = server.ok(Method::POST, "/accounts", json!({ "address": "ann@example.org" })).await;
    assert_eq!((&made["address"], &made["in_force"]["on_nodes"]), (&json!("ann@example.org"), &json!(1)));
    assert_eq!(made["in_force"]["not_yet"], json!([]));
    let gone = server.ok(Method::DELETE, "/accounts/ann@example.org", Value::Null).await;
    assert_eq!(gone["in_force"]["on_nodes"], 1);
    membership.shutdown().await;
}

#[tokio::test]
async fn single_server_has_no_cluster_status() {
    let server = Server::start().await;
    server.fails(Method::GET, "/cluster", Value::Null, (400, "invalid")).await;
    let made = server.ok(Method::POST, "/domains", json!({ "name": "example.org" })).await;
    assert_eq!(made.get("in_force"), None);
}
