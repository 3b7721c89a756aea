//! Users get a digest of their quarantine, and release mail or ask for that.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::mail_filter::{MALWARE, MailFilter};
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};

use crate::support::incoming::{checking_server, json, send};
use crate::support::{mail, spam};

const SENDER: &str = "win@spam.test";

/// Starts a server whose domain holds mail about casinos, with the administrator `boss` and the shared mailbox `team`,
/// in which `ann` works. `policy` continues the section `[policy]`.
fn start(names: &NameServer, policy: &str) -> TestServer {
    let server = checking_server(names, &["ann", "bob", "cid", "boss"], policy);
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine header Subject: casino"]);
    let token = ApiCaller::token(&server);
    token.ok(
        "PUT",
        &format!("/accounts/{}/role", address("boss")),
        &json!({ "domains": [DOMAIN], "mail_access": true }),
    );
    token.ok("POST", "/accounts", &json!({ "address": address("team"), "shared": true }));
    server.cli(&["account", "share", &address("team"), "--with", &address("ann")]);
    server
}

fn hold(server: &TestServer, accounts: &[&str], subject: &str, text: &str) -> String {
    let recipients: Vec<String> = accounts.iter().map(|account| address(account)).collect();
    let recipients: Vec<&str> = recipients.iter().map(String::as_str).collect();
    let message = format!("From: {SENDER}\r\nSubject: casino {subject}\r\n\r\n{text}\r\n");
    let id = send(server, SENDER, &recipients, &message);
    mail::wait_for_empty_queue(server);
    id
}

/// Sends `POST` as one user to the quarantine of an account, and returns the status.
fn post(server: &TestServer, user: &str, owner: &str, action: &str, body: &Value) -> u16 {
    let path = format!("/accounts/{}/quarantine/{action}", address(owner));
    ApiCaller::log_in(server, &address(user)).call("POST", &path, body).0
}

fn own_list(server: &TestServer, user: &str) -> Value {
    let user = address(user);
    ApiCaller::log_in(server, &user).get(&format!("/accounts/{user}/quarantine"))["items"].take()
}

#[test]
fn digest_has_language_of_its_reader() {
    let names = NameServer::start();
    let mut server = start(&names, "");
    let unknown = json!({ "language": "qaa" });
    assert_eq!(ApiCaller::token(&server).call("PATCH", &format!("/domains/{DOMAIN}"), &unknown).0, 400);
    server.cli(&["domain", "set", DOMAIN, "--language", "de"]);
    let in_vain = json!({ "digest_language": "zh" });
    let (status, reply) = ApiCaller::token(&server).call("PATCH", &format!("/domains/{DOMAIN}"), &in_vain);
    assert_eq!((status, reply["error"]["field"].as_str()), (400, Some("digest_language")));
    server.cli(&["domain", "set", DOMAIN, "--digest-language", "zh", "--language", "de"]);
    let choice = r#"SETMETADATA "" (/private/vendor/sterna/webmail/language "[\"language\",\"en\"]")"#;
    mail::command(&mut mail::log_in(&server, "bob"), choice);
    hold(&server, &["ann", "bob"], "royal", "Hello.");
    server.stop();
    server.shorten_intervals("quarantine_digests=1");
    server.run();
    let english = mail::wait_for_messages(&server, "bob", 1).concat();
    assert!(english.contains("Subject: 1 new message in quarantine"), "{english}");
    mail::wait_for_messages(&server, "ann", 1);
    // The German text is encoded.
    let mut wire = mail::log_in(&server, "ann");
    mail::command(&mut wire, "EXAMINE INBOX");
    let found =
        mail::command(&mut wire, r#"SEARCH SUBJECT "neue Nachricht" BODY "Regel Ihrer Organisation""#);
    assert!(found.iter().any(|line| line.trim_end() == "* SEARCH 1"), "{found:?}");
}

#[test]
fn digest_comes_once_a_day() {
    let names = NameServer::start();
    let mut server =
        start(&names, &format!("[public]\nhttps = [\"127.0.0.1:{}\"]\nconsole = true\n", free_port()));
    let token = ApiCaller::token(&server);
    token.ok("PATCH", &format!("/accounts/{}", address("cid")), &json!({ "enabled": false }));
    let id = hold(&server, &["ann", "cid", "team"], "at https://win.test/x", "Hello.");
    let recalled = hold(&server, &["ann"], "recalled", "Hello.");
    server.cli(&["recall", &recalled]);
    server.stop();
    server.shorten_intervals("quarantine_digests=1");
    server.run();
    let digest = mail::wait_for_messages(&server, "ann", 1).concat();
    for part in [
        "Return-Path: <>",
        "Auto-Submitted: auto-generated",
        "Subject: 1 new message in quarantine",
        "casino at https[:]//win[.]test/x",
        "win@spam[.]test",
        "A rule of your organization holds it back.",
        "/#/mine?tab=quarantine\r\n",
    ] {
        assert!(digest.contains(part), "{part} in {digest}");
    }
    assert!(!digest.contains("recalled") && !digest.contains(&id), "{digest}");
    // A suspended account reads no digest.
    let unseen = mail::wait_for_messages(&server, "boss", 1).concat();
    assert!(unseen.contains(&format!("quarantine:\r\n\r\n  {}  1\r\n\r\n", address("cid"))), "{unseen}");
    let ann = address("ann");
    server.cli(&["spam", "learn", &ann]);
    assert_eq!(token.get(&format!("/accounts/{ann}/spam"))["good"], 0);

    // The accounts are visited in the order of their creation.
    server.stop();
    server.run();
    hold(&server, &["ann"], "again", "Hello.");
    hold(&server, &["bob"], "first", "Hello.");
    mail::wait_for_messages(&server, "bob", 1);
    assert_eq!(post(&server, "ann", "ann", &format!("{id}/request"), &json!({})), 200);
    let notice = mail::wait_for_messages(&server, "boss", 2).concat();
    assert!(notice.contains(&format!("{ann}  {id}")) && !notice.contains("casino"), "{notice}");
    let stored = |account: &str| token.get(&format!("/accounts/{}", address(account)))["messages"].take();
    assert_eq!(["ann", "bob", "cid", "team"].map(stored), [1, 1, 0, 1]);
}

#[test]
fn postmaster_hears_of_quarantine_without_digests() {
    let names = NameServer::start();
    let mut server = checking_server(&names, &["ann", "bob"], "");
    let rule = "quarantine header Subject: casino";
    server.cli(&["domain", "set", DOMAIN, "--rule", rule, "--quarantine-digest", "off"]);
    server.cli(&["alias", "add", &address("postmaster"), &address("bob")]);
    for subject in ["royal", "night"] {
        hold(&server, &["ann"], subject, "Hello.");
    }
    server.stop();
    server.shorten_intervals("quarantine_digests=1");
    server.run();
    let digest = mail::wait_for_messages(&server, "bob", 1).concat();
    assert!(
        digest.contains(&format!("  {}  2\r\n", address("ann"))) && !digest.contains("casino"),
        "{digest}"
    );
    assert_eq!(mail::count(&server, "ann"), 0);
}

#[test]
fn release_teaches_filter_of_its_recipients() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann", "bob", "cid"], "");
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine header Subject: casino"]);
    // Bob's copy goes through the queue.
    put_script(&server, &address("bob"), "keep;");
    let id = hold(&server, &["ann", "bob", "cid"], "night", "Hello.");
    let learned = |account: &str| spam::status(&server, &address(account))["good"].take();
    for account in ["ann", "bob"] {
        server.cli(&["quarantine", "release", &id, "--recipient", &address(account)]);
    }
    wait_for("the lessons", || (["ann", "bob"].map(learned) == [1, 1]).then_some(()));
    assert_eq!(learned("cid"), 0);
}

#[test]
fn users_ask_and_administrators_answer() {
    let names = NameServer::start();
    let server = start(&names, "");
    let [ann, bob] = ["ann", "bob"].map(address);
    let id = hold(&server, &["ann", "bob", "cid"], "night", "Hello.");
    let [request, release] = ["request", "release"].map(|action| format!("{id}/{action}"));
    let listed = &own_list(&server, "ann")[0];
    assert_eq!([&listed["subject"], &listed["from"], &listed["action"]], ["casino night", SENDER, "request"]);
    assert_eq!(post(&server, "ann", "ann", &release, &json!({})), 403);
    assert_eq!(post(&server, "boss", "boss", &request, &json!({})), 404);
    for user in ["ann", "ann", "bob"] {
        assert_eq!(post(&server, user, user, &request, &json!({})), 200);
    }
    let boss = ApiCaller::log_in(&server, &address("boss"));
    assert_eq!(boss.get("/quarantine/counts"), json!({ "messages": 1, "requests": 2 }));
    assert_eq!(json(&server, &["quarantine", "list", "--requested"])[0]["requested_by"], json!([ann, bob]));

    assert_eq!(json(&server, &["quarantine", "decline", &id, "--recipient", &bob])["requests"], 1);
    boss.ok("POST", &format!("/quarantine/{id}/release"), &json!({ "recipients": [ann] }));
    assert_eq!(["ann", "bob", "cid"].map(|account| mail::count(&server, account)), [1, 0, 0]);
    assert_eq!(boss.get("/quarantine/counts"), json!({ "messages": 1, "requests": 0 }));
    assert_eq!(own_list(&server, "ann"), json!([]));
    assert_eq!(own_list(&server, "bob")[0]["request"], "declined");
    assert_eq!(post(&server, "bob", "bob", &request, &json!({})), 403);
    let audit = server.cli(&["audit", "--object", DOMAIN, "--json"]).stdout;
    for summary in ["Asks for the release", "Declines requests", "Releases a message"] {
        assert!(audit.contains(summary), "{summary} in {audit}");
    }

    server.cli(&["recall", &id]);
    assert_eq!(boss.get("/quarantine")["items"][0]["recalled"], true);
    server.cli(&["recall", "--restore", &id]);
    assert_eq!(boss.get("/quarantine")["items"][0]["recalled"], false);

    server.cli(&["domain", "set", DOMAIN, "--quarantine-digest", "off"]);
    assert_eq!(own_list(&server, "cid"), json!([]));
    assert_eq!(post(&server, "cid", "cid", &request, &json!({})), 404);
}

#[test]
fn users_release_only_their_own_mail() {
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["domain", "set", DOMAIN, "--quarantine-digest", "release"]);
    let [ann, team] = ["ann", "team"].map(address);
    let id = hold(&server, &["ann", "cid", "team"], "night", "Hello.");
    let release = format!("{id}/release");
    let [own, shared] = [json!({}), json!({ "mailbox": team })];
    let opened =
        ApiCaller::log_in(&server, &ann).send("GET", &format!("/accounts/{ann}/quarantine/{release}"), "");
    assert_eq!(opened.0, 405);
    for (user, owner, body, expected) in [
        ("bob", "ann", &own, 403),
        ("boss", "ann", &own, 403),
        ("bob", "bob", &own, 404),
        ("bob", "bob", &shared, 404),
        ("bob", "bob", &json!({ "mailbox": ann }), 404),
        ("ann", "ann", &own, 200),
        ("ann", "ann", &own, 404),
        ("ann", "ann", &shared, 200),
    ] {
        assert_eq!(post(&server, user, owner, &release, body), expected, "{user} for {owner}: {body}");
    }
    let token = ApiCaller::token(&server);
    let stored = |account: &str| token.get(&format!("/accounts/{}", address(account)))["messages"].take();
    assert_eq!(["ann", "bob", "cid", "team"].map(stored), [1, 0, 0, 1]);
    let [as_ann, as_cid] = ["ann", "cid"].map(|user| ApiCaller::log_in(&server, &address(user)));
    let traced = wait_for("the release in the trace", || {
        Some(as_ann.get("/trace")["items"][0].clone()).filter(|message| message["outcome"] == "delivered")
    });
    assert!(traced.to_string().contains("casino night") && !traced.to_string().contains(&team), "{traced}");
    let other = as_cid.get(&format!("/trace/{id}"));
    assert!(other["outcome"] == "quarantined" && !other.to_string().contains(&ann), "{other}");

    let recalled = hold(&server, &["bob"], "recalled", "Hello.");
    server.cli(&["recall", &recalled]);
    assert_eq!(own_list(&server, "bob"), json!([]));
    assert_eq!(post(&server, "bob", "bob", &format!("{recalled}/release"), &own), 404);
}

#[test]
fn users_never_release_a_virus() {
    require!(needs::program("clamd"));
    let filter = MailFilter::clamd();
    let names = NameServer::start();
    let server =
        start(&names, &format!("malware = \"junk\"\n[filters.clamd]\naddress = \"{}\"\n", filter.address()));
    server.cli(&["domain", "set", DOMAIN, "--quarantine-digest", "release", "--quarantine-score", "9"]);
    let id = hold(&server, &["ann"], "game", MALWARE);
    let listed = &own_list(&server, "ann")[0];
    assert!(listed["reason"] == "malware" && listed["action"].is_null(), "{listed}");
    for action in ["release", "request"] {
        assert_eq!(post(&server, "ann", "ann", &format!("{id}/{action}"), &json!({})), 403);
    }
}

#[test]
fn list_covers_all_domains_of_its_caller() {
    let names = NameServer::start();
    let server = start(&names, "");
    let token = ApiCaller::token(&server);
    token.ok("POST", "/domains", &json!({ "name": "other.test" }));
    token.ok("POST", "/accounts", &json!({ "address": "eve@other.test" }));
    server.cli(&["domain", "set", "other.test", "--rule", "quarantine header Subject: casino"]);
    let both =
        send(&server, SENDER, &[&address("ann"), "eve@other.test"], "Subject: casino both\r\n\r\nHi.\r\n");
    let own = hold(&server, &["bob"], "Dinner", "Hello.");
    let column = |page: &Value, name: &str| {
        json!(page["items"].as_array().expect("a page").iter().map(|item| &item[name]).collect::<Vec<_>>())
    };
    let first = token.get("/quarantine?limit=1");
    assert_eq!(column(&first, "id"), json!([own]));
    let second =
        token.get(&format!("/quarantine?limit=1&after={}", first["next"].as_str().expect("a cursor")));
    assert_eq!(column(&second, "id"), json!([both, both]));

    let boss = ApiCaller::log_in(&server, &address("boss"));
    assert_eq!(column(&boss.get("/quarantine"), "domain"), json!([DOMAIN, DOMAIN]));
    assert_eq!(column(&boss.get("/quarantine?search=dinner"), "subject"), json!(["casino Dinner"]));
    assert_eq!(boss.call("GET", "/quarantine?domain=other.test", &Value::Null).0, 403);
    let seen = ApiCaller::log_in(&server, &address("bob")).get(&format!("/audit?actor={}", address("boss")));
    assert_eq!(column(&seen, "action"), json!(["GET /quarantine"]));

    let role = json!({ "domains": [DOMAIN], "mail_access": false });
    token.ok("PUT", &format!("/accounts/{}/role", address("boss")), &role);
    let helpdesk = ApiCaller::log_in(&server, &address("boss"));
    assert_eq!(column(&helpdesk.get("/quarantine"), "subject"), json!([null, null]));
    assert_eq!(column(&helpdesk.get("/quarantine?search=dinner"), "id"), json!([]));
}
