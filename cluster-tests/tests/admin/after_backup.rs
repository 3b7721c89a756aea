//! What has happened after a backup or a snapshot: mail that was sent, numbers that were assigned, holds and erasures.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::s3::{ACCESS_KEY, SECRET_KEY};
use sterna_cluster_tests::server::{Options, TestServer, address};

use super::backup_faults::{back_up, lose, options, restore_all};
use super::mail_backup::{json, utc};
use crate::support::mail;

#[test]
fn restore_holds_outgoing_mail_and_reports_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut options = options(folder.path());
    options.settings +=
        &format!("[[outbound.route]]\ndomain = \"*\"\nhost = \"127.0.0.1\"\nport = {}\n", free_port());
    let mut server = TestServer::start_with(&["ann", "boss"], &options);
    server.cli(&["account", "role", &address("boss"), "--whole-server"]);
    let send = |server: &TestServer| {
        mail::submit(server, "ann", &["far@elsewhere.test"], "Subject: out\r\n\r\nHello.\r\n")
    };
    let entry = |server: &TestServer, id: &str| ApiCaller::token(server).get(&format!("/queue/{id}"));
    let waiting = |server: &TestServer| {
        let listed = ApiCaller::token(server).get("/queue?state=waiting&recipient=elsewhere.test&error=4.4");
        listed["items"][0]["id"].as_str().map(str::to_owned)
    };
    send(&server);
    let old = wait_for("the first attempt", || waiting(&server));
    back_up(&server);
    lose(&mut server);
    let printed = restore_all(&server, &[]).succeeded().stderr;
    assert!(printed.contains("1 outgoing messages are on hold"), "{printed}");

    server.shorten_intervals("quarantine_digests=1");
    server.run();
    wait_for("the notice", || {
        let is_notice = |text: &String| text.contains("A restore has put") && text.contains(&old);
        mail::messages_now(&server, "boss")?.iter().any(is_notice).then_some(())
    });
    send(&server);
    assert_ne!(wait_for("an attempt at the new message", || waiting(&server)), old);
    assert_eq!(entry(&server, &old)["state"], "held");
    let findings = ApiCaller::token(&server).get("/checks?hosts=false").to_string();
    assert!(findings.contains("messages, 1 of them on hold"), "{findings}");
    server.cli(&["queue", "release", "--state", "held", "--error", "restored"]);
    assert_ne!(entry(&server, &old)["state"], "held");
}

#[test]
fn restore_holds_outside_recipients_of_mixed_message() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut options = options(folder.path());
    options.settings +=
        &format!("[[outbound.route]]\ndomain = \"*\"\nhost = \"127.0.0.1\"\nport = {}\n", free_port());
    let mut server = TestServer::start_with(&["ann", "bob"], &options);
    let bob = address("bob");
    // Scheduled mail waits in the queue for a full mailbox.
    ApiCaller::token(&server).ok("PATCH", &format!("/accounts/{bob}"), &json!({ "quota_octets": 10 }));
    for outside in ["far@elsewhere.test", "far@other.test"] {
        let recipients = [bob.as_str(), outside];
        mail::submit_with(&server, "ann", "HOLDFOR=1", &recipients, "Subject: both\r\n\r\nHello.\r\n");
    }
    let listed = |server: &TestServer, filter: &str| {
        let listed = ApiCaller::token(server).get(&format!("/queue?{filter}"));
        listed["items"][0]["id"].as_str().map(str::to_owned)
    };
    let [id, urgent] = ["elsewhere.test", "other.test"].map(|domain| {
        let filter = format!("state=waiting&error=4.4&recipient={domain}");
        wait_for("the first attempt", || listed(&server, &filter))
    });
    back_up(&server);
    lose(&mut server);
    let printed = restore_all(&server, &[]).succeeded().stderr;
    assert!(printed.contains("2 outgoing messages are on hold"), "{printed}");

    server.run();
    assert_eq!((mail::count(&server, "bob"), listed(&server, "state=held")), (0, None));
    wait_for("an attempt while the mailbox is full", || {
        server.cli(&["queue", "release", "--error", "restored", "--recipient", "other.test"]);
        server.cli(&["queue", "retry", &urgent]);
        listed(&server, "error=4.4&recipient=other.test")
    });
    server.cli(&["queue", "cancel", &urgent, "--yes"]);
    server.cli(&["account", "set", &bob, "--no-quota"]);
    let held = wait_for("the hold", || {
        // The command fails once the message is on hold.
        run(&mut server.command(&["queue", "retry", &id]));
        listed(&server, "state=held&error=restored")
    });
    assert_eq!((held.as_str(), mail::count(&server, "bob")), (id.as_str(), 1));
    server.cli(&["queue", "release", "--error", "restored"]);
    wait_for("an attempt after the release", || {
        server.cli(&["queue", "retry", &id]);
        listed(&server, "error=4.4")
    });
}

fn copy(from: &Path, to: &Path) {
    run(Command::new("cp").arg("-a").args([from, to])).succeeded();
}

fn put_back(server: &mut TestServer, snapshot: &Path) {
    server.kill();
    fs::remove_dir_all(server.data()).expect("removed");
    copy(snapshot, &server.data());
}

/// Delivers a message after a snapshot of the data folder, and puts the snapshot back. Returns the numbers that a client
/// has seen. The server is then stopped.
fn return_to_snapshot(server: &mut TestServer) -> [u64; 3] {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let snapshot = folder.path().join("data");
    let first = mail::numbers(server, "ann");
    back_up(server);
    server.stop();
    copy(&server.data(), &snapshot);
    server.run();
    assert_eq!(mail::numbers(server, "ann"), first, "a restart skips nothing");
    mail::deliver(server, "ann", "lost");
    mail::wait_for_messages(server, "ann", 1);
    let seen = mail::numbers(server, "ann");
    put_back(server, &snapshot);
    seen
}

fn has_skipped(server: &TestServer, seen: [u64; 3]) -> bool {
    let now = mail::numbers(server, "ann");
    now[0] == seen[0] && now[1] >= seen[1] && now[2] > seen[2]
}

#[test]
fn snapshot_of_single_server_reuses_no_numbers() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = TestServer::start_with(&["ann"], &options(folder.path()));
    for round in 0..2 {
        let seen = return_to_snapshot(&mut server);
        server.run();
        assert!(has_skipped(&server, seen), "{round}: {seen:?}");
    }
}

#[test]
fn snapshot_is_noticed_once_target_returns() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [target, away] = ["backups", "away"].map(|name| folder.path().join(name));
    let mut server = TestServer::start_with(&["ann"], &options(&target));
    let seen = return_to_snapshot(&mut server);
    fs::rename(&target, &away).expect("moved");
    fs::write(&target, "").expect("written");
    server.shorten_intervals("backup_generation=1");
    server.run();
    assert!(!has_skipped(&server, seen));
    // In one step, or the server would create an empty folder in between.
    let link = folder.path().join("link");
    std::os::unix::fs::symlink(&away, &link).expect("linked");
    fs::rename(&link, &target).expect("moved");
    wait_for("the recovery", || server.log().contains("recovery after data loss finished").then_some(()));
    server.await_ready();
    assert!(has_skipped(&server, seen));
}

#[test]
fn silent_backup_target_lets_server_start() {
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let settings = format!(
        "[backup]\nstore = \"s3\"\nbucket = \"backups\"\nendpoint = \"http://{}\"\nplain_http = true\ninterval_seconds = 0\n",
        silent.local_addr().expect("an address")
    );
    let environment = vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
    let mut server =
        TestServer::start_with(&["ann"], &Options { settings, environment, ..Options::default() });
    mail::deliver(&server, "ann", "hello");
    server.kill();
    server.run();
    assert!(server.log().contains("backup target unavailable"), "{}", server.log());
    mail::wait_for_messages(&server, "ann", 1);
}

fn erase(server: &TestServer, name: &str) {
    for command in ["delete", "purge"] {
        server.cli(&["account", command, &address(name), "--yes"]);
    }
}

/// Waits until the target lists all earlier changes. It lists them in the order of the accounts' creation, so this holds
/// a new account, and twice: the first time may be in a round that has already passed the others.
fn await_listing(server: &TestServer, folder: &Path, names: [&str; 2]) {
    for name in names {
        server.add_account(name);
        let id = json(server, &["account", "show", &address(name)])["id"].clone();
        server.cli(&["account", "hold", &address(name), "--reason", "last"]);
        wait_for("the listing", || {
            let mut entries = fs::read_dir(folder.join("accounts")).ok()?.flatten();
            entries.any(|one| one.file_name().to_string_lossy().starts_with(&format!("{id}_"))).then_some(())
        });
    }
}

fn held(server: &TestServer) -> Vec<Value> {
    let holds = json(server, &["account", "holds"]);
    holds.as_array().expect("a list").iter().map(|hold| json!([hold["address"], hold["name"]])).collect()
}

fn exists(server: &TestServer, name: &str) -> bool {
    run(&mut server.command(&["account", "show", &address(name)])).status.success()
}

#[test]
fn restore_repeats_later_holds_and_erasures() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server =
        TestServer::start_with(&["erased", "closed", "freed", "held", "back"], &options(folder.path()));
    server.stop();
    server.shorten_intervals("backup_listing=1");
    server.run();
    mail::deliver(&server, "erased", "private");
    mail::wait_for_messages(&server, "erased", 1);
    let [erased, closed, freed, kept, back] = ["erased", "closed", "freed", "held", "back"].map(address);
    for account in [&erased, &freed] {
        server.cli(&["account", "hold", account, "--reason", "old"]);
    }
    for account in [&closed, &back] {
        server.cli(&["account", "delete", account, "--yes"]);
    }
    let first = utc(back_up(&server));

    for account in [&erased, &freed] {
        server.cli(&["account", "hold", account, "--release", "--yes"]);
    }
    erase(&server, "erased");
    server.cli(&["account", "purge", &closed, "--yes"]);
    wait_for("both purges", || {
        (server.log().matches("removing the mail of a deleted").count() == 2).then_some(())
    });
    server.cli(&["account", "undelete", &back]);
    for account in [&kept, &back] {
        server.cli(&["account", "hold", account, "--reason", "new"]);
    }
    await_listing(&server, folder.path(), ["one", "two"]);
    lose(&mut server);
    let printed = restore_all(&server, &[]).succeeded().stderr;
    for line in [
        format!("{erased} is erased again"),
        format!("{closed} is erased again"),
        format!("{kept} is under legal hold: new"),
    ] {
        assert!(printed.contains(&line), "{line}: {printed}");
    }
    server.run();
    assert_eq!(held(&server), [json!([kept, "new"]), json!([back, "new"])]);
    run(&mut server.command(&["account", "delete", &kept, "--yes"])).failed();
    run(&mut server.command(&["account", "undelete", &closed])).failed();
    assert!(!exists(&server, "erased") && exists(&server, "freed"));

    // The restore of one account refuses it too, until the purge is called a mistake. That withdraws the erasure.
    let one = ["backup", "restore", "--account", &erased];
    assert!(run(&mut server.command(&one)).failed().stderr.contains("--skip-erasures"));
    assert!(
        run(server.command(&one).arg("--skip-erasures"))
            .succeeded()
            .stderr
            .contains("was erased, and is back")
    );
    await_listing(&server, folder.path(), ["three", "four"]);
    lose(&mut server);
    let printed = restore_all(&server, &["--at", &first, "--skip-erasures"]).succeeded().stderr;
    assert!(
        printed.contains(&format!("{closed} was erased, and is back")) && !printed.contains(&erased),
        "{printed}"
    );
    server.run();
    assert_eq!(held(&server).len(), 2);
    assert_eq!(mail::count(&server, "erased"), 1);
    server.cli(&["account", "undelete", &closed]);
}

#[test]
fn listed_hold_wins_over_erasure() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let target = folder.path().join("backups");
    let mut server = TestServer::start_with(&["ann"], &options(&target));
    let ann = address("ann");
    back_up(&server);
    server.stop();
    server.shorten_intervals("backup_listing=1");
    server.run();
    server.cli(&["account", "hold", &ann, "--reason", "case"]);
    await_listing(&server, &target, ["one", "two"]);

    // A restore that cannot see the list loses the hold, so the account can be erased.
    lose(&mut server);
    let lists =
        ["accounts", "spare/accounts"].map(|name| (target.join(name), target.join(format!("{name}-away"))));
    lists.iter().for_each(|(here, away)| fs::rename(here, away).expect("moved"));
    restore_all(&server, &[]).succeeded();
    server.run();
    lists.iter().for_each(|(here, away)| fs::rename(away, here).expect("moved"));
    erase(&server, "ann");
    wait_for("the purge", || server.log().contains("removing the mail of a deleted account").then_some(()));
    await_listing(&server, &target, ["three", "four"]);

    let expected = format!("{ann} was erased, but is kept for a legal hold: case");
    let key = server.data().join("cluster.key");
    let copy = TestServer::prepare(&options(&target));
    let printed =
        copy.cli(&["backup", "restore", "--all", "--trial", "--cluster-key", key.to_str().expect("UTF-8")]);
    assert!(printed.stderr.contains(&expected), "{printed:?}");
    let printed = server.cli(&["backup", "restore", "--account", &ann]);
    assert!(printed.stderr.contains(&expected), "{printed:?}");
    assert!(held(&server).contains(&json!([ann, "case"])));
}

#[test]
fn snapshot_repeats_later_holds_and_erasures() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [target, snapshot] = ["backups", "snapshot"].map(|name| folder.path().join(name));
    let mut server = TestServer::start_with(&["ann", "bob"], &options(&target));
    let [ann, bob] = ["ann", "bob"].map(address);
    mail::deliver(&server, "ann", "private");
    mail::wait_for_messages(&server, "ann", 1);
    back_up(&server);
    server.stop();
    copy(&server.data(), &snapshot);
    server.shorten_intervals("backup_listing=1");
    server.run();
    erase(&server, "ann");
    wait_for("the purge", || server.log().contains("removing the mail of a deleted account").then_some(()));
    server.cli(&["account", "hold", &bob, "--reason", "case"]);
    await_listing(&server, &target, ["one", "two"]);
    put_back(&mut server, &snapshot);
    server.run();
    assert!(!exists(&server, "ann") && server.log().contains(&format!("{ann} is erased again")));
    assert_eq!(held(&server), [json!([bob, "case"])]);

    // The first start after a complete restore must not repeat what that has skipped.
    lose(&mut server);
    restore_all(&server, &["--skip-erasures"]).succeeded();
    server.run();
    assert_eq!(mail::count(&server, "ann"), 1);

    let purges = || server.log().matches("removing the mail of a deleted").count();
    let before = purges();
    erase(&server, "ann");
    wait_for("the purge", || (purges() > before).then_some(()));
    await_listing(&server, &target, ["three", "four"]);
    put_back(&mut server, &snapshot);
    server.cli(&["restored", "--skip-erasures"]);
    server.run();
    assert!(exists(&server, "ann") && !server.data().join("skip-erasures").exists());
}

#[test]
fn undone_erasure_is_not_repeated() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [target, outdated] = ["backups", "outdated"].map(|name| folder.path().join(name));
    let mut server = TestServer::start_with(&["ann"], &options(&target));
    back_up(&server);
    erase(&server, "ann");
    let list = target.join("accounts");
    let entry = wait_for("the listing", || {
        let mut paths = fs::read_dir(&list).ok()?.flatten().map(|one| one.path());
        paths.find(|path| !path.to_string_lossy().contains('#'))
    });
    copy(&entry, &outdated);
    server.cli(&["backup", "restore", "--account", &address("ann"), "--skip-erasures"]);
    back_up(&server);
    lose(&mut server);
    // The server is lost before it has withdrawn the erasure.
    copy(&outdated, &entry);
    restore_all(&server, &[]).succeeded();
    server.run();
    assert!(exists(&server, "ann"));
}
