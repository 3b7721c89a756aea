//! Mail in the name of another customer, and accounts that are blocked for spam.

use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::mail_filter::{MailFilter, SPAM};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE};
use crate::support::mail;

#[test]
fn resent_mail_from_other_customer_is_junk() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    customers.server.cli(&["config", "set", "policy.resent_mail", "sender"]);
    let bob = address("bob");
    let resend = |account: &str, to: &str, fields: &str| {
        let reply = customers.submit_fields(account, &[to], &format!("{fields}\r\nSubject: by {account}"));
        assert!(reply.starts_with("250"), "{reply}");
        customers.settle();
    };
    let forged = format!("Resent-From: {EVE}\r\nFrom: boss@{DOMAIN}");
    customers.add_group(&address("team"), std::slice::from_ref(&bob), &[]);
    resend(EVE, &bob, &forged);
    resend(EVE, &address("team"), &forged);
    resend(EVE, &bob, &format!("Resent-Sender: {EVE}\r\nFrom: {EVE}, boss@Office.{DOMAIN}"));
    resend(EVE, &bob, &format!("Resent-From: {EVE}\r\nFrom: {EVE}\r\nSender: boss@{DOMAIN}"));
    assert_eq!(customers.subjects("bob"), [""; 0]);
    let junk = mail::command(&mut mail::log_in(&customers.server, "bob"), "STATUS Junk (MESSAGES)");
    assert!(junk[0].ends_with("(MESSAGES 4)"), "{junk:?}");

    let ann = address("ann");
    resend(&ann, &bob, &format!("Resent-From: {ann}\r\nFrom: boss@{DOMAIN}"));
    customers.server.cli(&["domain", "set", DOMAIN, "--own-domain-unauthenticated", "accept"]);
    resend(EVE, &bob, &forged);
    assert_eq!(customers.subjects("bob"), [format!("by {ann}"), format!("by {EVE}")]);
}

#[test]
fn resent_mail_names_its_sender() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "boss"], "");
    customers.server.cli(&["config", "set", "policy.resent_mail", "sender"]);
    let [ann, bob, boss] = ["ann", "bob", "boss"].map(address);
    let script = customers.server.data().join("script");
    let text = format!("require \"editheader\"; deleteheader \"Sender\"; redirect \"{bob}\";");
    std::fs::write(&script, text).expect("a writable folder");
    customers.server.cli(&["sieve", "put", &ann, "main", script.to_str().expect("a path"), "--activate"]);
    let signed = format!("Resent-From: {ann}\r\nDKIM-Signature: v=1");
    let cases = [
        (&bob, format!("Resent-From: {ann}\r\nFrom: {boss}"), 1),
        (&bob, format!("Resent-Sender: {ann}\r\nFrom: {boss}\r\nSender: {boss}"), 1),
        (&bob, format!("{signed}\r\nFrom: boss@office.{DOMAIN}"), 1),
        (&ann, format!("Resent-From: {ann}\r\nFrom: {boss}"), 1),
        (&bob, format!("Resent-From: {ann}\r\nFrom: x@away.test"), 1),
        (&bob, format!("{signed}\r\nFrom: x@away.test"), 1),
        (&bob, format!("Resent-From: {ann}\r\nFrom: {ann}"), 0),
    ];
    for (at, (to, fields, count)) in cases.into_iter().enumerate() {
        assert!(customers.submit_fields(&ann, &[to.as_str()], &fields).starts_with("250"), "{fields}");
        let message = mail::wait_for_messages(&customers.server, "bob", at + 1).remove(at);
        let senders: Vec<&str> = message.lines().filter(|line| line.starts_with("Sender:")).collect();
        assert!(senders.len() == count && senders.iter().all(|line| line.contains(&ann)), "{message}");
    }
    customers.submit_fields(&ann, &["y@away.test"], &format!("{signed}\r\nFrom: x@away.test\r\nSubject: x"));
    customers.sink.wait_for(1);
    assert!(!customers.sink.messages()[0].contains("\nSender:"), "the author's signature must stay valid");
}

#[test]
fn account_cannot_lift_its_block_for_spam() {
    require!(needs::program("rspamd"), needs::program("curl"));
    let filter = MailFilter::rspamd();
    let settings =
        format!("[filters]\noutgoing = true\n[filters.rspamd]\naddress = \"{}\"\n", filter.address());
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let ann = address("ann");
    let send = |text: &str| {
        let mut wire = mail::log_in_to_submit(&server, "ann");
        wire.ask(&format!("MAIL FROM:<{ann}>"), "250");
        wire.ask(&format!("RCPT TO:<{ann}>"), "250");
        wire.ask("DATA", "354");
        wire.send_line(&format!("From: {ann}\r\nSubject: x\r\n\r\n{text}\r\n."));
        wire.line().expect("a reply")
    };
    (0..5).for_each(|_| assert!(send(SPAM).starts_with("550")));
    assert!(send("Hello.").starts_with("450"));
    server.cli(&["account", "sessions", &ann, "--end-all"]);
    assert!(send("Hello.").starts_with("450"), "ending the sessions has lifted the block");

    let cookies = tempfile::NamedTempFile::new().expect("a file");
    let call = |method: &str, path: &str, csrf_token: &str, body: Value| -> Value {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail-with-body", "--request", method, "--json", &body.to_string()]);
        curl.arg("--cookie").arg(cookies.path()).arg("--cookie-jar").arg(cookies.path());
        curl.args(["--header", &format!("X-CSRF-Token: {csrf_token}")]);
        curl.arg(format!("http://127.0.0.1:{}/v1{path}", server.port(Service::Http)));
        serde_json::from_str(&run(&mut curl).succeeded().stdout).expect("a JSON response")
    };
    let session = call("POST", "/session", "", json!({ "login": ann, "password": PASSWORD }));
    let csrf_token = session["csrf_token"].as_str().expect("the login succeeds");
    call(
        "PUT",
        &format!("/accounts/{ann}/password"),
        csrf_token,
        json!({ "current": PASSWORD, "new": PASSWORD }),
    );
    assert!(send("Hello.").starts_with("450"), "changing the password has lifted the block");
}
