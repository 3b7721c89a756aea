//! Each node's replica of the directory: when changes apply, and what a learner serves without quorum.

use sterna_cluster_tests::cluster::{TestCluster, add, join_command, node};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::{TestServer, address};

use super::support::shared_bodies;
use crate::support::mail;

#[test]
fn change_reports_nodes_that_applied_it() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes[0].cli(&["cluster", "transfer", "1"]);
    let ann = address("ann");
    let rename = |node: &TestServer, name: &str| node.cli(&["account", "set", &ann, "--name", name]).stdout;
    let name_on = |node: &TestServer| {
        let shown = node.cli(&["account", "show", &ann, "--json"]).stdout;
        let shown: serde_json::Value = serde_json::from_str(&shown).expect("JSON");
        shown["name"].as_str().expect("a name").to_owned()
    };
    wait_for("all nodes", || {
        rename(&cluster.nodes[0], "Ann").contains("Applied on 3 of 3 nodes.").then_some(())
    });
    assert_eq!(cluster.nodes.iter().map(name_on).collect::<Vec<_>>(), ["Ann"; 3]);
    let line = format!("{{\"address\":\"{}\"}}", address("bob"));
    let import =
        programs::run_with(&mut cluster.nodes[1].command(&["account", "import", "-"]), line.as_bytes());
    let told = import.succeeded().stdout;
    assert!(told.contains("Accounts created: 1;") && told.contains("Applied on 3 of 3 nodes."), "{told}");
    cluster.nodes[2].pause();
    let told = rename(&cluster.nodes[1], "Anna");
    assert!(told.contains("is changed.") && told.contains("Applied on 2 of 3 nodes: "), "{told}");
    assert!(told.contains("node 3") && !told.contains("node 1") && !told.contains("node 2"), "{told}");
    assert_eq!(name_on(&cluster.nodes[0]), "Anna");
    cluster.nodes[2].resume();
    wait_for("all nodes again", || {
        let changed = cluster.nodes[0].cli(&["account", "set", &ann, "--enable", "--json"]).stdout;
        let changed: serde_json::Value = serde_json::from_str(&changed).expect("JSON");
        assert_eq!((&changed["name"], &changed["in_force"]["of_nodes"]), (&"Anna".into(), &3.into()));
        (changed["in_force"]["on_nodes"] == 3).then_some(())
    });
    cluster.nodes[1].kill();
    let told = rename(&cluster.nodes[2], "Annabel");
    assert!(told.contains("Applied on 2 of 3 nodes: node 2 cannot be reached"), "{told}");
}

/// Sends RCPT for this recipient over a new connection, and returns the reply.
fn told_of(server: &TestServer, recipient: &str) -> String {
    let mut wire = mail::greet(server);
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.send_line(&format!("RCPT TO:<{recipient}>"));
    wire.expect("")
}

/// Returns the members of the groups as a node reports them: voters and learners of `config`, then of `mail`.
fn members(cluster: &TestCluster, seen_by: usize) -> serde_json::Value {
    let status = cluster.status(seen_by);
    let groups = status["groups"].as_array().expect("groups");
    groups.iter().map(|group| serde_json::json!([group["voters"], group["learners"]])).collect()
}

#[test]
fn learner_accepts_mail_without_quorum() {
    let (options, _bodies) = shared_bodies();
    let cluster = TestCluster::start_with(&["ann"], &options);
    let mut fourth = node(&options);
    fourth.cli(&join_command(&cluster.nodes[1], 1).iter().map(String::as_str).collect::<Vec<_>>());
    fourth.run();
    cluster.nodes[1].cli(&["cluster", "add", "4", "--copy"]);
    assert_eq!(members(&cluster, 0), serde_json::json!([[[1, 2, 3], [4]], [[1, 2, 3], []]]));
    // The alias only forwards mail, so accepting it as a recipient does not need the group `mail`.
    let [team, ann] = ["team", "ann"].map(address);
    fourth.cli(&["alias", "add", &team, "far@elsewhere.test"]);
    assert!(told_of(&fourth, &address("nobody")).starts_with("550"));
    cluster.nodes.iter().for_each(TestServer::pause);
    wait_for("the node to lose the directory database", || {
        // On a busy machine, it may have lost and regained it before.
        let log = fourth.log();
        (log.rfind("directory database unavailable") > log.rfind("directory database available"))
            .then_some(())
    });
    assert!(told_of(&fourth, &team).starts_with("250"));
    for unknown in [&address("nobody"), "someone@foreign.test"] {
        let told = told_of(&fourth, unknown);
        assert!(told.starts_with("451"), "{unknown}: {told}");
    }
    let mut wire = mail::log_in_to_submit(&fourth, "ann");
    wire.ask(&format!("MAIL FROM:<{ann}>"), "250");
    wire.ask("RCPT TO:<someone@foreign.test>", "250");
    wire.ask(&format!("RCPT TO:<{team}>"), "250");
    wire.ask(&format!("RCPT TO:<{}>", address("nobody")), "451");
    cluster.nodes.iter().for_each(TestServer::resume);
    wait_for("the directory to answer", || {
        told_of(&fourth, &address("nobody")).starts_with("550").then_some(())
    });
    add(&cluster.nodes[0], 4);
    assert_eq!(members(&cluster, 0), serde_json::json!([[[1, 2, 3, 4], []], [[1, 2, 3, 4], []]]));
    cluster.nodes[0].cli(&["cluster", "remove", "--yes", "4"]);
    assert_eq!(members(&cluster, 0), serde_json::json!([[[1, 2, 3], []], [[1, 2, 3], []]]));
}

#[test]
fn removed_node_is_no_longer_learner() {
    let (options, _bodies) = shared_bodies();
    let mut founder = node(&options);
    let mut other = node(&options);
    founder.cli(&["cluster", "init"]);
    founder.run();
    other.cli(&join_command(&founder, 1).iter().map(String::as_str).collect::<Vec<_>>());
    other.run();
    founder.cli(&["cluster", "add", "2", "--copy"]);
    let learners = || {
        let status = founder.cli(&["cluster", "status", "--json"]).stdout;
        let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
        status["groups"][0]["learners"].clone()
    };
    assert_eq!(learners(), serde_json::json!([2]));
    founder.cli(&["cluster", "remove", "--yes", "2"]);
    assert_eq!(learners(), serde_json::json!([]));
}
