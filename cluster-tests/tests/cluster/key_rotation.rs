//! `sterna cluster key rotate` on a single server, and in clusters on both engines.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{TestCluster, join_command, node, refused};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};
use sterna_fdb_server::TestDatabase;

use crate::support::keys::{deliver_long, key, rotate, wait_for_subjects};
use crate::support::{mail, moving};

fn with_settings(settings: String) -> Options {
    Options { settings, ..Options::default() }
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path")
}

fn copy(from: &Path, to: &Path) {
    run(Command::new("cp").arg("-rT").arg(from).arg(to)).succeeded();
}

/// Damages the first key in a stopped node's `cluster.key`, and removes its check and its spare. Whatever still
/// depends on that key then fails.
fn damage_first_key(node: &TestServer) {
    let mut keys = STANDARD.decode(key(node).as_bytes()).expect("base64");
    keys[0] ^= 1;
    fs::write(node.data().join("cluster.key"), STANDARD.encode(&keys)).expect("written");
    for name in ["cluster-key.check", "cluster.key.spare"] {
        fs::remove_file(node.data().join(name)).expect("removed");
    }
}

#[test]
fn stolen_keys_open_no_mail_after_rotation() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    let options = with_settings(format!("[bodies]\nfolder = {:?}\n", path("bodies")));
    let mut server = TestServer::start_with(&["ann"], &options);
    deliver_long(&server, "before");
    fs::write(path("old.key"), key(&server)).expect("written");
    copy(&path("bodies/keys"), &path("stolen"));
    let said = server.cli(&["cluster", "key", "rotate"]).all();
    assert!(said.contains("stay readable with the old key") && said.contains("new copy"), "{said}");
    let audit = server.cli(&["audit", "--json"]).stdout;
    assert!(audit.contains("/cluster/key/rotate"), "{audit}");
    deliver_long(&server, "after");
    wait_for_subjects(&server, &["before", "after"]);
    server.cli(&["bodies", "verify", "--read"]);
    fs::write(path("new.key"), key(&server)).expect("written");
    server.stop();

    let recover = |key: &str, to: &str| {
        let arguments = ["--json", "bodies", "recover", to, "--cluster-key", key];
        run(server.command(&arguments).current_dir(folder.path()))
    };
    let counts = |printed: &str| {
        let report: Value = serde_json::from_str(printed).expect("JSON");
        [report["recovered"].clone(), report["failed"].clone()]
    };
    assert_eq!(counts(&recover("new.key", "all").succeeded().stdout), [2, 0]);
    assert!(recover("old.key", "none").failed().all().contains("another cluster key"));
    // The old metadata has the old domain keys too.
    copy(&path("stolen"), &path("bodies/keys"));
    assert_eq!(counts(&recover("old.key", "old").stdout), [1, 1]);

    fs::copy(path("old.key"), server.data().join("cluster.key")).expect("copied");
    assert!(refused(&server, &["serve"]).contains("the store needs the key of a later rotation"));
}

#[test]
fn rotation_encrypts_all_secrets_again() {
    require!(needs::program("python3"));
    let folder = tempfile::tempdir().expect("a folder");
    let settings = format!("[login]\nscram = true\n[bodies]\nfolder = {:?}\n", folder.path());
    let mut server = node(&with_settings(settings));
    server.cli(&["cluster", "init"]);
    server.run();
    server.cli(&["domain", "add", DOMAIN]);
    ["ann", "bob"].into_iter().for_each(|account| server.add_account(account));
    let account = format!("/accounts/{}", address("bob"));
    let factor = format!("{account}/second-factor");
    ApiCaller::token(&server).ok("POST", &factor, &json!({}));
    ApiCaller::token(&server).ok("POST", &format!("{account}/app-passwords"), &json!({ "name": "phone" }));
    deliver_long(&server, "before");
    // The DKIM keys of the domain, the SCRAM keys of three passwords, the second factor, and the CA key.
    assert_eq!(rotate(&server), json!({ "rotations": 1, "domains": 1, "secrets": 6, "pending_nodes": [] }));
    let mut scram = python("scram_session.py");
    scram.args([Service::Pop3s, Service::ManageSieve].map(|service| server.port(service).to_string()));
    run(scram.arg(server.authority()).args([&address("ann"), PASSWORD])).succeeded();

    server.stop();
    damage_first_key(&server);
    server.run();
    wait_for_subjects(&server, &["before"]);
    server.cli(&["cluster", "token"]);
    ApiCaller::token(&server).get(&factor);
    mail::submit(&server, "ann", &[&address("bob")], "Subject: signed\r\n\r\nHello.\r\n");
    assert!(mail::wait_for_messages(&server, "bob", 1)[0].contains("DKIM-Signature:"));
}

#[test]
fn old_backups_open_with_old_and_new_key() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    let backups_in = |name| {
        with_settings(format!(
            "[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
            path(name)
        ))
    };
    let server = TestServer::start_with(&["ann"], &backups_in("all"));
    deliver_long(&server, "before");
    server.cli(&["backup", "run"]);
    copy(&path("all"), &path("old"));
    fs::write(path("old.key"), key(&server)).expect("written");
    rotate(&server);
    fs::write(path("new.key"), key(&server)).expect("written");
    deliver_long(&server, "after");
    server.cli(&["backup", "run"]);
    server.cli(&["backup", "verify"]);

    for (backups, key, subjects) in [
        ("old", "old.key", &["before"][..]),
        ("old", "new.key", &["before"]),
        ("all", "new.key", &["before", "after"]),
    ] {
        let mut restored = TestServer::prepare(&backups_in(backups));
        restored.cli(&["backup", "restore", "--all", "--trial", "--cluster-key", text(&path(key))]);
        restored.run();
        deliver_long(&restored, "restored");
        wait_for_subjects(&restored, &[subjects, &["restored"]].concat());
    }
    let thief = TestServer::prepare(&backups_in("all"));
    let refusal = refused(&thief, &["backup", "restore", "--all", "--cluster-key", text(&path("old.key"))]);
    assert!(refusal.contains("another cluster key. After a rotation"), "{refusal}");
}

#[test]
fn stopped_node_gets_key_and_removed_node_none() {
    for mut cluster in TestCluster::on_each_engine(&["ann"]) {
        deliver_long(&cluster.nodes[1], "before");
        wait_for_subjects(&cluster.nodes[2], &["before"]);
        cluster.nodes[2].kill();
        rotate(&cluster.nodes[0]);
        assert_eq!(rotate(&cluster.nodes[1])["pending_nodes"], json!([cluster.numbers[2]]));
        deliver_long(&cluster.nodes[1], "during");
        cluster.nodes[2].run();
        assert_eq!(key(&cluster.nodes[2]), key(&cluster.nodes[0]));
        deliver_long(&cluster.nodes[2], "returned");

        let stolen = key(&cluster.nodes[2]);
        cluster.nodes[2].kill();
        let remove = ["cluster", "remove", "--yes", &cluster.numbers[2].to_string()];
        wait_for("the removal", || {
            run(&mut cluster.nodes[0].command(&remove)).status.success().then_some(())
        });
        assert_eq!(rotate(&cluster.nodes[0])["pending_nodes"], json!([]));
        deliver_long(&cluster.nodes[0], "after");
        for node in &cluster.nodes[..2] {
            assert_ne!(key(node), stolen);
            wait_for_subjects(node, &["before", "during", "returned", "after"]);
        }
    }
}

#[test]
fn killed_rotation_loses_nothing_and_repeats() {
    for mut cluster in TestCluster::on_each_engine(&["ann"]) {
        let mut subjects = Vec::new();
        // All nodes are killed when the first, the second or the third of them has saved the new key.
        for (saved, subject) in (1..).zip(["one", "two", "three"]) {
            deliver_long(&cluster.nodes[saved - 1], subject);
            subjects.push(subject);
            let stored = |node: &TestServer| fs::read(node.data().join("cluster.key")).expect("a key");
            let old = stored(&cluster.nodes[0]);
            let mut command = cluster.nodes[0].command(&["cluster", "key", "rotate"]);
            let mut rotation = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("starts");
            while cluster.nodes.iter().filter(|node| stored(node) != old).count() < saved
                && rotation.try_wait().expect("a status").is_none()
            {
                std::thread::yield_now();
            }
            cluster.nodes.iter_mut().for_each(TestServer::kill);
            rotation.wait().expect("ends");
            cluster.nodes.iter_mut().for_each(TestServer::launch);
            cluster.nodes.iter_mut().for_each(TestServer::await_ready);
            for node in &cluster.nodes {
                assert!(stored(node) != old && stored(node) == stored(&cluster.nodes[0]));
                wait_for_subjects(node, &subjects);
            }
        }
        assert_eq!(rotate(&cluster.nodes[1])["rotations"], 4);
        cluster.nodes[2].stop();
        damage_first_key(&cluster.nodes[2]);
        cluster.nodes[2].run();
        wait_for_subjects(&cluster.nodes[2], &subjects);
    }
}

#[test]
fn rotation_waits_for_node_that_never_ran() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = with_settings(format!("[bodies]\nfolder = {:?}\n", folder.path()));
    let [mut first, mut second] = [(); 2].map(|()| node(&options));
    first.cli(&["cluster", "init"]);
    first.run();
    let old = key(&first);
    rotate(&first);
    // A machine that has the key from before a rotation can join.
    fs::create_dir_all(second.data()).expect("created");
    fs::write(second.data().join("cluster.key"), old).expect("written");
    second.cli(&join_command(&first, 1).iter().map(String::as_str).collect::<Vec<_>>());
    let refusal = refused(&first, &["cluster", "key", "rotate"]);
    assert!(refusal.contains("node 2 has not run this release yet"), "{refusal}");
    assert_eq!(key(&second), key(&first));
    second.run();
    assert_eq!(rotate(&second)["rotations"], 2);
    assert_eq!(key(&second), key(&first));
}

#[test]
fn node_without_disk_gets_rotated_key() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let frontend = Options { cluster: "frontend = true\n".into(), ..Options::default() };
    let [mut one, mut two] = shared.start(&["ann"], &frontend);
    deliver_long(&one, "before");
    rotate(&two);
    deliver_long(&one, "after");
    one.kill();
    two.kill();
    let mut new = shared.node(&frontend);
    new.run();
    assert_eq!(key(&new), key(&two));
    wait_for_subjects(&new, &["before", "after"]);
}

#[test]
fn server_without_cluster_rotates_only_alone() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let engine = moving::engine("foundationdb") + &shared.database.settings();
    let options =
        with_settings(format!("[metadata]\n{engine}[bodies]\nfolder = {:?}\n", shared.path("bodies")));
    let one = TestServer::start_with(&["ann"], &options);
    let mut two = TestServer::prepare(&options);
    fs::create_dir_all(two.data()).expect("created");
    fs::write(two.data().join("cluster.key"), key(&one)).expect("written");
    two.run();
    deliver_long(&two, "before");
    assert!(refused(&one, &["cluster", "key", "rotate"]).contains("stop the other servers"));
    two.stop();
    rotate(&one);
    deliver_long(&one, "after");
    fs::write(two.data().join("cluster.key"), key(&one)).expect("written");
    two.run();
    wait_for_subjects(&two, &["before", "after"]);
}
