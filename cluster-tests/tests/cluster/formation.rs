//! Nodes with `cluster.voters` create their cluster and join it by themselves.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sterna_cluster_tests::cluster::{TestCluster, refused};
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::server::{DOMAIN, Service, TestServer};

use super::support::{assert_has, deliver};

/// Longest time that a node may take to shut down, even if no other node is running.
const LONGEST_STOP: Duration = Duration::from_secs(12);

/// Adds the test domain with the account `ann`.
fn add_ann(server: &TestServer) {
    server.cli(&["domain", "add", DOMAIN]);
    server.add_account("ann");
}

/// Returns the ids of the clusters to which the nodes belong.
fn clusters(cluster: &TestCluster) -> BTreeSet<String> {
    (0..3).map(|node| cluster.status(node)["id"].to_string()).collect()
}

/// Returns the voters of the Raft groups `config` and `mail`, as the node `seen_by` reports them.
fn voters(cluster: &TestCluster, seen_by: usize) -> [Value; 2] {
    let status = cluster.status(seen_by);
    [0, 1].map(|group| status["groups"][group]["voters"].clone())
}

fn wait_for_voters(cluster: &TestCluster, seen_by: usize, expected: [u64; 3]) {
    wait_within(10 * TIMEOUT, "the nodes to become voters", || {
        (voters(cluster, seen_by) == [json!(expected), json!(expected)]).then_some(())
    });
}

/// Starts three nodes, waits until all vote, and adds the account `ann`.
fn three_voters() -> TestCluster {
    let mut cluster = TestCluster::of_voters();
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    wait_for_voters(&cluster, 0, [1, 2, 3]);
    add_ann(&cluster.nodes[0]);
    cluster
}

#[test]
fn voters_create_one_cluster_in_any_order() {
    let mut cluster = TestCluster::of_voters();
    for node in [2, 1, 0] {
        cluster.nodes[node].launch();
    }
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    assert_eq!(clusters(&cluster).len(), 1);
    add_ann(&cluster.nodes[2]);
    deliver(&cluster.nodes[1], "ann", "hello");
    assert_has(&cluster.nodes[0], "ann", &["hello".into()]);
    wait_for_voters(&cluster, 1, [1, 2, 3]);
}

#[test]
fn empty_disk_replaces_lost_voter() {
    let mut cluster = three_voters();
    deliver(&cluster.nodes[1], "ann", "before");
    // The first node in `cluster.voters` is the one that creates the cluster. When it restarts with an empty
    // data folder, it must not create a second cluster.
    cluster.nodes[0].kill();
    fs::remove_dir_all(cluster.nodes[0].data()).expect("removed");
    deliver(&cluster.nodes[1], "ann", "meanwhile");
    cluster.nodes[0].run();
    wait_for_voters(&cluster, 0, [2, 3, 4]);
    wait_for("the old node to be removed", || {
        (cluster.status(1)["nodes"][0]["state"] == "removed").then_some(())
    });
    cluster.nodes[1].kill();
    deliver(&cluster.nodes[0], "ann", "after");
    assert_has(&cluster.nodes[2], "ann", &["before".into(), "meanwhile".into(), "after".into()]);
}

#[test]
fn removed_voter_joins_anew() {
    let mut cluster = three_voters();
    // The node numbers depend on the order in which the nodes asked to join.
    let [kept, removed] = [1, 2].map(|node| cluster.status(node)["node"].as_u64().expect("a number"));
    cluster.nodes[2].kill();
    cluster.nodes[0].cli(&["cluster", "remove", "--yes", &removed.to_string()]);
    cluster.nodes[2].launch();
    assert!(!cluster.nodes[2].wait().success());
    assert!(cluster.nodes[2].log().contains(&format!("node {removed} was removed from the cluster")));
    cluster.nodes[2].run();
    wait_for_voters(&cluster, 2, [1, kept, 4]);
    let aside = fs::read_dir(cluster.nodes[2].data()).expect("a folder").flatten();
    let aside = aside.filter(|entry| entry.file_name().to_string_lossy().starts_with("removed-"));
    let aside = aside.map(|folder| folder.path().join("groups/mail").exists()).collect::<Vec<_>>();
    assert_eq!(aside, [true]);
}

#[test]
fn frontend_leaves_cluster_when_it_stops() {
    let cluster = three_voters();
    let nodes = || {
        let nodes = cluster.status(0)["nodes"].as_array().expect("nodes").clone();
        nodes.iter().map(|node| (node["id"].clone(), node["state"].clone())).collect::<Vec<_>>()
    };
    let voters = [1, 2, 3].map(|node| (json!(node), json!("member")));
    let with = |number: u64| [&voters[..], &[(json!(number), json!("frontend"))]].concat();

    let mut frontend = cluster.frontend();
    frontend.run();
    assert_eq!(nodes(), with(4));
    deliver(&frontend, "ann", "by the frontend");
    deliver(&cluster.nodes[1], "ann", "by a voter");
    for server in [&frontend, &cluster.nodes[2]] {
        assert_has(server, "ann", &["by the frontend".into(), "by a voter".into()]);
    }
    let refusal = refused(&cluster.nodes[0], &["cluster", "add", "4"]);
    assert!(refusal.contains("node 4 is a frontend, which stores nothing"), "{refusal}");

    frontend.kill();
    frontend.run();
    assert_eq!(nodes(), with(4), "a killed frontend must keep its node number");
    for next in [5, 6] {
        frontend.terminate();
        assert!(frontend.wait().success());
        assert_eq!(nodes(), voters, "a stopped frontend must leave the cluster");
        frontend.run();
        assert_eq!(nodes(), with(next));
    }
    let kept = fs::read_dir(frontend.data()).expect("a folder").flatten();
    let kept = kept.filter(|entry| entry.file_name().to_string_lossy().starts_with("removed-")).count();
    assert_eq!(kept, 0, "folders of former identities remain");
}

#[test]
fn change_of_list_moves_votes() {
    let mut cluster = three_voters();
    let rewrite = |cluster: &mut TestCluster, change: &dyn Fn(&str) -> String| {
        for node in &mut cluster.nodes {
            let text = fs::read_to_string(node.configuration()).expect("a configuration");
            fs::write(node.configuration(), change(&text)).expect("written");
            node.terminate();
            assert!(node.wait().success());
            node.run();
        }
    };
    let all = fs::read_to_string(cluster.nodes[0].configuration()).expect("a configuration");
    let all = all.lines().find(|line| line.starts_with("voters = ")).expect("a list").to_owned();
    let first = format!("{}]", all.split(',').next().expect("an address"));
    rewrite(&mut cluster, &|text| text.replace(&all, &first));
    wait_within(10 * TIMEOUT, "two voters to become learners", || {
        let groups = cluster.status(0)["groups"].clone();
        let is_done = |group: &Value| group["voters"] == json!([1]) && group["learners"] == json!([2, 3]);
        groups.as_array().is_some_and(|groups| groups.iter().all(is_done)).then_some(())
    });
    rewrite(&mut cluster, &|text| text.replace(&first, &all));
    wait_for_voters(&cluster, 0, [1, 2, 3]);
}

#[test]
fn cluster_stops_quickly_and_starts_again() {
    let mut cluster = three_voters();
    deliver(&cluster.nodes[0], "ann", "before");
    for at_once in [true, false] {
        for node in &mut cluster.nodes {
            node.terminate();
            if !at_once {
                let begun = Instant::now();
                assert!(node.wait().success());
                assert!(begun.elapsed() < LONGEST_STOP, "{:?}", begun.elapsed());
            }
        }
        if at_once {
            let begun = Instant::now();
            cluster.nodes.iter_mut().for_each(|node| assert!(node.wait().success()));
            assert!(begun.elapsed() < LONGEST_STOP, "{:?}", begun.elapsed());
        }
        cluster.nodes.iter_mut().for_each(TestServer::launch);
        cluster.nodes.iter_mut().for_each(TestServer::await_ready);
        assert_has(&cluster.nodes[2], "ann", &["before".into()]);
    }
}

#[test]
fn killed_founder_continues() {
    let mut cluster = TestCluster::of_voters();
    let mark = cluster.shared_folder().join("bodies/cluster");
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    wait_for("the ownership marker", || mark.exists().then_some(()));
    cluster.nodes[0].kill();
    let owner = fs::read_to_string(&mark).expect("a marker");
    cluster.nodes[0].launch();
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    let clusters = clusters(&cluster);
    assert_eq!(clusters.len(), 1);
    let id = owner.trim().rsplit(' ').next().expect("an id");
    assert!(clusters.contains(&format!("{id:?}")), "{clusters:?} {owner}");
}

#[test]
fn loss_of_all_disks_creates_no_cluster() {
    let mut cluster = TestCluster::of_voters();
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    let mark = cluster.shared_folder().join("bodies/cluster");
    let owner = fs::read_to_string(&mark).expect("a marker");
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    for node in &mut cluster.nodes {
        fs::remove_dir_all(node.data()).expect("removed");
        node.launch();
    }
    wait_for("the loss to be reported", || {
        let (status, reason) = cluster.nodes[0].get(Service::Monitoring, "/health/ready")?;
        (status == 503 && reason.contains("no node that answers has its data")).then_some(())
    });
    assert!(cluster.nodes.iter().all(|node| !node.is_ready() && !node.data().join("groups").exists()));
    assert_eq!(fs::read_to_string(&mark).expect("a marker"), owner);
}

#[test]
fn node_with_other_secret_stays_outside() {
    let mut cluster = TestCluster::of_voters();
    let secret = cluster.shared_folder().join("secret");
    let other = cluster.shared_folder().join("other");
    fs::write(&other, "a secret that only one knows").expect("written");
    let path = cluster.nodes[2].configuration();
    let right = fs::read_to_string(&path).expect("a configuration");
    fs::write(&path, right.replace(&format!("{secret:?}"), &format!("{other:?}"))).expect("written");
    cluster.nodes[..2].iter_mut().for_each(TestServer::launch);
    cluster.nodes[..2].iter_mut().for_each(TestServer::await_ready);
    cluster.nodes[2].launch();
    wait_for("the node to be rejected", || {
        cluster.nodes[2].log().contains("it has another secret").then_some(())
    });
    assert_eq!(cluster.status(0)["nodes"].as_array().map(Vec::len), Some(2));
    cluster.nodes[2].kill();
    fs::write(&path, right).expect("written");
    cluster.nodes[2].run();
    assert_eq!(clusters(&cluster).len(), 1);
}

#[test]
fn frontend_makes_backups_if_no_voter_does() {
    let mut cluster = TestCluster::of_voters();
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    let mut frontend = cluster.frontend();
    let folder = cluster.shared_folder().join("backups");
    frontend
        .reconfigure("[cluster]", &format!("[backup]\nstore = \"folder\"\nfolder = {folder:?}\n[cluster]"));
    frontend.shorten_intervals("backup=2");
    frontend.run();
    wait_within(3 * TIMEOUT, "a scheduled backup", || {
        frontend.log().contains("backup complete").then_some(())
    });
}
