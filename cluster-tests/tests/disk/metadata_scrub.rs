//! Running servers find damage in their tables and logs, and voters are rebuilt without a command.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use sterna_cluster_tests::cluster::{self, TestCluster};
use sterna_cluster_tests::host::{TIMEOUT, wait_for};
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_storage_kv::Engine;
use sterna_storage_kv::testing::damaged_files::{files_below, record_bounds};
use sterna_storage_raft::{
    CallError, CallTimeouts, Channel, Group, GroupConfig, GroupRegistry, NodeId, RequestHandler, Transport,
};
use sterna_storage_types::boxed;
use tempfile::TempDir;

use super::full::incompressible;
use crate::support::mail;

const SCRUB: &str = "[scrub]\ninterval_seconds = 1\n";
const SINGLE_LOG: &str = "metadata/log/00000000000000000001.log";
const CONFIG_LOG: &str = "groups/config/log/00000000000000000001.log";
pub(super) const MAIL_LOG: &str = "groups/mail/log/00000000000000000001.log";
/// An offset in the first block of a table, and in the first record of a log.
pub(super) const EARLY_OFFSET: u64 = 70;

/// Calls from one node to groups that are open in this process.
struct DirectCalls(NodeId, Arc<BTreeMap<NodeId, GroupRegistry>>);

#[boxed]
impl Transport for DirectCalls {
    async fn call(
        &self,
        to: NodeId,
        channel: Channel,
        request: Bytes,
        _: CallTimeouts,
    ) -> Result<Bytes, CallError> {
        Ok(self.1[&to].handle(self.0, channel, request).await)
    }
}

/// Writes the state of the stopped voters' mail group to tables. A server does that only after 64 MiB of log.
async fn flush_mail_group(cluster: &TestCluster) {
    let nodes = cluster.numbers.map(NodeId);
    let registries = Arc::new(BTreeMap::from(nodes.map(|node| (node, GroupRegistry::default()))));
    let begun = Instant::now();
    let mut groups = Vec::new();
    for (node, server) in nodes.into_iter().zip(&cluster.nodes) {
        let config = GroupConfig::new("mail", server.data().join("groups/mail"), node);
        let group =
            Group::open(config, Arc::new(DirectCalls(node, registries.clone()))).await.expect("opens");
        registries[&node].add(group.clone());
        groups.push(group);
    }
    for group in &groups {
        while !group.read_version().await.is_ok_and(|version| group.status().version >= version) {
            assert!(begun.elapsed() < TIMEOUT, "the group has no leader");
        }
        group.persist_replica_and_wait().await;
    }
    for group in &groups {
        group.close().await;
    }
}

/// Restarts all voters with their mail group's state in tables. Calls `meanwhile` while they are stopped.
pub(super) fn restart_with_tables(cluster: &mut TestCluster, meanwhile: impl FnOnce(&TestCluster)) {
    cluster.nodes.iter_mut().for_each(TestServer::stop);
    tokio::runtime::Runtime::new().expect("a runtime").block_on(flush_mail_group(cluster));
    meanwhile(cluster);
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
}

fn options(bodies: &TempDir) -> Options {
    Options { settings: format!("{SCRUB}[bodies]\nfolder = {:?}\n", bodies.path()), ..Options::default() }
}

pub(super) fn start_cluster(bodies: &TempDir) -> TestCluster {
    let cluster = TestCluster::start_with(&["ann"], &options(bodies));
    mail::deliver(&cluster.nodes[0], "ann", "first");
    mail::wait_for_empty_queue(&cluster.nodes[0]);
    cluster
}

pub(super) fn flip(path: &Path, offset: u64) {
    let file = fs::File::options().read(true).write(true).open(path).expect("a file");
    let mut octet = [0];
    file.read_exact_at(&mut octet, offset).expect("reads");
    file.write_all_at(&[octet[0] ^ 4], offset).expect("writes");
}

fn table(node: &TestServer) -> PathBuf {
    files_below(&node.data().join("groups/mail/tree-0/tables")).pop().expect("a table")
}

/// Returns the record of damage as JSON.
pub(super) fn findings(server: &TestServer) -> String {
    server.cli(&["damage", "list", "--json"]).stdout
}

pub(super) fn wait_for_rebuild(node: &TestServer, file: &Path) {
    wait_for("the rebuild", || {
        let is_copied = node.log().contains("copied its state to this node group=");
        let has_old_copy = |group| node.data().join(format!("groups/{group}.old-copy")).exists();
        (is_copied && !has_old_copy("mail") && !has_old_copy("config") && node.is_ready()).then_some(())
    });
    assert!(node.log().contains(&file.display().to_string()), "the file is not named: {}", node.log());
}

#[test]
fn damaged_voters_are_rebuilt_in_turn() {
    let bodies = tempfile::tempdir().expect("a folder");
    let mut cluster = start_cluster(&bodies);
    restart_with_tables(&mut cluster, |_| {});

    let leader = cluster.leader("mail", 0);
    let damaged = table(&cluster.nodes[leader]);
    flip(&damaged, EARLY_OFFSET);
    wait_for_rebuild(&cluster.nodes[leader], &damaged);
    mail::deliver(&cluster.nodes[leader], "ann", "second");

    let next_leader = cluster.leader("mail", leader);
    let follower = (0..3).find(|node| ![leader, next_leader].contains(node)).expect("three nodes");
    let damaged = table(&cluster.nodes[follower]);
    flip(&damaged, EARLY_OFFSET);
    wait_for_rebuild(&cluster.nodes[follower], &damaged);
    wait_for("the findings to be resolved", || {
        (!findings(&cluster.nodes[leader]).contains("groups/")).then_some(())
    });

    // With damage in its last bytes, a table does not open.
    let last = &mut cluster.nodes[3 - leader - follower];
    last.stop();
    let damaged = table(last);
    flip(&damaged, fs::metadata(&damaged).expect("a table").len() - 20);
    wait_for("a start while the others have a leader", || last.try_run().ok());
    wait_for_rebuild(last, &damaged);
    assert!(last.log().contains("unreadable replica moved aside"));
    for node in &cluster.nodes {
        assert_eq!(mail::wait_for_messages(node, "ann", 2).len(), 2);
    }

    flip(&cluster.nodes[leader].data().join(MAIL_LOG), EARLY_OFFSET);
    wait_for("the reason", || {
        findings(&cluster.nodes[follower]).contains("less than an hour ago").then_some(())
    });
}

#[test]
fn two_damaged_voters_keep_their_files() {
    let bodies = tempfile::tempdir().expect("a folder");
    let cluster = start_cluster(&bodies);
    let leader = cluster.leader("mail", 0);
    let [follower, sound] = [1, 2].map(|step| (leader + step) % 3);
    for node in [leader, follower] {
        flip(&cluster.nodes[node].data().join(MAIL_LOG), EARLY_OFFSET);
    }
    wait_for("the sound voter to lead", || (cluster.leader("mail", sound) == sound).then_some(()));
    wait_for("both reasons", || {
        (findings(&cluster.nodes[sound]).matches("is damaged too").count() == 2).then_some(())
    });
    mail::deliver(&cluster.nodes[sound], "ann", "second");
    for node in &cluster.nodes {
        assert_eq!(mail::wait_for_messages(node, "ann", 2).len(), 2);
        assert!(!node.log().contains("moved aside"), "{}", node.log());
    }
}

#[test]
fn single_server_names_its_damaged_file() {
    let settings = format!("{SCRUB}[metadata]\nengine = \"local\"\n");
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    flip(&server.data().join(SINGLE_LOG), EARLY_OFFSET);
    wait_for("the finding", || findings(&server).contains(SINGLE_LOG).then_some(()));
    assert!(server.log().contains(SINGLE_LOG));
    mail::deliver(&server, "ann", "first");
    assert_eq!(mail::wait_for_messages(&server, "ann", 1).len(), 1);
    flip(&server.data().join(SINGLE_LOG), EARLY_OFFSET);
    wait_for("the end of the finding", || (!findings(&server).contains(SINGLE_LOG)).then_some(()));
}

#[test]
fn backup_finds_damaged_file_without_scrub() {
    let backups = tempfile::tempdir().expect("a folder");
    let settings = format!(
        "[scrub]\nmetadata = false\n[metadata]\nengine = \"local\"\n\
         [backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
        backups.path()
    );
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let text = incompressible(50_000);
    mail::send_text(server.port(Service::Mx), &address("ann"), "long", &text).expect("accepted");
    // The longest record has the body, which stays in the log until it is packed.
    let path = server.data().join(SINGLE_LOG);
    let bounds = record_bounds(&fs::read(&path).expect("a log"));
    let longest = bounds.windows(2).max_by_key(|record| record[1] - record[0]).expect("a record");
    flip(&path, longest[0].midpoint(longest[1]) as u64);
    programs::run(&mut server.command(&["backup", "run"]));
    wait_for("the finding", || findings(&server).contains("damaged record at offset").then_some(()));
}

#[test]
fn damaged_learner_is_rebuilt_as_learner() {
    let bodies = tempfile::tempdir().expect("a folder");
    let cluster = start_cluster(&bodies);
    let mut learner = cluster::node(&options(&bodies));
    learner.cli(&cluster::join_command(&cluster.nodes[0], 1).iter().map(String::as_str).collect::<Vec<_>>());
    learner.run();
    cluster.nodes[0].cli(&["cluster", "add", "4", "--copy"]);
    let damaged = learner.data().join(CONFIG_LOG);
    wait_for("the first entry", || (record_bounds(&fs::read(&damaged).ok()?).len() > 1).then_some(()));
    flip(&damaged, EARLY_OFFSET);
    wait_for_rebuild(&learner, &damaged);
    assert!(learner.log().contains("place=Learner"), "{}", learner.log());
    assert_eq!(mail::wait_for_messages(&learner, "ann", 1).len(), 1);
}

#[test]
fn rebuild_of_both_groups_awaits_stopped_voter() {
    let bodies = tempfile::tempdir().expect("a folder");
    let mut cluster = start_cluster(&bodies);
    let [sound, damaged, stopped] = &mut cluster.nodes;
    stopped.stop();
    let files = [MAIL_LOG, CONFIG_LOG].map(|name| damaged.data().join(name));
    files.iter().for_each(|file| flip(file, EARLY_OFFSET));
    wait_for("both reasons", || {
        (findings(sound).matches("node 3 does not answer").count() == 2).then_some(())
    });
    mail::deliver(sound, "ann", "second");
    assert!(!damaged.log().contains("moved aside"), "{}", damaged.log());
    stopped.run();
    wait_for("both groups", || (damaged.log().matches("moved aside").count() == 2).then_some(()));
    files.iter().for_each(|file| wait_for_rebuild(damaged, file));
    assert_eq!(mail::wait_for_messages(damaged, "ann", 2).len(), 2);
}

#[test]
fn brief_read_fault_rebuilds_no_voter() {
    let bodies = tempfile::tempdir().expect("a folder");
    let cluster = start_cluster(&bodies);
    let [other, node, _] = &cluster.nodes;
    // The server keeps writing to the open file. A link to itself makes the system refuse each new read.
    let path = node.data().join(MAIL_LOG);
    let aside = node.data().join("aside");
    let link = node.data().join("link");
    fs::hard_link(&path, &aside).expect("links");
    std::os::unix::fs::symlink(&path, &link).expect("links");
    fs::rename(link, &path).expect("moves");
    wait_for("the reason", || findings(other).contains("refused reads for less than a minute").then_some(()));
    fs::rename(aside, path).expect("moves");
    wait_for("the end of the findings", || (!findings(other).contains("groups/")).then_some(()));
    assert!(!node.log().contains("moved aside"), "{}", node.log());
}
