//! Every way in against every check and every kind of recipient (invariant I15). The matches on [`Arrival`],
//! [`DeliveryPath`] and [`Check`] have no wildcard, so a new variant does not compile until it has its entries here.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::dav_client::{DavClient, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::mail_filter::{MALWARE, MailFilter, SPAM};
use sterna_cluster_tests::programs::{Run, run, run_with};
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::worst_cases::delivery::put_script;
use sterna_cluster_tests::{needs, require};
use sterna_gateway_checks::{Arrival, Check};
use sterna_gateway_delivery::deliver::paths::DeliveryPath;
use tempfile::TempDir;

use super::untrained::SCAM;
use crate::regions::backup_mx::{found, in_region, join, status};
use crate::support::incoming::json;
use crate::support::many_accounts::QUICK_LOGINS;
use crate::support::{jmap_objects, mail};

/// Accounts of another customer. They take turns, because one that sends five viruses or spam messages is blocked.
const EVES: u8 = 12;
/// An outsider whose SPF record names all of loopback.
const OUTSIDER: &str = "x@far.test";
/// Another one, which is blocked from the start. A cluster takes seconds to learn of a change.
const BLOCKED: &str = "blocked@far.test";
/// An account of a third customer, whose mail goes into quarantine. Its script redirects to the address in the subject.
const KEEPER: &str = "keeper@held.test";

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
    /// Port 25 of a node in a backup region.
    BackupMx,
    /// A meeting in an account's calendar.
    Invitation,
    /// Port 25 for [`KEEPER`], and the release from its quarantine.
    Release,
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

/// A message that only one check stops.
#[derive(Clone, Copy)]
struct Probe<'a> {
    /// The envelope sender, where the way lets the test choose it.
    sender: &'a str,
    /// From, if it is not the sender.
    author: Option<&'a str>,
    text: &'a str,
    /// The name of an attached file, which replaces the text.
    file: Option<&'a str>,
    /// How many of [`RECIPIENTS`] the check protects.
    protected: u8,
}

const CLEAN: Probe<'_> = Probe { sender: OUTSIDER, author: None, text: "Hello.", file: None, protected: 6 };

impl Probe<'_> {
    fn message(&self, subject: &str) -> String {
        let body = match self.file {
            Some(name) => format!("Content-Type: application/octet-stream; name={name}\r\n\r\nx"),
            None => format!("\r\n{}", self.text),
        };
        format!("From: {}\r\nSubject: {subject}\r\n{body}", self.author.unwrap_or(self.sender))
    }

    /// Stores a meeting in the sender's calendar, and waits until its invitation is accepted or refused.
    fn invite(&self, server: &TestServer, to: &str, subject: &str) {
        let client = DavClient::new(server, self.sender);
        let content = match self.file {
            Some(name) => format!("ATTACH;ENCODING=BASE64;VALUE=BINARY;X-FILENAME={name}:eA=="),
            None => format!("DESCRIPTION:{}", self.text.replace(',', "\\,").replace("\r\n", "\\n")),
        };
        let people = format!("ORGANIZER:mailto:{}\nATTENDEE:mailto:{to}", self.author.unwrap_or(self.sender));
        let uid = subject.replace([' ', '@'], "-");
        let path = client.calendars(&format!("calendar/{uid}.ics"));
        let lines = format!("DTSTART:20980104T090000Z\nSUMMARY:{subject}\n{people}\n{content}");
        client.put(&path, &event(&uid, &lines)).expect(201);
        // The meeting of another organizer gets no status. Any mail about it would precede the account's next one.
        wait_for(subject, || {
            let stored = client.get(&path).body.replace("\r\n ", "");
            let has_status = stored.contains("SCHEDULE-STATUS=") && !stored.contains("STATUS=1.0");
            (has_status || self.author.is_some()).then_some(())
        });
    }
}

/// A server with [`RECIPIENTS`].
struct Site {
    server: TestServer,
    /// A node in a backup region, if the server is the primary one.
    backup: Option<TestServer>,
    /// Has the spool.
    folder: TempDir,
}

impl Site {
    /// Starts a single server, with the accounts of [`eve`].
    fn usual(options: &Options) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let device = |number: u8| {
            format!(
                "[[policy.device]]\nnetworks = [\"127.0.0.{}\"]\naccount = {:?}\n",
                20 + number,
                eve(number)
            )
        };
        let devices: String = (0..EVES).map(device).collect();
        let spool = format!("[sendmail]\nspool = {:?}\ntrusted_users = []\n", folder.path());
        let settings = format!("{}[public]\ndav = true\n{spool}{devices}", options.settings);
        let server = TestServer::start_with(&["ann", "bob"], &Options { settings, ..options.clone() });
        let site = Self { server, backup: None, folder };
        site.add_recipients(options, "other.test", (0..EVES).map(eve));
        site
    }

    /// Starts two regions that have [`KEEPER`], and declare a gateway, a machine and a trusted user.
    fn declared(options: &Options, user: &str, bodies: &TempDir) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let machines = "[policy]\nunchecked_networks = [\"127.0.0.8\"]\n[[policy.gateway]]\nnetworks = [\"127.0.0.7\"]\n";
        let prepare = |region, more: &str| {
            let Options { server, cluster, settings, .. } = in_region(region, bodies);
            let settings = format!("{}{machines}{more}{settings}", options.settings);
            node(&Options { server, cluster, settings, ..options.clone() })
        };
        let spool = format!("[sendmail]\nspool = {:?}\ntrusted_users = [{user:?}]\n", folder.path());
        let mut server = prepare("south", &spool);
        found(&mut server);
        let mut site = Self { server, backup: None, folder };
        site.add_recipients(options, "held.test", [KEEPER.to_owned()]);
        site.server.cli(&["domain", "set", "held.test", "--rule", "incoming quarantine"]);
        let redirect = |to| format!("if header :contains \"Subject\" \" {to}\" {{ redirect \"{to}\"; }}\n");
        put_script(&site.server, KEEPER, &RECIPIENTS.map(redirect).concat());
        join(site.backup.insert(prepare("north", "")), &site.server);
        site
    }

    /// Adds [`RECIPIENTS`], and another customer with these accounts.
    fn add_recipients(&self, options: &Options, other: &str, accounts: impl IntoIterator<Item = String>) {
        let server = &self.server;
        let [bob, group, redirect, forward, alias, relayed] = RECIPIENTS;
        server.cli(&["domain", "add", other]);
        for address in accounts.into_iter().chain([redirect, forward].map(str::to_owned)) {
            let account = json!({ "address": address, "password": PASSWORD });
            ApiCaller::token(server).ok("POST", "/accounts", &account);
        }
        put_script(server, redirect, &format!("redirect \"{bob}\";"));
        let list = self.folder.path().join("list");
        std::fs::write(&list, format!("{relayed} OK\n")).expect("written");
        let sink_port = options.outbound_port.expect("the port of the sink");
        for line in [
            format!("domain add relay.test --relay-to 127.0.0.1:{sink_port} --recipients {}", list.display()),
            format!("group add {group} --owner {bob} --member {bob} --senders anyone"),
            format!("account set {forward} --forward away@far.test --no-copy"),
            format!("alias add {alias} away@far.test"),
        ] {
            server.cli(&Vec::from_iter(line.split(' ')));
        }
        for domain in [DOMAIN, "relay.test"] {
            server.cli(&["domain", "set", domain, "--rule", "junk header Subject: Rules"]);
        }
        self.block(&[BLOCKED]);
    }

    fn block(&self, senders: &[&str]) {
        for account in ["bob", "redirect", "forward"].map(address) {
            self.server.cli(&[&["spam", "block", &account], senders].concat());
        }
    }

    fn call(&self, program: &str, arguments: &[&str], input: &str) -> Run {
        let mut command = Command::new(self.server.binary());
        command.arg0(program).args(arguments).env("STERNA_CONFIG", self.server.configuration());
        run_with(&mut command, input.as_bytes())
    }

    /// Hands a message in. A refusal shows in that the message does not arrive.
    fn send(&self, way: Way, probe: Probe<'_>, to: &str, subject: &str) {
        let server = &self.server;
        let sender = probe.sender;
        let message = probe.message(subject);
        let from = |node: &TestServer, last| {
            mail::greet_over(LineClient::connect_from([127, 0, 0, last].into(), node.port(Service::Mx)))
        };
        let mut wire = match way {
            Way::Mx | Way::Private | Way::Release => from(server, 9),
            Way::BackupMx => from(self.backup.as_ref().expect("a backup region"), 9),
            Way::Gateway => from(server, 7),
            Way::Listed => from(server, 8),
            Way::Device => {
                from(server, 20 + (0..EVES).find(|number| eve(*number) == sender).expect("an account"))
            }
            Way::Lmtp => {
                let mut wire = LineClient::connect(server.port(Service::Lmtp));
                wire.expect_reply("220");
                wire.ask("LHLO client.example", "250");
                wire
            }
            Way::Submission => mail::log_in_to_submit_as(server, sender),
            Way::TrustedSendmail | Way::Sendmail => {
                self.call("sendmail", &["-f", sender, to], &message).succeeded();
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
            Way::Invitation => return probe.invite(server, to, subject),
        };
        wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
        wire.ask(&format!("RCPT TO:<{}>", if way == Way::Release { KEEPER } else { to }), "250");
        wire.ask("DATA", "354");
        if way == Way::Gateway {
            wire.send_line("Received: from h (unknown [192.0.2.1]) by gw.test with ESMTP id 1; date");
        }
        wire.send_line(&format!("{message}\r\n."));
        assert!(wire.line().is_some_and(|reply| !reply.starts_with('4')), "{message}");
    }

    /// Waits until all mail is delivered, except for the junk that is on hold for outside addresses.
    fn wait_until_idle(&self) {
        let is_empty = || self.call("mailq", &[], "").stdout.contains("queue is empty");
        wait_for("the spool", || is_empty().then_some(()));
        if let Some(backup) = &self.backup {
            wait_for("the hand-over", || {
                (status(backup)["backup"]["messages"]["entries"] == 0).then_some(())
            });
        }
        let held = wait_for("the deliveries", || {
            let all = json(&self.server, &["queue", "list"]).as_array()?.clone();
            all.iter().all(|one| one["state"] == "held").then_some(all)
        });
        for entry in held {
            let recipients = entry["recipients"].as_array().expect("a list");
            let is_junk =
                |one: &Value| one["last_failure"]["text"].to_string().contains("junk is not forwarded");
            assert!(recipients.iter().filter(|one| one["state"] == "pending").all(is_junk), "{entry}");
        }
    }

    /// Releases the mail of [`KEEPER`].
    fn release_all(&self) {
        self.wait_until_idle();
        let token = ApiCaller::token(&self.server);
        for held in
            json(&self.server, &["quarantine", "list", "--domain", "held.test"]).as_array().expect("a list")
        {
            token.ok(
                "POST",
                &format!("/quarantine/{}/release", held["id"].as_str().expect("an id")),
                &json!({}),
            );
        }
    }
}

/// Returns each way in, with the checks that it meets.
fn ways() -> Vec<(Way, &'static str)> {
    let all = "Address Signatures Viruses SpamFilters Rules Phishing Learned BlockedSenders";
    let senders = each!(Arrival:
        Server => (&[Way::Mx, Way::Gateway, Way::BackupMx][..], all),
        PrivateAddress => (&[Way::Private], all.trim_start_matches("Address")),
        OwnMachine => (&[Way::Listed, Way::Lmtp, Way::TrustedSendmail], "Viruses"),
        // For these two, the user's name or the login takes the place of the signature.
        LocalUser => (&[Way::Sendmail], "Signatures Viruses Rules BlockedSenders"),
        Account => (
            &[Way::Submission, Way::Jmap, Way::Device, Way::Invitation],
            "Signatures Viruses SpamFilters Rules Phishing BlockedSenders"
        ),
        // A release overrules the verdict on arrival, but not the checks of the recipients that it reaches then.
        Accepted => (&[Way::Release], "Viruses Rules Phishing BlockedSenders"),
    );
    let ways = senders.iter().flat_map(|(_, (ways, checks))| ways.iter().map(move |way| (*way, *checks)));
    let ways = Vec::from_iter(ways);
    let paths = each!(DeliveryPath:
        Mx => Some(Way::Mx),
        Lmtp => Some(Way::Lmtp),
        HandOver => Some(Way::BackupMx),
        Submission => Some(Way::Submission),
        JmapSubmission => Some(Way::Jmap),
        Meeting => Some(Way::Invitation),
        // These pass on what another way has brought. `RECIPIENTS` has an alias, a group and a redirect.
        Forward => None, GroupOwners => None, Members => None, Redirect => None, QueueRedirect => None,
        // The server writes or copies these messages itself.
        Notify => None, Vacation => None, Notice => None, SentCopy => None, Dsn => None, Report => None,
        Journal => None, Unstated => None,
    );
    for (path, way) in paths {
        assert!(way.is_none_or(|way| ways.iter().any(|(known, _)| *known == way)), "{path} is not tested");
    }
    ways
}

/// Returns the subjects of the copies that no check has marked or unmasked.
fn passed(copies: &[String]) -> BTreeSet<String> {
    let case_of = |copy: &String| {
        let header = || copy.lines().take_while(|line| !line.is_empty());
        let subject = header().find_map(|line| line.strip_prefix("Subject: "))?;
        let case = subject.strip_prefix("Invitation: ").unwrap_or(subject);
        let is_marked = header().any(|line| line.starts_with("X-Spam-Status: Yes"));
        let is_unmasked =
            case.contains("Signatures") && !header().any(|line| line.starts_with("From: boss@"));
        (case.contains('@') && !is_marked && !is_unmasked).then(|| case.to_owned())
    };
    copies.iter().filter_map(case_of).collect()
}

fn name_server() -> NameServer {
    let names = NameServer::start();
    names.add_address("far.test", Ipv4Addr::LOCALHOST);
    names.add_text("far.test", "v=spf1 ip4:127.0.0.0/8 ip4:192.0.2.1 -all");
    for domain in ["strict.test", "other.test"] {
        names.add_text(domain, "v=spf1 -all");
    }
    names.add_text("_dmarc.strict.test", "v=DMARC1; p=reject");
    names
}

#[test]
fn every_way_in_meets_its_checks() {
    require!(needs::program("clamd"), needs::program("rspamd"), needs::program("smtp-sink"));
    let spam = format!("{SPAM}\r\nHello.");
    let probes = each!(Check:
        Address => Probe { sender: "x@strict.test", ..CLEAN },
        Signatures => Probe { author: Some("boss@example.test"), ..CLEAN },
        Viruses => Probe { text: MALWARE, ..CLEAN },
        SpamFilters => Probe { text: &spam, ..CLEAN },
        // The rule matches the name of the check in the subject.
        Rules => CLEAN,
        Phishing => Probe { file: Some("a.iso"), ..CLEAN },
        // These two are an account's own.
        Learned => Probe { text: SCAM, protected: 4, ..CLEAN },
        BlockedSenders => Probe { sender: BLOCKED, protected: 4, ..CLEAN },
    );
    let names = name_server();
    let sink_port = free_port();
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    let (clamd, rspamd) = (MailFilter::clamd(), MailFilter::rspamd());
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(sink_port),
        settings: format!(
            "{QUICK_LOGINS}[filters]\noutgoing = true\n[filters.clamd]\naddress = {:?}\n[filters.rspamd]\naddress = {:?}\n",
            clamd.address(),
            rspamd.address()
        ),
        log_filter: Some("warn".to_owned()),
        ..Options::default()
    };
    let user = run(Command::new("id").arg("-un")).succeeded().stdout.trim().to_owned();
    let bodies = tempfile::tempdir().expect("a folder");
    let usual = Site::usual(&options);
    let declared = Site::declared(&options, &user, &bodies);

    let mut expected = BTreeSet::new();
    for (check, probe) in [("Clean", CLEAN)].into_iter().chain(probes) {
        if check == "BlockedSenders" {
            usual.wait_until_idle();
            usual.block(&["other.test", &format!("{user}@{HOST_NAME}")]);
        }
        for (way, checks) in ways() {
            let (site, has_login) = match way {
                Way::Submission | Way::Jmap | Way::Device | Way::Invitation => (&usual, true),
                Way::Private | Way::Lmtp | Way::Sendmail => (&usual, false),
                _ => (&declared, false),
            };
            for (position, to) in (0..).zip(RECIPIENTS) {
                // The SPF record of that domain names no address.
                let account = eve(position + if check == "Viruses" { EVES / 2 } else { 0 });
                let sender = if has_login { account.as_str() } else { probe.sender };
                let case = format!("{way:?} {check} {to}");
                site.send(way, Probe { sender, ..probe }, to, &case);
                if position >= probe.protected || !checks.contains(check) {
                    expected.insert(case);
                }
            }
        }
    }
    declared.release_all();

    let mut copies = Vec::new();
    for site in [&usual, &declared] {
        site.wait_until_idle();
        copies.extend(mail::messages(&site.server, "bob"));
    }
    copies.extend(sink.messages());
    let passed = passed(&copies);
    let wrong = passed.symmetric_difference(&expected);
    let wrong =
        wrong.map(|case| format!("{case}: {}", if passed.contains(case) { "passes" } else { "is stopped" }));
    let wrong = Vec::from_iter(wrong);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
