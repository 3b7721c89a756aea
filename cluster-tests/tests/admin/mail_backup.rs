//! Backs up a running server to a bucket, restores the backups, and compares the mail message by message.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::s3::{ACCESS_KEY, Fault, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};
use sterna_storage_bodies::RequestKind;

use crate::support::mail as support;

const BUCKET: &str = "backups";

fn options(s3: &S3Server) -> Options {
    let settings = format!(
        "[backup]\nstore = \"s3\"\nbucket = \"{BUCKET}\"\nendpoint = \"{}\"\nplain_http = true\ninterval_seconds = 0\n\
         [bodies]\nsegment_octets = 1048576\nsegment_age_seconds = 1\n",
        s3.endpoint()
    );
    let environment = vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
    Options { settings, environment, ..Options::default() }
}

pub(super) fn json(server: &TestServer, arguments: &[&str]) -> Value {
    let arguments: Vec<_> = arguments.iter().copied().chain(["--json"]).collect();
    serde_json::from_str(&server.cli(&arguments).stdout).expect("JSON")
}

fn mail_tree(server: &TestServer, command: &str, account: &str, more: &[&str]) -> Command {
    let mut python = python("mail_tree.py");
    python.args([command, &server.port(Service::Imaps).to_string()]).arg(server.authority());
    python.args([&address(account), PASSWORD]).args(more);
    python
}

/// Returns all mail of an account: texts, flags and dates, by mailbox.
fn mail(server: &TestServer, account: &str) -> Value {
    let found = run(&mut mail_tree(server, "dump", account, &[])).succeeded();
    serde_json::from_str(&found.stdout).expect("JSON")
}

/// Sends messages until `stop` is set.
fn deliver_until(server: &TestServer, account: &str, stop: &AtomicBool) {
    let mut number = 0;
    while !stop.load(Ordering::Relaxed) {
        support::deliver(server, account, &format!("load {number}"));
        number += 1;
    }
}

/// Formats milliseconds since 1970 in the form in which an administrator enters a time.
pub(super) fn utc(millis: i64) -> String {
    let mut date = Command::new("date");
    date.args(["-u", "-d", &format!("@{}", millis / 1000), "+%Y-%m-%dT%H:%M:%S"]);
    run(&mut date).succeeded().stdout.trim().to_owned()
}

/// A guard that stops the load when it is dropped, even if the test fails. Without it the load's thread would
/// run forever.
struct StopAtEnd<'a>(&'a AtomicBool);

impl Drop for StopAtEnd<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn first_file(folder: &Path) -> std::path::PathBuf {
    let mut files = std::fs::read_dir(folder).expect("a folder").map(|file| file.expect("a file").path());
    files.find(|file| file.is_file()).expect("an object")
}

#[test]
fn backups_under_load_restore_each_moment() {
    require!(needs::program("python3"));
    let s3 = S3Server::start(&[BUCKET]);
    let options = options(&s3);
    let mut server = TestServer::start_with(&["ann", "bob"], &options);
    support::command(&mut support::log_in(&server, "ann"), "CREATE Gesendet");
    run(&mut mail_tree(&server, "fill", "ann", &["/", "120"])).succeeded();
    let before = mail(&server, "ann");
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| deliver_until(&server, "bob", &stop));
        let _stop = StopAtEnd(&stop);
        let first = json(&server, &["backup", "run"]);
        assert_eq!(
            (&first["state"], &first["exact"], &first["accounts"]),
            (&"good".into(), &true.into(), &2.into())
        );
        for text in ["one", "two"] {
            run(&mut mail_tree(&server, "add", "ann", &["/", text])).succeeded();
        }
        json(&server, &["backup", "run"]);
    });
    let after = mail(&server, "ann");
    let times: Vec<_> = json(&server, &["backup", "list"])["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|backup| backup["at"].as_i64().expect("a time"))
        .collect();
    assert_eq!(times.len(), 2);

    // A renamed account is found by both its old and its new address.
    server.cli(&["account", "rename", &address("ann"), &address("anna")]);
    for name in ["ann", "anna"] {
        let restored = json(&server, &["backup", "restore", "--account", &address(name)]);
        assert_eq!((&restored["account_created"], &restored["restored"]), (&false.into(), &0.into()));
    }
    server.cli(&["account", "rename", &address("anna"), &address("ann")]);

    // A deleted account can be restored to its state at the time of each backup.
    for (at, expected) in [(times[0], &before), (times[1], &after)] {
        server.cli(&["account", "delete", &address("ann"), "--yes"]);
        let restored = json(&server, &["backup", "restore", "--account", &address("ann"), "--at", &utc(at)]);
        assert_eq!(restored["account_created"], true);
        assert_eq!(&mail(&server, "ann"), expected);
        let again = json(&server, &["backup", "restore", "--account", &address("ann"), "--at", &utc(at)]);
        assert_eq!(again["restored"], 0);
    }

    // Killing the server during a backup does not harm earlier backups, and the next backup is complete.
    // The bucket executes the first write and never answers the second, so the backup cannot finish.
    s3.plan().next(RequestKind::Put, Fault::Slow(Duration::ZERO));
    s3.plan().next(RequestKind::Put, Fault::NoAnswer);
    let mut running = server.command(&["backup", "run"]).spawn().expect("runs");
    wait_for("the second write of the backup", || (s3.plan().left() == 0).then_some(()));
    server.kill();
    assert!(!running.wait().expect("a child").success(), "the backup is interrupted");
    server.run();
    assert_eq!(json(&server, &["backup", "list"])["items"].as_array().expect("a list").len(), times.len());
    let bob = mail(&server, "bob");
    json(&server, &["backup", "run"]);
    assert_eq!(json(&server, &["backup", "verify"])["problem_count"], 0);

    // With the cluster key, everything can be restored on an empty machine.
    let key = std::fs::read(server.data().join("cluster.key")).expect("a key");
    server.terminate();
    server.wait();
    std::fs::remove_dir_all(server.data()).expect("removed");
    std::fs::create_dir(server.data()).expect("created");
    std::fs::write(server.data().join("cluster.key"), key).expect("written");
    run(server.command(&["backup", "restore", "--all"]).envs(options.environment.iter().copied()))
        .succeeded();
    server.run();
    assert_eq!((mail(&server, "ann"), mail(&server, "bob")), (after, bob));
    let count = support::count(&server, "bob");
    support::deliver(&server, "bob", "after the restore");
    wait_for("the new message", || (support::count(&server, "bob") == count + 1).then_some(()));

    // The verification must report a damaged object by name.
    let object = first_file(&s3.folder(BUCKET).join("segments"));
    let mut octets = std::fs::read(&object).expect("reads");
    octets[100] ^= 1;
    std::fs::write(&object, octets).expect("writes");
    let found = run(&mut server.command(&["backup", "verify", "--json"]));
    let name = object.file_name().expect("a name").to_string_lossy().into_owned();
    assert!(!found.status.success() && found.stdout.contains(&name), "{found:?}");
    assert!(server.cli(&["domain", "list"]).stdout.contains(DOMAIN));
}

/// Waits for a restore point that has begun after this call, and returns its time.
fn next_point(server: &TestServer) -> i64 {
    let points = || json(server, &["backup", "list"])["restore_points"].as_array().expect("a list").clone();
    // The first new one may have begun already.
    let index = points().len() + 1;
    wait_for("a restore point", || points().get(index).and_then(Value::as_i64))
}

#[test]
fn scheduled_points_start_and_restore() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let mut server = TestServer::start_with(&["ann", "bob"], &Options { settings, ..Options::default() });
    server.cli(&["backup", "run"]);
    server.stop();

    // No backup is due, and there is none that a restore point can continue.
    std::fs::remove_file(first_file(&folder.path().join("backups"))).expect("removed");
    server.reconfigure("\ninterval_seconds = 0", "\ninterval_seconds = 3600\npoint_interval_seconds = 1");
    server.shorten_intervals("backup=1");
    server.run();
    next_point(&server);
    assert!(server.log().contains("restore points have stopped"), "{}", server.log());
    let (_, metrics) = server.get(Service::Monitoring, "/metrics").expect("metrics");
    assert!(metrics.lines().any(|line| line == "sterna_backup_points_stopped 0"), "{metrics}");
    assert!(server.cli(&["backup", "list"]).stdout.contains("Restore points from"));

    let (ann, bob, carl) = (address("ann"), address("bob"), address("carl"));
    server.add_account("carl");
    let with_carl = next_point(&server);
    for account in [&bob, &carl] {
        server.cli(&["account", "delete", account, "--yes"]);
    }
    next_point(&server);
    assert_eq!(json(&server, &["backup", "list"])["items"].as_array().expect("a list").len(), 1);

    let late = server.cli(&["backup", "restore", "--account", &ann, "--at", "2100-01-01"]);
    assert!(late.stdout.contains("the restore point of") && late.stderr.contains("earlier than"), "{late:?}");

    // Without `--at` the backup is used, even if the newest restore point has the account.
    let plain = server.cli(&["backup", "restore", "--account", &ann]);
    assert!(
        plain.stdout.contains("the backup of") && plain.stderr.contains("a later restore point"),
        "{plain:?}"
    );
    assert!(!late.stderr.contains("a later restore point"), "{late:?}");

    // The newest restore point lacks both deleted accounts. The backup has one of them.
    run(&mut server.command(&["backup", "restore", "--account", &bob, "--at", "2100-01-01"])).failed();
    let restored = json(&server, &["backup", "restore", "--account", &bob]);
    assert_eq!((&restored["account_created"], &restored["restore_point"]), (&true.into(), &false.into()));
    assert!(restored["later_point"].as_i64() > Some(with_carl), "{restored}");
    let refused = run(&mut server.command(&["backup", "restore", "--account", &carl])).failed().stderr;
    assert!(refused.contains("--at can also choose a later restore point"), "{refused}");
    let exact = server.cli(&["backup", "restore", "--account", &carl, "--at", &utc(with_carl)]);
    assert!(exact.stdout.contains("created again") && !exact.stderr.contains("earlier than"), "{exact:?}");
}

#[test]
fn scheduled_backup_without_target_is_reported() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("file");
    std::fs::write(&file, "").expect("written");
    let settings = format!("[backup]\nstore = \"folder\"\nfolder = {:?}\n", file.join("backups"));
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    wait_for("the failure metric", || {
        let (_, page) = server.get(Service::Monitoring, "/metrics")?;
        page.lines().any(|line| line == "sterna_backup_failed 1").then_some(())
    });
    assert!(server.log().contains("backup failed"), "{}", server.log());
    let cause = format!("cannot write to {}", file.join("backups").display());
    let findings = || ApiCaller::token(&server).get("/checks?hosts=false").to_string();
    for shown in [run(&mut server.command(&["backup", "run"])).failed().stderr, server.log(), findings()] {
        assert!(shown.contains(&cause), "{shown}");
    }
    std::fs::remove_file(file).expect("removed");
    server.cli(&["backup", "run"]);
    assert!(findings().contains("the last backup is"));
}

#[test]
fn verification_without_backup_fails() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", folder.path());
    let server = TestServer::start_with(&[], &Options { settings, ..Options::default() });
    let shown = run(&mut server.command(&["backup", "verify"])).failed().all();
    assert!(shown.contains("no backup"), "{shown}");
}
