//! Servers start with damaged files. The storage packages try each byte and each cut of a store's own files.

use std::fs;
use std::path::{Path, PathBuf};

use sterna_cluster_tests::cluster::{self, TestCluster};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};
use sterna_cluster_tests::test_env::setting;
use sterna_storage_kv::testing::damaged_files::{files_below, record_bounds};
use sterna_storage_kv::{DataFormat, Database, LocalConfig, LocalEngine, checked_file, record_data_loss};
use tempfile::TempDir;

use super::full::incompressible;
use crate::support::{keys, mail};

const SEGMENT: &str = "00000000000000000001.log";

fn deliver(server: &TestServer, subject: &str) {
    mail::deliver(server, "ann", subject);
    mail::wait_for_empty_queue(server);
}

/// The end of a log at some time.
struct LogEnd(PathBuf, usize);

impl LogEnd {
    fn of(server: &TestServer, store: &str) -> Self {
        let path = server.data().join(store).join("log").join(SEGMENT);
        let end = record_bounds(&fs::read(&path).expect("a log")).pop().expect("an end");
        Self(path, end)
    }

    fn cut(&self) {
        fs::File::options().write(true).open(&self.0).expect("a log").set_len(self.1 as u64).expect("cuts");
    }
}

fn flip(path: &Path, at: usize) {
    let mut octets = fs::read(path).expect("a file");
    octets[at] ^= 4;
    fs::write(path, octets).expect("writes");
}

/// Starts the server, and returns whether it runs. A refusal must name the file and delete nothing.
fn starts(server: &mut TestServer, name: &str) -> bool {
    let before = files_below(&server.data());
    let Err(told) = server.try_run() else { return true };
    assert!(told.contains(name), "{name} is not named: {told}");
    // A process that is killed can leave the unfinished successor of a file.
    let is_unfinished = |path: &Path| path.extension().is_some_and(|it| it == "new" || it == "partial");
    assert!(before.iter().all(|path| path.exists() || is_unfinished(path)), "a file was deleted: {told}");
    false
}

fn single_server() -> TestServer {
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    deliver(&server, "first");
    server
}

fn only_voter(bodies: &TempDir) -> TestServer {
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    let mut node = cluster::node(&Options { settings, ..Options::default() });
    node.cli(&["cluster", "init"]);
    node.run();
    node.cli(&["domain", "add", DOMAIN]);
    node.add_account("ann");
    deliver(&node, "first");
    node
}

#[test]
fn changed_manifest_is_refused() {
    let bodies = tempfile::tempdir().expect("a folder");
    let groups = ["groups/mail/tree-0/v0", "groups/config/tree-0/v0"];
    for (mut server, manifests) in
        [(single_server(), &["metadata/tree/v0"][..]), (only_voter(&bodies), &groups[..])]
    {
        server.stop();
        for manifest in manifests {
            for at in [2, 10, 45, 46] {
                flip(&server.data().join(manifest), at);
                assert!(!starts(&mut server, manifest), "{manifest} is used with a change at {at}");
                flip(&server.data().join(manifest), at);
            }
        }
        server.run();
        assert_eq!(mail::count(&server, "ann"), 1);
    }
}

#[test]
fn shortened_last_copy_needs_accepted_loss() {
    let bodies = tempfile::tempdir().expect("a folder");
    let recover = ["cluster", "recover", "--accept-loss"];
    let cases = [
        (single_server(), "metadata", &["restored"][..]),
        (only_voter(&bodies), "groups/mail", &recover[..]),
    ];
    for (mut server, store, accept) in cases {
        let end = LogEnd::of(&server, store);
        deliver(&server, "second");
        let [_, next_uid, _] = mail::numbers(&server, "ann");
        server.stop();
        end.cut();
        for _ in 0..2 {
            assert!(!starts(&mut server, SEGMENT), "{store} is served without its last message");
            // This shows a voter's data, and accepts nothing.
            programs::run(&mut server.command(&recover[..2]));
        }
        server.cli(accept);
        server.run();
        assert_eq!(mail::count(&server, "ann"), 1);
        assert!(mail::numbers(&server, "ann")[1] >= next_uid, "a UID would be used again");
    }
}

#[test]
fn lost_only_log_needs_restore() {
    let bodies = tempfile::tempdir().expect("a folder");
    let settings = format!("[metadata]\nengine = \"local\"\n[bodies]\nfolder = {:?}\n", bodies.path());
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    server.stop();
    let store = server.data().join("metadata");
    let segment = store.join("log").join(SEGMENT);
    let sound = fs::read(&segment).expect("a log");
    let zeros = vec![0_u8; sound.len()];
    let mut assert_refused = || {
        assert!(!starts(&mut server, "has lost all metadata"), "the server runs without its data");
        let told = programs::run(&mut server.command(&["restored"])).failed().all();
        assert!(told.contains("backup restore --all"), "{told}");
    };
    // Sterna 1.0 writes no `log.end`.
    for has_end in [true, false] {
        if !has_end {
            fs::remove_file(store.join("log.end")).expect("removes");
        }
        for left in [&zeros[..], &sound[..10], &sound[..32]] {
            fs::write(&segment, left).expect("writes");
            assert_refused();
        }
        fs::remove_file(&segment).expect("removes");
        assert_refused();
    }
}

#[test]
fn restored_refuses_store_without_any_domain() {
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    server.stop();
    let path = LogEnd::of(&server, "metadata").0;
    let bounds = record_bounds(&fs::read(&path).expect("a log"));
    for end in [bounds[2], bounds[0]] {
        LogEnd(path.clone(), end).cut();
        let told = programs::run(&mut server.command(&["restored"])).failed().all();
        assert!(told.contains("has lost all metadata"), "{told}");
        assert!(!starts(&mut server, "metadata/log"), "the server runs without its data");
    }
}

#[test]
fn restored_accepts_damaged_last_record() {
    let mut server = single_server();
    server.stop();
    let LogEnd(path, end) = LogEnd::of(&server, "metadata");
    let mut octets = fs::read(&path).expect("a log");
    // Unlike an interrupted write, this leaves no sector of the record's header zeroed.
    octets[end..end + 32].fill(0xff);
    fs::write(&path, octets).expect("writes");
    assert!(!starts(&mut server, "damaged last record"));
    let told = server.cli(&["restored"]).all();
    assert!(told.contains("has lost its end"), "{told}");
    server.run();
    assert_eq!(mail::count(&server, "ann"), 1);
}

#[test]
fn missing_cluster_key_is_not_replaced() {
    let mut server = single_server();
    server.stop();
    let key = server.data().join("cluster.key");
    let copy = key.with_extension("copy");
    fs::rename(&key, &copy).expect("moves");
    fs::remove_file(key.with_extension("key.spare")).expect("removes");
    assert!(!starts(&mut server, "cluster.key is missing"));
    assert!(!key.exists(), "a new key was written");
    fs::rename(copy, key).expect("moves");
    server.run();
    assert_eq!(mail::count(&server, "ann"), 1);
}

#[test]
fn changed_older_cluster_key_is_refused() {
    let mut server = single_server();
    keys::rotate(&server);
    server.stop();
    let path = server.data().join("cluster.key");
    let sound = fs::read(&path).expect("a key");
    let mut changed = sound.clone();
    changed[0] = if sound[0] == b'A' { b'B' } else { b'A' };
    fs::write(&path, changed).expect("writes");
    fs::remove_file(path.with_extension("key.spare")).expect("removes");
    assert!(!starts(&mut server, "cluster.key"), "the server runs with a damaged key");
    fs::write(&path, sound).expect("writes");
    server.run();
}

#[test]
fn missing_folder_of_bodies_is_reported() {
    let mut server = single_server();
    mail::send_text(server.port(Service::Mx), &address("ann"), "long", &incompressible(400_000))
        .expect("accepted");
    server.stop();
    assert!(!server.log().contains("folder of bodies missing"));
    fs::remove_dir_all(server.data().join("bodies")).expect("removes");
    server.run();
    wait_for("the error", || server.log().contains("folder of bodies missing").then_some(()));
}

#[test]
fn shortened_holding_store_needs_accepted_loss() {
    let bodies = tempfile::tempdir().expect("a folder");
    let mut node = only_voter(&bodies);
    node.stop();
    let config = LocalConfig { path: node.data().join("holding/metadata"), ..LocalConfig::default() };
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let database = Database::new(LocalEngine::open(config).await.expect("opens"));
        record_data_loss(&database).await.expect("any commit");
        database.close().await;
    });
    LogEnd(LogEnd::of(&node, "holding/metadata").0, 32).cut();
    assert!(!starts(&mut node, "holding/metadata/log"));
    node.cli(&["restored", "--store", "holding"]);
    node.run();
}

#[test]
fn follower_with_shortened_logs_is_rebuilt() {
    let mut cluster = TestCluster::start(&["ann"]);
    let leader = cluster.leader("mail", 0);
    let follower = &mut cluster.nodes[(leader + 1) % 3];
    let end = LogEnd::of(follower, "groups/mail");
    deliver(follower, "first");
    follower.stop();
    end.cut();
    fs::remove_file(follower.data().join("groups/config/log").join(SEGMENT)).expect("removes");
    follower.run();
    assert!(follower.log().contains(SEGMENT), "the loss went unnoticed");
    cluster.nodes[leader].stop();
    let follower = &cluster.nodes[(leader + 1) % 3];
    assert_eq!(wait_for("a quorum with the rebuilt voter", || mail::messages_now(follower, "ann")).len(), 1);
}

/// After a power loss, `log.end` can be as old as the zeroed log, so that the start notices nothing.
#[test]
fn follower_with_zeroed_commits_receives_them_again() {
    let mut cluster = TestCluster::start(&["ann"]);
    let leader = cluster.leader("mail", 0);
    let damaged = (leader + 1) % 3;
    let end_file = cluster.nodes[damaged].data().join("groups/mail/log.end");
    deliver(&cluster.nodes[damaged], "first");
    let recorded = fs::read(&end_file).expect("a file");
    let LogEnd(path, end) = LogEnd::of(&cluster.nodes[damaged], "groups/mail");
    deliver(&cluster.nodes[damaged], "second");
    cluster.nodes[damaged].kill();
    let mut octets = fs::read(&path).expect("a log");
    octets[end..].fill(0);
    fs::write(&path, octets).expect("writes");
    fs::write(&end_file, recorded).expect("writes");
    cluster.nodes[damaged].run();
    wait_for("the lost entries", || {
        (LogEnd::of(&cluster.nodes[damaged], "groups/mail").1 > end + 1024).then_some(())
    });
    for node in &cluster.nodes {
        assert!(!node.log().contains("panicked"), "{}", node.log());
        mail::wait_for_messages(node, "ann", 2);
    }
}

#[test]
fn shortened_voter_erases_nothing_after_crash_of_all() {
    let mut cluster = TestCluster::start(&["ann"]);
    let leader = cluster.leader("mail", 0);
    let [damaged, behind] = [1, 2].map(|step| (leader + step) % 3);
    cluster.nodes[behind].stop();
    let end = LogEnd::of(&cluster.nodes[damaged], "groups/mail");
    deliver(&cluster.nodes[leader], "acknowledged");
    cluster.nodes[leader].kill();
    cluster.nodes[damaged].kill();
    end.cut();
    cluster.nodes[damaged].launch();
    cluster.nodes[behind].launch();
    wait_for("the voter to notice its loss, or to vote", || {
        (cluster.nodes[damaged].log().contains(SEGMENT) || cluster.nodes[behind].is_ready()).then_some(())
    });
    cluster.nodes[leader].launch();
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    for node in &cluster.nodes {
        assert_eq!(wait_for("a leader", || mail::messages_now(node, "ann")).len(), 1);
    }
}

#[test]
fn single_server_refuses_later_data_format() {
    let mut server = single_server();
    server.stop();
    let path = server.data().join("metadata/format");
    let own = checked_file::read(&path).expect("reads");
    checked_file::write(&path, b"\xff9.1.0").expect("writes");
    assert!(!starts(&mut server, "data format 255 of Sterna 9.1.0"));
    assert_eq!(own.map(|own| own[0]), Some(DataFormat::CURRENT.octet()));
}

/// Each change takes a start of the server, so only `STERNA_DAMAGE_STEP=1` changes each byte.
#[test]
fn changed_small_file_is_harmless_or_named() {
    let bodies = tempfile::tempdir().expect("a folder");
    let step: u64 = setting("STERNA_DAMAGE_STEP").unwrap_or(41);
    let of_node = ["cluster.key", "cluster/node.pem", "cluster/authority.pem", "cluster/peers.json"];
    for (mut server, names) in
        [(single_server(), &["cluster.key", "admin.token"][..]), (only_voter(&bodies), &of_node[..])]
    {
        server.stop();
        for name in names {
            let path = server.data().join(name);
            let sound = fs::read(&path).expect("a file");
            for at in (0..sound.len()).step_by(step as usize) {
                flip(&path, at);
                if starts(&mut server, name) {
                    assert_eq!(mail::messages(&server, "ann").len(), 1, "{name}, offset {at}");
                    server.kill();
                }
                fs::write(&path, &sound).expect("writes");
            }
        }
    }
}
