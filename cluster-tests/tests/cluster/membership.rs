//! Nodes join, leave and return. Nodes without a valid token, or with another cluster's data, are rejected.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{TestCluster, add, join_command, node, refused};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::{Options, TestServer, address};
use tempfile::TempDir;

use super::support::{assert_has, deliver, shared_bodies};

#[test]
fn join_token_admits_only_one_node() {
    let mut cluster = TestCluster::start(&[]);
    let spent = cluster.nodes[0].cli(&["cluster", "token"]).stdout;
    let words: Vec<&str> = spent.split_whitespace().skip(1).collect();
    let told = refused(&cluster.nodes[1], &words);
    assert!(told.contains("belongs to node 2"), "{told}");
    cluster.nodes[2].kill();
    let data = cluster.nodes[2].data();
    std::fs::remove_dir_all(data.join("cluster")).expect("removed");
    let told = refused(&cluster.nodes[2], &["serve"]);
    assert!(told.contains("not a node of a cluster yet"), "{told}");
    let told = refused(&cluster.nodes[2], &words);
    assert!(told.contains("is left over from another node"), "{told}");
    std::fs::remove_dir_all(data.join("groups")).expect("removed");
    cluster.nodes[2].cli(&words);
    let told = refused(&cluster.nodes[2], &words);
    assert!(told.contains("belongs to node 4"), "{told}");
    cluster.nodes[2].run();
    cluster.nodes[0].cli(&["cluster", "add", "4"]);
    // The token is used up, so it admits no other node. Running `serve` on a machine before it has joined
    // fails, but does not prevent the machine from joining later.
    let late = node(&Options { settings: "[bodies]\nfolder = \"/nowhere\"\n".into(), ..Options::default() });
    let told = refused(&late, &["serve"]);
    assert!(told.contains("not a node of a cluster yet"), "{told}");
    let told = refused(&late, &words);
    assert!(told.contains("unknown, used up or expired"), "{told}");
    let withdrawn = cluster.nodes[0].cli(&["cluster", "token"]).stdout;
    assert_eq!(cluster.nodes[1].cli(&["cluster", "token", "--withdraw"]).stdout, "Tokens revoked: 1.\n");
    let told = refused(&late, &withdrawn.split_whitespace().skip(1).collect::<Vec<_>>());
    assert!(told.contains("unknown, used up or expired"), "{told}");
    let fresh = cluster.nodes[1].cli(&["cluster", "token"]).stdout;
    let [_, command, subcommand, at, token, authority] = fresh.split_whitespace().collect::<Vec<_>>()[..]
    else {
        panic!("not a join command: {fresh}");
    };
    programs::run_with(&mut late.command(&[command, subcommand, at, "-", authority]), token.as_bytes())
        .succeeded();
}

#[test]
fn join_token_ends_with_right_of_creator() {
    let cluster = TestCluster::start(&["ann"]);
    let server = &cluster.nodes[0];
    let admin = ApiCaller::token(server);
    let ann = format!("/accounts/{}", address("ann"));
    let set_role = |role: Value| admin.ok("PUT", &format!("{ann}/role"), &role);
    let whole = || json!({ "server": true, "mail_access": true });
    let text = |made: &Value, field: &str| made[field].as_str().expect("a text").to_owned();
    let invite =
        |by: &ApiCaller| by.ok("POST", "/cluster/tokens", &json!({ "uses": 9, "lifetime_seconds": 3600 }));
    let join = |invitation: &Value| {
        let new =
            node(&Options { settings: "[bodies]\nfolder = \"/nowhere\"\n".into(), ..Options::default() });
        let [at, token, authority] = ["address", "token", "authority"].map(|field| text(invitation, field));
        programs::run(&mut new.command(&["cluster", "join", &at, &token, &authority]))
    };
    let assert_ended = |invitation: &Value| {
        let told = join(invitation).failed().all();
        assert!(told.contains("may no longer add nodes"), "{told}");
    };
    set_role(whole());
    let made = admin.ok("POST", &format!("{ann}/tokens"), &json!({ "name": "Tool", "mail_access": true }));
    let bearer = format!("Authorization: Bearer {}\r\n", text(&made, "token"));
    let of_token = invite(&ApiCaller::with_credentials(server, bearer));
    let of_session = invite(&ApiCaller::log_in_by_link(server, &address("ann")));
    join(&of_token).succeeded();

    admin.ok("DELETE", &format!("{ann}/tokens/{}", text(&made, "id")), &Value::Null);
    assert_ended(&of_token);
    join(&of_session).succeeded();
    for role in [json!({ "server": true, "mail_access": false }), json!({}), whole()] {
        set_role(role);
        assert_ended(&of_session);
    }
}

#[test]
fn node_with_other_body_folder_is_rejected() {
    let mut cluster = TestCluster::start(&[]);
    cluster.nodes[1].kill();
    let elsewhere = tempfile::tempdir().expect("a temporary folder");
    let path = cluster.nodes[1].configuration();
    let right = std::fs::read_to_string(&path).expect("a configuration");
    let other = format!("folder = {:?} # ", elsewhere.path());
    std::fs::write(&path, right.replacen("folder = ", &other, 1)).expect("written");
    let told = refused(&cluster.nodes[1], &["serve"]);
    assert!(told.contains("is not where this cluster keeps bodies"), "{told}");
    assert!(!elsewhere.path().join("cluster").exists(), "a rejected folder must not get an ownership marker");
    std::fs::write(&path, right.replacen("\"raft\"", "\"local\"", 1)).expect("written");
    let told = refused(&cluster.nodes[1], &["serve"]);
    assert!(told.contains("cluster.listen"), "{told}");
    std::fs::write(&path, right).expect("written");
    cluster.nodes[1].run();
}

#[test]
fn cluster_commands_transfer_leadership_and_remove_nodes() {
    let cluster = TestCluster::start(&[]);
    cluster.nodes[0].cli(&["cluster", "transfer", "2"]);
    assert_eq!((cluster.leader("mail", 0), cluster.leader("config", 2)), (1, 1));
    cluster.nodes[1].cli(&["cluster", "remove", "--yes", "3"]);
    let status = cluster.status(0);
    assert_eq!(status["nodes"][2]["state"], "removed", "{status}");
    assert_eq!(status["groups"][0]["voters"], serde_json::json!([1, 2]), "{status}");
    wait_for("the removed node to become not ready", || (!cluster.nodes[2].is_ready()).then_some(()));
    let told = refused(&cluster.nodes[0], &["cluster", "add", "3"]);
    assert!(told.contains("was removed"), "{told}");
    let told = refused(&cluster.nodes[0], &["cluster", "remove", "--yes", "9"]);
    assert!(told.contains("not found"), "{told}");
}

#[test]
fn copied_data_folder_is_reported_and_harmless() {
    let (options, _bodies) = shared_bodies();
    let mut cluster = TestCluster::start_with(&["ann"], &options);
    let mut copy = node(&options);
    cluster.nodes[2].kill();
    let copied =
        std::process::Command::new("cp").arg("-a").args([cluster.nodes[2].data(), copy.data()]).status();
    assert!(copied.expect("cp runs").success());
    cluster.nodes[2].run();
    copy.launch();
    wait_for("both warnings", || {
        let told = "two nodes run with the identity";
        let is_warned = cluster.status(2)["warning"].as_str().is_some_and(|warning| warning.contains(told));
        (is_warned && copy.log().contains(told)).then_some(())
    });
    assert!(!copy.is_ready(), "the copied node must not become ready");
    deliver(&cluster.nodes[2], "ann", "the first stays");
    assert_has(&cluster.nodes[0], "ann", &["the first stays".into()]);
}

/// Starts a cluster of three nodes, kills or pauses the third with `leave`, and then adds a fourth node as a
/// voter. Returns the cluster, the fourth node, and the shared folder of bodies.
fn joined_by_a_fourth(leave: impl FnOnce(&mut TestServer)) -> (TestCluster, TestServer, TempDir) {
    let (options, bodies) = shared_bodies();
    let mut cluster = TestCluster::start_with(&["ann"], &options);
    leave(&mut cluster.nodes[2]);
    let mut fourth = node(&options);
    fourth.cli(&join_command(&cluster.nodes[0], 1).iter().map(String::as_str).collect::<Vec<_>>());
    fourth.run();
    add(&cluster.nodes[0], 4);
    (cluster, fourth, bodies)
}

/// Kills or pauses a node with `leave`, and later brings it back with `come_back`. In between, a new node
/// joins the cluster and becomes the leader. Checks that the returning node follows the new leader.
fn follows_a_newcomer(leave: impl FnOnce(&mut TestServer), come_back: impl FnOnce(&mut TestServer)) {
    let (mut cluster, fourth, _bodies) = joined_by_a_fourth(leave);
    cluster.nodes[0].cli(&["cluster", "transfer", "4"]);
    come_back(&mut cluster.nodes[2]);
    deliver(&cluster.nodes[2], "ann", "it knows the new one");
    assert_has(&fourth, "ann", &["it knows the new one".into()]);
    wait_for("the returning node to follow the new leader", || {
        let status = cluster.status(2);
        let groups = status["groups"].as_array().expect("groups").clone();
        groups.iter().all(|group| group["role"] == "follower" && group["leader"] == 4).then_some(())
    });
}

#[test]
fn voters_that_never_met_form_majority() {
    let (mut cluster, fourth, _bodies) = joined_by_a_fourth(|node| node.pause());
    cluster.nodes[1].cli(&["cluster", "remove", "--yes", "1"]);
    cluster.nodes[..2].iter_mut().for_each(TestServer::kill);
    cluster.nodes[2].resume();
    deliver(&cluster.nodes[2], "ann", "the others are gone");
    assert_has(&fourth, "ann", &["the others are gone".into()]);
}

#[test]
fn restarted_voter_follows_newly_joined_leader() {
    follows_a_newcomer(TestServer::kill, |node| node.run());
}

#[test]
fn resumed_voter_follows_newly_joined_leader() {
    follows_a_newcomer(|node| node.pause(), |node| node.resume());
}
