//! Without a target, an installation keeps backups of its metadata beside the bodies.

use std::fs;
use std::path::Path;

use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{TestCluster, node};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{INTERVALS, Options, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::server::{assert_messages, deliver, options, wait_until_packed};
use super::support::BUCKET;
use crate::disk::full::Mount;
use crate::support::mail;

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// An empty section keeps the defaults, which other test servers refuse.
fn defaults() -> Options {
    Options { settings: "[backup]\n".into(), ..Options::default() }
}

/// Returns the times of the backups, and that of the newest backup or restore point.
fn times(server: &TestServer) -> (Vec<i64>, Option<i64>) {
    let list: Value = serde_json::from_str(&server.cli(&["backup", "list", "--json"]).stdout).expect("JSON");
    let backups = list["items"].as_array().expect("a list").iter().filter_map(|item| item["at"].as_i64());
    let backups: Vec<i64> = backups.collect();
    let points = list["restore_points"].as_array().into_iter().flatten().filter_map(Value::as_i64);
    let newest = points.chain(backups.iter().copied()).max();
    (backups, newest)
}

/// Waits for a backup or restore point that has begun after this call. The next one may be under way already.
fn await_point(server: &TestServer) {
    for _ in 0..2 {
        let before = times(server).1;
        wait_for("a restore point", || (times(server).1 > before).then_some(()));
    }
}

/// Makes a backup. The scheduled one may be in the way.
fn back_up(server: &TestServer) {
    wait_for("a backup", || run(&mut server.command(&["backup", "run"])).status.success().then_some(()));
}

fn restore_all(server: &TestServer, options: &Options, code: &str, more: &[&str]) -> Run {
    let mut command =
        server.command(&[&["backup", "restore", "--all", "--cluster-key", "-"][..], more].concat());
    run_with(command.envs(options.environment.iter().copied()), code.as_bytes())
}

fn count_files(folder: &Path) -> usize {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.map(|path| if path.is_dir() { count_files(&path) } else { 1 }).sum()
}

#[test]
fn bucket_and_recovery_code_bring_back_lost_cluster() {
    let s3 = S3Server::start(&[BUCKET]);
    let mut options = options(&s3, "[backup]\npoint_interval_seconds = 1\n");
    options.environment.push((INTERVALS, "backup=1"));
    let lost = TestCluster::start_with(&["ann"], &options);
    let first = &lost.nodes[0];
    let octets = |number: usize| if number == 3 { 600_000 } else { 6_000 };
    await_point(first);
    (0..4).for_each(|number| deliver(first, number..number + 1, octets(number)));
    wait_until_packed(first);
    await_point(first);
    let code = first.cli(&["cluster", "key"]).stdout;
    drop(lost);
    let target = s3.folder(BUCKET).join("metadata-backups");
    assert_eq!([count_files(&target.join("segments")), count_files(&target.join("bodies"))], [0, 0]);

    let files = count_files(&s3.folder(BUCKET));
    let empty = TestServer::prepare(&options);
    let refusal = run(empty.command(&["serve"]).envs(options.environment.iter().copied())).failed().all();
    assert!(refusal.contains("backup restore --all"), "{refusal}");
    assert_eq!(count_files(&s3.folder(BUCKET)), files);

    let mut trial = TestServer::prepare(&options);
    restore_all(&trial, &options, &code, &["--trial"]).succeeded();
    trial.run();
    assert_messages(&trial, (0..4).map(|number| (number, octets(number))));

    let mut restored = node(&options);
    restore_all(&restored, &options, &code, &[]).succeeded();
    restored.run();
    assert_messages(&restored, (0..4).map(|number| (number, octets(number))));
    await_point(&restored);
}

#[test]
fn folder_of_bodies_brings_back_single_server() {
    let mut options = defaults();
    options.settings += "[metadata]\nengine = \"local\"\n";
    let mut server = TestServer::start_with(&["ann"], &options);
    deliver(&server, 0..1, 600_000);
    deliver(&server, 1..2, 6_000);
    mail::wait_for_messages(&server, "ann", 2);
    back_up(&server);
    let code = server.cli(&["cluster", "key"]).stdout;
    server.kill();
    let aside = server.data().with_file_name("aside");
    fs::rename(server.data(), &aside).expect("moved");
    fs::create_dir(server.data()).expect("created");
    fs::rename(aside.join("bodies"), server.data().join("bodies")).expect("moved");
    restore_all(&server, &options, &code, &[]).succeeded();
    server.run();
    assert_messages(&server, [(0, 600_000), (1, 6_000)].into_iter());
    back_up(&server);
}

#[test]
fn default_backup_restores_mail_and_lasts_seven_days() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let server =
        TestServer::start_with(&["ann"], &Options { environment: clock.environment(), ..defaults() });
    deliver(&server, 0..1, 600_000);
    mail::wait_for_messages(&server, "ann", 1);
    back_up(&server);
    let mut wire = mail::log_in(&server, "ann");
    for command in ["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, command);
    }
    server.cli(&["backup", "restore", "--account", &address("ann")]);
    assert_eq!(mail::count(&server, "ann"), 1);
    let verified = server.cli(&["backup", "verify"]).stderr;
    assert!(verified.contains("sterna bodies verify"), "{verified}");

    let made = times(&server).0.pop().expect("a backup");
    clock.set(5 * DAY_SECONDS);
    back_up(&server);
    assert!(times(&server).0.contains(&made));
    clock.set(7 * DAY_SECONDS);
    back_up(&server);
    let kept = times(&server).0;
    assert!(kept.len() >= 2 && kept.iter().all(|at| *at > made), "{kept:?}");
}

#[test]
fn default_backups_yield_to_mail() {
    require!(needs::tmpfs());
    let disk = Mount::new(3072);
    let options = Options { data: Some(disk.folder.path().join("data")), ..defaults() };
    let server = TestServer::start_with(&["ann"], &options);
    back_up(&server);
    back_up(&server);
    disk.resize(1024);
    mail::deliver(&server, "ann", "hello");
    let refusal = run(&mut server.command(&["backup", "run"])).failed().all();
    assert!(refusal.contains("space to mail"), "{refusal}");
    assert_eq!((times(&server).0.len(), mail::count(&server, "ann")), (0, 1));
    disk.resize(3072);
    back_up(&server);
}

#[test]
fn doctor_asks_for_second_place_and_recovery_code() {
    // Without a name server, each run of the checks waits for a timeout.
    let names = NameServer::start();
    let server = TestServer::start_with(&[], &Options { name_server: Some(names.address()), ..defaults() });
    let problems = || {
        let findings = ApiCaller::token(&server).get("/checks?hosts=false");
        let findings = findings.as_array().expect("a list");
        ["second place", "recovery code"]
            .map(|check| findings.iter().any(|one| one["check"] == check && one["state"] == "problem"))
    };
    let expect = |expected: [bool; 2]| wait_for("the findings", || (problems() == expected).then_some(()));
    expect([true, true]);
    server.cli(&["config", "set", "backup.second_place", "false"]);
    expect([false, true]);
    let hint = server.cli(&["cluster", "key"]).stderr;
    let confirmation = hint.lines().find_map(|line| line.trim().strip_prefix("sterna ")).expect("a command");
    server.cli(&Vec::from_iter(confirmation.split(' ')));
    expect([false, false]);
    server.cli(&["cluster", "key", "rotate"]);
    expect([false, true]);
}
