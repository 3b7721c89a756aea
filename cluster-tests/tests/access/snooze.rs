//! Snoozed mail returns to the inbox once, without a client.

use std::fs;

use serde_json::json;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{INTERVALS, Options, TestServer, address};

use crate::support::incoming::{flags, send};
use crate::support::jmap_objects::{call, client, create, destroy, get, update};
use crate::support::mail::{self, command};
use crate::support::snoozing::{LATER, await_return, folder, patch, snooze_new, store};

fn options(settings: String) -> Options {
    Options { settings, environment: vec![(INTERVALS, "snooze=1")], ..Options::default() }
}

#[test]
fn snoozed_conversation_returns_once_after_kill() {
    let mut server = TestServer::start_with(&["ann"], &options(String::new()));
    let ann = client(&server, "ann");
    let [moved, deleted, waiting] = ["moved", "deleted", "waiting"].map(|name| snooze_new(&ann, name, LATER));
    let mut imap = mail::log_in(&server, "ann");
    assert!(command(&mut imap, "LIST \"\" Snoozed")[0].contains("\\Snoozed"));
    command(&mut imap, "SELECT Snoozed");
    command(&mut imap, "UID MOVE 1 Archive");
    command(&mut imap, "UID STORE 2 +FLAGS ($snooze-year-2020 \\Deleted)");
    // A time that has passed has no effect outside the folder.
    update(&ann, "Email", &moved, json!({"keywords/$snooze-year-2020": true})).expect("updated");

    let older = store(&ann, "Message-ID: <1@far.test>\r\nSubject: plan");
    send(
        &server,
        "bob@far.test",
        &[&address("ann")],
        "In-Reply-To: <1@far.test>\r\nSubject: Re: plan\r\n\r\n",
    );
    mail::wait_for_messages(&server, "ann", 2);
    let inbox = ann.inbox().expect("an inbox");
    let sort = json!([
        {"property": "hasKeyword", "keyword": "$new", "isAscending": false},
        {"property": "receivedAt", "isAscending": false},
    ]);
    let query = json!({"filter": {"inMailbox": inbox}, "sort": sort});
    let listed = call(&ann, "Email/query", query.clone());
    let reply = listed["ids"][0].as_str().expect("the reply").to_owned();
    let latest = store(&ann, "Subject: latest");
    let soon = patch(&ann, 2);
    call(&ann, "Email/set", json!({"update": {older.clone(): soon.clone(), reply.clone(): soon}}));
    server.kill();
    server.run();

    let ann = client(&server, "ann");
    await_return(&ann, "plan");
    assert_eq!(call(&ann, "Email/query", query)["ids"], json!([reply, latest, older]));
    assert_eq!(get(&ann, "Email", &older)["keywords"], json!({"$seen": true}));
    assert_eq!(get(&ann, "Email", &waiting)["mailboxIds"], json!({folder(&ann): true}));
    assert!(get(&ann, "Email", &deleted).is_null());
    assert_eq!(["INBOX", "Archive", "Snoozed"].map(|name| flags(&server, "ann", name).len()), [3, 1, 2]);
}

#[test]
fn snoozed_mail_outlasts_killed_node() {
    let bodies = tempfile::tempdir().expect("a folder");
    let options = options(format!("[bodies]\nfolder = {:?}\n", bodies.path()));
    let mut cluster = TestCluster::start_with(&["ann"], &options);
    snooze_new(&client(&cluster.nodes[0], "ann"), "plan", 2);
    cluster.nodes[0].kill();
    let other = &cluster.nodes[1];
    mail::wait_for_messages(other, "ann", 1);
    await_return(&wait_for("a session", || JmapClient::log_in(other, "ann").ok()), "plan");
    assert_eq!(mail::count(other, "ann"), 1);
}

#[test]
fn restored_mail_is_snoozed_again() {
    let backups = tempfile::tempdir().expect("a folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", backups.path());
    let mut server = TestServer::start_with(&["ann"], &options(settings));
    let ann = client(&server, "ann");
    let id = snooze_new(&ann, "plan", LATER);
    server.cli(&["backup", "run"]);
    destroy(&ann, "Email", &id).expect("destroyed");
    destroy(&ann, "Mailbox", &folder(&ann)).expect("destroyed");
    server.cli(&["backup", "restore", "--account", &address("ann")]);
    let restored = call(&ann, "Email/query", json!({"filter": {"inMailbox": folder(&ann)}}));
    let id = restored["ids"][0].as_str().expect("the restored message");
    let keywords = get(&ann, "Email", id)["keywords"].take();
    assert_eq!(keywords.as_object().map(serde_json::Map::len), Some(7), "{keywords}");

    update(&ann, "Email", id, patch(&ann, 3)).expect("updated");
    server.cli(&["backup", "run"]);
    server.kill();
    let file = server.data().join("cluster.key");
    let key = fs::read(&file).expect("a key");
    fs::remove_dir_all(server.data()).expect("removed");
    fs::create_dir(server.data()).expect("created");
    fs::write(file, key).expect("written");
    server.cli(&["backup", "restore", "--all", "--ignore-running"]);
    server.run();
    await_return(&client(&server, "ann"), "plan");
    assert_eq!(mail::count(&server, "ann"), 1);
}

#[test]
fn snoozed_messages_are_limited() {
    let server = TestServer::start(&["ann"]);
    let ann = client(&server, "ann");
    snooze_new(&ann, "first", LATER);
    let mut imap = mail::log_in(&server, "ann");
    command(&mut imap, "SELECT Snoozed");
    for _ in 0..11 {
        command(&mut imap, "UID COPY 1:* Snoozed");
    }
    let id = store(&ann, "Subject: further");
    assert_eq!(update(&ann, "Email", &id, patch(&ann, LATER)), Err(json!("overQuota")));
}

#[test]
fn each_copy_returns_at_its_time_however_many_there_are() {
    let server = TestServer::start_with(&["ann"], &options(String::new()));
    let ann = client(&server, "ann");
    folder(&ann);
    store(&ann, "Subject: plan");
    let mut imap = mail::log_in(&server, "ann");
    command(&mut imap, "SELECT INBOX");
    // The index of Emails lists 1,000 copies, so none of those in the other folder.
    for _ in 0..10 {
        command(&mut imap, "UID COPY 1:* INBOX");
    }
    command(&mut imap, "UID COPY 1:3 Snoozed");
    command(&mut imap, "SELECT Snoozed");
    let time = "$snooze-month-01 $snooze-day-01 $snooze-hour-00 $snooze-minute-00";
    command(&mut imap, &format!("UID STORE 1 +FLAGS ($snooze-year-2999 {time})"));
    command(&mut imap, &format!("UID STORE 2:3 +FLAGS ($snooze-year-2020 {time})"));
    command(&mut imap, "UNSELECT");
    wait_for("the return of the due copies", || {
        let status = command(&mut imap, "STATUS Snoozed (MESSAGES)");
        status.iter().any(|line| line.ends_with("(MESSAGES 1)")).then_some(())
    });
    assert_eq!(mail::count(&server, "ann"), 1024);
}

#[test]
fn team_member_snoozes_within_its_rights() {
    let server = TestServer::start_with(&["ann", "bob"], &options(String::new()));
    let team = address("team");
    server.cli(&["account", "add", &team, "--shared"]);
    server.cli(&["account", "share", &team, "--with", &address("ann")]);
    server.cli(&["account", "share", &team, "--with", &address("bob"), "--rights", "lrk"]);
    let [ann, bob] = ["ann", "bob"].map(|name| {
        let mut member = client(&server, name);
        let (_, session) = member.send("GET /jmap/session", "", b"").response();
        let session: serde_json::Value = serde_json::from_slice(&session).expect("JSON");
        let mut accounts = session["accounts"].as_object().expect("accounts").iter();
        member.account = accounts.find(|(_, one)| one["name"] == team).expect("the team").0.clone();
        member
    });
    for (member, role) in [(&bob, "snoozed"), (&ann, "flagged")] {
        let refusal = create(member, "Mailbox", json!({"name": "Other", "role": role})).expect_err("refused");
        assert_eq!(refusal["type"], "forbidden");
    }
    snooze_new(&ann, "plan", 0);
    await_return(&bob, "plan");
}
