//! Commands restore mail that a user has deleted by IMAP, and a legal hold prevents the deletion of the
//! account.

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};

use crate::support::jmap_objects::{call, client};
use crate::support::mail::{self, command};

fn json(server: &TestServer, arguments: &[&str]) -> Value {
    serde_json::from_str(&server.cli(&[arguments, &["--json"]].concat()).stdout).expect("JSON")
}

#[test]
fn deleted_messages_and_folders_come_back() {
    let server = TestServer::start(&["ann"]);
    let ann = address("ann");
    for subject in ["=?utf-8?q?Gr=C3=BC=C3=9Fe?=", "second", "third"] {
        mail::deliver(&server, "ann", subject);
    }
    let before = mail::wait_for_messages(&server, "ann", 3);
    let mut wire = mail::log_in(&server, "ann");
    for line in [
        "CREATE Work/2026",
        "SELECT INBOX",
        "STORE 1:3 +FLAGS (\\Flagged $Label1)",
        "MOVE 3 Work/2026",
        "STORE 1:2 +FLAGS (\\Deleted)",
        "EXPUNGE",
        "DELETE Work/2026",
    ] {
        command(&mut wire, line);
    }
    let listed = wait_for("the deleted folder", || {
        Some(json(&server, &["account", "deleted", &ann])).filter(|listed| !listed[1].is_null())
    });
    assert_eq!(
        (&listed[0]["name"], &listed[0]["messages"]),
        (&"INBOX".into(), &2.into()),
        "the moved message must not count as deleted"
    );
    assert_eq!((&listed[1]["name"], &listed[1]["mailbox_deleted"]), (&"Work/2026".into(), &true.into()));
    let messages = json(&server, &["account", "deleted", &ann, "--mailbox", "INBOX"]);
    assert_eq!((&messages[1]["uid"], &messages[1]["subject"]), (&1.into(), &"Gr\u{fc}\u{df}e".into()));

    let one = ["account", "undelete", &ann, "--mailbox", "INBOX", "--uid", "1"];
    assert_eq!(json(&server, &one)["restored"], 1);
    assert_eq!(json(&server, &one)["restored"], 0);
    assert!(command(&mut wire, "NOOP").contains(&"* 1 EXISTS".to_owned()), "no EXISTS after the restore");
    assert_eq!(json(&server, &["account", "undelete", &ann, "--since", "2999-01-01"])["restored"], 0);
    assert_eq!(json(&server, &["account", "undelete", &ann, "--since", "1h"])["restored"], 2);
    assert_eq!(mail::messages(&server, "ann"), before[..2]);
    for mailbox in ["INBOX", "Work/2026"] {
        command(&mut wire, &format!("EXAMINE {mailbox}"));
        let flags = command(&mut wire, "FETCH 1 FLAGS").remove(0);
        assert!(
            flags.contains("\\Flagged") && flags.contains("$Label1") && !flags.contains("Deleted"),
            "{flags}"
        );
    }
    assert!(command(&mut wire, "LSUB \"\" Work/*").iter().any(|line| line.contains("Work/2026")));
    let nothing = run(&mut server.command(&one)).failed().stderr;
    assert!(nothing.contains("INBOX has no deleted messages"), "{nothing}");
}

#[test]
fn replaced_drafts_are_not_deleted_mail() {
    let server = TestServer::start(&["ann"]);
    let (ann, program) = (address("ann"), client(&server, "ann"));
    mail::deliver(&server, "ann", "delivered");
    mail::wait_for_messages(&server, "ann", 1);
    let delivered = call(&program, "Email/query", json!({}))["ids"][0].take();
    let inbox = call(&program, "Email/get", json!({"ids": [delivered]}))["list"][0]["mailboxIds"].take();
    let save = |keywords: Value, received: Value| {
        let email =
            json!({"mailboxIds": inbox, "keywords": keywords, "receivedAt": received, "subject": "plan"});
        call(&program, "Email/set", json!({"create": {"a": email}}))["created"]["a"]["id"].take()
    };
    let draft = || save(json!({"$draft": true}), Value::Null);
    let restorable_after = |id: Value, is_replaced: bool| {
        let result = call(&program, "Email/set", json!({"destroy": [id], "isReplaced": is_replaced}));
        assert_eq!(result["destroyed"], json!([id]));
        json(&server, &["account", "deleted", &ann])[0]["messages"].as_u64().unwrap_or(0)
    };
    assert_eq!(restorable_after(draft(), true), 0);
    assert_eq!(restorable_after(draft(), false), 1);
    assert_eq!(restorable_after(save(json!({}), Value::Null), true), 2);
    assert_eq!(restorable_after(save(json!({"$draft": true}), json!("2001-01-01T00:00:00Z")), true), 3);
    let id = delivered.as_str().expect("an id");
    call(&program, "Email/set", json!({"update": {id: {"keywords/$draft": true}}}));
    assert_eq!(restorable_after(delivered, true), 4);
    server.cli(&["account", "hold", &ann, "--reason", "case 17"]);
    assert_eq!(restorable_after(draft(), true), 5);
}

#[test]
fn sent_mail_is_no_replaced_draft() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = address("ann");
    let program = client(&server, "ann");
    let mailbox = call(&program, "Mailbox/query", json!({"filter": {"role": "sent"}}))["ids"][0].take();
    let mailbox = mailbox.as_str().expect("an id");
    let identity = call(&program, "Identity/get", json!({}))["list"][0]["id"].take();
    let save = |keywords: Value| {
        let email = json!({
            "mailboxIds": {mailbox: true}, "keywords": keywords,
            "from": [{"email": ann}], "to": [{"email": address("bob")}],
        });
        call(&program, "Email/set", json!({"create": {"a": email}}))["created"]["a"]["id"].take()
    };
    let sent = save(json!({"$draft": true}));
    let create = json!({"create": {"a": {"identityId": identity, "emailId": sent}}});
    let submission = call(&program, "EmailSubmission/set", create)["created"]["a"]["id"].take();
    mail::wait_for_messages(&server, "bob", 1);
    call(&program, "EmailSubmission/set", json!({"destroy": [submission]}));
    for (count, id) in [(1, sent), (2, save(json!({})))] {
        let id = id.as_str().expect("an id");
        call(&program, "Email/set", json!({"update": {id: {"keywords/$draft": true}}}));
        call(&program, "Email/set", json!({"destroy": [id], "isReplaced": true}));
        assert_eq!(json(&server, &["account", "deleted", &ann])[0]["messages"], count);
    }
}

#[test]
fn legal_hold_keeps_account_and_its_deleted_mail() {
    let server = TestServer::start(&["adam", "ann"]);
    let ann = address("ann");
    for subject in ["first", "second"] {
        mail::deliver(&server, "ann", subject);
    }
    mail::wait_for_messages(&server, "ann", 2);
    server.cli(&["account", "hold", &ann, "--reason", "case 17"]);
    assert_eq!(json(&server, &["account", "hold", &ann])["reason"], "case 17");
    for deletion in
        [&["account", "delete", &ann, "--yes"][..], &["domain", "delete", "--yes", DOMAIN, "--with-accounts"]]
    {
        let refusal = run(&mut server.command(deletion)).failed().stderr;
        assert!(refusal.contains("under a legal hold"), "{refusal}");
    }
    server.cli(&["account", "show", &address("adam")]);

    // The message with UID 2 is deleted and exported first. The second export must still find the message
    // with the lower UID.
    let folder = tempfile::tempdir().expect("a folder");
    let export = ["export", &ann, folder.path().to_str().expect("UTF-8"), "--deleted"];
    let mut wire = mail::log_in(&server, "ann");
    command(&mut wire, "SELECT INBOX");
    for (uid, exported) in [(2, 1), (1, 2)] {
        command(&mut wire, &format!("UID STORE {uid} +FLAGS (\\Deleted)"));
        command(&mut wire, "EXPUNGE");
        server.cli(&export);
        assert_eq!(
            fs::read_dir(folder.path().join(".Deleted.INBOX/cur")).expect("written").count(),
            exported
        );
    }
    let audit = server.cli(&["audit", "--object", &ann]).stdout;
    assert!(audit.contains("case 17") && audit.contains("Exports deleted messages"), "{audit}");

    server.cli(&["account", "hold", &ann, "--release", "--yes"]);
    server.cli(&["account", "delete", &ann, "--yes"]);
}
