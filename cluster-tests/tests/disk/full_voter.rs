//! One of three voters has a full disk.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::full::{Mount, incompressible};
use crate::support::keys::{deliver_long, key, rotate, wait_for_subjects};
use crate::support::mail::send_text;

/// Starts a cluster whose last node has its data on `mount`.
fn start(mount: &Mount, bodies: &tempfile::TempDir) -> TestCluster {
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    TestCluster::start_each(&["ann", "bob"], |place| Options {
        data: (place == 2).then(|| mount.folder.path().join("data")),
        settings: settings.clone(),
        ..Options::default()
    })
}

fn errors(node: &TestServer) -> usize {
    node.log().matches("ERROR").count()
}

#[test]
fn full_voter_uses_rotated_key_from_memory() {
    require!(needs::tmpfs());
    let mount = Mount::new(256);
    let bodies = tempfile::tempdir().expect("a folder");
    let cluster = start(&mount, &bodies);
    let [healthy, _, full] = &cluster.nodes;
    // The new key would get the block of this marker.
    std::fs::remove_file(full.data().join("cluster.partial")).expect("the marker of the key's spare");
    mount.fill();
    assert_eq!(rotate(healthy)["pending_nodes"], serde_json::json!([3]), "its file lacks the key");
    deliver_long(healthy, "rotated");
    wait_for_subjects(full, &["rotated"]);
    mount.empty();
    wait_for("the key to be saved", || (key(full) == key(healthy)).then_some(()));
}

#[test]
fn every_status_names_the_stopped_voter() {
    require!(needs::tmpfs());
    let mount = Mount::new(256);
    let bodies = tempfile::tempdir().expect("a folder");
    let cluster = start(&mount, &bodies);
    let [healthy, _, full] = &cluster.nodes;
    healthy.cli(&["cluster", "transfer", "3"]);
    mount.fill();
    // Such a message is stored with the metadata, and so uses up the space that the log has reserved.
    let text = incompressible(240_000);
    let send = || send_text(healthy.port(Service::Mx), &address("bob"), "filler", &text);
    let has_stopped = || cluster.status(2)["groups"][1]["role"] == "stopped";
    assert!((0..100).any(|_| {
        (0..10).for_each(|_| drop(send()));
        has_stopped()
    }));
    wait_for("another leader", || send().ok());

    let before = errors(full);
    for place in 0..3 {
        let nodes = &cluster.status(place)["nodes"];
        let trouble = nodes[2]["trouble"].as_str().unwrap_or_default();
        assert!(trouble.contains("group mail has stopped") && nodes[0]["trouble"].is_null(), "{nodes}");
    }
    let shown = healthy.cli(&["cluster", "status"]).stdout;
    assert!(shown.contains("group mail has stopped"), "{shown}");
    (0..10).for_each(|_| drop(send()));
    wait_for("the log line", || full.log().contains("Raft group stopped on this node").then_some(()));
    assert!(errors(full) <= before + 2, "{}", full.log());
}
