//! What a user reaches through JMAP, and for how long.

use std::net::{Ipv4Addr, TcpListener};

use serde_json::json;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::{JmapClient, request_text};
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};

use crate::support::mail;

fn log_in(server: &TestServer, name: &str) -> JmapClient {
    JmapClient::log_in(server, name).expect("a session")
}

#[test]
fn blob_id_reaches_no_deleted_or_foreign_mail() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = log_in(&server, "ann");
    let bob = log_in(&server, "bob");
    mail::deliver(&server, "ann", "deleted");
    let deleted = ann.call("Email/query", json!({})).expect("a list")["ids"][0].clone();
    let kept = ann.import(b"Subject: kept\r\n\r\n").expect("stored");
    let kept = kept["blobId"].as_str().expect("an id");
    let upload = ann.upload(b"upload").expect("stored");
    ann.call("Email/set", json!({"destroy": [deleted]})).expect("destroyed");
    assert_eq!((ann.download(&upload), ann.download(kept).0), ((200, b"upload".to_vec()), 200));

    // The deleted message has the first UID of the mailbox that the id of an upload names.
    let guessed = format!("{}-1", upload.split_once('-').expect("a mailbox and a UID").0);
    let of_deleted = deleted.as_str().expect("an id").replacen('M', "B", 1);
    for (client, blob) in [(&ann, &*guessed), (&ann, &of_deleted), (&bob, &upload), (&bob, kept)] {
        assert_eq!(client.download(blob).0, 404, "{blob}");
        for (method, list) in [("Blob/get", "ids"), ("Email/parse", "blobIds")] {
            let response = client.call(method, json!({list: [blob]})).expect("a response");
            assert_eq!(response["notFound"], json!([blob]), "{method}");
        }
        let email = json!({"blobId": blob, "mailboxIds": {client.inbox().expect("an id"): true}});
        let imported = client.call("Email/import", json!({"emails": {"a": email}})).expect("a response");
        assert_eq!(imported["notCreated"]["a"]["properties"], json!(["blobId"]));
    }

    let mut as_ann = bob.clone();
    as_ann.account.clone_from(&ann.account);
    assert_eq!((as_ann.download(kept).0, as_ann.upload(b"x")), (404, Err("404".to_owned())));
    assert_eq!(as_ann.call("Email/query", json!({})), Err("accountNotFound".to_owned()));
}

#[test]
fn upload_is_not_shared_restored_or_exported() {
    let server = TestServer::start(&["ann", "bob"]);
    let (ann, owner) = (log_in(&server, "ann"), address("ann"));
    server.cli(&["account", "hold", &owner, "--reason", "a case"]);
    let upload = ann.upload(b"Subject: private\r\n\r\nNever sent.\r\n").expect("stored");
    let (_, uid) = upload.split_once('-').expect("a mailbox and a UID");
    mail::command(&mut mail::log_in(&server, "ann"), &format!("SETACL INBOX {} lr", address("bob")));

    let mut bob = mail::log_in(&server, "bob");
    let url = format!("/Other%20Users/ann@{DOMAIN}/INBOX/;UID={uid}");
    bob.send_line(&format!("t APPEND INBOX CATENATE (URL \"{url}\")"));
    let reply = bob.expect_after("t ").pop().expect("a tagged line");
    assert!(reply.starts_with("t NO [BADURL"), "{reply}");
    mail::command(&mut bob, &format!("EXAMINE \"Other Users/{owner}/INBOX\""));
    assert_eq!(mail::command(&mut bob, &format!("UID FETCH {uid} BODY.PEEK[]")), [""; 0]);

    let folder = tempfile::tempdir().expect("a temporary folder");
    server.cli(&["export", &owner, folder.path().to_str().expect("UTF-8"), "--deleted"]);
    let found = std::process::Command::new("grep").args(["-rq", "Never sent"]).arg(folder.path()).status();
    assert_eq!(found.expect("grep runs").code(), Some(1));
    assert!(!server.cli(&["account", "deleted", &owner, "--json"]).stdout.contains("INBOX"));
    assert_eq!(ann.download(&upload).0, 200);
}

#[test]
fn streams_report_nothing_after_session_ends() {
    let server = TestServer::start(&["ann"]);
    let ann = log_in(&server, "ann");
    let mut events = ann.send("GET /jmap/eventsource?types=*&ping=10", "", b"");
    assert_eq!(events.status(), 200);
    let mut pushed = ann.open_socket().expect("a socket");
    let mut asking = ann.open_socket().expect("a socket");
    pushed.send(r#"{"@type":"WebSocketPushEnable"}"#);
    pushed.request(&request_text(&[])).expect("push is enabled before this response");
    let mut next_change = || std::iter::from_fn(|| events.line()).find(|line| line == "event: state");
    mail::deliver(&server, "ann", "before");
    assert!(next_change().is_some() && pushed.receive().is_some());

    let mut change = server.command(&["account", "password", &address("ann"), "--password-stdin"]);
    run_with(&mut change, b"another long password\n").succeeded();
    mail::deliver(&server, "ann", "after");
    asking.send(&request_text(&[]));
    assert_eq!((next_change(), pushed.receive(), asking.receive()), (None, None, None));
}

#[test]
fn push_subscription_ends_with_all_sessions() {
    let settings = "[push]\nprivate_networks = [\"127.0.0.1\"]\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let service = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let url = format!("https://{}/", service.local_addr().expect("an address"));
    let (ann, owner) = (log_in(&server, "ann"), address("ann"));
    let listed =
        || ann.call("PushSubscription/get", json!({})).expect("a list")["list"].as_array().map(Vec::len);
    let changes: [&[[&str; 2]]; 2] =
        [&[["sessions", "--end-all"]], &[["set", "--disable"], ["set", "--enable"]]];
    for (ended, commands) in changes.into_iter().enumerate() {
        let new = json!({"create": {"new": {"deviceClientId": "phone", "url": url}}});
        ann.call("PushSubscription/set", new).expect("created");
        assert_eq!(listed(), Some(1));
        for [command, flag] in commands {
            server.cli(&["account", command, &owner, flag]);
        }
        assert_eq!(listed(), Some(0), "{commands:?}");
        mail::deliver(&server, "ann", "after");
        let destroyed = || server.log().matches("its credential is revoked").count();
        wait_for("the subscription to be destroyed", || (destroyed() > ended).then_some(()));
    }
}

#[test]
fn other_site_cannot_upload_with_stored_login() {
    let server = TestServer::start(&["ann"]);
    let ann = log_in(&server, "ann");
    for (origin, media_type, expected) in [
        ("https://other.example", "", 403),
        ("https://other.example", "Content-Type: Text/Plain ;charset=utf-8\r\n", 403),
        ("https://other.example", "Content-Type: multipart/form-data; boundary=b\r\n", 403),
        ("null", "Content-Type: application/x-www-form-urlencoded\r\n", 403),
        ("https://other.example", "Content-Type: image/png\r\n", 200),
        ("http://localhost", "Content-Type: text/plain\r\n", 200),
    ] {
        for end in ["", "/"] {
            let fields = format!("Origin: {origin}\r\nSec-Fetch-Mode: cors\r\n{media_type}");
            let mut upload = ann.send(&format!("POST /jmap/upload/{}{end}", ann.account), &fields, b"x");
            assert_eq!(upload.status(), expected, "{fields}");
        }
    }
}

#[test]
fn listed_origin_uploads_text_files() {
    let mut server = TestServer::start(&["ann"]);
    server.kill();
    let text = std::fs::read_to_string(server.configuration()).expect("a configuration");
    let text = text.replace("[http]\n", "[http]\nupload_origins = [\"https://webmail.example\"]\n");
    std::fs::write(server.configuration(), text).expect("a writable folder");
    server.run();
    let ann = log_in(&server, "ann");
    let status = |origin: &str, path: &str| {
        let fields = format!("Origin: https://{origin}.example\r\nContent-Type: text/plain\r\n");
        ann.send(&format!("POST /jmap/{path}"), &fields, b"x").status()
    };
    let upload = format!("upload/{}/", ann.account);
    assert_eq!(
        [status("webmail", &upload), status("other", &upload), status("webmail", "api")],
        [200, 403, 403]
    );
}
