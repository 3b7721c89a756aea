//! Junk goes into quarantine by its score or by a rule, and an administrator releases it.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};

use crate::support::incoming::{checking_server, flags, json, send, trace_with};
use crate::support::mail;

const SUBJECT: &str = "<img src=x onerror=alert(1)> casino";

fn start(names: &NameServer) -> TestServer {
    names.add_text("_dmarc.bank.test", "v=DMARC1; p=reject");
    let server = checking_server(names, &["ann", "bob", "boss"], "");
    server.cli(&[
        "domain",
        "set",
        DOMAIN,
        "--rule",
        "quarantine header Subject: casino",
        "--quarantine-days",
        "3",
    ]);
    ApiCaller::token(&server).ok(
        "PUT",
        &format!("/accounts/{}/role", address("boss")),
        &json!({ "domains": [DOMAIN], "mail_access": true }),
    );
    server
}

fn send_to(server: &TestServer, sender: &str, recipients: &[&str], subject: &str) -> String {
    let id = send(
        server,
        sender,
        recipients,
        &format!("From: {sender}\r\nSubject: {subject}\r\n\r\nYou have won.\r\n"),
    );
    mail::wait_for_empty_queue(server);
    id
}

/// Returns the number of messages in INBOX and in Junk.
fn counts(server: &TestServer, account: &str) -> [usize; 2] {
    ["INBOX", "Junk"].map(|folder| flags(server, account, folder).len())
}

#[test]
fn quarantined_mail_waits_for_its_release() {
    let names = NameServer::start();
    let server = start(&names);
    let [ann, bob] = ["ann", "bob"].map(address);
    server.cli(&["account", "set", &bob, "--forward", "bob@far.test"]);
    mail::remove_forward_notice(&server, "bob");
    let id = send_to(&server, "win@spam.test", &[&ann, &bob], SUBJECT);
    assert_eq!([counts(&server, "ann"), counts(&server, "bob")], [[0, 0]; 2]);
    assert_eq!(ApiCaller::log_in(&server, &ann).get(&format!("/accounts/{ann}/deleted"))["items"], json!([]));
    let listed = &json(&server, &["quarantine", "list"])[0];
    assert_eq!(
        [&listed["id"], &listed["from"], &listed["reason"]],
        [&id[..], "win@spam.test", "header-rule-1-quarantine"]
    );
    assert_eq!(listed["recipients"], json!([ann, bob]));
    let kept_ms = listed["expires"].as_i64().expect("a time") - listed["at"].as_i64().expect("a time");
    assert_eq!(kept_ms, 3 * 24 * 60 * 60 * 1000);
    let shown = json(&server, &["quarantine", "show", &id]);
    assert_eq!([&shown["subject"], &shown["preview"]], [SUBJECT, "You have won."]);
    trace_with(&server, &id, "quarantined");

    assert_eq!(json(&server, &["quarantine", "release", &id, "--recipient", &bob])["copies"], 1);
    assert_eq!([counts(&server, "ann"), counts(&server, "bob")], [[0, 0], [1, 0]]);
    assert_eq!(json(&server, &["quarantine", "list"])[0]["recipients"], json!([ann]));
    assert_eq!(json(&server, &["quarantine", "release", &id])["copies"], 1);
    assert_eq!([counts(&server, "ann"), counts(&server, "bob")], [[1, 0]; 2]);
    assert_eq!(json(&server, &["quarantine", "list"]), json!([]));
    let audit = server.cli(&["audit", "--object", DOMAIN]).stdout;
    assert!(
        audit.contains("Shows a message in quarantine") && audit.contains("Releases a message"),
        "{audit}"
    );
}

#[test]
fn each_domain_has_its_own_quarantine() {
    let names = NameServer::start();
    let server = start(&names);
    let ann = address("ann");
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": "eve@other.test" }));
    server.cli(&["domain", "set", "other.test", "--quarantine-score", "5"]);
    server.cli(&["domain", "set", DOMAIN, "--quarantine-score", "9"]);
    let id = send_to(&server, "info@bank.test", &[&ann, "eve@other.test"], "forged");
    assert_eq!(counts(&server, "ann"), [0, 1]);
    assert_eq!(json(&server, &["quarantine", "list"])[0]["recipients"], json!(["eve@other.test"]));
    let boss = ApiCaller::log_in(&server, &address("boss"));
    assert_eq!(boss.call("POST", &format!("/quarantine/{id}/release"), &json!({})).0, 404);
    assert_eq!(boss.call("GET", &format!("/quarantine/{id}"), &json!(null)).0, 404);

    server.cli(&["quarantine", "delete", "--yes", &id, "--domain", "other.test"]);
    assert!(trace_with(&server, &id, "deleted").contains("deleted from quarantine"));
    run(&mut server.command(&["quarantine", "release", &id])).failed();
    assert_eq!(token.get("/accounts/eve@other.test")["messages"], 0);
    for wrong in [
        ["--quarantine-days", "31"],
        ["--age-limit", "INBOX=0"],
        ["--age-limit", "a*=5"],
        ["--footer", "\u{7}"],
    ] {
        run(&mut server.command(&["domain", "set", DOMAIN, wrong[0], wrong[1]])).failed();
    }
}

#[test]
fn users_lists_do_not_bypass_quarantine_rule() {
    let names = NameServer::start();
    names.add_text("spam.test", "v=spf1 ip4:127.0.0.1 -all");
    let server = start(&names);
    let [ann, bob] = ["ann", "bob"].map(address);
    server.cli(&["spam", "block", &ann, "spam.test"]);
    server.cli(&["spam", "allow", &bob, "spam.test"]);
    send_to(&server, "win@spam.test", &[&ann], SUBJECT);
    send_to(&server, "win@spam.test", &[&ann, &bob], SUBJECT);
    assert_eq!([counts(&server, "ann"), counts(&server, "bob")], [[0, 0]; 2]);

    // The score is that of each account.
    server.cli(&["domain", "set", DOMAIN, "--quarantine-score", "5"]);
    let id = send_to(&server, "win@spam.test", &[&ann, &bob], "news");
    assert_eq!([counts(&server, "ann"), counts(&server, "bob")], [[0, 0], [1, 0]]);
    assert_eq!(json(&server, &["quarantine", "show", &id])["recipients"], json!([ann]));
}

#[test]
fn recalled_message_is_not_released() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--quarantine-days", "30"]);
    let id = send_to(&server, "win@spam.test", &[&address("ann")], SUBJECT);
    server.cli(&["recall", &id]);
    run(&mut server.command(&["quarantine", "release", &id])).failed();
    assert_eq!(counts(&server, "ann"), [0, 0]);
    let recalled = &json(&server, &["recall", "--list"])[0];
    assert_eq!(recalled["from"], "win@spam.test");
    let quarantined = &json(&server, &["quarantine", "list"])[0];
    let [end, recall_end] = [quarantined, recalled].map(|one| one["expires"].as_i64().expect("a time"));
    assert!(end.abs_diff(recall_end) < 60_000, "{quarantined} {recalled}");

    server.cli(&["recall", "--restore", &id]);
    assert_eq!(counts(&server, "ann"), [0, 0]);
    assert_eq!(json(&server, &["quarantine", "release", &id])["copies"], 1);
    assert_eq!(counts(&server, "ann"), [1, 0]);
}

fn set_script(server: &TestServer, account: &str, text: &str) {
    let token = ApiCaller::token(server);
    let path = format!("/accounts/{}", address(account));
    token.ok("PUT", &format!("{path}/scripts/main"), &json!({ "text": text }));
    token.ok("PUT", &format!("{path}/active-script"), &json!({ "name": "main" }));
}

#[test]
fn released_mail_is_good_mail() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--mark-external"]);
    let [ann, bob, boss] = ["ann", "bob", "boss"].map(address);
    let script = format!(
        r#"require ["copy", "spamtest", "relational", "comparator-i;ascii-numeric"];
        if anyof (header :contains "X-Spam-Status" "Yes", spamtest :value "ge" :comparator "i;ascii-numeric" "5") {{
            discard;
        }} else {{
            redirect :copy "{boss}";
        }}"#
    );
    set_script(&server, "ann", &script);
    let id = send_to(&server, "win@spam.test", &[&ann, &bob], SUBJECT);
    assert_eq!(json(&server, &["quarantine", "list"])[0]["recipients"], json!([ann, bob]));
    assert_eq!(json(&server, &["quarantine", "release", &id])["copies"], 2);
    for account in ["ann", "bob", "boss"] {
        let [text] = &mail::wait_for_messages(&server, account, 1)[..] else {
            panic!("one copy for {account}")
        };
        assert!(
            text.starts_with("Return-Path: <win@spam.test>") && text.contains("X-Spam-Status: No"),
            "{text}"
        );
        assert!(!text.contains("X-Spam-Flag") && text.matches("X-External-Sender").count() == 1, "{text}");
    }
    mail::wait_for_empty_queue(&server);
    assert_eq!(json(&server, &["recall", &id])["copies"], 3);
}

#[test]
fn archive_gets_released_mail_that_is_redirected() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["alias", "add", "info@other.test", &address("bob")]);
    server.cli(&["domain", "set", "other.test", "--journal", &address("boss")]);
    let [ann, team] = ["ann", "team"].map(address);
    server.cli(&["group", "add", &team, "--owner", &ann, "--member", "info@other.test"]);
    server.cli(&["group", "set", &team, "--senders", "anyone"]);
    for (before, target) in ["info@other.test", team.as_str()].into_iter().enumerate() {
        set_script(&server, "ann", &format!("redirect \"{target}\";"));
        let id = send_to(&server, "win@spam.test", &[&ann], SUBJECT);
        assert_eq!(mail::count(&server, "boss"), before, "{target}");
        assert_eq!(json(&server, &["quarantine", "release", &id])["copies"], 1);
        let copy = mail::wait_for_messages(&server, "boss", before + 1).remove(before);
        assert!(copy.contains("X-Envelope-To: <info@other.test>"), "{copy}");
        mail::wait_for_empty_queue(&server);
    }
    assert_eq!(mail::count(&server, "boss"), 2);
}

#[test]
fn user_learns_nothing_before_release() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    let [ann, bob] = ["ann", "bob"].map(address);
    let script = r#"require ["foreverypart", "extracttext", "variables", "fileinto", "mailbox"];
        foreverypart { extracttext :first 9 "text"; fileinto :create "${text}"; }"#;
    set_script(&server, "ann", script);
    let text = "zebrafish <a href=\"https://zebrafish.test/\">www.bank.test</a>";
    let message = format!(
        "From: win@spam.test\r\nSubject: casino zebrafish\r\nContent-Type: text/html\r\n\r\n{text}\r\n"
    );
    let id = send(&server, "win@spam.test", &[&ann, &bob], &message);
    mail::wait_for_empty_queue(&server);
    assert_eq!(json(&server, &["quarantine", "release", &id, "--recipient", &bob])["copies"], 1);
    assert!(trace_with(&server, &id, "released").contains("evidence"));
    let user = ApiCaller::log_in(&server, &ann);
    for path in [format!("/accounts/{ann}/mailboxes"), format!("/trace/{id}")] {
        let reply = user.get(&path).to_string();
        assert!(!reply.contains("zebrafish"), "{reply}");
    }
    assert_eq!(json(&server, &["quarantine", "release", &id])["copies"], 1);
    assert_eq!((counts(&server, "ann"), flags(&server, "ann", "zebrafish").len()), ([0, 0], 1));
}

#[test]
fn release_and_restore_keep_within_quota() {
    let names = NameServer::start();
    let server = start(&names);
    server.cli(&["domain", "set", DOMAIN, "--quota", "100kB"]);
    set_script(&server, "bob", "keep;");
    let lines = format!("{}\r\n", "x".repeat(98)).repeat(400);
    let large = |to: &str, subject: &str| {
        send(&server, "win@spam.test", &[&address(to)], &format!("Subject: {subject}\r\n\r\n{lines}"))
    };
    let held = ["bob", "ann", "bob", "ann"].map(|to| large(to, "casino"));
    let boss = ApiCaller::log_in(&server, &address("boss"));
    let release = |id: &String| {
        let done = boss.ok("POST", &format!("/quarantine/{id}/release"), &json!({}));
        ["copies", "over_quota"].map(|name| done["result"][name].as_u64().unwrap_or(0))
    };
    assert_eq!(held.each_ref().map(release), [[1, 0], [1, 0], [0, 1], [0, 1]]);

    boss.ok("POST", "/recalls", &json!({ "ids": [held[0]] }));
    large("ann", "news");
    assert_eq!(boss.ok("POST", "/recalls/restore", &json!({ "ids": [held[0]] }))["result"]["over_quota"], 1);
    server.cli(&["domain", "set", DOMAIN, "--no-quota"]);
    assert_eq!(boss.ok("POST", "/recalls/restore", &json!({ "ids": [held[0]] }))["result"]["copies"], 1);
    assert_eq!([&held[2], &held[3]].map(release), [[1, 0]; 2]);
}

#[test]
fn owners_see_each_look_at_their_mail() {
    let names = NameServer::start();
    let server = start(&names);
    let token = ApiCaller::token(&server);
    // An entry names at most 30 objects.
    let mut recipients: Vec<String> = (0..35).map(|number| address(&format!("a{number}"))).collect();
    for account in &recipients {
        token.ok("POST", "/accounts", &json!({ "address": account }));
    }
    recipients.push(address("ann"));
    let recipients: Vec<&str> = recipients.iter().map(String::as_str).collect();
    let id = send_to(&server, "win@spam.test", &recipients, SUBJECT);
    let plain = send_to(&server, "win@spam.test", &[&address("bob")], "news");
    trace_with(&server, &plain, "filed");
    let boss = ApiCaller::log_in(&server, &address("boss"));
    boss.get(&format!("/quarantine/{id}"));
    boss.ok("POST", &format!("/quarantine/{id}/release"), &json!({}));
    for _ in 0..2 {
        assert!(boss.get(&format!("/trace/{plain}")).to_string().contains("news"));
    }
    let seen = |account: &str| {
        let path = format!("/audit?actor={}", address("boss"));
        let found = ApiCaller::log_in(&server, &address(account)).get(&path);
        let entries = found["items"].as_array().expect("a page").iter().rev();
        json!(entries.map(|entry| json!([entry["action"], entry["mail_access"]])).collect::<Vec<_>>())
    };
    assert_eq!(
        seen("ann"),
        json!([["GET /quarantine/{id}", true], ["POST /quarantine/{id}/release", false]])
    );
    assert_eq!(seen("bob"), json!([["GET /trace", true]]));
}
