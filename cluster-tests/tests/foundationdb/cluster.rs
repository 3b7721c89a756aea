//! A cluster without voters: joining, status, backups, and the move to Raft.

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::refused;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};
use sterna_fdb_server::TestDatabase;

use crate::support::moving::{self, engine, engines};
use crate::support::{mail, many_accounts};

fn frontend() -> Options {
    Options { cluster: "frontend = true\n".into(), ..Options::default() }
}

fn listed(node: &TestServer, field: &str) -> Vec<Value> {
    let status = ApiCaller::token(node).get("/cluster");
    status["nodes"].as_array().expect("nodes").iter().map(|node| node[field].clone()).collect()
}

#[test]
fn nodes_without_disks_need_only_the_secret() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let [mut one, mut two, mut three] = shared.start(&["ann"], &frontend());
    wait_for("three nodes that answer", || (listed(&two, "answers") == [true; 3]).then_some(()));
    assert!(two.cli(&["cluster", "status"]).stdout.contains("in FoundationDB"));
    assert!(refused(&two, &["cluster", "transfer", "1"]).contains("no voters"));
    mail::deliver(&two, "ann", "kept");
    three.stop();
    assert_eq!(listed(&one, "state"), ["frontend"; 2]);
    two.kill();
    let said = one.cli(&["domain", "add", "other.test"]).all();
    assert!(said.contains("1 of 2"), "a change waits for all nodes: {said}");

    let deposits = || one.log().matches("new nodes now join with").count();
    let before = deposits();
    let former = fs::read(shared.path("secret")).expect("read");
    fs::write(shared.path("secret"), "another secret for all nodes").expect("written");
    wait_for("the new secret to count", || (deposits() > before).then_some(()));
    one.kill();
    fs::write(shared.path("secret"), former).expect("written");
    let mut new = shared.node(&frontend());
    new.launch();
    wait_for("a refusal", || new.log().contains("is not the cluster's secret").then_some(()));
    fs::write(shared.path("secret"), "\u{feff}another secret for all nodes\r\n").expect("written");
    new.await_ready();
    assert!(mail::messages(&new, "ann")[0].contains("Subject: kept"));
}

#[test]
fn one_node_cannot_change_the_secret() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let [mut right, mut wrong] = shared.start(&[], &frontend());
    fs::write(shared.path("mistyped"), "a secret of one node only").expect("written");
    let [secret, mistyped] = ["secret", "mistyped"].map(|name| format!("{:?}", shared.path(name)));
    wrong.restart_with(&secret, &mistyped);
    let count = |text: &str| wrong.log().matches(text).count();
    wait_for("two warnings", || (count("differs from the cluster's secret") == 2).then_some(()));
    assert_eq!(count("new nodes now join with"), 0);
    right.stop();
    wait_for("the only secret to count", || (count("new nodes now join with") == 1).then_some(()));
}

#[test]
fn backups_are_exact_incremental_and_restorable() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let settings = format!(
        "[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
        shared.path("backups")
    );
    let options = Options { settings: settings + "[search]\nindex = false\n", ..frontend() };
    let [node, other] = shared.start(&["ann", "bob"], &options);
    let mut bob = mail::log_in(&other, "bob");
    many_accounts::append(&mut bob, 0..500);
    mail::command(&mut bob, "SELECT INBOX");
    // The mailbox must fill several pieces of the backup.
    for _ in 0..5 {
        mail::command(&mut bob, "COPY 1:* INBOX");
    }
    drop(bob);
    let printed = node.cli(&["backup", "run"]).all();
    assert!(!printed.contains(" items"), "progress without a terminal: {printed}");
    mail::deliver(&other, "ann", "between two backups");
    node.cli(&["backup", "run"]);
    let log = node.log();
    assert_eq!(log.matches("is_exact: true").count(), 2);
    let read = log.split_whitespace().filter_map(|word| word.strip_prefix("read_octets=")?.parse().ok());
    let read: Vec<u64> = read.collect();
    assert!(read[1] < read[0], "{read:?}");

    let empty = SharedDatabase::new(TestDatabase::any());
    let mut restored = empty.node(&options);
    fs::create_dir(restored.data()).expect("created");
    fs::copy(node.data().join("cluster.key"), restored.data().join("cluster.key")).expect("copied");
    // The original still runs, but neither side makes another backup.
    restored.cli(&["backup", "restore", "--all", "--ignore-running"]);
    restored.run();
    assert_eq!(mail::messages(&restored, "ann"), mail::messages(&node, "ann"));
    assert_eq!(mail::count(&restored, "bob"), 16_000);
}

#[test]
fn cluster_moves_to_raft_while_it_serves() {
    require!(needs::faketime());
    let shared = SharedDatabase::new(TestDatabase::any());
    let mut nodes: [_; 3] = shared.start(&["ann"], &Options::default());
    mail::deliver(&nodes[0], "ann", "before");
    let voters = format!("[cluster]\nvoters = {}\n", json!(listed(&nodes[0], "address")));
    let prepared = engines("foundationdb", "raft");
    for at in 0..3 {
        let refusal = refused(&nodes[0], &["move", "start"]);
        assert!(
            refusal.contains(if at == 0 { "without metadata.move_to" } else { " prepared" }),
            "{refusal}"
        );
        nodes[at].reconfigure("[cluster]\n", &voters);
        nodes[at].restart_with(&engine("foundationdb"), &prepared);
    }
    let mut idle = mail::log_in(&nodes[1], "ann");
    mail::command(&mut idle, "SELECT INBOX");
    idle.send_line("i IDLE");
    idle.expect("+ ");
    moving::wait_until_prepared(&nodes[0]);
    nodes[0].cli(&["move", "start", "--hold"]);
    let mut late = shared.node(&frontend());
    late.reconfigure("[cluster]\n", &voters);
    late.reconfigure(&engine("foundationdb"), &prepared);
    late.run();
    nodes[1].cli(&["move", "cancel"]);
    mail::deliver(&late, "ann", "between");
    let numbers = mail::numbers(&nodes[0], "ann");
    assert!(mail::send_text(late.port(Service::Mx), &address("bob"), "unknown", "Hello.").is_err());
    moving::run(&nodes[2]);

    assert_eq!(mail::numbers(&late, "ann"), numbers);
    mail::deliver(&nodes[0], "ann", "after");
    idle.expect_after("* 3 EXISTS");
    drop(idle);
    nodes[0].add_account("bob");
    mail::deliver(&late, "bob", "known now");

    // By this clock no certificate is valid, so the other voters must confirm each other without a restart.
    let clock = FakeClock::default();
    clock.set(-365 * 24 * 60 * 60);
    nodes[0].reconfigure(&prepared, &engine("raft"));
    nodes[0].restart_in(clock.environment());
    nodes[0].restart_in(Vec::new());
    assert_eq!(mail::messages(&nodes[0], "ann").len(), 3);
    for node in &mut nodes[1..] {
        node.restart_with(&prepared, &engine("raft"));
        assert_eq!(mail::messages(node, "ann").len(), 3);
    }
}
