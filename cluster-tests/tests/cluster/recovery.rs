//! Recovery after voters or their disks are lost for good.

use std::path::{Path, PathBuf};

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{TestCluster, refused};
use sterna_cluster_tests::data_copy::DataCopy;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Service, TestServer, address};

use super::support::{assert_has, deliver};
use crate::support::mail;

#[test]
fn recover_continues_with_last_voter() {
    let mut cluster = TestCluster::start(&["ann"]);
    deliver(&cluster.nodes[2], "ann", "before");
    assert_has(&cluster.nodes[0], "ann", &["before".into()]);
    assert_eq!(cluster.status(0)["nodes"][1]["answers"], true);
    let log_in = |node: &TestServer| ApiCaller::log_in(node, &address("ann")).credentials;
    let session_status = |node: &TestServer, cookie: &str| {
        let path = format!("/accounts/{}", address("ann"));
        ApiCaller::with_credentials(node, cookie.to_owned()).call("GET", &path, &serde_json::Value::Null).0
    };
    let earlier = log_in(&cluster.nodes[0]);
    assert_eq!(session_status(&cluster.nodes[0], &earlier), 200);
    cluster.nodes[..2].iter_mut().for_each(TestServer::kill);
    for is_paused in [false, true] {
        if is_paused {
            cluster.nodes[2].pause();
        }
        let told = refused(&cluster.nodes[0], &["cluster", "recover", "--accept-loss"]);
        assert!(told.contains("other nodes still run"), "{told}");
    }
    let marker = cluster.nodes[0].data().join("cluster/recovered");
    assert!(!marker.exists(), "a refused recovery ends no session");
    cluster.nodes[2].kill();
    let seen = cluster.nodes[0].cli(&["cluster", "recover"]).stdout;
    assert!(seen.contains("--accept-loss"), "{seen}");
    // Nothing is recovered while the marker cannot be written.
    std::fs::create_dir(&marker).expect("a writable folder");
    let refusal = refused(&cluster.nodes[0], &["cluster", "recover", "--accept-loss"]);
    assert!(refusal.contains("noting the recovery"), "{refusal}");
    std::fs::remove_dir(&marker).expect("an empty folder");
    assert_eq!(cluster.nodes[0].cli(&["cluster", "recover"]).stdout, seen);
    cluster.nodes[0].cli(&["cluster", "recover", "--accept-loss"]);
    cluster.nodes[0].run();
    assert_has(&cluster.nodes[0], "ann", &["before".into()]);
    deliver(&cluster.nodes[0], "ann", "alone");
    assert_has(&cluster.nodes[0], "ann", &["before".into(), "alone".into()]);

    // Only the first start ends the sessions.
    assert_eq!(session_status(&cluster.nodes[0], &earlier), 401);
    let later = log_in(&cluster.nodes[0]);
    cluster.nodes[0].kill();
    cluster.nodes[0].run();
    assert_eq!(session_status(&cluster.nodes[0], &later), 200);
}

#[test]
fn nodes_given_up_by_recovery_do_not_serve() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    cluster.nodes[0].cli(&["cluster", "recover", "--accept-loss"]);
    cluster.nodes[0].run();
    // Under the old membership these two nodes would form a majority of the voters.
    cluster.nodes[1..].iter_mut().for_each(TestServer::launch);
    for node in &mut cluster.nodes[1..] {
        assert!(!node.wait().success());
        assert!(node.log().contains("was removed from the cluster"));
        let told = refused(node, &["serve"]);
        assert!(told.contains("move its data folder aside, keep it"), "{told}");
    }
    deliver(&cluster.nodes[0], "ann", "alone");
}

/// At each start a node writes a higher generation number to three places: the folders of the groups `config`
/// and `mail`, and the cluster's shared folder. The test kills the node after each of these writes.
#[test]
fn voter_killed_while_starting_votes_again() {
    let mut cluster = TestCluster::start(&["ann"]);
    let witness = generation_object(&cluster, 3);
    let groups = cluster.nodes[2].data().join("groups");
    cluster.nodes[2].kill();
    for place in [groups.join("config/generation"), groups.join("mail/generation"), witness] {
        let before = std::fs::read(&place).expect("a generation");
        cluster.nodes[2].launch();
        wait_for("a higher generation", || {
            std::fs::read(&place).is_ok_and(|generation| generation != before).then_some(())
        });
        cluster.nodes[2].kill();
    }
    cluster.nodes[2].run();
    cluster.nodes[1].kill();
    deliver(&cluster.nodes[0], "ann", "two of three");
    assert!(!cluster.nodes[2].log().contains("old copy"), "{}", cluster.nodes[2].log());
}

/// Returns the file in the shared folder that has the generation of a node.
fn generation_object(cluster: &TestCluster, node: u64) -> PathBuf {
    let files = std::fs::read_dir(cluster.shared_folder()).expect("a folder");
    let mut paths = files.flatten().map(|file| file.path());
    paths.find(|path| path.to_string_lossy().ends_with(&format!("-{node}"))).expect("a generation")
}

/// Returns `None` if the object is damaged.
fn stored_generation(object: &Path) -> Option<u64> {
    std::fs::read_to_string(object).ok()?.strip_prefix("sterna generation ")?.trim().parse().ok()
}

/// Damages the object with the generation of a stopped node. Returns the object and its former number.
fn damage_generation(cluster: &TestCluster, node: u64) -> (PathBuf, u64) {
    let object = generation_object(cluster, node);
    let before = stored_generation(&object).expect("a sound object");
    std::fs::write(&object, "x").expect("writes");
    (object, before)
}

#[test]
fn current_node_rewrites_damaged_generation() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes[2].kill();
    let (object, before) = damage_generation(&cluster, 3);
    cluster.nodes[2].run();
    assert!(wait_for("a sound object", || stored_generation(&object)) > before);
    cluster.nodes[2].kill();
    cluster.nodes[2].run();
    assert!(!cluster.nodes[2].log().contains("moved aside"), "{}", cluster.nodes[2].log());
}

#[test]
fn recovery_marks_nodes_despite_damaged_generation() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    damage_generation(&cluster, 2);
    cluster.nodes[0].cli(&["cluster", "recover", "--accept-loss"]);
    // No node runs that could report the removal, so only the shared folder stops these two.
    cluster.nodes[1..].iter_mut().for_each(TestServer::launch);
    for node in &cluster.nodes[1..] {
        wait_for("a lost node to give up its data", || {
            node.log().contains("data found and moved aside").then_some(())
        });
    }
}

#[test]
fn old_copy_gets_no_vote_without_quorum() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes[2].kill();
    let copy = DataCopy::of(&cluster.nodes[2]);
    cluster.nodes[2].run();
    deliver(&cluster.nodes[2], "ann", "before");
    cluster.nodes[1..].iter_mut().for_each(TestServer::kill);
    copy.put_back(&cluster.nodes[2]);
    cluster.nodes[2].launch();
    wait_for("the other node to show the old copy", || {
        (cluster.status(0)["nodes"][2]["state"] == "old copy").then_some(())
    });
    let (status, reason) = cluster.nodes[2].get(Service::Monitoring, "/health/ready").expect("a response");
    assert!(status == 503 && reason.contains("old copy of this node's data"), "{status} {reason}");
    wait_for("a node without a quorum to become not ready", || (!cluster.nodes[0].is_ready()).then_some(()));
    cluster.nodes[1].run();
    cluster.nodes[2].await_ready();
    wait_for("the node to become a voter again", || {
        let status = cluster.status(0);
        let is_voter = status["groups"][1]["voters"] == serde_json::json!([1, 2, 3]);
        (is_voter && status["nodes"][2]["state"] == "member").then_some(())
    });
    assert_has(&cluster.nodes[2], "ann", &["before".into()]);
}

#[test]
fn copy_made_during_rejoin_becomes_voter_again() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes[2].kill();
    let first = DataCopy::of(&cluster.nodes[2]);
    cluster.nodes[2].run();
    // Without a quorum, the new folders stay empty.
    cluster.nodes[1..].iter_mut().for_each(TestServer::kill);
    first.put_back(&cluster.nodes[2]);
    cluster.nodes[2].launch();
    wait_for("the other node to show the old copy", || {
        (cluster.status(0)["nodes"][2]["state"] == "old copy").then_some(())
    });
    cluster.nodes[2].kill();
    let during_rejoin = DataCopy::of(&cluster.nodes[2]);
    cluster.nodes[1..].iter_mut().for_each(TestServer::launch);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    deliver(&cluster.nodes[2], "ann", "before");

    cluster.nodes[2].kill();
    during_rejoin.put_back(&cluster.nodes[2]);
    let replaced = |node: &TestServer| node.log().matches("data found and moved aside").count();
    let earlier = replaced(&cluster.nodes[2]);
    cluster.nodes[2].run();
    assert_eq!(replaced(&cluster.nodes[2]), earlier + 2, "both folders are old copies");
    cluster.nodes[1].kill();
    deliver(&cluster.nodes[0], "ann", "two of three");
    assert_has(&cluster.nodes[2], "ann", &["before".into(), "two of three".into()]);
}

/// All nodes get old copies of their data, as when snapshots of all machines are restored.
#[test]
fn cluster_of_old_copies_waits_for_recovery() {
    let mut cluster = TestCluster::start(&["ann"]);
    deliver(&cluster.nodes[0], "ann", "before");
    // A delivery guarantees only that a majority of the nodes have the message. So wait until it has also
    // reached the node that will recover the cluster.
    assert_has(&cluster.nodes[1], "ann", &["before".into()]);
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    let copies = cluster.nodes.each_ref().map(DataCopy::of);
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    deliver(&cluster.nodes[0], "ann", "lost");
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    copies.iter().zip(&cluster.nodes).for_each(|(copy, node)| copy.put_back(node));
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    for node in &cluster.nodes {
        wait_for("a node to notice the old copy", || {
            node.log().contains("old copy of this node's data").then_some(())
        });
    }
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    cluster.nodes[1].cli(&["cluster", "recover", "--accept-loss"]);
    cluster.nodes[1].run();
    assert_has(&cluster.nodes[1], "ann", &["before".into()]);
    deliver(&cluster.nodes[1], "ann", "after");
    assert_has(&cluster.nodes[1], "ann", &["before".into(), "after".into()]);
}

#[test]
fn recovery_reuses_no_uid_or_modseq() {
    let mut cluster = TestCluster::start(&["ann"]);
    deliver(&cluster.nodes[2], "ann", "before");
    assert_has(&cluster.nodes[0], "ann", &["before".into()]);
    cluster.nodes[0].kill();
    // The first node never receives this message.
    deliver(&cluster.nodes[1], "ann", "lost");
    assert_has(&cluster.nodes[1], "ann", &["before".into(), "lost".into()]);
    let [validity, uid_next, modseq] = mail::numbers(&cluster.nodes[1], "ann");
    cluster.nodes[1..].iter_mut().for_each(TestServer::kill);
    cluster.nodes[0].cli(&["cluster", "recover", "--accept-loss"]);
    cluster.nodes[0].run();
    let after = mail::numbers(&cluster.nodes[0], "ann");
    assert!(after[0] == validity && after[1] > uid_next && after[2] > modseq, "{after:?}");
    deliver(&cluster.nodes[0], "ann", "after");
    let mut wire = mail::log_in(&cluster.nodes[0], "ann");
    mail::command(&mut wire, "SELECT INBOX");
    let new = mail::command(&mut wire, "UID SEARCH SUBJECT after");
    assert_eq!(new, [format!("* SEARCH {}", after[1])]);
    // The client has seen changes that are now lost, so the server sends it every message again.
    let changed = mail::command(&mut wire, &format!("FETCH 1:* (UID) (CHANGEDSINCE {modseq})"));
    assert_eq!(changed.iter().filter(|line| line.contains(" FETCH (UID ")).count(), 2, "{changed:?}");
    let status = cluster.status(0);
    let states = status["nodes"].as_array().expect("nodes").iter().map(|node| node["state"] == "removed");
    assert_eq!(states.collect::<Vec<_>>(), [false, true, true], "{status}");
}

#[test]
fn voter_with_empty_disk_cannot_vote() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes[2].kill();
    std::fs::remove_dir_all(cluster.nodes[2].data().join("groups")).expect("removed");
    cluster.nodes[2].launch();
    cluster.nodes[2].await_ready();
    wait_for("the node to report that its folder is empty", || {
        let groups = cluster.status(2)["groups"].clone();
        let told = |group: &serde_json::Value| {
            group["trouble"].as_str().is_some_and(|told| told.contains("with a different data folder"))
        };
        groups.as_array().is_some_and(|groups| groups.iter().all(told)).then_some(())
    });
    deliver(&cluster.nodes[2], "ann", "it asks the others");
    assert_has(&cluster.nodes[0], "ann", &["it asks the others".into()]);
    // After this kill, only one of the three voters can vote. The node with the empty data folder does not
    // count towards a majority.
    cluster.nodes[1].kill();
    wait_for("a node without a quorum to become not ready", || (!cluster.nodes[0].is_ready()).then_some(()));
    cluster.nodes[1].launch();
    cluster.nodes[1].await_ready();
    wait_for("a node with a quorum to become ready", || cluster.nodes[0].is_ready().then_some(()));
    cluster.replace(2, 0);
    cluster.nodes[2].run();
    cluster.admit(2, 0);
    assert_eq!(cluster.status(2)["groups"][1]["voters"], serde_json::json!([1, 2, 4]));
    assert_has(&cluster.nodes[2], "ann", &["it asks the others".into()]);
}
