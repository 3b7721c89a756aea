//! While the standby is cut off, mail and queue entries of the primary region reach every state. After the
//! promotion, a merge brings each with its marks, and what was taken away stays away.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};
use sterna_cluster_tests::cluster::node_behind;
use sterna_cluster_tests::data_copy::DataCopy;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::backup_mx::{found, in_region, join};
use super::pair::await_copies;
use crate::support::incoming::{send, trace_with};
use crate::support::mail::{self, command};
use crate::support::many_accounts::QUICK_LOGINS;

/// Seconds for which the messages are scheduled that fall due while the standby is cut off.
const SOON: u32 = 30;
/// Seconds for which the other messages are scheduled.
const LATER: u32 = 3600;

/// Queue ids by subject.
#[derive(Default)]
struct Ids(BTreeMap<&'static str, String>);

impl Ids {
    /// Delivers a message from outside.
    fn deliver(&mut self, node: &TestServer, to: &str, subject: &'static str) {
        let sender = format!("{}@plain.test", subject.replace(' ', "."));
        let lines = if subject.starts_with("long") { 12_000 } else { 1 };
        let text = "A line of the message's text.\r\n".repeat(lines);
        let message = format!("From: {sender}\r\nSubject: {subject}\r\n\r\n{text}");
        self.0.insert(subject, send(node, &sender, &[&address(to)], &message));
    }

    /// Schedules a message from `bob` to `gus` and to another server.
    fn schedule(&mut self, node: &TestServer, seconds: u32, subject: &'static str) {
        let mut wire = mail::log_in_to_submit(node, "bob");
        wire.ask(&format!("MAIL FROM:<{}> HOLDFOR={seconds}", address("bob")), "250");
        wire.ask(&format!("RCPT TO:<{}>", address("gus")), "250");
        wire.ask("RCPT TO:<someone@far.test>", "250");
        wire.ask("DATA", "354");
        let text = format!("From: {}\r\nSubject: {subject}\r\n\r\nHello.\r\n.", address("bob"));
        let reply = wire.ask(&text, "250").remove(0);
        self.0.insert(subject, reply.rsplit(' ').next().expect("a queue id").to_owned());
    }

    fn of(&self, subject: &str) -> &str {
        &self.0[subject]
    }

    /// Runs a command that prints a list, and returns one field of each item by the item's subject.
    fn listed(&self, node: &TestServer, arguments: &[&str], field: &str) -> Value {
        let printed = printed(node, arguments);
        let items = printed.as_array().or_else(|| printed["entries"].as_array()).expect("a list");
        let subject = |item: &Value| self.0.iter().find(|(_, id)| item["id"] == **id).map(|(name, _)| *name);
        items.iter().map(|item| (subject(item).unwrap_or("unknown"), item[field].clone())).collect()
    }
}

/// Returns what a command prints with `--json`; `null` if it prints nothing.
fn printed(node: &TestServer, arguments: &[&str]) -> Value {
    let output = node.command(&[arguments, &["--json"]].concat()).output().expect("runs");
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

fn subjects(messages: &[String]) -> Value {
    let subject =
        |message: &String| Some(message.lines().find_map(|it| it.strip_prefix("Subject: "))?.to_owned());
    let mut subjects: Vec<_> = messages.iter().map(subject).collect();
    subjects.sort_unstable();
    json!(subjects)
}

fn inbox(node: &TestServer, account: &str) -> Value {
    subjects(&mail::messages(node, account))
}

fn imap(node: &TestServer, account: &str, lines: &[&str]) {
    let mut wire = mail::log_in(node, account);
    lines.iter().for_each(|line| drop(command(&mut wire, line)));
}

fn delete_last(node: &TestServer, account: &str) {
    imap(node, account, &["SELECT INBOX", "STORE * +FLAGS (\\Deleted)", "EXPUNGE"]);
}

/// Returns the subjects of the deleted messages that an export finds in INBOX.
fn exported_deleted(node: &TestServer, account: &str) -> Value {
    let folder = tempfile::tempdir().expect("a folder");
    node.cli(&["export", &address(account), folder.path().to_str().expect("UTF-8"), "--deleted"]);
    let files = fs::read_dir(folder.path().join(".Deleted.INBOX/cur")).into_iter().flatten();
    subjects(
        &files
            .map(|file| fs::read_to_string(file.expect("listed").path()).expect("read"))
            .collect::<Vec<_>>(),
    )
}

/// Waits until no message is being sent or overdue, and returns the state of each queue entry.
fn queue(node: &TestServer, ids: &Ids) -> Value {
    wait_for("the queue to become idle", || {
        let states = ids.listed(node, &["queue", "list"], "state");
        let is_idle = |(subject, state): (&String, &Value)| state == "held" || subject.starts_with("later");
        let is_idle = states.as_object().is_none_or(|states| states.iter().all(is_idle));
        is_idle.then_some(states)
    })
}

/// Merges the folder of `former`, and returns what the command prints.
fn merge(node: &TestServer, former: &TestServer) -> String {
    let data = former.data();
    let output = node.command(&["region", "merge", data.to_str().expect("a path")]).output().expect("runs");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// Collects wrong results, so that one does not hide the others.
#[derive(Default)]
struct Differences(Vec<String>);

impl Differences {
    fn check(&mut self, what: &str, found: Value, expected: Value) {
        if found != expected {
            self.0.push(format!("{what}: found {found}, expected {expected}"));
        }
    }
}

fn before_the_cut(south: &TestServer, ids: &mut Ids) {
    ["cid", "dora", "emil", "fay", "gus", "hal"].into_iter().for_each(|name| south.add_account(name));
    let rules = ["--rule", "quarantine header Subject: casino", "--rule", "junk header Subject: offer"];
    south.cli(&[&["domain", "set", DOMAIN][..], &rules[..]].concat());
    south.cli(&["alias", "add", &address("away"), "away@far.test"]);
    south.cli(&["account", "hold", &address("cid"), "--reason", "case 17"]);
    ids.deliver(south, "ann", "older phishing");
    ids.deliver(south, "ann", "restored");
    south.cli(&["recall", ids.of("restored")]);
    ids.deliver(south, "bob", "casino released");
    ids.deliver(south, "bob", "casino deleted");
    ids.deliver(south, "gus", "casino disputed");
    ids.deliver(south, "dora", "undeleted in vain");
    delete_last(south, "dora");
    ids.deliver(south, "emil", "undeleted");
    delete_last(south, "emil");
    ids.schedule(south, LATER, "later cancelled");
    ids.schedule(south, LATER, "later held");
    ids.schedule(south, SOON, "cancelled");
    ids.schedule(south, SOON, "sent");
}

/// Returns the data of the node as it was before its last change.
fn after_the_cut(south: &TestServer, ids: &mut Ids) -> DataCopy {
    south.cli(&["queue", "cancel", "--yes", ids.of("cancelled")]);
    south.cli(&["queue", "cancel", "--yes", ids.of("later cancelled")]);
    south.cli(&["queue", "hold", ids.of("later held")]);
    south.cli(&["recall", ids.of("older phishing")]);
    south.cli(&["recall", "--restore", ids.of("restored")]);
    south.cli(&["quarantine", "release", ids.of("casino released")]);
    south.cli(&["quarantine", "release", ids.of("casino disputed")]);
    south.cli(&["quarantine", "delete", "--yes", ids.of("casino deleted"), "--domain", DOMAIN]);
    south.cli(&["account", "undelete", &address("dora"), "--since", "1h"]);
    south.cli(&["account", "undelete", &address("emil"), "--since", "1h"]);
    ids.deliver(south, "bob", "long casino");
    ids.deliver(south, "ann", "recalled");
    south.cli(&["recall", ids.of("recalled")]);
    ids.deliver(south, "hal", "phishing");
    imap(south, "hal", &["SELECT INBOX", "COPY 1 Archive"]);
    ids.deliver(south, "cid", "evidence");
    delete_last(south, "cid");
    ids.deliver(south, "cid", "evidence in a folder");
    imap(south, "cid", &["CREATE Old", "SELECT INBOX", "MOVE 1 Old", "CLOSE", "DELETE Old"]);
    ids.deliver(south, "dora", "for a deleted account");
    ids.deliver(south, "emil", "for a renamed account");
    ids.deliver(south, "fay", "for a purged account");
    ids.deliver(south, "away", "offer");
    ids.schedule(south, LATER, "later new");
    ids.schedule(south, LATER, "later withdrawn");
    trace_with(south, ids.of("phishing"), "accepted");
    queue(south, ids);
    south.pause();
    let earlier = DataCopy::of(south);
    south.resume();
    south.cli(&["queue", "cancel", "--yes", ids.of("later withdrawn")]);
    earlier
}

fn check_merged(north: &TestServer, ids: &Ids, wrong: &mut Differences) {
    let quarantine = ids.listed(north, &["quarantine", "list"], "recipients");
    wrong.check("quarantine", quarantine, json!({ "long casino": [address("bob")] }));
    wrong.check("released", inbox(north, "bob"), json!(["casino released"]));
    wrong.check("deleted mail", exported_deleted(north, "cid"), json!(["evidence", "evidence in a folder"]));
    wrong.check("deleted mail in INBOX", inbox(north, "cid"), json!([]));
    wrong.check("recalled mail in INBOX", inbox(north, "ann"), json!([]));
    let recalls = json!({ "older phishing": DOMAIN, "recalled": DOMAIN, "restored": DOMAIN });
    wrong.check("recalls", ids.listed(north, &["recall", "--list"], "domain"), recalls);
    let states = queue(north, ids);
    let held =
        states.as_object().into_iter().flatten().map(|(subject, state)| (subject.clone(), state == "held"));
    wrong.check("holds", held.collect(), json!({ "later held": true, "later new": false, "offer": true }));
    wrong.check("scheduled mail", inbox(north, "gus"), json!(["sent"]));
    wrong.check("renamed account", inbox(north, "emma"), json!(["for a renamed account", "undeleted"]));
    wrong.check("heir of an address", inbox(north, "fay"), json!([]));
    north.cli(&["account", "undelete", &address("dora")]);
    wrong.check("deleted account", inbox(north, "dora"), json!(["for a deleted account"]));
    let jmap = JmapClient::log_in(north, "hal").expect("logged in");
    let emails = jmap.call("Email/query", json!({ "calculateTotal": true })).expect("listed");
    wrong.check("Emails of two copies", emails["total"].clone(), json!(1));
    for arguments in [&[ids.of("phishing"), "--dry-run"][..], &["--sender", "phishing@plain.test"]] {
        let recalled = printed(north, &[&["recall"][..], arguments].concat());
        wrong.check("recall of merged mail", recalled["copies"].clone(), json!(2));
    }
}

#[test]
fn merge_keeps_marks_and_returns_nothing() {
    require!(needs::program("smtp-sink"));
    let [south_bodies, north_bodies] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let network = Network::default();
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("far.test", remote);
    let sink = Sink::accepting(remote, port);
    let mut options = in_region("south", &south_bodies);
    options.name_server = Some(names.address());
    options.outbound_port = Some(port);
    options.settings +=
        &format!("{QUICK_LOGINS}[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n");
    let mut south = node_behind(&options, |port| network.add_proxy(0, port));
    found(&mut south);
    options.cluster = "region = \"north\"\nstandby = true\n".into();
    options.settings += &format!("[standby]\nbodies = {{ folder = {:?} }}\n", north_bodies.path());
    let mut north = node_behind(&options, |port| network.add_proxy(1, port));
    join(&mut north, &south);
    network.set_process(0, south.pid());
    network.set_process(1, north.pid());
    let mut ids = Ids::default();
    before_the_cut(&south, &mut ids);
    await_copies(&north);

    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| network.trouble(from, to, LinkFault::Cut));
    let earlier = after_the_cut(&south, &mut ids);
    south.kill();
    north.terminate();
    north.wait();
    network.heal();
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();
    north.cli(&["account", "rename", &address("emil"), &address("emma")]);
    ["dora", "fay"].iter().for_each(|name| drop(north.cli(&["account", "delete", &address(name), "--yes"])));
    north.cli(&["account", "purge", &address("fay"), "--yes"]);
    wait_for("the purge", || north.log().contains("removing the mail of a deleted account").then_some(()));
    north.add_account("fay");
    north.cli(&["quarantine", "delete", "--yes", ids.of("casino disputed"), "--domain", DOMAIN]);

    let mut wrong = Differences::default();
    wrong.check("overdue mail", queue(&north, &ids)["sent"].clone(), json!("held"));
    let report = merge(&north, &south);
    let named = [address("fay"), ids.of("restored").to_owned(), "does not exist".into()];
    wrong.check("report", json!(named.map(|text| report.contains(&text))), json!([true, true, false]));
    let is_disputed =
        |name| report.lines().any(|line| line.contains(&address(name)) && line.contains("older mail"));
    wrong.check(
        "disputed",
        json!(["gus", "dora", "bob", "emma"].map(is_disputed)),
        json!([true, true, false, false]),
    );
    check_merged(&north, &ids, &mut wrong);
    wrong.check("sent mail", subjects(&sink.messages()), json!(["sent"]));

    // Neither a repetition nor the folder of a node that has stopped earlier undoes these changes.
    printed(&north, &["quarantine", "release", ids.of("long casino")]);
    printed(&north, &["recall", "--restore", ids.of("older phishing"), ids.of("recalled")]);
    printed(&north, &["queue", "release", ids.of("later held")]);
    printed(&north, &["queue", "cancel", "--yes", ids.of("later new")]);
    merge(&north, &south);
    earlier.put_back(&south);
    let second = merge(&north, &south);
    wrong.check("second folder", json!(second.contains("Queue:    0 added")), json!(true));
    let states = queue(&north, &ids);
    let held =
        states.as_object().into_iter().flatten().map(|(subject, state)| (subject.clone(), state == "held"));
    wrong.check("holds at the end", held.collect(), json!({ "later held": false, "offer": true }));
    wrong.check("quarantine at the end", printed(&north, &["quarantine", "list"]), json!([]));
    wrong.check("released at the end", inbox(&north, "bob"), json!(["casino released", "long casino"]));
    wrong.check("restored at the end", inbox(&north, "ann"), json!(["older phishing", "recalled"]));
    wrong.check("recalled at the end", inbox(&north, "hal"), json!([]));
    assert!(wrong.0.is_empty(), "{}\n{report}\n{second}", wrong.0.join("\n"));
}

#[test]
fn merge_holds_mail_for_address_with_another_user() {
    let [south_bodies, north_bodies] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let network = Network::default();
    let mut options = in_region("south", &south_bodies);
    let mut south = node_behind(&options, |port| network.add_proxy(0, port));
    found(&mut south);
    options.cluster = "region = \"north\"\nstandby = true\n".into();
    options.settings += &format!("[standby]\nbodies = {{ folder = {:?} }}\n", north_bodies.path());
    let mut north = node_behind(&options, |port| network.add_proxy(1, port));
    join(&mut north, &south);
    let [dan, eve, fay] = ["dan@relay.test", "eve@relay.test", "fay@relay.test"];
    let add = |node: &TestServer, account: &str| {
        node.cli(&["account", "add", account, "--no-password", "--on-old-server"]);
    };
    south.cli(&["domain", "add", "relay.test", "--relay-to", "127.0.0.1:1"]);
    [dan, eve, fay].iter().for_each(|account| add(&south, account));
    await_copies(&north);

    north.terminate();
    north.wait();
    let queue_for = |to: &str| {
        let id =
            send(&south, "far@far.test", &[to], "From: far@far.test\r\nSubject: hello\r\n\r\nHello.\r\n");
        let is_deferred = || south.cli(&["queue", "list", "--error", "4."]).stdout.contains(&id);
        wait_for("the first attempt", || is_deferred().then_some(()));
        id
    };
    south.cli(&["account", "delete", dan, "--yes"]);
    add(&south, dan);
    let ids = [dan, eve, fay].map(queue_for);
    // No attempt follows this change.
    south.cli(&["account", "rename", eve, "lee@relay.test"]);
    south.cli(&["alias", "delete", eve]);
    add(&south, eve);
    south.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();

    let report = merge(&north, &south);
    let held = north.cli(&["queue", "list", "--state", "held"]).stdout;
    assert_eq!(ids.map(|id| held.contains(&id)), [true, true, false], "{report}");
    assert!(report.contains("has got another user"), "{report}");
}
