//! Tests how the results of the checks on incoming mail affect forwarding to another server. The mail is
//! forwarded by aliases, accounts, scripts and groups.

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// A sender that fails DMARC at this server.
const FORGED: &str = "x@bank.test";
/// A sender that passes DMARC by SPF alone. Its DMARC policy is to reject mail that fails.
const STRICT: &str = "x@strict.test";
/// A sender at a domain without SPF or DMARC records.
const PLAIN: &str = "x@plain.test";

/// A Sterna server, and the remote server of `far.test`. The Sterna server has these addresses:
///
/// - `ann` forwards by an account setting, and keeps no copy
/// - `bob` forwards by a Sieve script, and keeps no copy
/// - `eve` has the script `redirect; keep`
/// - the alias `away` has one target, which is at `far.test`.
struct Forwarder {
    server: TestServer,
    sink: Sink,
    _names: NameServer,
}

impl Forwarder {
    fn start(policy: &str) -> Self {
        let names = NameServer::start();
        let remote = loopback_address();
        let port = free_port();
        // `bank.test` also resolves to the sink, so the sink would get any report to the forged sender.
        for domain in ["far.test", "bank.test"] {
            names.add_address(domain, remote);
        }
        for (domain, spf) in [("bank.test", "v=spf1 -all"), ("strict.test", "v=spf1 ip4:127.0.0.1 -all")] {
            names.add_text(domain, spf);
            names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=reject");
        }
        let settings = format!("[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n{policy}");
        let name_server = Some(names.address());
        let outbound_port = Some(port);
        let options = Options { name_server, outbound_port, settings, ..Options::default() };
        let server = TestServer::start_with(&["ann", "bob", "eve"], &options);
        server.cli(&["account", "set", &address("ann"), "--forward", "ann@far.test", "--no-copy"]);
        server.cli(&["alias", "add", &address("away"), "away@far.test"]);
        for (account, rest) in [("bob", ""), ("eve", "keep;")] {
            let file = tempfile::NamedTempFile::new().expect("a file");
            std::fs::write(&file, format!("redirect \"{account}@far.test\"; {rest}")).expect("written");
            let path = file.path().to_str().expect("a path");
            server.cli(&["sieve", "put", &address(account), "main", path, "--activate"]);
        }
        ["ann", "bob", "eve"].iter().for_each(|account| mail::remove_forward_notice(&server, account));
        Self { server, sink: Sink::accepting(remote, port), _names: names }
    }

    /// Sends a message to one address. Returns the message's id, taken from the end of the server's reply.
    fn send(&self, sender: &str, to: &str, reply: &str) -> String {
        let mut wire = mail::greet(&self.server);
        wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
        wire.ask(&format!("RCPT TO:<{}>", address(to)), "250");
        wire.ask("DATA", "354");
        let author = if sender.is_empty() { FORGED } else { sender };
        wire.send(format!("From: {author}\r\nSubject: for {to}\r\n\r\nHello.\r\n.\r\n").as_bytes());
        let line = wire.line().expect("a reply");
        assert!(line.starts_with(reply), "{line}");
        line.rsplit(' ').next().expect("a word").to_owned()
    }

    /// Waits until all remaining queue entries are on hold, and returns their ids.
    fn held(&self) -> Vec<String> {
        wait_for("the queue to become idle", || {
            let listed = self.server.cli(&["queue", "list", "--json"]).stdout;
            let is_waiting = ["\"state\": \"waiting\"", "\"state\": \"active\""]
                .iter()
                .any(|state| listed.contains(state));
            (!is_waiting).then(|| mail::queue(&self.server))
        })
    }

    /// Returns the number of messages in INBOX and in Junk.
    fn counts(&self, account: &str) -> [usize; 2] {
        let mut wire = mail::log_in(&self.server, account);
        ["INBOX", "Junk"].map(|mailbox| {
            let lines = mail::command(&mut wire, &format!("EXAMINE {mailbox}"));
            let count =
                lines.iter().find_map(|line| line.strip_prefix("* ")?.strip_suffix(" EXISTS")?.parse().ok());
            count.expect("EXISTS")
        })
    }

    fn assert_traced(&self, id: &str, step: &str) {
        wait_for(step, || {
            let shown = self.server.cli(&["trace", "--since", "1h", "--json"]).stdout;
            let messages: serde_json::Value = serde_json::from_str(&shown).expect("JSON");
            let mut messages = messages.as_array()?.iter().filter(|message| message["id"] == id);
            messages.any(|message| message["steps"].to_string().contains(step)).then_some(())
        });
    }
}

#[test]
fn junk_is_never_forwarded() {
    require!(needs::program("smtp-sink"));
    let forwarder = Forwarder::start("");
    let Forwarder { server, sink, .. } = &forwarder;
    server.cli(&["alias", "add", &address("both"), &address("ann"), "both@far.test"]);
    for (group, members) in
        [("team", format!("{},team@far.test", address("ann"))), ("club", "club@far.test".into())]
    {
        server.cli(&["group", "add", &address(group), "--owner", &address("bob"), "--member", &members]);
        server.open_group(&address(group));
    }
    let ids = ["ann", "bob", "eve", "both", "team"].map(|to| forwarder.send(FORGED, to, "250"));
    // The outside targets of the alias and the group have no Junk mailbox here, unlike `ann`.
    let held = forwarder.held();
    let shown: String = held.iter().map(|id| server.cli(&["queue", "show", id]).stdout).collect();
    assert!(shown.contains("both@far.test") && shown.contains("team@far.test"), "{shown}");
    assert!(held.len() == 2 && !shown.contains("ann@far.test"), "{shown}");
    assert_eq!(sink.messages(), [""; 0]);
    assert_eq!(["ann", "bob", "eve"].map(|account| forwarder.counts(account)), [[0, 3], [0, 1], [0, 1]]);
    ids.iter().for_each(|id| forwarder.assert_traced(id, "not_forwarded"));

    // Junk for an address without a mailbox is held for an administrator. This also applies to a message with
    // the null sender, which could not get a report anyway.
    let id = forwarder.send(FORGED, "away", "250");
    forwarder.send("", "away", "250");
    forwarder.send(FORGED, "club", "250");
    assert_eq!(forwarder.held().len(), 5);
    assert_eq!(sink.messages(), [""; 0]);
    let shown = server.cli(&["queue", "show", &id]).stdout;
    assert!(shown.contains("junk is not forwarded"), "{shown}");
    server.cli(&["queue", "release", &id]);
    let sent = sink.wait_for(1).remove(0);
    assert!(sent.contains("away@far.test") && sent.contains("SRS0="), "{sent}");
    server.cli(&["queue", "release", &ids[3]]);
    assert!(sink.wait_for(2).concat().contains("X-Rcpt-Args: <both@far.test>"));
    assert_eq!(forwarder.counts("ann"), [0, 3]);
}

#[test]
fn clean_forward_is_not_held_with_junk() {
    require!(needs::program("smtp-sink"));
    let forwarder = Forwarder::start("");
    let Forwarder { server, sink, .. } = &forwarder;
    server.cli(&["domain", "add", "picky.test"]);
    server.cli(&["domain", "set", "picky.test", "--rule", "junk header Subject: offer"]);
    server.cli(&["group", "add", &address("club"), "--owner", &address("bob"), "--member", "club@far.test"]);
    server.open_group(&address("club"));
    // Each message has two recipients that forward to the same address. The first recipient is an alias in
    // `picky.test`, for which the message is junk. The second recipient is an alias in the first message, an
    // account with a script in the second, and a group in the third.
    let names = ["away", "bob", "club"];
    let mut wire = mail::greet(server);
    for name in names {
        server.cli(&["alias", "add", &format!("{name}@picky.test"), &format!("{name}@far.test")]);
        wire.ask(&format!("MAIL FROM:<{PLAIN}>"), "250");
        wire.ask(&format!("RCPT TO:<{name}@picky.test>"), "250");
        wire.ask(&format!("RCPT TO:<{}>", address(name)), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("From: {PLAIN}\r\nSubject: offer\r\n\r\nHello.\r\n."), "250");
    }
    let sent = sink.wait_for(names.len()).concat();
    for name in names {
        assert!(sent.contains(&format!("Delivered-To: {}", address(name))), "{name}: {sent}");
    }
    assert_eq!(forwarder.held().len(), 1, "the group's members have a separate queue entry");
}

#[test]
fn copy_stays_where_dmarc_fails_elsewhere() {
    require!(needs::program("smtp-sink"));
    let forwarder = Forwarder::start("junk_without_mailbox = \"refuse\"\n");
    let counts = || ["ann", "bob", "eve"].map(|account| forwarder.counts(account));
    let send_to_all = |sender| {
        let ids = ["ann", "bob", "eve", "away"].map(|to| forwarder.send(sender, to, "250"));
        assert!(forwarder.held().is_empty());
        ids
    };
    send_to_all(PLAIN);
    assert_eq!((forwarder.sink.wait_for(4).len(), counts()), (4, [[0, 0], [0, 0], [1, 0]]));
    let ids = send_to_all(STRICT);
    assert_eq!((forwarder.sink.wait_for(8).len(), counts()), (8, [[1, 0], [1, 0], [2, 0]]));
    ids[..2].iter().for_each(|id| forwarder.assert_traced(id, "copy_kept"));

    forwarder.send(FORGED, "away", "550 5.7.1 Message refused by policy (dmarc-fail)");
    forwarder.send(FORGED, "ann", "250");
}

#[test]
fn held_junk_expires_only_after_its_digest() {
    require!(needs::program("smtp-sink"));
    let mut forwarder = Forwarder::start("[queue]\nheld_junk_seconds = 3600\n");
    let [kept, expiring] = [FORGED, ""].map(|sender| forwarder.send(sender, "away", "250"));
    assert_eq!(forwarder.held().len(), 2);
    let counts = forwarder.server.cli(&["queue", "counts", "--json"]).stdout;
    assert!(counts.contains("\"oldest\": null"), "{counts}");
    forwarder.server.cli(&["queue", "hold", &kept]);
    forwarder.server.add_account("root");
    forwarder.server.cli(&["account", "role", &address("root"), "--whole-server"]);
    // The first round of the expiry precedes that of the digests.
    forwarder.server.shorten_intervals("quarantine_digests=3");
    forwarder.server.restart_with("held_junk_seconds = 3600", "held_junk_seconds = 1");
    let digest = mail::wait_for_messages(&forwarder.server, "root", 1).concat();
    let line = format!("unless it is released:\r\n\r\n  {kept}  <x@bank[.]test>  {}\r\n", address("away"));
    assert!(digest.contains(&line) && digest.contains(&expiring) && !digest.contains("far.test"), "{digest}");
    wait_for("the junk to expire", || (forwarder.held().len() < 2).then_some(()));
    assert_eq!(forwarder.held(), [kept]);
    assert_eq!(forwarder.sink.messages(), [""; 0]);
}

#[test]
fn held_junk_without_reader_expires() {
    require!(needs::program("smtp-sink"));
    let mut forwarder = Forwarder::start("[queue]\nheld_junk_seconds = 3600\n");
    let is_reported = |server: &TestServer| {
        ApiCaller::token(server).get("/checks?hosts=false").to_string().contains("gets its digest")
    };
    let server = &forwarder.server;
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine sender plain.test"]);
    forwarder.send(PLAIN, "eve", "250");
    assert!(forwarder.held().is_empty());
    for is_enabled in [false, true] {
        let change = serde_json::json!({ "enabled": is_enabled });
        ApiCaller::token(server).ok("PATCH", &format!("/domains/{DOMAIN}"), &change);
        assert_eq!(is_reported(server), !is_enabled);
    }

    forwarder.send(FORGED, "away", "250");
    assert_eq!((forwarder.held().len(), is_reported(server)), (1, false));
    server.cli(&["domain", "delete", DOMAIN, "--with-accounts", "--yes"]);
    server.cli(&["domain", "purge", "--yes", DOMAIN]);
    assert!(is_reported(server));
    forwarder.server.restart_with("held_junk_seconds = 3600", "held_junk_seconds = 1");
    wait_for("the junk to expire", || forwarder.held().is_empty().then_some(()));
    assert!(!is_reported(&forwarder.server));
}

#[test]
fn released_mail_is_forwarded_once() {
    require!(needs::program("smtp-sink"));
    let forwarder = Forwarder::start("");
    let Forwarder { server, sink, .. } = &forwarder;
    let [ann, cid, dan] = ["ann", "cid", "dan"].map(address);
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine sender plain.test"]);
    server.add_account("cid");
    server.add_account("dan");
    server.cli(&["account", "set", &cid, "--forward", "ann@far.test"]);
    mail::remove_forward_notice(server, "cid");
    server.cli(&["alias", "add", &address("all"), &ann, &cid, "all@far.test"]);
    let sent_to = |name: &str| {
        assert!(forwarder.held().is_empty());
        sink.messages().concat().matches(&format!("X-Rcpt-Args: <{name}@far.test>")).count()
    };

    let id = forwarder.send(PLAIN, "ann", "250");
    assert_eq!(sent_to("ann"), 0);
    server.cli(&["quarantine", "release", &id]);
    assert_eq!((sent_to("ann"), forwarder.counts("ann")), (1, [0, 0]));
    let sent = sink.messages().concat();
    assert!(sent.contains("SRS0=") && !sent.contains("X-Spam-Flag"), "{sent}");

    // Two accounts forward to the same address, and their alias has a target of its own there.
    let id = forwarder.send(PLAIN, "all", "250");
    assert_eq!(sent_to("all"), 0);
    for account in [&cid, &ann] {
        server.cli(&["quarantine", "release", &id, "--recipient", account]);
    }
    assert_eq!([sent_to("ann"), sent_to("all")], [2, 1]);
    assert_eq!(["ann", "cid"].map(|account| forwarder.counts(account)), [[0, 0], [1, 0]]);
    server.cli(&["recall", &id]);
    server.cli(&["recall", "--restore", &id]);
    assert_eq!((sent_to("ann"), forwarder.counts("cid")), (2, [1, 0]));

    // One forward to a colleague is older than its message, and the other is newer.
    let later = forwarder.send(PLAIN, "dan", "250");
    server.cli(&["account", "set", &dan, "--forward", &cid]);
    let earlier = forwarder.send(PLAIN, "dan", "250");
    assert_eq!(sent_to("ann"), 2);
    for id in [&later, &earlier] {
        server.cli(&["quarantine", "release", id]);
    }
    assert_eq!(sent_to("ann"), 4);
    assert_eq!(["dan", "cid"].map(|account| forwarder.counts(account)), [[2, 0], [3, 0]]);
}
