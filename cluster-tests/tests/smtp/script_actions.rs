//! The mail and the folders that the actions of Sieve scripts create, and the ways in which junk leaves Junk.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use crate::support::{incoming, mail};

fn activate(server: &TestServer, account: &str, commands: &str) {
    let require = r#"require ["editheader", "enotify", "fileinto", "mailbox", "reject", "vacation"];"#;
    put_script(server, &address(account), &format!("{require}{commands}"));
}

/// Sends a message to Ann from outside. The caller reads the reply.
fn send(server: &TestServer, sender: &str, fields: &str) -> LineClient {
    let mut wire = mail::greet(server);
    wire.ask(&format!("MAIL FROM:<{sender}> BODY=8BITMIME"), "250");
    wire.ask("RCPT TO:<ann@example.test>", "250");
    wire.ask("DATA", "354");
    wire.send_line(&format!("From: x@far.test\r\n{fields}\r\n\r\nHello to the café.\r\n."));
    wire
}

#[track_caller]
fn assert_has(message: &str, present: &[&str], absent: &[&str]) {
    present.iter().for_each(|text| assert!(message.contains(text), "no {text} in {message}"));
    absent.iter().for_each(|text| assert!(!message.contains(text), "{text} in {message}"));
}

#[test]
fn fileinto_subscribes_folder_and_files_once() {
    let server = TestServer::start(&["ann"]);
    activate(&server, "ann", r#"fileinto :create "Lists/Dev"; fileinto "INBOX"; keep;"#);
    mail::deliver(&server, "ann", "hello");
    mail::wait_for_empty_queue(&server);
    let listed = mail::command(&mut mail::log_in(&server, "ann"), r#"LSUB "" Lists*"#).concat();
    assert_eq!((listed.matches("Lists").count(), mail::count(&server, "ann")), (2, 1), "{listed}");
}

#[test]
fn notification_follows_its_uri() {
    let server = TestServer::start(&["ann", "bob", "eve", "kim"]);
    let script = r#"notify "mailto:bob%40example.test?subject=Ping%0D%0AX:1&cc=eve@example.test&body=See%20it&from=a@boss.test";
        notify :importance "1" "mailto:bob@example.test,kim@example.test";"#;
    activate(&server, "ann", script);
    send(&server, "x@far.test", "Subject: loop\r\nAuto-Submitted: auto-notified").expect("250");
    send(&server, "", "Subject: news\r\nList-Unsubscribe: <mailto:u@far.test>").expect("250");
    let last = mail::wait_for_messages(&server, "kim", 1).concat();
    assert_has(
        &last,
        &["Subject: news\r\nDate", "Importance: high", "owner-email=\"ann@example.test\""],
        &["loop"],
    );
    for account in ["bob", "eve"] {
        let all = mail::wait_for_messages(&server, account, 1).concat();
        assert_has(&all, &["Subject: Ping", "Cc: eve@", "\r\n\r\nSee it"], &["boss", "\nX:", "news"]);
    }
}

#[test]
fn vacation_keeps_name_and_obeys_suppression() {
    let server = TestServer::start(&["ann", "bob"]);
    activate(
        &server,
        "ann",
        r#"deleteheader "Precedence"; vacation :from "Sales <ann@example.test>" "Away";"#,
    );
    for fields in ["Subject: one\r\nX-Auto-Response-Suppress: All", "Subject: two\r\nPrecedence: bulk"] {
        mail::submit(
            &server,
            "bob",
            &[&address("ann")],
            &format!("To: ann@example.test\r\n{fields}\r\n\r\nHi\r\n"),
        );
    }
    let reply = mail::wait_for_messages(&server, "bob", 1).concat();
    assert_has(&reply, &["From: \"Sales\" <ann@example.test>", "Auto: two"], &[]);
}

#[test]
fn reject_tells_its_reason() {
    let server = TestServer::start(&["ann", "bob", "eve"]);
    activate(&server, "ann", "reject \"Büro\r\ngeschlossen\";");
    mail::submit(&server, "bob", &[&address("ann")], "Subject: x\r\n\r\nHi\r\n");
    assert_has(&mail::wait_for_messages(&server, "bob", 1)[0], &["Büro geschlossen", "Status: 5.7.1"], &[]);

    // A sender that may be forged gets no report.
    activate(&server, "ann", "reject \"Büro\r\ngeschlossen\"; notify \"mailto:eve@example.test\";");
    let mut wire = send(&server, "x@far.test", "Subject: refused");
    for expected in ["550-5.7.1 Buro", "550 5.7.1 geschlossen"] {
        assert_eq!(wire.line().expect("a reply"), expected);
    }
    assert_has(&mail::wait_for_messages(&server, "eve", 1)[0], &["Subject: refused"], &[]);
    assert_eq!(mail::count(&server, "ann"), 0);
}

#[test]
fn redirect_forwards_changed_header() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    let [new, old] = ["new.test", "old.test"].map(|domain| {
        let host = loopback_address();
        names.add_address(domain, host);
        if domain == "new.test" { Sink::accepting(host, port) } else { Sink::without_eight_bit(host, port) }
    });
    let options =
        Options { name_server: Some(names.address()), outbound_port: Some(port), ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob", "eve"], &options);
    let script = format!(
        r#"redirect "early@new.test"; addheader "X-Rule" "ann"; deleteheader "X-Secret";
        redirect "late@new.test"; redirect "late@old.test"; redirect "bob@example.test";
        redirect "eve@example.test";
        deleteheader "From"; addheader "From" "bob@example.test"; redirect "forged@new.test";
        deleteheader "From"; addheader "From" "ann@example.test"; redirect "own@new.test";
        {} redirect "large@new.test";"#,
        format!("addheader \"X-Long\" \"{}\";", "a".repeat(900)).repeat(5)
    );
    activate(&server, "ann", &script);
    mail::remove_forward_notice(&server, "ann");
    activate(&server, "eve", r#"if exists "X-Rule" { addheader "X-Rule" "eve"; }"#);
    let fields = "X-Secret: 1\r\nSubject: redirect\r\nContent-Type: text/plain; charset=utf-8";
    send(&server, "x@far.test", fields).expect("250");
    mail::wait_for_empty_queue(&server);
    let sent = new.wait_for(3);
    let to = |name: &str| sent.iter().find(|one| one.contains(&format!("Args: <{name}@"))).expect(name);
    for name in ["early", "forged", "large"] {
        assert_has(to(name), &["X-Secret", "From: x@far.test"], &["X-Rule", "From: bob"]);
    }
    assert_has(to("late"), &["X-Rule: ann", "Delivered-To: ann@", "café"], &["X-Secret"]);
    assert_has(to("own"), &["From: ann@"], &["From: x@"]);
    assert_has(&old.wait_for(1)[0], &["X-Rule: ann", "caf=C3=A9"], &["X-Secret"]);
    assert_has(&mail::messages(&server, "bob")[0], &["X-Rule: ann", "café"], &["X-Secret"]);
    assert_has(&mail::messages(&server, "eve")[0], &["X-Rule: ann", "X-Rule: eve"], &["X-Secret"]);
    assert_eq!(mail::count(&server, "ann"), 0);

    send(&server, "x@far.test", &format!("DKIM-Signature: v=1; h=to: x-secret\r\n{fields}")).expect("250");
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "ann"), 1, "the next server may refuse a broken signature");
}

#[test]
fn only_tests_for_spam_move_junk() {
    let names = NameServer::start();
    let server = incoming::checking_server(&names, &["ann"], "");
    server.cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: casino"]);
    let script = r#"require ["fileinto", "mailbox", "spamtest"];
        if allof (header :contains "x-spam-status" "Yes", header :contains "subject" "field") {
            fileinto :create "Suspects"; stop;
        }
        if not spamtest "0" { if header :contains "subject" "score" { fileinto "Suspects"; stop; } }
        if address "from" "boss@far.test" { fileinto :create "Boss"; }"#;
    put_script(&server, &address("ann"), script);
    for subject in ["casino", "casino field", "casino score", "agenda"] {
        let message = format!("From: boss@far.test\r\nSubject: {subject}\r\n\r\nHello.\r\n");
        incoming::send(&server, "boss@far.test", &[&address("ann")], &message);
        mail::wait_for_empty_queue(&server);
    }
    let mut wire = mail::log_in(&server, "ann");
    for (folder, count) in [("Boss", 1), ("Junk", 1), ("Suspects", 2), ("INBOX", 0)] {
        let status = mail::command(&mut wire, &format!("STATUS {folder} (MESSAGES)")).concat();
        assert!(status.contains(&format!("(MESSAGES {count})")), "{status}");
    }
}

#[test]
fn pop3_has_junk_once_user_chooses_it() {
    let names = NameServer::start();
    let server = incoming::checking_server(&names, &["ann", "bob"], "");
    let ann = address("ann");
    server.cli(&["domain", "set", DOMAIN, "--rule", "junk header Subject: casino"]);
    for subject in ["casino", "agenda"] {
        let message = format!("From: a@far.test\r\nSubject: {subject}\r\n\r\nHello.\r\n");
        incoming::send(&server, "a@far.test", &[&ann], &message);
    }
    mail::wait_for_empty_queue(&server);
    let log_in = |messages: usize| {
        let mut wire = LineClient::connect_tls(server.port(Service::Pop3s), server.authority());
        wire.expect("+OK");
        for line in [format!("USER {ann}"), format!("PASS {PASSWORD}")] {
            wire.send_line(&line);
            wire.expect("+OK");
        }
        wire.send_line("STAT");
        wire.expect(&format!("+OK {messages} "));
        wire
    };
    let finish = |mut wire: LineClient, commands: &str| {
        wire.send_line(&format!("{commands}QUIT"));
        wire.until_closed()
    };
    let before = finish(log_in(1), "UIDL 1\r\n");
    let choose = |user: &str| {
        let path = format!("/accounts/{ann}/spam");
        ApiCaller::log_in(&server, &address(user)).call("PATCH", &path, &json!({ "pop3_junk": true })).0
    };
    assert!(choose("bob") >= 400 && choose("ann") == 200);
    // Both messages have the UID 1.
    let read = finish(log_in(2), "UIDL 1\r\nUIDL 2\r\nRETR 1\r\nRETR 2\r\nDELE 1\r\n");
    let ids: Vec<_> = read.lines().take(2).map(|line| line.rsplit(' ').next()).collect();
    assert!(
        ids[0] != ids[1] && ids[1] == before.lines().next().and_then(|line| line.rsplit(' ').next()),
        "{read}"
    );
    let [junk, good] = ["Subject: casino", "Subject: agenda"].map(|field| read.find(field).expect(field));
    assert!(junk < good, "{read}");
    assert!(finish(log_in(1), "RETR 1\r\n").contains("Subject: agenda"));
    server.cli(&["account", "set", &ann, "--no-pop3-junk"]);
    incoming::send(&server, "a@far.test", &[&ann], "From: a@far.test\r\nSubject: casino\r\n\r\nAgain.\r\n");
    mail::wait_for_empty_queue(&server);
    log_in(1);
}
