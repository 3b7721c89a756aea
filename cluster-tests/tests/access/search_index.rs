//! Tests SEARCH with the index, before the index exists, and after one of the index's objects was lost. Also
//! tests the search in attached documents, and the process that reads them.

use std::fmt::Write as _;
use std::fs;
use std::io::{Cursor, Write as _};
use std::process::{Command, Stdio};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::binary::{self, sterna};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::worst_cases::scripts::{slow_documents, with_documents};
use sterna_cluster_tests::{needs, require};

use crate::support::{jmap_objects, mail};

const MESSAGES: usize = 300;

const KEYS: [&str; 14] = [
    "TEXT word17",
    "BODY word17",
    "TEXT \"7 word1\"",
    "BODY \"subject 12\"",
    "TEXT \"subject: subject 12\"",
    "TEXT ann@",
    "BODY ann@",
    "NOT TEXT word1 UNDELETED",
    "OR TEXT word250 SUBJECT \"subject 9\"",
    "TEXT word3 LARGER 1000",
    "TEXT word3 SINCE 1-Jan-2020 HEADER Message-ID <1",
    "OR BODY ord29 NOT BODY o",
    "TEXT absent",
    "TEXT \"\"",
];

/// Returns 300 messages as the literals of one APPEND. Each is shorter than 4 KiB, and their index is
/// much longer.
fn messages() -> String {
    let mut literals = String::new();
    for number in 0..MESSAGES {
        let words: Vec<_> =
            (1..160).map(|at| format!("word{}", (number * number + at * at * at) % 400)).collect();
        let text = words.chunks(12).map(|line| line.join(" ")).collect::<Vec<_>>().join("\r\n");
        let message = format!(
            "From: bob@example.org\r\nTo: ann@example.test\r\nSubject: subject {number}\r\n\
             Message-ID: <{number}@example.org>\r\n\r\n{text}\r\n"
        );
        write!(literals, " {{{}+}}\r\n{message}", message.len()).expect("memory");
    }
    literals
}

fn search(server: &TestServer) -> Vec<Vec<String>> {
    let mut client = mail::log_in(server, "ann");
    mail::command(&mut client, "SELECT INBOX");
    let search = |key: &&str| {
        let answer = mail::command(&mut client, &format!("UID SEARCH {key}"));
        answer.into_iter().filter(|line| line.starts_with("* SEARCH")).collect()
    };
    KEYS.iter().map(search).collect()
}

pub(crate) fn wait_for_index(server: &TestServer) {
    let all = found(server, "ALL");
    let last: u64 = all.rsplit(' ').next().and_then(|uid| uid.parse().ok()).expect("a UID");
    wait_for("the index", || {
        let status = server.cli(&["search", "status", &address("ann"), "--json"]).stdout;
        let status: Value = serde_json::from_str(&status).expect("JSON");
        let inbox = status["items"].as_array()?.iter().find(|item| item["mailbox"] == "INBOX")?.clone();
        (inbox["indexed_uid"] == last).then_some(())
    });
}

#[test]
fn only_server_administrator_repeats_rebuild() {
    let server = TestServer::start(&["ann", "boss"]);
    server.cli(&["account", "role", &address("boss"), "--domains", DOMAIN, "--mail-access"]);
    let boss = ApiCaller::log_in(&server, &address("boss"));
    let path = format!("/accounts/{}/search/rebuild", address("ann"));
    let rebuild = |caller: &ApiCaller| caller.call("POST", &path, &json!({})).0;
    assert_eq!(rebuild(&boss), 200, "there is no index yet");
    mail::command(&mut mail::log_in(&server, "ann"), &format!("APPEND INBOX{}", messages()));
    wait_for_index(&server);
    assert_eq!(rebuild(&boss), 200, "the index is new, but was never rebuilt");
    wait_for_index(&server);
    assert_eq!(rebuild(&boss), 429);
    assert_eq!(rebuild(&ApiCaller::token(&server)), 200);
}

#[test]
fn index_changes_no_search_result() {
    // On a busy machine the indexer writes several smaller parts. With this setting they are objects too.
    let settings = "[bodies]\nstaging_octets = 4096\n".to_owned();
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let mut client = mail::log_in(&server, "ann");
    mail::command(&mut client, &format!("APPEND INBOX{}", messages()));
    let expected = search(&server);
    assert!(expected[0][0].len() > "* SEARCH".len() && expected[12] == ["* SEARCH"], "{expected:?}");
    wait_for_index(&server);
    assert_eq!(search(&server), expected);

    server.terminate();
    server.wait();
    let objects = fs::read_dir(server.data().join("bodies/bodies")).expect("the index is an object");
    let lost = objects.map(|object| fs::remove_file(object.expect("an object").path()).expect("deletes"));
    assert!(lost.count() > 0);
    server.run();
    assert_eq!(search(&server), expected);
    wait_for_index(&server);
    assert_eq!(search(&server), expected);
}

/// Starts a server with two messages that contain "hare", and damages the body of the first.
pub(crate) fn server_with_damaged_body() -> TestServer {
    server_with_damaged_body_below("")
}

/// Likewise, with further header fields in the first message.
fn server_with_damaged_body_below(fields: &str) -> TestServer {
    let settings = "[bodies]\nstaging_octets = 4096\n".to_owned();
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    // A message of this length gets an object of its own at once.
    let mut random = StdRng::seed_from_u64(1);
    let lines: Vec<_> = (0..60_000).map(|_| format!("{:x}\r\n", random.random::<u128>())).collect();
    for (subject, fields, text) in [("broken", fields, lines.concat()), ("intact", "", String::new())] {
        let message = format!("{fields}Subject: {subject}\r\n\r\nhare\r\n{text}");
        let append = format!("APPEND INBOX {{{}+}}\r\n{message}", message.len());
        mail::command(&mut mail::log_in(&server, "ann"), &append);
    }
    server.stop();
    for object in fs::read_dir(server.data().join("bodies/bodies")).expect("a folder") {
        let path = object.expect("an object").path();
        let damaged: Vec<u8> = fs::read(&path).expect("a file").iter().map(|octet| !octet).collect();
        fs::write(path, damaged).expect("a writable folder");
    }
    server.run();
    server
}

#[test]
fn imap_search_skips_damaged_body() {
    let server = server_with_damaged_body();
    for (key, expected) in [
        ("BODY hare", "* SEARCH 2"),
        ("NOT BODY hare", "* SEARCH"),
        ("NOT TEXT absent", "* SEARCH 2"),
        ("NOT HEADER X-Keep yes", "* SEARCH 2"),
        ("OR BODY hare SUBJECT broken", "* SEARCH 1 2"),
    ] {
        assert_eq!(found(&server, key), expected, "{key}");
    }
    wait_for("the log line", || server.log().contains("damaged message left out of a search").then_some(()));
}

#[test]
fn jmap_answers_despite_damaged_body() {
    let server = server_with_damaged_body();
    let client = jmap_objects::client(&server, "ann");
    let call = |name: &str, arguments: Value| jmap_objects::call(&client, name, arguments);
    let query = |filter: &Value| call("Email/query", json!({"filter": filter}))["ids"].take();
    let ids = ["broken", "intact"].map(|subject| query(&json!({"subject": subject}))[0].take());
    let not = |conditions: Value| json!({"operator": "NOT", "conditions": conditions});
    for filter in [
        json!({"text": "hare"}),
        not(json!([{"body": "absent"}])),
        not(json!([{"body": "absent"}, {"hasKeyword": "$flagged"}])),
        not(json!([{"body": "absent", "minSize": 1}])),
        not(json!([not(json!([{"body": "hare"}, {"hasKeyword": "$flagged"}]))])),
    ] {
        assert_eq!(query(&filter), json!([ids[1]]), "{filter}");
    }

    let snippets = call("SearchSnippet/get", json!({"emailIds": ids, "filter": {"body": "hare"}}));
    assert_eq!(snippets["list"][0], json!({"emailId": ids[0], "subject": null, "preview": null}));
    assert_eq!(snippets["list"][1]["preview"], "<mark>hare</mark>");

    let properties = ["subject", "bodyValues", "header:Subject"];
    let get = |ids: &[Value]| {
        client.call("Email/get", json!({"ids": ids, "properties": properties, "fetchAllBodyValues": true}))
    };
    let emails = get(&ids).expect("both Emails");
    assert_eq!(emails["list"][1]["bodyValues"]["0"]["value"], "hare\n");
    let damaged = &emails["list"][0];
    assert!(damaged["subject"] == "broken" && damaged.get("header:Subject").is_none(), "{damaged}");
    let text = &damaged["bodyValues"]["0"];
    assert!(text["isEncodingProblem"] == true && text["isTruncated"] == true, "{text}");
    assert!(text["value"].as_str().is_some_and(|value| value.contains("damaged")), "{text}");
    assert_eq!(get(&ids[..1]), Err("serverFail".to_owned()));
}

#[test]
fn damaged_body_without_summary_fails_no_list() {
    // The summary is too large to be stored.
    let recipients: Vec<_> = (0..900).map(|number| format!("{number:060}@{number:030}.example")).collect();
    let server = server_with_damaged_body_below(&format!("To: {}\r\n", recipients.join(",\r\n ")));
    let mut imap = mail::log_in(&server, "ann");
    mail::command(&mut imap, "SELECT INBOX");
    for (command, expected) in [
        ("SORT (REVERSE SUBJECT) UTF-8 ALL", "* SORT 2 1"),
        ("THREAD REFERENCES UTF-8 ALL", "* THREAD (1)(2)"),
    ] {
        let answer = mail::command(&mut imap, command);
        assert!(answer.iter().any(|line| line == expected), "{answer:?}");
    }

    let client = jmap_objects::client(&server, "ann");
    let arguments = json!({"properties": ["subject", "preview", "bodyValues"], "fetchAllBodyValues": true});
    let emails = client.call("Email/get", arguments).expect("both Emails")["list"].take();
    let with = |subject: Value| {
        let found = emails.as_array().expect("a list").iter().find(|email| email["subject"] == subject);
        found.unwrap_or_else(|| panic!("{emails}"))
    };
    assert_eq!(with("intact".into())["bodyValues"]["0"]["value"], "hare\n");
    let damaged = with(Value::Null);
    for text in [&damaged["preview"], &damaged["bodyValues"]["0"]["value"]] {
        assert!(text.as_str().is_some_and(|text| text.contains("damaged")), "{damaged}");
    }
}

/// Returns a message with these documents, as a literal.
pub(crate) fn message_with_documents(documents: &[(&str, Vec<u8>)]) -> String {
    let mut message = String::from(
        "Subject: documents\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n",
    );
    for (name, document) in documents {
        let encoded = BASE64_STANDARD.encode(document);
        write!(
            message,
            "--b\r\nContent-Type: application/octet-stream; name={name}\r\nContent-Transfer-Encoding: base64\r\n\r\n"
        )
        .expect("memory");
        for line in encoded.as_bytes().chunks(76) {
            message.push_str(std::str::from_utf8(line).expect("ASCII"));
            message.push_str("\r\n");
        }
    }
    message.push_str("--b--\r\n");
    format!(" {{{}+}}\r\n{message}", message.len())
}

fn found(server: &TestServer, key: &str) -> String {
    let mut client = mail::log_in(server, "ann");
    mail::command(&mut client, "SELECT INBOX");
    let answer = mail::command(&mut client, &format!("UID SEARCH {key}"));
    answer.into_iter().find(|line| line.starts_with("* SEARCH")).expect("a result")
}

#[test]
fn text_of_documents_is_found_once_indexed() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../gateway/message/tests/documents");
    let sample = |name| (name, fs::read(format!("{folder}/{name}")).expect("a sample"));
    let bomb = ("bomb.docx", unpacks_to_much());
    let server = TestServer::start(&["ann"]);
    let mut client = mail::log_in(&server, "ann");
    for documents in [
        vec![bomb, ("broken.pdf", b"%PDF-1.7\nbroken".to_vec()), sample("letter.pdf")],
        vec![sample("letter.docx"), sample("letter.odt"), sample("letter.rtf")],
        vec![sample("prices.xlsx"), sample("slides.pptx")],
        vec![sample("prices.ods"), sample("slides.odp")],
    ] {
        mail::command(&mut client, &format!("APPEND INBOX{}", message_with_documents(&documents)));
    }
    assert_eq!(found(&server, "TEXT broken.pdf"), "* SEARCH 1");
    server.cli(&["search", "rebuild", &address("ann")]);
    // The indexer commits whenever its time slice ends, so the first messages can be found before the last.
    wait_for_index(&server);
    for (key, expected) in [
        ("BODY \"the word zeppelin\"", "* SEARCH 1 2"),
        ("TEXT 4711.5", "* SEARCH 3 4"),
        ("TEXT \"quarterly beacons\"", "* SEARCH 3 4"),
        ("TEXT broken.pdf", "* SEARCH 1"),
        ("BODY absent", "* SEARCH"),
    ] {
        assert_eq!(found(&server, key), expected, "{key}");
    }
}

#[test]
fn documents_stay_searchable_while_old_index_is_replaced() {
    require!(needs::third_release());
    let mut server =
        TestServer::start_with(&["ann"], &Options { binary: binary::third_release(), ..Options::default() });
    let message = message_with_documents(&[("a.rtf", br"{\rtf1 J\'e9r\'f4me}".to_vec())]);
    mail::command(&mut mail::log_in(&server, "ann"), &format!("APPEND INBOX{message}"));
    server.cli(&["search", "rebuild", "--all"]);
    wait_for_index(&server);
    server.stop();
    server.install(sterna());
    server.run();
    wait_for("the new index", || {
        assert_eq!(found(&server, "CHARSET UTF-8 BODY {8+}\r\nJérôme"), "* SEARCH 1");
        (found(&server, "BODY jerome") == "* SEARCH 1").then_some(())
    });
}

/// Returns an office document of a few hundred kilobytes that exceeds the size limit when it is unpacked.
fn unpacks_to_much() -> Vec<u8> {
    let options =
        zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Deflated);
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file("word/document.xml", options).expect("memory");
    archive.write_all(b"<t>").expect("memory");
    for _ in 0..150 {
        archive.write_all(&[b'<'; 1 << 20]).expect("memory");
    }
    archive.finish().expect("memory").into_inner()
}

#[test]
fn slow_documents_do_not_delay_other_mailboxes() {
    let server = TestServer::start(&["ann", "bob"]);
    let slow = slow_documents();
    let quick = with_documents(&[b"{\\rtf1 hare}"]);
    let [mut ann, mut bob] = [("ann", &slow, 4), ("bob", &quick, 1)].map(|(account, message, count)| {
        let mut wire = mail::log_in(&server, account);
        let literal = format!(" {{{}+}}\r\n{message}", message.len());
        mail::command(&mut wire, &format!("APPEND INBOX{}", literal.repeat(count)));
        mail::command(&mut wire, "SELECT INBOX");
        wire
    });
    server.cli(&["search", "rebuild", "--all"]);
    let found = |wire: &mut _, key: &str| mail::command(wire, &format!("SEARCH {key}")).remove(0);
    wait_for("the text of the quick document", || {
        (found(&mut bob, "BODY hare") == "* SEARCH 1").then_some(())
    });
    assert_ne!(found(&mut ann, "BODY tortoise"), "* SEARCH 1 2 3 4", "the slow documents came first");
    assert_eq!(
        found(&mut ann, "TEXT documents"),
        "* SEARCH 1 2 3 4",
        "other text is found without the index"
    );
}

#[test]
fn converter_can_open_no_file_and_no_socket() {
    let output = Command::new(sterna()).arg("document-text").env("STERNA_TEST_SANDBOX", "1").output();
    let output = output.expect("starts");
    let denied = "denied: files, inherited files, sockets, programs, signals, other processes\n";
    assert_eq!(String::from_utf8_lossy(&output.stdout), denied, "{output:?}");
}

/// Returns the number of seccomp filters of a process or thread, given by its folder in `/proc`.
fn seccomp_filters(folder: &str) -> Option<u32> {
    let status = fs::read_to_string(format!("{folder}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("Seccomp_filters:"))?.trim().parse().ok()
}

#[test]
fn converter_confines_all_threads_before_reading() {
    let mut command = Command::new(sterna());
    command.arg("document-text").stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().expect("starts");
    let mut input = child.stdin.take().expect("a pipe");
    // This is more than the pipe holds, so the process has begun to read.
    input.write_all(format!("{{\\rtf1 hare{}", "\r\n".repeat(1 << 20)).as_bytes()).expect("read");
    let inherited = seccomp_filters("/proc/self").expect("Linux 5.9 or later");
    for thread in fs::read_dir(format!("/proc/{}/task", child.id())).expect("a running process") {
        let folder = thread.expect("a thread").path().display().to_string();
        assert_eq!(seccomp_filters(&folder), Some(inherited + 1), "{folder}");
    }
    input.write_all(b"}").expect("read");
    drop(input);
    let output = child.wait_with_output().expect("ends");
    assert!(output.status.success() && output.stdout.starts_with(b"hare"), "{output:?}");
}
