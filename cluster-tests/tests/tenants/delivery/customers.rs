//! A server with two customers' domains, and a server for `away.test` that accepts all mail.

use serde_json::Value;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::worst_cases::delivery::log_in;

use crate::support::mail;

/// The account of the second customer.
pub(super) const EVE: &str = "eve@other.test";

pub(super) struct Customers {
    pub(super) server: TestServer,
    pub(super) sink: Sink,
    pub(super) names: NameServer,
}

impl Customers {
    /// Starts a server with these accounts in the usual domain, and [`EVE`]. `smtp` has lines of `[smtp]`.
    pub(super) fn start(accounts: &[&str], smtp: &str) -> Self {
        let names = NameServer::start();
        let remote = loopback_address();
        let port = free_port();
        names.add_address("away.test", remote);
        let name_server = Some(names.address());
        let outbound_port = Some(port);
        let server = TestServer::start_with(
            accounts,
            &Options { name_server, outbound_port, smtp: smtp.to_owned(), ..Options::default() },
        );
        server.cli(&["domain", "add", "other.test"]);
        let mut add = server.command(&["account", "add", EVE, "--password-stdin"]);
        run_with(&mut add, format!("{PASSWORD}\n").as_bytes()).succeeded();
        Self { server, sink: Sink::accepting(remote, port), names }
    }

    /// Submits a message with these header fields, and returns the reply.
    pub(super) fn submit_fields(&self, account: &str, to: &[&str], fields: &str) -> String {
        let mut wire = log_in(&self.server, account).expect("a login");
        wire.ask(&format!("MAIL FROM:<{account}>"), "250");
        to.iter().for_each(|to| drop(wire.ask(&format!("RCPT TO:<{to}>"), "250")));
        wire.ask("DATA", "354");
        wire.send_line(&format!("{fields}\r\n\r\nHello.\r\n."));
        wire.line().expect("a reply")
    }

    /// Submits a message that must be accepted, and waits for the queue.
    pub(super) fn submit(&self, account: &str, to: &[&str], subject: &str) {
        let fields = format!("From: {account}\r\nTo: {}\r\nSubject: {subject}", to[0]);
        let reply = self.submit_fields(account, to, &fields);
        assert!(reply.starts_with("250"), "{reply}");
        self.settle();
    }

    /// Delivers a message from another server, and waits for the queue.
    pub(super) fn deliver(&self, from: &str, to: &str, subject: &str) {
        let mut wire = mail::greet(&self.server);
        wire.ask(&format!("MAIL FROM:<{from}>"), "250");
        wire.ask(&format!("RCPT TO:<{to}>"), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("From: {from}\r\nTo: {to}\r\nSubject: {subject}\r\n\r\nHello.\r\n."), "250");
        self.settle();
    }

    /// Waits until every recipient in the queue has been tried. Returns the recipients that still wait.
    pub(super) fn settle(&self) -> Vec<Value> {
        wait_for("the queue to become idle", || {
            let entries = entries(&self.server);
            let recipients = entries.iter().flat_map(|entry| entry["recipients"].as_array().expect("a list"));
            let waiting: Vec<Value> = recipients.filter(|one| one["state"] == "pending").cloned().collect();
            let is_deferred =
                |entry: &Value| entry["state"] != "active" && entry.to_string().contains("\"pending\"");
            (entries.iter().all(is_deferred) && waiting.iter().all(|one| one["attempts"] != 0))
                .then_some(waiting)
        })
    }

    /// Returns the number of recipients that `away.test` has accepted.
    pub(super) fn reached(&self) -> usize {
        self.sink.each_message().map(|message| message.matches("X-Rcpt-Args:").count()).sum()
    }

    /// Returns the subjects in the INBOX of an account of the usual domain.
    pub(super) fn subjects(&self, account: &str) -> Vec<String> {
        let subject =
            |message: &String| Some(message.split_once("\r\nSubject: ")?.1.lines().next()?.to_owned());
        mail::messages(&self.server, account).iter().filter_map(subject).collect()
    }

    /// Creates a group that Ann owns. Unless it is a list, anyone may write to it.
    pub(super) fn add_group(&self, group: &str, members: &[String], flags: &[&str]) {
        let owner = address("ann");
        let members = members.join(",");
        self.server.cli(&[&["group", "add", group, "--owner", &owner, "--member", &members], flags].concat());
        if !flags.contains(&"--list") {
            self.server.open_group(group);
        }
    }
}

/// Returns the entries of the queue.
pub(super) fn entries(server: &TestServer) -> Vec<Value> {
    let listed: Value = serde_json::from_str(&server.cli(&["queue", "list", "--json"]).stdout).expect("JSON");
    listed.as_array().or_else(|| listed["entries"].as_array()).expect("a list").clone()
}

/// Returns this many addresses at `away.test`.
pub(super) fn outsiders(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("m{number}@away.test")).collect()
}
