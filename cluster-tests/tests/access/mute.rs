//! Later mail of a muted conversation skips the inbox.

use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, address};

use crate::support::incoming::{checking_server, send};
use crate::support::jmap_objects::{call, client, get, update};
use crate::support::mail::{command, log_in};
use crate::support::snoozing::store;

#[test]
fn muted_conversation_skips_only_default_inbox() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann", "eve"], "");
    server.cli(&["domain", "set", DOMAIN, "--junk-score", "100"]);
    let ann = client(&server, "ann");
    let own = address("ann");
    // The first delivery reads the list, and the server keeps it for some seconds.
    server.cli(&["spam", "block", &own, "junk.test"]);
    let fields = format!("From: bob@far.test\r\nTo: list@far.test, {own}\r\nSubject: plan\r\n");
    let first = store(&ann, &format!("{fields}Message-ID: <1@far.test>\r\nReferences: <guessed@bank.test>"));
    let mut known = vec![first.clone()];
    // Delivers a message, and returns the role of its folder.
    let mut deliver = |from: &str, to: &str, fields: &str| {
        let message = format!("From: {from}\r\nTo: {to}\r\nSubject: Re: plan\r\n{fields}\r\n\r\nHello.\r\n");
        send(&server, from, &[&own], &message);
        let id = wait_for("the message", || {
            let ids = call(&ann, "Email/query", json!({}))["ids"].take();
            let mut ids = ids.as_array()?.iter().filter_map(Value::as_str).map(str::to_owned);
            ids.find(|id| !known.contains(id))
        });
        known.push(id.clone());
        let email = get(&ann, "Email", &id);
        let mailbox = email["mailboxIds"].as_object().and_then(|ids| ids.keys().next()).expect("a folder");
        get(&ann, "Mailbox", mailbox)["role"].take()
    };
    let reply = "In-Reply-To: <1@far.test>";
    assert_eq!(deliver("bob@far.test", &own, reply), "inbox");

    update(&ann, "Email", &first, json!({"keywords/$muted": true})).expect("muted");
    assert_eq!(deliver("bob@far.test", &own, reply), "archive");
    assert_eq!(deliver("carl@far.test", "list@far.test", reply), "archive");
    assert_eq!(deliver("bob@far.test", &own, "In-Reply-To: <2@far.test>"), "inbox");
    // The author of the muted message has guessed the identifier and the subject of other people's mail.
    assert_eq!(deliver("help@bank.test", &own, "Message-ID: <guessed@bank.test>"), "inbox");
    assert_eq!(deliver("help@bank.test", &own, "In-Reply-To: <guessed@bank.test>"), "inbox");

    // A user that may set keywords only in another folder must not keep mail out of the inbox.
    let mut imap = log_in(&server, "ann");
    command(&mut imap, "SELECT INBOX");
    command(&mut imap, "MOVE 1 Archive");
    command(&mut imap, &format!("SETACL Archive {} lrw", address("eve")));
    assert_eq!(deliver("bob@far.test", &own, reply), "inbox");
    command(&mut imap, &format!("SETACL INBOX {} lrw", address("eve")));
    assert_eq!(deliver("bob@far.test", &own, reply), "archive");

    let script = tempfile::NamedTempFile::new().expect("a file");
    fs::write(script.path(), "require \"fileinto\"; if exists \"X-Wanted\" { fileinto \"INBOX\"; }")
        .expect("written");
    server.cli(&["sieve", "put", &own, "main", script.path().to_str().expect("a path"), "--activate"]);
    assert_eq!(deliver("bob@far.test", &own, &format!("X-Wanted: yes\r\n{reply}")), "inbox");
    assert_eq!(deliver("bob@far.test", &own, reply), "archive");
    assert_eq!(deliver("dora@junk.test", "list@far.test", reply), "junk");

    update(&ann, "Email", &first, json!({"keywords/$muted": Value::Null})).expect("unmuted");
    assert_eq!(deliver("bob@far.test", &own, reply), "inbox");
}
