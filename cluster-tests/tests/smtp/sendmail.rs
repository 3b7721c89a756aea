//! `sendmail`: the mail of programs on the server's machine.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use serde_json::json;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, TestServer, address};
use tempfile::TempDir;

use crate::cluster::configuration::set;
use crate::support::incoming::flags;
use crate::support::mail::{count, queue, wait_for_empty_queue, wait_for_messages};

/// Returns a server that does not trust this process's user, and the folder of its spool. Ann is the postmaster.
fn start() -> (TestServer, TempDir) {
    let folder = tempfile::tempdir().expect("a folder");
    let aliases = folder.path().join("aliases");
    fs::write(&aliases, format!("raid: disks\ndisks: {}\n", address("bob"))).expect("written");
    let settings =
        format!("[sendmail]\nspool = {:?}\naliases = {aliases:?}\ntrusted_users = []\n", folder.path());
    (TestServer::start_with(&["ann", "bob"], &Options { settings, ..Options::default() }), folder)
}

/// Runs a command line that begins with `sendmail`, `mailq` or `newaliases`.
fn call(server: &TestServer, line: &str, input: &str) -> Run {
    let mut words = line.split(' ');
    let mut command = Command::new(server.binary());
    command.arg0(words.next().expect("a name")).args(words).env("STERNA_CONFIG", server.configuration());
    run_with(&mut command, input.as_bytes())
}

fn wait_for_empty_spool(server: &TestServer) {
    wait_for("an empty spool", || call(server, "mailq", "").stdout.contains("queue is empty").then_some(()));
}

#[test]
fn alerts_wait_for_stopped_server() {
    let (mut server, _folder) = start();
    server.kill();
    let cron = "From: root (Cron Daemon)\nTo: root\nSubject: backup\n\n.\nfailed\n";
    call(&server, "sendmail -FCronDaemon -i -B8BITMIME -oem root", cron).succeeded();
    call(&server, "sendmail -t", "To: raid@localhost\nSubject: degraded\n\nmd0\n").succeeded();
    call(&server, "newaliases", "").succeeded();
    assert_eq!(call(&server, "mailq", "").succeeded().stdout.lines().count(), 2);
    for (line, code) in [("sendmail", 64), ("sendmail -bs", 64), ("sendmail -t", 65)] {
        assert_eq!(call(&server, line, "").status.code(), Some(code), "{line}");
    }

    server.run();
    wait_for_empty_spool(&server);
    let message = wait_for_messages(&server, "ann", 1).remove(0);
    for part in ["Cron Daemon", "Date: ", "Message-ID: ", &format!("To: <root@{HOST_NAME}>"), "failed"] {
        assert!(message.contains(part), "{part}: {message}");
    }
    assert!(wait_for_messages(&server, "bob", 1)[0].contains("Subject: degraded"));
    assert_eq!([count(&server, "ann"), count(&server, "bob")], [1, 1]);
}

#[test]
fn only_trusted_users_choose_senders_and_relay() {
    let (mut server, _folder) = start();
    let boss = address("boss");
    let line = format!("sendmail -f {boss} {} far@else.example", address("bob"));
    let input = format!("From: {boss}\nSubject: pay\n\nnow\n");
    call(&server, &line, &input).succeeded();
    let message = wait_for_messages(&server, "bob", 1).remove(0);
    assert!(!message.contains(&boss), "{message}");
    assert!(wait_for_messages(&server, "ann", 1)[0].contains("X-Sterna-Undelivered: Relaying denied"));
    wait_for_empty_spool(&server);
    wait_for_empty_queue(&server);

    let user = run(Command::new("id").arg("-un")).succeeded().stdout;
    server.restart_with("trusted_users = []", &format!("trusted_users = [{:?}]", user.trim()));
    call(&server, &line, &input).succeeded();
    let message = wait_for_messages(&server, "bob", 2).remove(1);
    for part in [format!("From: {boss}"), format!("Return-Path: <{boss}>")] {
        assert!(message.contains(&part) && !message.contains("Undelivered"), "{part}: {message}");
    }
    // The test's name server does not answer, so the remote recipient stays in the queue.
    assert_eq!(queue(&server).len(), 1);
}

#[test]
fn sendmail_follows_limits_of_cluster() {
    let (mut server, _folder) = start();
    set(&server, json!({ "smtp.message_octets": 100_000, "smtp.recipients": 2000 }));
    let to = |count| format!("sendmail{}", " raid".repeat(count));
    let is_stated = || call(&server, &to(2001), "").stderr.contains("1 to 2000 recipients");
    wait_for("the new limits", || is_stated().then_some(()));
    call(&server, &to(1001), "Subject: many\n\nHello.\n").succeeded();
    assert!(!wait_for_messages(&server, "bob", 1)[0].contains("Undelivered"));
    server.kill();
    assert_eq!(call(&server, &to(1), &"123456789\n".repeat(10_001)).status.code(), Some(65));
}

#[test]
fn trusted_user_meets_rules_of_its_domain() {
    let (mut server, _folder) = start();
    let user = run(Command::new("id").arg("-un")).succeeded().stdout;
    server.restart_with("trusted_users = []", &format!("trusted_users = [{:?}]", user.trim()));
    let copy = format!("internal copy {} header Subject: report", address("ann"));
    server.cli(&[
        "domain",
        "set",
        DOMAIN,
        "--rule",
        &copy,
        "--rule",
        "outgoing refuse header Subject: secret",
    ]);
    call(&server, &format!("sendmail {}", address("bob")), "Subject: report\n\nx\n").succeeded();
    assert!(wait_for_messages(&server, "ann", 1)[0].contains("X-Rule-Copy"));
    call(&server, "sendmail x@far.test", "Subject: secret\n\nx\n").succeeded();
    let returned = wait_for_messages(&server, "ann", 2).remove(1);
    assert!(returned.contains("X-Sterna-Undelivered") && returned.contains("header-rule-2"), "{returned}");
    wait_for_empty_queue(&server);
}

#[test]
fn untrusted_user_passes_no_rule() {
    let (server, _folder) = start();
    server.cli(&["domain", "set", DOMAIN, "--rule", "refuse attachment .exe"]);
    let input = "Content-Type: application/octet-stream; name=invoice.exe\n\nx\n";
    call(&server, &format!("sendmail {}", address("bob")), input).succeeded();
    wait_for_empty_spool(&server);
    wait_for_empty_queue(&server);
    assert_eq!([count(&server, "ann"), count(&server, "bob")], [0, 0]);
    assert_eq!(flags(&server, "ann", "Junk").len(), 1, "it returns to the postmaster");
}
