//! Every way in against every check and every kind of recipient (invariant I15). The matches on [`Arrival`] and
//! [`Check`] have no wildcard, so a new variant does not compile until it has its entries here.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::mail_filter::{MALWARE, MailFilter, SPAM};
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};
use sterna_gateway_checks::{Arrival, Check};
use tempfile::TempDir;

use super::untrained::SCAM;
use crate::support::incoming::json;
use crate::support::many_accounts::QUICK_LOGINS;
use crate::support::{jmap_objects, mail};

/// Accounts of another customer. They take turns, because one that sends five viruses or spam messages is blocked.
const EVES: u8 = 12;
/// An outsider whose SPF record names all of loopback.
const OUTSIDER: &str = "x@far.test";

/// Lists the variants of an enum, each with a value. It does not compile if a variant is missing.
macro_rules! each {
    ($kind:ident: $($variant:ident => $value:expr,)*) => {{
        let _ = |one: $kind| match one { $($kind::$variant { .. } => (),)* };
        [$((stringify!($variant), $value),)*]
    }};
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    /// Port 25, from 127.0.0.9.
    Mx,
    Gateway,
    Private,
    /// Port 25, from `unchecked_networks`.
    Listed,
    Lmtp,
    TrustedSendmail,
    Sendmail,
    Submission,
    Jmap,
    /// Port 25, from a device that sends as an account.
    Device,
}

/// Each of these leads to Bob's INBOX, or to the sink.
const RECIPIENTS: [&str; 6] = [
    "bob@example.test",
    "group@example.test",
    "redirect@example.test",
    "forward@example.test",
    "outside-alias@example.test",
    "relayed@relay.test",
];

fn eve(number: u8) -> String {
    format!("eve{number}@other.test")
}

/// A server, with the folder of its spool.
struct Site(TestServer, TempDir);

impl Site {
    fn start(names: &NameServer, sink_port: u16, settings: &str, trusted_users: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let spool = format!("[sendmail]\nspool = {:?}\ntrusted_users = {trusted_users:?}\n", folder.path());
        let options = Options {
            name_server: Some(names.address()),
            outbound_port: Some(sink_port),
            settings: format!("{QUICK_LOGINS}{spool}{settings}"),
            log_filter: Some("warn".to_owned()),
            ..Options::default()
        };
        let server = TestServer::start_with(&["ann", "bob", "redirect", "forward"], &options);
        let [bob, group, redirect, forward, alias, relayed] = RECIPIENTS;
        let (script, list) = (folder.path().join("script"), folder.path().join("list"));
        std::fs::write(&script, format!("redirect \"{bob}\";")).expect("written");
        std::fs::write(&list, format!("{relayed} OK\n")).expect("written");
        let (script, list) = (script.display(), list.display());
        for line in [
            "domain add other.test".to_owned(),
            format!("domain add relay.test --relay-to 127.0.0.1:{sink_port} --recipients {list}"),
            format!("group add {group} --owner {bob} --member {bob} --senders anyone"),
            format!("sieve put {redirect} main {script} --activate"),
            format!("account set {forward} --forward away@far.test --no-copy"),
            format!("alias add {alias} away@far.test"),
        ] {
            server.cli(&Vec::from_iter(line.split(' ')));
        }
        for domain in [DOMAIN, "relay.test"] {
            server.cli(&["domain", "set", domain, "--rule", "junk header X-Kind: offer"]);
        }
        Self(server, folder)
    }

    fn call(&self, program: &str, arguments: &[&str], input: &str) -> Run {
        let mut command = Command::new(self.0.binary());
        command.arg0(program).args(arguments).env("STERNA_CONFIG", self.0.configuration());
        run_with(&mut command, input.as_bytes())
    }

    /// Hands a message in. A refusal shows in that the message does not arrive.
    fn send(&self, way: Way, sender: &str, to: &str, message: &str) {
        let server = &self.0;
        let from = |last| LineClient::connect_from([127, 0, 0, last].into(), server.port(Service::Mx));
        let mut wire = match way {
            Way::Mx | Way::Private => mail::greet_over(from(9)),
            Way::Gateway => mail::greet_over(from(7)),
            Way::Listed => mail::greet_over(from(8)),
            Way::Device => {
                let number = (0..EVES).find(|number| eve(*number) == sender).expect("an account");
                mail::greet_over(from(20 + number))
            }
            Way::Lmtp => {
                let mut wire = LineClient::connect(server.port(Service::Lmtp));
                wire.expect_reply("220");
                wire.ask("LHLO client.example", "250");
                wire
            }
            Way::Submission => mail::log_in_to_submit_as(server, sender),
            Way::TrustedSendmail | Way::Sendmail => {
                self.call("sendmail", &["-f", sender, to], message).succeeded();
                return;
            }
            Way::Jmap => {
                let client = JmapClient::log_in_as(server, sender).expect("logged in");
                let email = client.import(message.as_bytes()).expect("stored");
                let identity = jmap_objects::all(&client, "Identity").remove(0);
                let new = json!({ "identityId": identity["id"], "emailId": email["id"] });
                let new = jmap_objects::with_envelope(&new, sender, Value::Null, &[to]);
                jmap_objects::call(&client, "EmailSubmission/set", json!({ "create": { "new": new } }));
                return;
            }
        };
        wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
        wire.ask(&format!("RCPT TO:<{to}>"), "250");
        wire.ask("DATA", "354");
        if way == Way::Gateway {
            wire.send_line("Received: from h (unknown [192.0.2.1]) by gw.test with ESMTP id 1; date");
        }
        wire.send_line(&format!("{message}\r\n."));
        assert!(wire.line().is_some_and(|reply| !reply.starts_with('4')), "{way:?} to {to}: {message}");
    }

    fn wait_until_idle(&self) {
        let is_empty = || self.call("mailq", &[], "").stdout.contains("queue is empty");
        wait_for(&format!("the spool in {:?}", self.1.path()), || is_empty().then_some(()));
        // Junk for outside addresses stays on hold.
        let is_done = || {
            json(&self.0, &["queue", "list"])
                .as_array()
                .map(|all| all.iter().all(|one| one["state"] == "held"))
        };
        wait_for("the deliveries", || is_done().filter(|is_done| *is_done));
    }
}

#[test]
fn every_way_in_meets_its_checks() {
    require!(needs::program("clamd"), needs::program("rspamd"), needs::program("smtp-sink"));
    // The ways of each kind of sender, and the checks that they meet.
    let all = "Address Signatures Viruses SpamFilters Rules Phishing Learned BlockedSenders";
    let senders = each!(Arrival:
        Server => (&[Way::Mx, Way::Gateway][..], all),
        PrivateAddress => (&[Way::Private], all.trim_start_matches("Address")),
        OwnMachine => (&[Way::Listed, Way::Lmtp, Way::TrustedSendmail], "Viruses"),
        // For these two, the user's name or the login takes the place of the signature.
        LocalUser => (&[Way::Sendmail], "Signatures Viruses Rules BlockedSenders"),
        Account => (&[Way::Submission, Way::Jmap, Way::Device], "Signatures Viruses SpamFilters Rules Phishing BlockedSenders"),
        // No client can choose this way. `RECIPIENTS` has those that are found later.
        Accepted => (&[], ""),
    );
    // The author and the rest of a message that only this check stops, and how many of `RECIPIENTS` it protects.
    let image = "Content-Type: application/octet-stream; name=a.iso\r\n\r\nx";
    let probes = each!(Check:
        Address => (Some("x@strict.test"), "\r\nHello.".to_owned(), 6),
        Signatures => (Some("boss@example.test"), "\r\nHello.".to_owned(), 6),
        Viruses => (None, format!("\r\n{MALWARE}"), 6),
        SpamFilters => (None, format!("\r\n{SPAM}\r\nHello."), 6),
        Rules => (None, "X-Kind: offer\r\n\r\nHello.".to_owned(), 6),
        Phishing => (None, image.to_owned(), 6),
        // These two are an account's own.
        Learned => (None, format!("\r\n{SCAM}"), 4),
        BlockedSenders => (None, "\r\nHello.".to_owned(), 4),
    );
    let clean = ("Clean", (None, "\r\nHello.".to_owned(), 0));

    let names = NameServer::start();
    names.add_address("far.test", Ipv4Addr::LOCALHOST);
    names.add_text("far.test", "v=spf1 ip4:127.0.0.0/8 ip4:192.0.2.1 -all");
    for domain in ["strict.test", "other.test"] {
        names.add_text(domain, "v=spf1 -all");
    }
    names.add_text("_dmarc.strict.test", "v=DMARC1; p=reject");
    let sink_port = free_port();
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    let (clamd, rspamd) = (MailFilter::clamd(), MailFilter::rspamd());
    let filters = format!(
        "[filters]\noutgoing = true\n[filters.clamd]\naddress = {:?}\n[filters.rspamd]\naddress = {:?}\n",
        clamd.address(),
        rspamd.address()
    );
    let user = run(Command::new("id").arg("-un")).succeeded().stdout.trim().to_owned();
    let machines =
        "[policy]\nunchecked_networks = [\"127.0.0.8\"]\n[[policy.gateway]]\nnetworks = [\"127.0.0.7\"]\n";
    let device = |number: u8| {
        format!("[[policy.device]]\nnetworks = [\"127.0.0.{}\"]\naccount = {:?}\n", 20 + number, eve(number))
    };
    let devices: String = (0..EVES).map(device).collect();
    let usual = Site::start(&names, sink_port, &format!("{filters}{devices}"), &[]);
    for address in (0..EVES).map(eve) {
        ApiCaller::token(&usual.0).ok(
            "POST",
            "/accounts",
            &json!({ "address": address, "password": PASSWORD }),
        );
    }
    let declared = Site::start(&names, sink_port, &format!("{filters}{machines}"), &[&user]);

    let mut expected = BTreeSet::new();
    for (check, (author, rest, protected)) in [clean].into_iter().chain(probes) {
        for site in [&usual, &declared].into_iter().filter(|_| check == "BlockedSenders") {
            site.wait_until_idle();
            for account in ["bob", "redirect", "forward"].map(address) {
                site.0.cli(&[
                    "spam",
                    "block",
                    &account,
                    OUTSIDER,
                    "other.test",
                    &format!("{user}@{HOST_NAME}"),
                ]);
            }
        }
        for (way, checks) in
            senders.iter().flat_map(|(_, (ways, checks))| ways.iter().map(move |way| (*way, checks)))
        {
            let is_declared = matches!(way, Way::Mx | Way::Gateway | Way::Listed | Way::TrustedSendmail);
            let site = if is_declared { &declared } else { &usual };
            for (position, to) in (0..).zip(RECIPIENTS) {
                let account = eve(position + if check == "Viruses" { EVES / 2 } else { 0 });
                let sender = match way {
                    // The SPF record of that domain names no address.
                    Way::Submission | Way::Jmap | Way::Device => account.as_str(),
                    _ => author.filter(|_| check == "Address").unwrap_or(OUTSIDER),
                };
                let author = author.filter(|_| check == "Signatures").unwrap_or(sender);
                let case = format!("{way:?} {check} {to}");
                site.send(way, sender, to, &format!("From: {author}\r\nSubject: {case}\r\n{rest}"));
                if position >= protected || !checks.contains(check) {
                    expected.insert(case);
                }
            }
        }
    }

    let mut copies = Vec::new();
    for site in [&usual, &declared] {
        site.wait_until_idle();
        copies.extend(mail::messages(&site.0, "bob"));
    }
    copies.extend(sink.messages());
    let case_of = |copy: &String| {
        let header = || copy.lines().take_while(|line| !line.is_empty());
        let case = header().find_map(|line| line.strip_prefix("Subject: "))?;
        let is_marked = header().any(|line| line.starts_with("X-Spam-Status: Yes"));
        let is_unmasked =
            case.contains("Signatures") && !header().any(|line| line.starts_with("From: boss@"));
        (case.contains('@') && !is_marked && !is_unmasked).then(|| case.to_owned())
    };
    let passed: BTreeSet<String> = copies.iter().filter_map(case_of).collect();
    let wrong = passed.symmetric_difference(&expected);
    let wrong =
        wrong.map(|case| format!("{case}: {}", if passed.contains(case) { "passes" } else { "is stopped" }));
    let wrong = Vec::from_iter(wrong);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
