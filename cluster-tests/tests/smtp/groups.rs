//! Groups and mailing lists, with local and remote members.

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;
use crate::support::signer::Signer;

/// Sends a message to the MX. Returns the last reply.
pub(super) fn send(server: &TestServer, from: &str, to: &str, message: &str) -> String {
    let mut wire = mail::greet(server);
    wire.ask(&format!("MAIL FROM:<{from}>"), "250");
    wire.ask(&format!("RCPT TO:<{to}>"), "250");
    wire.ask("DATA", "354");
    wire.send_line(&format!("{message}\r\n."));
    wire.line().expect("a reply")
}

/// Returns the value of a header field in a message that the remote server has received.
pub(super) fn value<'a>(message: &'a str, name: &str) -> &'a str {
    let found = message.split_once(&format!("\n{name}: ")).and_then(|(_, rest)| rest.lines().next());
    found.unwrap_or_else(|| panic!("{name}: {message}")).trim_end()
}

#[test]
fn mailing_list_reaches_members_and_counts_bounces() {
    require!(needs::program("smtp-sink"), needs::program("curl"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    let https = free_port();
    names.add_mx("away.test", 10, "mx.away.test");
    names.add_address("mx.away.test", remote);
    let settings = format!("[public]\nhttps = [\"127.0.0.1:{https}\"]\nhost_name = \"localhost\"\n");
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings,
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    let list = address("dev");
    let friend = "friend@away.test";
    let members = format!("{},{friend}", address("bob"));
    server
        .cli(&["group", "add", &list, "--list", "--owner", &address("ann"), "--member", &members])
        .succeeded();
    server.cli(&["group", "set", &list, "--name", "Developers"]).succeeded();
    let sink = Sink::accepting(remote, port);
    mail::submit(&server, "ann", &[&list], "Subject: to all\r\n\r\nHello.\r\n");

    let here = mail::wait_for_messages(&server, "bob", 1).remove(0);
    assert!(here.starts_with("Return-Path: <dev-owner@example.test>\r\n"), "{here}");
    assert!(here.contains("\r\nList-Id: Developers <dev.example.test>\r\n"), "{here}");
    assert!(here.contains("\r\nFrom: ann@example.test\r\n"), "{here}");
    let there = sink.wait_for(1).remove(0);
    assert_eq!(there.matches("DKIM-Signature: ").count(), 4, "both author and list must sign: {there}");
    assert_eq!(value(&there, "List-Unsubscribe-Post"), "List-Unsubscribe=One-Click");

    let path = value(&there, "X-Mail-Args").trim_matches(['<', '>']).split('>').next().expect("a path");
    assert!(path.starts_with("dev-owner+"), "{path}");
    let report = "Auto-Submitted: auto-replied\r\nContent-Type: multipart/report; boundary=b\r\n\
                  Subject: failed\r\n\r\n--b\r\n\r\nAction: failed\r\n--b--";
    let away = "Auto-Submitted: auto-replied\r\nSubject: away\r\n\r\nI am away.";
    assert!(send(&server, "", path, away).starts_with("550"), "owners must get no automatic replies");
    assert!(send(&server, "", path, report).starts_with("250"));
    assert!(mail::wait_for_messages(&server, "ann", 1)[0].contains("Subject: failed"));
    let listed = server.cli(&["group", "members", &list]).succeeded().stdout;
    assert!(listed.lines().any(|line| line.split_whitespace().eq([friend, "1", "no"])), "{listed}");

    assert!(
        send(&server, "x@else.test", &list, "From: x@else.test\r\n\r\nHi").starts_with("550"),
        "mail from a non-member must be refused"
    );
    assert!(send(&server, friend, &list, &format!("From: {friend}\r\n{away}")).starts_with("550"));
    let again = format!("From: {friend}\r\nList-Id: <dev.example.test>\r\n\r\nHi");
    assert!(send(&server, friend, &list, &again).starts_with("554"), "a mail loop must be refused");

    let link = value(&there, "List-Unsubscribe").trim_matches(['<', '>']);
    let link = link.replace("https://localhost/", &format!("https://localhost:{https}/"));
    let mut leave = std::process::Command::new("curl");
    leave.args(["-sS", "--fail", "--cacert"]).arg(server.authority());
    run(leave.args(["-d", "List-Unsubscribe=One-Click", &link])).succeeded();
    assert!(!server.cli(&["group", "members", &list]).succeeded().stdout.contains(friend));
}

#[test]
fn list_replaces_from_if_copy_fails_dmarc() {
    let names = NameServer::start();
    names.add_text("far.test", "v=spf1 ip4:127.0.0.1 -all");
    names.add_text("_dmarc.far.test", "v=DMARC1; p=reject; adkim=s");
    let [exact, below] = ["far.test", "mail.far.test"].map(|domain| Signer::publish(&names, domain, "email"));
    let settings = "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".to_owned();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let list = address("dev");
    server.cli(&["group", "add", &list, "--list", "--owner", "x@far.test", "--member", &address("ann")]);
    let message = "From: x@far.test\r\nList-Help: <mailto:x@far.test>\r\n\r\nHi";
    let cases = [
        (&exact, "From"),
        (&exact, "From:List-Id"),
        (&exact, "From:List-Unsubscribe"),
        (&exact, "From:List-Help"),
        (&below, "From"),
    ];
    let mut keeps_from = Vec::new();
    for (at, (signer, fields)) in cases.into_iter().enumerate() {
        assert!(send(&server, "x@far.test", &list, &signer.sign(fields, message)).starts_with("250"));
        keeps_from.push(value(&mail::wait_for_messages(&server, "ann", at + 1)[at], "From") == "x@far.test");
    }
    assert_eq!(keeps_from, [true, false, false, false, false]);
}

#[test]
fn refused_content_counts_as_no_bounce() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    let _sink = Sink::rejecting(remote, port, ".");
    names.add_address("away.test", remote);
    let options =
        Options { name_server: Some(names.address()), outbound_port: Some(port), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let list = address("dev");
    server.cli(&[
        "group",
        "add",
        &list,
        "--list",
        "--owner",
        &address("ann"),
        "--member",
        "a@away.test,b@gone.test",
    ]);
    mail::submit(&server, "ann", &[&list], "\r\nHello.\r\n");
    mail::wait_for_messages(&server, "ann", 1);
    let listed = server.cli(&["group", "members", &list]).stdout;
    let words: Vec<_> = listed.split_whitespace().collect();
    assert!(words.ends_with(&["a@away.test", "0", "no", "b@gone.test", "1", "no"]), "{listed}");
}

#[test]
fn group_restricts_senders_and_lets_members_send_as_it() {
    let server = TestServer::start(&["ann", "bob"]);
    let team = address("team");
    server.cli(&["group", "add", &team, "--owner", &address("ann"), "--member", &address("bob")]).succeeded();
    let hello = "From: x@else.test\r\nSubject: hello\r\n\r\nHi";
    assert!(send(&server, "x@else.test", &team, hello).starts_with("550"));
    server.open_group(&team);
    assert!(send(&server, "x@else.test", &team, hello).starts_with("250"));
    let received = mail::wait_for_messages(&server, "bob", 1);
    assert!(received[0].contains("Return-Path: <x@else.test>"), "{}", received[0]);

    let send_as_team = || {
        let mut wire = mail::log_in_to_submit(&server, "bob");
        wire.send_line(&format!("MAIL FROM:<{team}>"));
        wire.line().expect("a reply")
    };
    assert!(send_as_team().starts_with("550"));
    server.cli(&["group", "set", &team, "--senders", "domain", "--send-as", "members"]).succeeded();
    wait_for("the right to send", || send_as_team().starts_with("250").then_some(()));
    assert!(send(&server, "x@else.test", &team, hello).starts_with("550"));

    // If the message has other recipients, RCPT for the group gets `452`. The group needs a transaction of
    // its own, because the reply to DATA cannot refuse the message for one recipient only.
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<x@else.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask(&format!("RCPT TO:<{team}>"), "452");
    mail::submit(&server, "ann", &[&team], "Subject: inside\r\n\r\nHello.\r\n");
    assert_eq!(mail::wait_for_messages(&server, "bob", 2).len(), 2);
}

#[test]
fn restricted_group_checks_resender_instead_of_from() {
    let settings = "[policy]\nresent_mail = \"sender\"\n".to_owned();
    let server = TestServer::start_with(&["ann", "bob"], &Options { settings, ..Options::default() });
    let list = address("dev");
    let ann = address("ann");
    let bob = address("bob");
    server.cli(&["group", "add", &list, "--list", "--owner", &ann, "--member", &ann]).succeeded();
    for (resender, author, code) in [("bob", &ann, "550"), ("ann", &bob, "250")] {
        let mut wire = mail::log_in_to_submit(&server, resender);
        let resender = address(resender);
        wire.ask(&format!("MAIL FROM:<{resender}>"), "250");
        wire.ask(&format!("RCPT TO:<{list}>"), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("Resent-From: {resender}\r\nFrom: {author}\r\n\r\nHi\r\n."), code);
    }
}

#[test]
fn group_without_recipients_causes_bounce() {
    let server = TestServer::start(&["ann", "bob", "cai"]);
    let cai = address("cai");
    let add = |name: &str, members: &[&str]| {
        let members: Vec<String> = members.iter().map(|member| address(member)).collect();
        server.cli(&["group", "add", &address(name), "--owner", &cai, "--member", &members.join(",")]);
    };
    add("empty", &["ann"]);
    add("outer", &["empty"]);
    add("ring", &["outer"]);
    add("team", &["bob"]);
    add("mixed", &["empty", "outer", "team"]);
    server.cli(&["group", "add-member", &address("outer"), &address("ring")]);
    server.cli(&["account", "delete", &address("ann"), "--yes"]);
    for group in ["empty", "outer", "ring", "mixed"] {
        mail::submit(&server, "cai", &[&address(group)], "Subject: hello\r\n\r\nHello.\r\n");
    }
    mail::wait_for_empty_queue(&server);
    assert_eq!(["bob", "cai"].map(|name| mail::count(&server, name)), [1, 3]);
    for bounce in mail::messages(&server, "cai") {
        assert!(bounce.contains("5.2.4") && !bounce.contains("mixed"), "{bounce}");
    }
}

#[test]
fn junk_for_empty_group_causes_no_bounce() {
    let names = NameServer::start();
    let settings = "[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n".to_owned();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    names.add_text("far.test", "v=spf1 ip4:127.0.0.1 -all");
    names.add_text("_dmarc.near.test", "v=DMARC1; p=quarantine");
    let server = TestServer::start_with(&["ann"], &options);
    let group = address("empty");
    server.cli(&["group", "add", &group, "--owner", &address("ann"), "--senders", "anyone"]);
    for author in ["x@near.test", "x@far.test"] {
        assert!(send(&server, "x@far.test", &group, &format!("From: {author}\r\n\r\nHi")).starts_with("250"));
    }
    let count = |line: &str| server.log().matches(line).count();
    wait_for("both attempts", || {
        (count("distributed to group members") + count("DSN created") == 2).then_some(())
    });
    assert_eq!(count("DSN created"), 1, "only the genuine message bounces");
}

#[test]
fn rejection_by_all_members_causes_bounce() {
    let server = TestServer::start(&["ann", "cai"]);
    let [ann, cai, team] = ["ann", "cai", "team"].map(address);
    server.cli(&["group", "add", &team, "--owner", &cai, "--member", &ann]);
    let script = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(script.path(), "require \"reject\"; reject \"not today\";").expect("written");
    server.cli(&["sieve", "put", &ann, "main", script.path().to_str().expect("a path"), "--activate"]);
    mail::submit(&server, "cai", &[&team], "Subject: hello\r\n\r\nHello.\r\n");
    mail::wait_for_empty_queue(&server);
    assert_eq!(["ann", "cai"].map(|name| mail::count(&server, name)), [0, 1]);
    assert!(mail::messages(&server, "cai")[0].contains("not today"));
}
