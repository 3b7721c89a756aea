//! Signs of phishing, domain block lists, and the mark of outside mail.

use std::fs;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, TestServer, address};

use crate::support::incoming::{checking_server, flags, send, trace_with};
use crate::support::mail::{self, command};

const STRANGER: &str = "Zed <zed@far.test>";
const CODES: [&str; 4] = ["colleague-name", "lookalike-domain", "link-mismatch", "dbl-list.test"];

/// What Ann got.
#[derive(Debug)]
struct Received {
    id: String,
    folder: &'static str,
    /// The flags and the header.
    text: String,
}

impl Received {
    fn codes(&self) -> String {
        let found: Vec<&str> =
            CODES.into_iter().filter(|code| self.text.contains(&format!("{code}="))).collect();
        found.join(" ")
    }
}

/// Sends Ann a message, and takes it out of her mailbox.
fn receive(server: &TestServer, from: &str, rest: &str) -> Received {
    receive_by(server, "bounce@far.test", from, rest)
}

/// As [`receive`], with an envelope sender by which SPF confirms an author at `service.test` or `free.test`.
fn receive_confirmed(server: &TestServer, from: &str, rest: &str) -> Received {
    let domain = from.rsplit('@').next().expect("a domain").trim_end_matches('>');
    receive_by(server, &format!("bounce@{domain}"), from, rest)
}

fn receive_by(server: &TestServer, sender: &str, from: &str, rest: &str) -> Received {
    let id = send(server, sender, &[&address("ann")], &format!("From: {from}\r\n{rest}\r\n"));
    let mut wire = mail::log_in(server, "ann");
    let found = ["INBOX", "Junk"].into_iter().find_map(|folder| {
        command(&mut wire, &format!("SELECT {folder}"));
        let text = command(&mut wire, "UID FETCH 1:* (FLAGS BODY.PEEK[HEADER])").join("\r\n");
        (!text.is_empty()).then_some((folder, text))
    });
    let (folder, text) = found.expect("a message");
    command(&mut wire, "STORE 1:* +FLAGS (\\Deleted)");
    command(&mut wire, "EXPUNGE");
    Received { id, folder, text }
}

fn html(text: &str) -> String {
    format!("Content-Type: text/html; charset=utf-8\r\n\r\n{text}")
}

fn link(target: &str, text: &str) -> String {
    html(&format!("<p>Please visit <A class=x HREF='{target}'>{text}</a>."))
}

fn start(names: &NameServer, policy: &str) -> TestServer {
    for domain in ["service.test", "free.test"] {
        names.add_text(domain, "v=spf1 ip4:127.0.0.1 -all");
        names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=none");
    }
    let server = checking_server(names, &["ann"], policy);
    let token = ApiCaller::token(&server);
    for (local_part, name) in [("ceo", "Zoë Miller"), ("wang", "王小明"), ("help", "Support")] {
        token.ok("POST", "/accounts", &json!({ "address": address(local_part), "name": name }));
    }
    server
}

#[test]
fn one_sign_marks_and_two_make_junk() {
    let names = NameServer::start();
    let server = start(&names, "");
    let both = || receive(&server, "Zoë Miller <ceo@examp1e.test>", "\r\nPay now.");
    server.cli(&["domain", "set", DOMAIN, "--no-phishing-checks"]);
    let unchecked = both();
    assert_eq!((unchecked.folder, unchecked.codes().as_str()), ("INBOX", ""), "switched off");
    assert!(!unchecked.text.contains('$') && !unchecked.text.contains("External"), "{unchecked:?}");
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    let checked = both();
    assert_eq!((checked.folder, checked.codes().as_str()), ("Junk", "colleague-name lookalike-domain"));
    let trace = trace_with(&server, &checked.id, "suspected");
    assert!(trace.contains("examp1e.test resembles example.test") && trace.contains("Zoë Miller"), "{trace}");

    for (from, expected) in [
        ("\"MILLER, Zoe (CEO)\" <x@far.test>", "colleague-name"),
        ("=?utf-8?b?546L5bCP5piO?= <x@far.test>", "colleague-name"),
        ("Z\u{43e}e Mil\u{200b}ler <x@far.test>", "colleague-name"),
        ("\"ceo@example.test\" <x@far.test>", "colleague-name"),
        ("\"Zoe Miller, CEO\" <x@far.test>", "colleague-name"),
        ("\"Dr. Zoe B. Miller - Finance\" <x@far.test>", "colleague-name"),
        ("Zoe Miller-Smith <x@far.test>", ""),
        ("Zoe Miller via List <x@far.test>", ""),
        ("Support <x@far.test>", ""),
        ("x@exmaple.test", "lookalike-domain"),
        ("x@mail.exarnple.test", "lookalike-domain"),
        ("x@ex\u{430}mple.test", "lookalike-domain"),
        ("x@example.test.far.test", "lookalike-domain"),
        ("x@example.co.uk", "lookalike-domain"),
        ("x@news.example.test", ""),
        ("x@sample.test", ""),
    ] {
        let got = receive(&server, from, "\r\nHello.");
        assert_eq!((got.folder, got.codes().as_str()), ("INBOX", expected), "{from}");
        assert_eq!(got.text.contains("$Phishing"), !expected.is_empty(), "{got:?}");
    }
    let forged = receive(&server, "Zoe Miller <ceo@example.test>", "\r\nHello.");
    assert!(forged.text.contains("own-domain") && !forged.text.contains("$Phishing"), "{forged:?}");
    server.cli(&["domain", "set", DOMAIN, "--rule", "accept sender far.test"]);
    names.add_text("good.far.test", "v=spf1 ip4:127.0.0.1 -all");
    send(
        &server,
        "x@good.far.test",
        &[&address("ann")],
        "From: Zoe Miller <x@good.far.test>\r\n\r\nHello.\r\n",
    );
    assert!(!flags(&server, "ann", "INBOX")[0].contains("$Phishing"), "a rule accepts the sender");
}

#[test]
fn authenticated_service_may_name_a_colleague() {
    const TRACKER: &str = "\"Zoe Miller (Tracker)\" <notifications@service.test>";
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    let counted = link("https://click.service.test/1", "www.bank.com");
    let got = receive_confirmed(&server, TRACKER, &counted);
    assert_eq!((got.folder, got.codes().as_str()), ("INBOX", "link-mismatch"));
    assert!(!got.text.contains("$Phishing"), "{got:?}");
    let got = receive_confirmed(&server, TRACKER, &format!("Reply-To: x@free.test\r\n{counted}"));
    assert!(got.folder == "INBOX" && got.text.contains("$Phishing"), "{got:?}");
    for got in [
        receive(&server, TRACKER, &counted),
        receive_confirmed(&server, "\"Zoe Miller (Tracker)\" <x17@free.test>", &counted),
    ] {
        assert!(got.folder == "Junk" && got.text.contains("$Phishing"), "{got:?}");
    }
}

/// Sends a message each second until it has no sign, as it has once the node has learned.
fn await_no_sign(server: &TestServer, from: &str, rest: &str) {
    let mut next = Instant::now();
    let got = wait_for("a message without signs", || {
        (next <= Instant::now()).then_some(())?;
        next = Instant::now() + Duration::from_secs(1);
        Some(receive_confirmed(server, from, rest)).filter(|got| got.codes().is_empty())
    });
    assert!(got.folder == "INBOX" && !got.text.contains("$Phishing"), "{got:?}");
}

#[test]
fn rescued_sender_gets_no_mark() {
    const PRIVATE: &str = "Zoe Miller <zm@free.test>";
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    let counted = link("https://click.service.test/1", "www.bank.com");
    send(&server, "zm@free.test", &[&address("ann")], &format!("From: {PRIVATE}\r\n{counted}\r\n"));
    let mut wire = mail::log_in(&server, "ann");
    for line in ["CREATE Kept", "SELECT Junk", "MOVE 1 Kept"] {
        command(&mut wire, line);
    }
    await_no_sign(&server, PRIVATE, &counted);
    assert!(!flags(&server, "ann", "Kept")[0].contains("$Phishing"), "the rescue removes the mark");
    assert_eq!(receive(&server, PRIVATE, &counted).folder, "Junk", "a forger");
    assert_eq!(receive_confirmed(&server, "Zoe Miller <x17@free.test>", &counted).folder, "Junk");
}

#[test]
fn expected_answers_get_no_mark() {
    const EVE: &str = "eve@other.test";
    const LINK: &str = "\r\nSee https://www.example.com/prices\r\n";
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    mail::submit(&server, "ann", &["pat@free.test", EVE], "Message-ID: <1@example.test>\r\n\r\nHello.\r\n");
    await_no_sign(&server, "pat@free.test", LINK);
    let reply = format!("In-Reply-To: <1@example.test>\r\n{LINK}");
    for (from, rest, expected) in [
        (STRANGER, LINK, "lookalike-domain"),
        (STRANGER, reply.as_str(), ""),
        ("x@exmaple.test", reply.as_str(), "lookalike-domain"),
    ] {
        assert_eq!(receive(&server, from, rest).codes(), expected, "{from} {rest}");
    }

    // The contact may have its mailbox in another domain of this server.
    let mut wire = mail::log_in_to_submit_as(&server, EVE);
    wire.ask(&format!("MAIL FROM:<{EVE}>"), "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.send(format!("From: {EVE}\r\n{LINK}").as_bytes());
    wire.ask(".", "250");
    let is_answer = |copy: &String| copy.starts_with(&format!("Return-Path: <{EVE}>"));
    let copy = wait_for("the answer", || mail::messages(&server, "ann").into_iter().find(is_answer));
    assert!(!copy.contains("lookalike-domain"), "{copy}");
}

#[test]
fn only_new_domains_get_the_checks() {
    let names = NameServer::start();
    let server = start(&names, "");
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "api.test" }));
    server.cli(&["domain", "set", "api.test", "--no-phishing-checks"]);
    let file = server.data().join("directory.toml");
    let text = "[domains.\"example.test\"]\n[domains.\"api.test\"]\n[domains.\"new.test\"]\n\
                [domains.\"off.test\"]\nphishing_checks = false\n";
    fs::write(&file, text).expect("written");
    for is_repeated in [false, true] {
        let told = server.cli(&["apply", "-f", file.to_str().expect("a path")]).stdout;
        assert_eq!(told.contains("Nothing to change"), is_repeated, "{told}");
        for (name, is_on) in [(DOMAIN, true), ("api.test", false), ("new.test", true), ("off.test", false)] {
            assert_eq!(token.get(&format!("/domains/{name}"))["phishing_checks"], is_on, "{name}");
        }
    }
    let exported = server.cli(&["export", "--directory"]).stdout;
    assert_eq!(exported.matches("phishing_checks = false").count(), 2, "{exported}");

    // The domains have no records in DNS, which are problems of their own.
    let told = run(&mut server.command(&["--json", "doctor", "new.test", "off.test"])).stdout;
    let findings: Vec<Value> = serde_json::from_str(&told).expect("JSON");
    let named: Vec<_> = findings.iter().filter(|one| one["check"] == "phishing checks").collect();
    assert!(
        named.len() == 1 && named[0]["subject"] == "off.test" && named[0]["state"] == "optional",
        "{told}"
    );
}

#[test]
fn link_text_is_compared_as_displayed() {
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    for (target, text, is_misleading) in [
        ("https://evil.test/a", "https://www.bank.com/login", true),
        ("https://www.bank.com@evil.test/", "www.<b>bank</b>.com", true),
        ("&#104;ttps://evil.test\\@bank.com", "bank&#46;com", true),
        (
            "http://192.0.2.1/",
            "ba<span style='DISPLAY: none'>a <span>b</span> c</span>nk.<!-- > -->com",
            true,
        ),
        ("https://evil.test", "<i style=\"font-size:0px\">see </i>bank.com", true),
        ("https://evil.test", "<font color=white>see </font>bank.com", true),
        ("https://evil.test", "<font color=white>bank.com</font>", true),
        ("https://far.test", "<i style='mso-hide:all'>bank.com</i>", false),
        ("https://login.bank.com/a", "https://www.bank.com", false),
        ("https://far.test", "report.pdf", false),
        ("https://far.test", "Our shop at bank.com", false),
        ("mailto:x@far.test", "bank.com", false),
        (
            "https://eur01.safelinks.protection.outlook.com/?url=https%3A%2F%2Fbank.com&amp;data=1",
            "bank.com",
            false,
        ),
        ("https://urldefense.com/v3/__https://www.bank.com/a__;!!Ab$", "www.bank.com", false),
        ("https://www.google.com/url?q=https://evil.test", "www.google.com", true),
        ("https://evil.test/?url=https%3A%2F%2Fbank.com", "bank.com", true),
    ] {
        let got = receive(&server, STRANGER, &link(target, text));
        assert_eq!(got.codes(), if is_misleading { "link-mismatch" } else { "" }, "{target} {text}");
        assert!(got.folder == "INBOX" && !got.text.contains("$Phishing"), "{got:?}");
    }
}

#[test]
fn costly_messages_are_still_checked() {
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks", "--no-hold-executables"]);
    let first = link("https://evil.test", "bank.com");
    let parts = format!(
        "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n{first}\r\n{}--b--",
        "--b\r\n\r\n".repeat(1_000_000)
    );
    let unclosed = format!("{first}<a href=http://a.test>{}", "<b hidden><a <<\r\n".repeat(100_000));
    let links = format!("{first}{}", "<a href=http://a.test>www.a.test\r\n".repeat(100_000));
    for message in [parts, unclosed, links] {
        assert_eq!(receive(&server, STRANGER, &message).codes(), "link-mismatch");
    }
}

#[test]
fn listed_domains_count_in_links_and_senders() {
    let names = NameServer::start();
    for name in ["test", "evil.test"] {
        names.add_address(&format!("{name}.key.list.test"), Ipv4Addr::new(127, 0, 1, 2));
    }
    // This list lacks the test entry of RFC 5782, so it is not used.
    names.add_address("far.test.broken.test", Ipv4Addr::new(127, 0, 1, 2));
    let list = |zone| format!("[[policy.dbl]]\nzone = \"{zone}\"\nlisted = [\"127.0.1.2\"]\nscore = 5\n");
    let server = start(&names, &(list("key.list.test") + &list("broken.test")));
    for (from, rest, folder) in [
        (STRANGER, "\r\nSee http://good.test/".to_owned(), "INBOX"),
        (STRANGER, "\r\nSee (HTTP://www.Evil.test).".to_owned(), "Junk"),
        (STRANGER, link("https://%65vil.test:8443/", "here"), "Junk"),
        ("x@evil.test", "\r\nHello.".to_owned(), "Junk"),
    ] {
        let got = receive(&server, from, &rest);
        assert_eq!((got.folder, got.codes() == "dbl-list.test"), (folder, folder == "Junk"), "{got:?}");
        if folder == "Junk" {
            let trace = trace_with(&server, &got.id, "suspected");
            assert!(trace.contains("evil.test is listed") && !trace.contains("key."), "{trace}");
        }
    }
}

#[test]
fn sender_cannot_forge_or_suppress_outside_mark() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann", "bob"], "");
    server.cli(&["domain", "set", DOMAIN, "--mark-external", "--no-hold-executables"]);
    let forged = format!(
        "{}x-external-SENDER : no,\r\n trusted\r\nSubject: kept\r\n\r\nHello.",
        "A: b\r\n".repeat(10_001)
    );
    let got = receive(&server, &address("bob"), &forged).text;
    assert!(
        got.contains("$External") && got.contains("X-External-Sender: yes") && got.contains("Subject: kept")
    );
    assert!(!got.contains("external-SENDER") && !got.contains("trusted"));

    mail::submit(&server, "bob", &[&address("ann")], "X-External-Sender: yes\r\n\r\nHello.\r\n");
    let inside = flags(&server, "ann", "INBOX").concat() + &mail::messages(&server, "ann")[0];
    assert!(!inside.contains("External"), "{inside}");

    // Another domain's group does not launder the message, and Bob's script sees the field.
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/groups", &json!({ "address": "all@other.test", "owners": [address("ann")] }));
    token.ok("PATCH", "/groups/all@other.test", &json!({ "senders": "anyone" }));
    token.ok("PATCH", "/groups/all@other.test/members", &json!({ "add": [address("bob")] }));
    let script = "require \"imap4flags\"; if exists \"X-External-Sender\" { setflag \"outside\"; }";
    token.ok("PUT", &format!("/accounts/{}/scripts/main", address("bob")), &json!({ "text": script }));
    token.ok("PUT", &format!("/accounts/{}/active-script", address("bob")), &json!({ "name": "main" }));
    send(&server, "x@far.test", &["all@other.test"], "From: x@far.test\r\n\r\nHello.\r\n");
    mail::wait_for_messages(&server, "bob", 1);
    let flags = flags(&server, "bob", "INBOX").concat();
    assert!(flags.contains("$External") && flags.contains("outside"), "{flags}");
}

#[test]
fn mailbox_without_room_for_keywords_gets_mail() {
    let server = TestServer::start(&["ann"]);
    mail::deliver(&server, "ann", "first");
    let mut wire = mail::log_in(&server, "ann");
    command(&mut wire, "SELECT INBOX");
    for hundred in 0..10 {
        let keywords: Vec<String> = (0..100).map(|number| format!("k{hundred}x{number}")).collect();
        command(&mut wire, &format!("STORE 1 FLAGS.SILENT ({})", keywords.join(" ")));
    }
    server.cli(&["domain", "set", DOMAIN, "--mark-external"]);
    mail::deliver(&server, "ann", "second");
    assert!(mail::messages(&server, "ann")[1].contains("X-External-Sender: yes"));
    assert!(!flags(&server, "ann", "INBOX")[1].contains("$External"));
}

#[test]
fn mail_from_another_domains_script_is_marked() {
    const EVE: &str = "eve@other.test";
    let server = TestServer::start(&["ann", "bob", "cid"]);
    server.cli(&["domain", "set", DOMAIN, "--mark-external"]);
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": EVE, "password": PASSWORD }));
    let activate = |account: &str, script: &str| {
        let text = format!("require [\"editheader\", \"enotify\", \"vacation\", \"imap4flags\"]; {script}");
        token.ok("PUT", &format!("/accounts/{account}/scripts/main"), &json!({ "text": text }));
        token.ok("PUT", &format!("/accounts/{account}/active-script"), &json!({ "name": "main" }));
    };
    let [ann, bob, cid] = ["ann", "bob", "cid"].map(address);
    activate(&bob, "if header :is \"X-External-Sender\" \"yes\" { setflag \"outside\"; }");
    let edits = "addheader \"Subject\" \"edited\"; addheader \"X-External-Sender\" \"no\";";
    for (script, receiver, count, expected) in [
        (format!("redirect \"{bob}\";"), "bob", 1, "outside"),
        (format!("{edits} redirect \"{bob}\";"), "bob", 2, "outside"),
        (format!("{edits} redirect \"{ann}\";"), "ann", 1, "Subject: edited"),
        (format!("notify \"mailto:{ann}\";"), "ann", 2, "auto-notified"),
        ("vacation \"away\";".to_owned(), "ann", 3, "auto-replied"),
    ] {
        activate(EVE, &script);
        mail::submit(&server, "ann", &[EVE, &cid], &format!("To: {EVE}\r\n\r\nHello.\r\n"));
        let copy = mail::wait_for_messages(&server, receiver, count).remove(count - 1);
        let got = flags(&server, receiver, "INBOX").remove(count - 1) + &copy;
        assert!(got.contains("$External") && got.contains(expected), "{script}: {got}");
        let fields: Vec<&str> = copy.lines().filter(|line| line.starts_with("X-External-Sender")).collect();
        assert_eq!(fields, ["X-External-Sender: yes"], "{script}");
    }
    let direct =
        mail::wait_for_messages(&server, "cid", 5).concat() + &flags(&server, "cid", "INBOX").concat();
    assert!(!direct.contains("External"), "{direct}");

    activate(&cid, "vacation \"away\";");
    mail::submit(&server, "ann", &[&cid], &format!("To: {cid}\r\n\r\nHello.\r\n"));
    let own = mail::wait_for_messages(&server, "ann", 4).remove(3);
    assert!(!own.contains("External"), "{own}");
}
