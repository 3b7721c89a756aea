//! The server exits cleanly when asked to, and recovers after it was killed.

use std::fs;
use std::path::Path;
use std::process::Command;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::programs;
use sterna_cluster_tests::server::{TestServer, address};

use crate::support::mail;

#[test]
fn sigterm_exits_cleanly_and_kill_loses_nothing() {
    let mut server = TestServer::start(&["ann"]);
    for number in 0..20 {
        mail::deliver(&server, "ann", &format!("number {number}"));
        server.kill();
        server.run();
        assert_eq!(mail::count(&server, "ann"), number + 1);
    }
    let accounts = server.cli(&["account", "list", "--json"]);
    assert!(accounts.stdout.contains("ann@example.test"), "{}", accounts.stdout);
    server.terminate();
    assert_eq!(server.wait().code(), Some(0));
    server.run();
    let messages = mail::messages(&server, "ann");
    assert_eq!(messages.len(), 20);
    let octets: usize = messages.iter().map(String::len).sum();
    let shown = server.cli(&["account", "show", &address("ann"), "--json"]);
    let shown: serde_json::Value = serde_json::from_str(&shown.stdout).expect("JSON");
    assert_eq!((&shown["messages"], &shown["used_octets"]), (&20.into(), &octets.into()));
}

#[test]
fn restored_backup_reuses_no_uid() {
    let copy =
        |from: &Path, to: &Path| programs::run(Command::new("cp").arg("-a").args([from, to])).succeeded();
    let stop = |server: &mut TestServer| {
        server.terminate();
        assert_eq!(server.wait().code(), Some(0));
    };
    let mut server = TestServer::start(&["ann"]);
    mail::deliver(&server, "ann", "before");
    let cookie = ApiCaller::log_in(&server, &address("ann")).credentials;
    let session_status = |server: &TestServer| {
        let path = format!("/accounts/{}", address("ann"));
        ApiCaller::with_credentials(server, cookie.clone()).call("GET", &path, &serde_json::Value::Null).0
    };
    stop(&mut server);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (data, backup) = (server.data(), folder.path().join("data"));
    copy(&data, &backup);
    server.run();
    let running = programs::run(&mut server.command(&["restored"]));
    assert!(running.stderr.contains("stop it first"), "{}", running.stderr);
    assert_eq!(session_status(&server), 200);
    server.cli(&["account", "sessions", &address("ann"), "--end-all"]);
    mail::deliver(&server, "ann", "lost");
    let [validity, uid_next, modseq] = mail::numbers(&server, "ann");
    stop(&mut server);
    fs::remove_dir_all(&data).expect("removed");
    copy(&backup, &data);
    server.cli(&["restored"]);
    server.run();
    let after = mail::numbers(&server, "ann");
    assert!(after[0] == validity && after[1] > uid_next && after[2] > modseq, "{after:?}");
    assert_eq!(session_status(&server), 401, "the ended session is back");
    mail::deliver(&server, "ann", "after");
    assert_eq!(mail::count(&server, "ann"), 2);
}

#[test]
fn idle_client_receives_bye_on_restart() {
    let mut server = TestServer::start(&["ann"]);
    let mut idle = mail::log_in(&server, "ann");
    mail::command(&mut idle, "SELECT INBOX");
    idle.send_line("i IDLE");
    idle.expect("+ ");
    mail::deliver(&server, "ann", "while idle");
    idle.expect_after("* 1 EXISTS");
    server.terminate();
    idle.expect_after("* BYE");
    assert_eq!(server.wait().code(), Some(0));
    server.run();
    let mut idle = mail::log_in(&server, "ann");
    let selected = mail::command(&mut idle, "SELECT INBOX");
    assert!(selected.contains(&"* 1 EXISTS".to_owned()), "{selected:?}");
    idle.send_line("i IDLE");
    idle.expect("+ ");
    mail::deliver(&server, "ann", "after the restart");
    idle.expect_after("* 2 EXISTS");
    idle.send_line("DONE");
    idle.expect_after("i OK");
}
