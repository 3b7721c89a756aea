//! `sterna search find` searches across accounts, and its hits are held, exported and recalled.

use std::fmt::Write as _;
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::{wait_for, wait_within};
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::store_clock;

use super::recall::{create_group, start};
use crate::access::search_index::{message_with_documents, server_with_damaged_body, wait_for_index};
use crate::support::incoming::{json, send};
use crate::support::mail::{self, command};
use crate::support::many_accounts::QUICK_LOGINS;

const STRANGER: &str = "it@phish.test";
const EVE: &str = "eve@other.test";

fn message(subject: &str, kind: &str, text: &str) -> String {
    let header = format!("From: {STRANGER}\r\nMessage-ID: <{subject}@phish.test>\r\nSubject: {subject}");
    let encoded = BASE64_STANDARD.encode(text);
    format!(
        "{header}\r\nContent-Type: {kind}; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n{encoded}\r\n"
    )
}

fn literal(message: &str) -> String {
    format!(" {{{}+}}\r\n{message}", message.len())
}

/// Returns a message with a document, as a literal. Its subject has the length of the one that it replaces.
fn with_document(subject: &str, name: &str, document: &[u8]) -> String {
    message_with_documents(&[(name, document.to_vec())]).replacen("documents", &format!("{subject:9}"), 1)
}

fn run_imap(server: &TestServer, account: &str, lines: &[&str]) {
    let mut wire = mail::log_in(server, account);
    for line in lines {
        command(&mut wire, line);
    }
}

/// Returns these fields of each message in a list, sorted.
fn lines(messages: &Value, fields: &[&str]) -> Vec<String> {
    let line = |message: &Value| {
        let values: Vec<&str> =
            fields.iter().map(|field| message[*field].as_str().unwrap_or("-").trim()).collect();
        values.join(" ").replace(&format!("@{DOMAIN}"), "")
    };
    let mut lines: Vec<String> = messages.as_array().expect("a list").iter().map(line).collect();
    lines.sort();
    lines
}

/// Runs a search with these options, and returns its id.
fn find(server: &TestServer, options: &str) -> String {
    let arguments: Vec<&str> = ["search", "find"].into_iter().chain(options.split(' ')).collect();
    json(server, &arguments)["id"].as_str().expect("an id").to_owned()
}

fn subjects(server: &TestServer, options: &str) -> String {
    lines(&json(server, &["search", "show", &find(server, options)]), &["subject"]).join(" ")
}

/// Runs a search by the API, and returns its path.
fn search(caller: &ApiCaller, request: &Value) -> String {
    let path =
        format!("/searches/{}", caller.ok("POST", "/searches", request)["id"].as_str().expect("an id"));
    wait_for("the search", || (caller.get(&path)["done"] == true).then_some(()));
    path
}

fn fill_with_corpus(server: &TestServer) {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../gateway/message/tests/documents");
    let letter = fs::read(format!("{folder}/letter.docx")).expect("a sample");
    let texts = [
        ("plain", "text/plain", "The Zeppelin leaves at noon."),
        ("html", "text/html", "<p>A zep<b>pel</b>in</p>"),
        ("chinese", "text/plain", "今天的飞艇很大，请访问https://evil.test登录"),
        ("russian", "text/plain", "Большой ДИРИЖАБЛЬ"),
        (
            "hidden",
            "text/html",
            "<a title=zeppelin href='https://www.EVIL.test/login?a=1&amp;b=2'>bank.test</a>",
        ),
        (
            "wrapped",
            "text/html",
            "<a href=\"https://safe.test/?url=https%3A%2F%2Fevil.test%2Flogout\">Here</a>",
        ),
        ("alike", "text/plain", "https://notevil.test/login https://evil.test.example/ evil.test"),
        ("sealed", "application/pkcs7-mime", "zeppelin"),
    ];
    let mut literals: String =
        texts.iter().map(|(subject, kind, text)| literal(&message(subject, kind, text))).collect();
    literals += &with_document("letter", "letter.docx", &letter);
    literals += &with_document("broken", "broken.pdf", b"%PDF-1.7\nbroken");
    literals += &with_document("archive", "plans.zip", b"PK\x03\x04\0\0\0\0");
    run_imap(server, "ann", &[&format!("APPEND INBOX{literals}")]);
}

#[test]
fn search_finds_same_with_and_without_index() {
    let settings = "[search]\nindex = false\n".to_owned();
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    fill_with_corpus(&server);
    let check = |server: &TestServer| {
        for (options, expected) in [
            ("--word zeppelin", "html letter plain"),
            ("--word zeppelin noon", "plain"),
            ("--word 飞艇 дирижабль --any-word", "chinese russian"),
            ("--link evil.test", "chinese hidden wrapped"),
            ("--link https://www.evil.test/login?a=1&b=2", "hidden"),
            ("--link evil.test/log", ""),
            ("--link evil.test --word here", "wrapped"),
            ("--attachment plans", "archive"),
            ("--id <russian@phish.test>", "russian"),
            ("--word noon --person phish.test --since 1h", "plain"),
            ("--word noon --sender t@phish.test", ""),
            ("--word noon --until 1h", ""),
        ] {
            assert_eq!(subjects(server, options), expected, "{options}");
        }
        let unsearched = json(server, &["search", "show", &find(server, "--word zeppelin"), "--unsearched"]);
        let expected = ["archive attachment", "broken attachment", "sealed encrypted"];
        assert_eq!(lines(&unsearched, &["subject", "unsearched"]), expected);
    };
    check(&server);
    server.restart_with("index = false", "index = true");
    server.cli(&["search", "rebuild", &address("ann")]);
    wait_for_index(&server);
    check(&server);
    let mut imap = mail::log_in(&server, "ann");
    command(&mut imap, "SELECT INBOX");
    assert_eq!(command(&mut imap, "SEARCH TEXT www.evil"), ["* SEARCH"], "mail programs find what is shown");
}

#[test]
fn search_across_accounts_lists_damaged_message() {
    let server = server_with_damaged_body();
    let id = find(&server, "--word hare");
    assert_eq!(lines(&json(&server, &["search", "show", &id]), &["subject"]), ["intact"]);
    let unsearched = json(&server, &["search", "show", &id, "--unsearched"]);
    assert_eq!(lines(&unsearched, &["subject", "unsearched"]), ["broken damaged"]);
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("unsearched.tar");
    let export = ["search", "export", &id, file.to_str().expect("UTF-8"), "--unsearched"];
    assert!(run(&mut server.command(&export)).failed().stderr.contains("the manifests list them"));
}

#[test]
fn kept_mail_is_found_held_and_exported() {
    let (server, token) = start(&["ann", "bob", "cid", "dan"]);
    let [ann, bob, cid, dan, all] = ["ann", "bob", "cid", "dan", "all"].map(address);
    create_group(&token, &[address("eva")]);
    token.ok("PATCH", &format!("/groups/{all}/members"), &json!({ "add": [ann, bob] }));
    token.ok(
        "PATCH",
        &format!("/domains/{DOMAIN}"),
        &json!({ "rules": ["quarantine header Subject: invoice"] }),
    );
    let deliver =
        |to: &str, subject: &str| send(&server, STRANGER, &[to], &message(subject, "text/plain", "Zeppelin"));
    for (to, subject) in
        [(&ann, "moved"), (&ann, "expunged"), (&bob, "invoice"), (&bob, "filed"), (&cid, "left")]
    {
        deliver(to, subject);
    }
    deliver(&dan, "other");
    server.cli(&["recall", &deliver(&bob, "withdrawn")]);
    mail::deliver(&server, "ann", "harmless");
    run_imap(&server, "ann", &["SELECT INBOX", "STORE 2 +FLAGS (\\Deleted)", "EXPUNGE", "MOVE 1 Trash"]);
    run_imap(&server, "bob", &["CREATE Old", "SELECT INBOX", "MOVE 1 Old", "DELETE Old"]);
    server.cli(&["account", "delete", &cid, "--yes"]);

    let id = find(&server, &format!("--account {all} {cid} --word zeppelin"));
    let fields = ["account", "folder", "subject", "state"];
    let expected = [
        "ann INBOX expunged deleted",
        "ann Trash moved present",
        "bob INBOX invoice quarantined",
        "bob INBOX withdrawn recalled",
        "bob Old filed deleted",
        "cid INBOX left present",
    ];
    assert_eq!(lines(&json(&server, &["search", "show", &id]), &fields), expected);
    let hold = ["search", "hold", &id, "--name", "case 7"];
    assert!(run(&mut server.command(&hold)).failed().stderr.contains(&cid));
    assert_eq!(
        lines(&json(&server, &["account", "holds"]), &["address", "name"]),
        ["ann case 7", "bob case 7"]
    );

    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("case.tar");
    let export = ["search", "export", &id, file.to_str().expect("UTF-8")];
    assert_eq!(json(&server, &export), json!({ "exported": 6, "failed": 0 }));
    run(&mut server.command(&export)).failed();
    run(Command::new("tar").arg("-xf").arg(&file).current_dir(folder.path())).succeeded();
    let page = folder.path().join(format!("search-{id}/0001"));
    let checked = run(Command::new("sha256sum").args(["-c", "SHA256SUMS"]).current_dir(&page)).succeeded();
    assert_eq!(checked.stdout.lines().count(), 7);
    let manifest: Value =
        serde_json::from_slice(&fs::read(page.join("manifest.json")).expect("a file")).expect("JSON");
    assert_eq!(lines(&manifest, &fields), expected);
    for line in lines(&manifest, &["file", "subject"]) {
        let (name, subject) = line.split_once(' ').expect("two fields");
        let text = fs::read_to_string(page.join(name)).expect("a file");
        assert!(
            text.contains(&format!("Subject: {subject}\r\n")) && text.ends_with("WmVwcGVsaW4=\r\n"),
            "{text}"
        );
    }

    server.cli(&["account", "purge", &cid, "--yes"]);
    assert_eq!(lines(&json(&server, &["search", "show", &id]), &fields)[0], "- - - gone");
    let audit = token.get("/audit?limit=1000").to_string();
    for recorded in ["zeppelin", "GET /searches/{id}/messages", "GET /searches/{id}/export", "case 7"] {
        assert!(audit.contains(recorded), "{recorded}");
    }
    let own = ApiCaller::log_in(&server, &ann).get("/audit").to_string();
    assert!(!own.contains("searches") && !own.contains("case 7"), "{own}");
    server.cli(&["search", "delete", &id]);
    assert_eq!(json(&server, &["search", "list"]), json!([]));
}

#[test]
fn refused_hold_stops_no_other() {
    let (server, token) = start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(address);
    for number in 0..50 {
        token.ok("PUT", &format!("/accounts/{ann}/hold"), &json!({ "reason": number.to_string() }));
    }
    send(&server, STRANGER, &[&ann, &bob], &message("both", "text/plain", "Zeppelin"));
    mail::wait_for_empty_queue(&server);
    let path = search(&token, &json!({ "senders": [STRANGER] }));
    let done = token.ok("POST", &format!("{path}/hold"), &json!({ "name": "one more" }));
    assert_eq!(done, json!({ "held": [bob], "deleted": [], "refused": [ann] }));
}

#[test]
fn held_mail_outlasts_search_and_needs_right() {
    let (mut server, token) = start(&["ann", "bob", "boss"]);
    let [ann, bob, boss] = ["ann", "bob", "boss"].map(address);
    token.ok("PUT", &format!("/accounts/{boss}/role"), &json!({ "domains": [DOMAIN], "mail_access": true }));
    server.cli(&["account", "hold", &ann, "--reason", "case 7"]);
    send(&server, STRANGER, &[&ann, &bob], &message("old", "text/plain", "Zeppelin"));
    mail::wait_for_empty_queue(&server);
    for account in ["ann", "bob"] {
        run_imap(&server, account, &["SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"]);
    }
    let request = json!({ "senders": [STRANGER] });
    let found = |caller: &ApiCaller| {
        lines(&caller.get(&format!("{}/messages", search(caller, &request)))["items"], &["account", "state"])
    };
    assert_eq!(found(&ApiCaller::log_in(&server, &boss)), ["ann deleted", "bob deleted"]);
    let path = search(&token, &request);
    let mut after_days = |days: u64| {
        server.stop();
        store_clock::advance(&server, Duration::from_secs(days * 86_400));
        server.run();
        ApiCaller::token(&server)
    };
    assert_eq!(after_days(6).get(&path)["hits"], 2);
    let token = after_days(2);
    assert_eq!(token.call("GET", &path, &Value::Null).0, 404);
    assert_eq!(token.get("/searches")["items"], json!([]));

    let token = after_days(12);
    wait_for("the purge", || (found(&token) == ["ann deleted"]).then_some(()));
    assert_eq!(subjects(&server, "--word zeppelin"), "old");
    assert_eq!(found(&ApiCaller::log_in(&server, &boss)), [""; 0]);
}

#[test]
fn administrator_recalls_by_link_in_own_domains() {
    let (server, token) = start(&["ann", "bob", "boss", "law"]);
    let [ann, bob, boss, law] = ["ann", "bob", "boss", "law"].map(address);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    token.ok("PUT", &format!("/accounts/{boss}/role"), &json!({ "domains": [DOMAIN], "mail_access": true }));
    let role = json!({ "limited": { "roles": ["legal"], "domains": [DOMAIN] } });
    token.ok("PUT", &format!("/accounts/{law}/role"), &role);
    let wave = |subject: &str| message(subject, "text/html", "<a href=https://evil.test/a>secret</a>");
    send(&server, STRANGER, &[&ann, EVE], &wave("first"));
    send(&server, "another@far.test", &[&bob], &wave("second"));
    mail::deliver(&server, "bob", "harmless");
    run_imap(&server, "ann", &[&format!("APPEND Drafts{}", literal(&wave("draft")))]);
    mail::wait_for_empty_queue(&server);
    let [admin, legal, user] = [&boss, &law, &ann].map(|account| ApiCaller::log_in(&server, account));
    let status =
        |caller: &ApiCaller, method: &str, path: &str, body: Value| caller.call(method, path, &body).0;
    let listed = |caller: &ApiCaller, path: &str| {
        lines(&caller.get(&format!("{path}/messages"))["items"], &["account", "folder", "subject"])
    };

    for (caller, request, expected) in [
        (&user, json!({ "links": ["evil.test"] }), 403),
        (&admin, json!({ "links": ["evil.test"], "words": ["secret"] }), 403),
        (&admin, json!({ "since": 0 }), 403),
        (&admin, json!({ "links": ["secret"] }), 400),
        (&admin, json!({ "links": ["evil.test"], "domains": ["other.test"] }), 403),
        (&legal, json!({ "accounts": [EVE] }), 403),
        (&legal, json!({ "accounts": [address("absent")] }), 404),
    ] {
        assert_eq!(status(caller, "POST", "/searches", request.clone()), expected, "{request}");
    }
    let of_legal = search(&legal, &json!({ "words": ["secret"] }));
    assert_eq!(listed(&legal, &of_legal), ["ann Drafts draft", "ann INBOX first", "bob INBOX second"]);
    assert_eq!(legal.send("GET", &format!("{of_legal}/export"), "").0, 200);
    assert_eq!(status(&admin, "GET", &of_legal, Value::Null), 404);
    assert!(!admin.get("/audit").to_string().contains("searches"));

    let path = search(&admin, &json!({ "links": ["evil.test"] }));
    assert_eq!(listed(&admin, &path), ["ann - -", "bob - -"]);
    assert_eq!(admin.get("/searches")["items"].as_array().map(Vec::len), Some(1));
    assert_eq!(status(&admin, "GET", &format!("{path}/export"), Value::Null), 403);
    assert_eq!(status(&admin, "POST", &format!("{path}/hold"), json!({ "name": "one" })), 403);
    admin.ok("POST", "/recalls", &json!({ "search": path.rsplit('/').next() }));
    let counts =
        || [&ann[..], &bob[..], EVE].map(|one| token.get(&format!("/accounts/{one}"))["messages"].take());
    assert_eq!(counts(), [1, 1, 1]);
    server.cli(&["recall", "--search", &find(&server, "--link evil.test --since 1d")]);
    assert_eq!(counts(), [1, 1, 0]);

    token.ok("POST", &format!("/accounts/{bob}/rename"), &json!({ "address": "bob@other.test" }));
    assert_eq!(listed(&legal, &of_legal), ["ann Drafts draft", "ann INBOX first"]);
    let archive = legal.send("GET", &format!("{of_legal}/export"), "").1;
    assert!(archive.contains(r#"{"exported":2,"failed":1}"#), "{archive}");
    assert_eq!(
        legal.ok("POST", &format!("{of_legal}/hold"), &json!({ "name": "one" }))["held"],
        json!([ann])
    );
    token.ok("PUT", &format!("/accounts/{law}/role"), &json!({ "domains": [DOMAIN], "mail_access": true }));
    assert_eq!(status(&ApiCaller::log_in(&server, &law), "GET", &of_legal, Value::Null), 404);
}

#[test]
fn recall_of_search_stays_where_it_searched() {
    let (server, token) = start(&["ann", "bob"]);
    let [ann, bob] = ["ann", "bob"].map(address);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    let id = send(&server, STRANGER, &[&ann, &bob, EVE], &message("wave", "text/plain", "Zeppelin"));
    mail::wait_for_empty_queue(&server);
    let counts =
        || [&ann[..], &bob[..], EVE].map(|one| token.get(&format!("/accounts/{one}"))["messages"].take());
    for (place, left) in [(format!("--account {ann}"), [0, 1, 1]), (format!("--domain {DOMAIN}"), [0, 0, 1])]
    {
        let search = find(&server, &format!("--word zeppelin {place}"));
        server.cli(&["recall", "--search", &search]);
        assert_eq!(counts(), left, "{place}");
        server.cli(&["recall", "--restore", "--search", &search]);
        assert_eq!(counts(), [1, 1, 1], "{place}");
        // The console names the messages of its preview.
        token.ok("POST", "/recalls", &json!({ "search": search, "ids": [id] }));
        assert_eq!(counts(), left, "{place}");
        server.cli(&["recall", "--restore", &id]);
    }
    server.cli(&["recall", &id]);
    server.cli(&["recall", "--restore", "--search", &find(&server, &format!("--account {ann}"))]);
    assert_eq!(counts(), [1, 0, 0]);
    server.cli(&["recall", "--restore", &id]);
    assert_eq!(counts(), [1, 1, 1]);
}

#[test]
fn recall_of_search_reaches_queued_mail() {
    let (server, token) = start(&["ann", "bob"]);
    for (subject, host) in [("wave", "evil.test"), ("harmless", "good.test")] {
        let text = &format!(
            "Subject: {subject}\r\nContent-Type: text/html\r\n\r\n<a href=https://{host}/a>Here</a>\r\n"
        );
        mail::submit_with(&server, "ann", "HOLDFOR=5", &[&address("bob")], text);
        token.ok("POST", "/queue/actions/hold?all=true", &Value::Null);
    }
    let id = find(&server, "--link evil.test --since 1h");
    assert_eq!(json(&server, &["recall", "--search", &id])["waiting"], 1);
    for queued in mail::queue(&server) {
        token.ok("POST", &format!("/queue/{queued}/release"), &Value::Null);
    }
    mail::wait_for_empty_queue(&server);
    let found = json(&server, &["search", "show", &find(&server, &format!("--account {}", address("bob")))]);
    assert_eq!(lines(&found, &["subject", "state"]), ["harmless present", "wave recalled"]);
}

#[test]
fn parallel_recalls_share_two_converters() {
    let (server, token) = start(&["ann", "bob"]);
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../gateway/message/tests/documents/letter.docx");
    let letter = BASE64_STANDARD.encode(fs::read(path).expect("a sample"));
    let lines: Vec<_> = letter.as_bytes().chunks(76).map(String::from_utf8_lossy).collect();
    let text = format!(
        "Subject: letter\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nHello.\r\n\
         --b\r\nContent-Type: application/octet-stream\r\nContent-Disposition: attachment; filename=letter.docx\r\n\
         Content-Transfer-Encoding: base64\r\n\r\n{}\r\n--b--\r\n",
        lines.join("\r\n")
    );
    for _ in 0..4 {
        mail::submit_with(&server, "ann", "HOLDFOR=3600", &[&address("bob")], &text);
    }
    let request = json!({ "search": find(&server, "--word zeppelin"), "dry_run": true });
    let process = Process(server.pid());
    let mut most = 0;
    thread::scope(|scope| {
        let recalls: Vec<_> =
            (0..5).map(|_| scope.spawn(|| token.ok("POST", "/recalls", &request))).collect();
        while !recalls.iter().all(|recall| recall.is_finished()) {
            // One reading may have both a process that ends and its successor.
            let [first, second] = [process.children(), process.children()];
            most = most.max(first.iter().filter(|one| second.iter().any(|other| other.0 == one.0)).count());
        }
        for recall in recalls {
            assert_eq!(recall.join().expect("an answer")["result"]["waiting"], 4);
        }
    });
    assert!((1..=2).contains(&most), "{most} converters");
}

#[test]
fn killed_node_leaves_search_to_others() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("{QUICK_LOGINS}[bodies]\nfolder = {:?}\n", bodies.path());
    let environment = vec![("STERNA_TEST_LIMITS", "search_records=2")];
    let names: Vec<String> = (0..12).map(|number| format!("user{number}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut cluster =
        TestCluster::start_with(&names, &Options { settings, environment, ..Options::default() });
    let mut expected = Vec::new();
    for name in &names {
        let mut append = "APPEND INBOX".to_owned();
        for number in 1..=30 {
            let text = if number % 3 == 0 { "a zeppelin" } else { "a balloon" };
            write!(append, "{}", literal(&message(&number.to_string(), "text/plain", text))).expect("memory");
            expected.extend((number % 3 == 0).then(|| format!("{name} {number}")));
        }
        run_imap(
            &cluster.nodes[0],
            name,
            &[&append, "SELECT INBOX", "STORE 5:12,20 +FLAGS (\\Deleted)", "EXPUNGE"],
        );
    }
    expected.sort();
    let token = ApiCaller::token(&cluster.nodes[0]);
    let started = token.ok("POST", "/searches", &json!({ "words": ["zeppelin"] }));
    let id = started["id"].as_str().expect("an id");
    let path = format!("/searches/{id}");
    cluster.nodes[1].kill();
    let done = wait_within(Duration::from_secs(120), "the takeover", || {
        Some(token.call("GET", &path, &Value::Null).1).filter(|search| search["done"] == true)
    });
    assert_eq!(["searched_accounts", "messages", "hits"].map(|count| done[count].clone()), [12, 360, 120]);
    assert_eq!(lines(&json(&cluster.nodes[2], &["search", "show", id]), &["account", "subject"]), expected);
}
