//! Outgoing mail through Postfix as a relay host that requires a login, including the cases in which Postfix
//! refuses the mail.

use std::fs;

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::relay_host::{LOGIN, PASSWORD, RELAY_NAME, RelayHost};
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Returns a table `[[outbound.route]]`.
fn route(domain: &str, host: &str, port: u16, more: &str) -> String {
    format!("[[outbound.route]]\ndomain = \"{domain}\"\nhost = \"{host}\"\nport = {port}\n{more}\n")
}

#[test]
fn mail_leaves_through_relay_or_waits() {
    require!(needs::program("smtp-sink"), needs::postfix());
    let sink_port = free_port();
    let names = NameServer::start();
    let sink = Sink::accepting(std::net::Ipv4Addr::LOCALHOST, sink_port);
    let relay = RelayHost::start(sink_port);
    for name in [RELAY_NAME, "other.test"] {
        names.add_address(name, std::net::Ipv4Addr::LOCALHOST);
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = |name: &str, text: &str| {
        fs::write(folder.path().join(name), text).expect("a writable folder");
        format!("login = \"{LOGIN}\"\npassword_file = {:?}\n", folder.path().join(name))
    };
    let trusted = format!("authority = {:?}\n", relay.authority());
    let right = file("right", PASSWORD);
    let wrong = file("wrong", "guess");
    let starttls = relay.starttls_port;
    let implicit = relay.implicit_port;
    let settings = [
        route("*", RELAY_NAME, starttls, &(right.clone() + &trusted)),
        route("implicit.test", RELAY_NAME, implicit, &format!("tls = \"implicit\"\n{right}{trusted}")),
        route("password.test", RELAY_NAME, starttls, &(wrong + &trusted)),
        route("plain.test", RELAY_NAME, relay.plain_port, &(right.clone() + &trusted)),
        route("name.test", "other.test", starttls, &(right.clone() + &trusted)),
        route("issuer.test", RELAY_NAME, starttls, &right),
        route("down.test", RELAY_NAME, free_port(), &(right.clone() + &trusted)),
    ]
    .concat();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let send = |domain: &str| {
        let text = format!("Subject: to {domain}\r\n\r\nHello.\r\n");
        mail::submit(&server, "ann", &[&format!("friend@{domain}")], &text);
    };

    // The recipients' domains have no records: only the relay host is looked up.
    ["anywhere.test", "implicit.test"].into_iter().for_each(send);
    for message in sink.wait_for(2) {
        assert!(message.contains(&format!("(Authenticated sender: {LOGIN}@{RELAY_NAME})")), "{message}");
        assert!(message.contains("(using TLSv1.3"), "{message}");
    }

    for (domain, status, reason) in [
        ("password.test", "4.7.8", "535 5.7.8"),
        ("plain.test", "4.4.2", "offers no STARTTLS"),
        ("name.test", "4.4.2", "not valid for name"),
        ("issuer.test", "4.4.2", "UnknownIssuer"),
        ("down.test", "4.4.1", "Connection refused"),
    ] {
        send(domain);
        let failure = wait_for("a first attempt", || last_failure(&server, domain));
        assert_eq!(failure["status"], status, "{failure}");
        assert!(failure["text"].as_str().is_some_and(|text| text.contains(reason)), "{failure}");
    }
    assert!(server.log().contains("login at the relay host failed, mail deferred"));

    // A corrected password applies without a restart.
    fs::write(folder.path().join("wrong"), format!("{PASSWORD}\n")).expect("a writable folder");
    mail::queue(&server).iter().for_each(|id| drop(server.cli(&["queue", "retry", id])));
    assert!(sink.wait_for(3).iter().any(|message| message.contains("Subject: to password.test")));
}

/// Returns why the message to this domain was not delivered; `None` before the first attempt.
fn last_failure(server: &TestServer, domain: &str) -> Option<serde_json::Value> {
    let ids = mail::queue(server).into_iter();
    let mut shown = ids.map(|id| server.command(&["queue", "show", &id, "--json"]));
    shown.find_map(|command| {
        let entry: serde_json::Value = serde_json::from_str(&run(&mut { command }).stdout).ok()?;
        let recipient = &entry["recipients"][0];
        let is_it = recipient["address"].as_str()?.ends_with(domain);
        (is_it && !recipient["last_failure"].is_null()).then(|| recipient["last_failure"].clone())
    })
}
