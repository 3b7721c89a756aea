//! Plays the transcripts of the package `node` against the real binary: first on one node, then on three
//! nodes. With three nodes, each connection of a file goes to a different node.
//!
//! All transcript files run against the same servers. By default each file gets a separate account for the
//! user ann. The exceptions are:
//!
//! - A file that has `@user` lines or contains ann's full address gets its own domain. The name of that
//!   domain has the same length as `example.org`, so that literals keep their size.
//! - Files with `@raw` share one account for ann, because they change no mail.
//! - Files with `@limit` or `@notice` are skipped, because no setting of the real binary can produce their
//!   values.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicUsize, Ordering};

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{Options, Service, TestServer};

use super::transcript_format::{Step, Transcript, files, is_expected, printable, sent_octets};
use crate::support::mail;

/// Domain and password that the transcript files use.
const DOMAIN: &str = "example.org";
const PASSWORD: &str = "correct horse";
/// Settings with cheap password hashes, because the test creates many accounts. Only 127.0.0.1 is trusted, so
/// that 127.0.0.2 can act as an untrusted client.
const SETTINGS: &str =
    "[login]\ntrusted_networks = [\"127.0.0.1/32\"]\nhash_memory_kib = 8192\nhash_passes = 1\n";
/// Number of files that are played at the same time.
const THREADS: usize = 3;

#[test]
fn transcripts_pass_on_one_node() {
    play_all(&[TestServer::start_with(&[], &Options { settings: SETTINGS.into(), ..Options::default() })]);
}

#[test]
fn transcripts_pass_on_three_nodes() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("{SETTINGS}[bodies]\nfolder = {:?}\n", bodies.path());
    play_all(&TestCluster::start_with(&[], &Options { settings, ..Options::default() }).nodes);
}

#[test]
fn transcripts_pass_on_foundationdb() {
    play_all(
        &TestCluster::on_foundationdb(&[], &Options { settings: SETTINGS.into(), ..Options::default() })
            .nodes,
    );
}

fn play_all(nodes: &[TestServer]) {
    let files = files();
    let next = AtomicUsize::new(0);
    nodes[0].cli(&["domain", "add", DOMAIN]);
    create_account(&nodes[0], &format!("ann@{DOMAIN}"), None);
    let play_next = || {
        let index = next.fetch_add(1, Ordering::Relaxed);
        let (name, text) = files.get(index)?;
        Some(play(nodes, index, text).map_err(|failure| format!("{name}:{failure}")))
    };
    let failures: Vec<String> = std::thread::scope(|scope| {
        let failures = || std::iter::from_fn(play_next).filter_map(Result::err).collect::<Vec<_>>();
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(failures)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("no panic")).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn create_account(node: &TestServer, address: &str, quota_octets: Option<u64>) {
    let mut command = node.command(&["account", "add", address, "--password-stdin"]);
    command.args(quota_octets.map(|quota| format!("--quota={quota}B")));
    run_with(&mut command, format!("{PASSWORD}\n").as_bytes()).succeeded();
}

/// Creates the accounts of a file. Returns the suffix that turns a user's name into its address, and the
/// transcript adapted to these accounts.
fn prepare(node: &TestServer, index: usize, text: &str) -> (String, Transcript) {
    let mut transcript = Transcript::parse(text);
    if transcript.raw {
        return (format!("@{DOMAIN}"), transcript);
    }
    let mut suffix = format!("{index}@{DOMAIN}");
    if !transcript.users.is_empty() || text.contains(&format!("ann@{DOMAIN}")) {
        let domain = format!("exam{index:03}.org");
        node.cli(&["domain", "add", &domain]);
        (suffix, transcript) = (format!("@{domain}"), Transcript::parse(&text.replace(DOMAIN, &domain)));
    }
    create_account(node, &format!("ann{suffix}"), transcript.quota_octets);
    for user in transcript.users.values().collect::<BTreeSet<_>>() {
        create_account(node, &format!("{user}{suffix}"), None);
    }
    (suffix, transcript)
}

/// Plays one file. The error is the first failure, prefixed with its line number.
fn play(nodes: &[TestServer], index: usize, text: &str) -> Result<(), String> {
    let original = Transcript::parse(text);
    if original.append_limit_octets.or(original.idle_notice_s).is_some() {
        return Ok(());
    }
    let (suffix, transcript) = prepare(&nodes[index % nodes.len()], index, text);
    // One node serves the whole file if the file uses one connection and stores messages only in its first
    // steps. This saves time, because each additional node would have to hash the password again at login.
    let mut later = transcript.steps.iter().skip_while(|(_, step)| matches!(step, Step::Store { .. }));
    let is_alone = later.all(|(_, step)| {
        matches!(step, Step::Send { connection: 1, .. } | Step::Expect { connection: 1, .. })
    });
    let nodes = if is_alone { std::slice::from_ref(&nodes[index % nodes.len()]) } else { nodes };
    let (connections, observers) = Default::default();
    let mut player = Player { nodes, index, suffix, transcript: &transcript, connections, observers };
    let mut sender = player.log_in(0);
    let status = mail::command(&mut sender, "STATUS INBOX (UIDVALIDITY)");
    let validity = status[0].rsplit(' ').next().and_then(|word| word.trim_end_matches(')').parse().ok());
    let mut is_open = !transcript.raw;
    for (at, step) in &transcript.steps {
        match step {
            Step::Store { mailbox, flags, message } => player.store(&mut sender, mailbox, flags, message),
            Step::Send { connection, text } => {
                player.catch_up(*connection, text);
                player.connection(*connection).send(&sent_octets(text, validity.expect("a number")));
            }
            Step::Expect { connection, pattern } => {
                is_open &= pattern != "<close>";
                player.expect(*connection, pattern).map_err(|failure| format!("{at}\n{failure}"))?;
            }
        }
    }
    let numbers: Vec<u32> = player.connections.keys().copied().filter(|_| is_open).collect();
    numbers.into_iter().try_for_each(|number| {
        player.connection(number).send_line("end CAPABILITY");
        player.expect(number, "* CAPABILITY <*>").map_err(|failure| format!("end\n{failure}"))
    })
}

/// Plays one file.
struct Player<'t> {
    nodes: &'t [TestServer],
    /// Index of the file. It determines the node of each connection, so that files begin at different nodes.
    index: usize,
    /// Suffix that turns a user's name into its address.
    suffix: String,
    transcript: &'t Transcript,
    connections: BTreeMap<u32, LineClient>,
    /// In a cluster, each connection of the file has an observer: a second connection to the same node, as
    /// the same user. The observer opens the same mailbox with EXAMINE. See `catch_up`.
    observers: BTreeMap<u32, LineClient>,
}

impl<'t> Player<'t> {
    /// Returns the node of a connection. Connection 0 is the one that stores the messages.
    fn node(&self, connection: u32) -> &'t TestServer {
        &self.nodes[(self.index + connection as usize) % self.nodes.len()]
    }

    fn log_in(&self, connection: u32) -> LineClient {
        let mut wire = LineClient::connect(self.node(connection).port(Service::Imap));
        wire.expect("* OK");
        let user = self.transcript.user(connection);
        mail::command(&mut wire, &format!("LOGIN {user}{} \"{PASSWORD}\"", self.suffix));
        if self.transcript.rev2 && connection > 0 {
            mail::command(&mut wire, "ENABLE IMAP4rev2");
        }
        wire
    }

    fn connection(&mut self, number: u32) -> &mut LineClient {
        if !self.connections.contains_key(&number) {
            let source = Ipv4Addr::new(127, 0, 0, 1 + u8::from(self.transcript.untrusted));
            let wire = match self.transcript.raw {
                true => LineClient::connect_from(source, self.node(number).port(Service::Imap)),
                false => self.log_in(number),
            };
            self.connections.insert(number, wire);
        }
        self.connections.get_mut(&number).expect("just made")
    }

    fn store(&self, sender: &mut LineClient, mailbox: &str, flags: &str, message: &[u8]) {
        // CREATE may fail, because the mailbox may exist already.
        run(sender, &format!("CREATE {mailbox}"));
        let date = "\" 2-Jan-2026 03:04:05 +0000\"";
        sender.send_line(&format!("m APPEND {mailbox} ({flags}) {date} {{{}+}}", message.len()));
        sender.send(&[message, b"\r\n"].concat());
        sender.expect("m OK");
        if self.connections.is_empty() && !self.transcript.recent {
            mail::command(sender, &format!("SELECT {mailbox}"));
            mail::command(sender, "UNSELECT");
        }
    }

    /// Makes the connection's node load the changes that other nodes have made to the selected mailbox. The
    /// node would do so by itself a few milliseconds later, but transcripts expect a change in the very next
    /// FETCH. The sessions of a node share their view of a mailbox, so it is enough to send NOOP on the
    /// connection's observer.
    fn catch_up(&mut self, connection: u32, sent: &str) {
        if let Some(observer) = self.observers.get_mut(&connection) {
            run(observer, "NOOP");
        }
        if let [_, command, arguments] = sent.trim_end().splitn(3, ' ').collect::<Vec<_>>()[..]
            && ["SELECT", "EXAMINE"].contains(&command.to_uppercase().as_str())
            && self.nodes.len() > 1
            && !sent.contains(['{', '\\'])
        {
            let mut observer = self.log_in(connection);
            run(&mut observer, &format!("EXAMINE {}", arguments.split(" (").next().unwrap_or_default()));
            self.observers.insert(connection, observer);
        }
    }

    fn expect(&mut self, number: u32, pattern: &str) -> Result<(), String> {
        if pattern == "<TLS>" {
            let wire = self.connections.remove(&number).expect("connected");
            self.connections.insert(number, wire.start_tls(self.node(number).authority()));
            return Ok(());
        }
        let wire = self.connection(number);
        let mut octets = Vec::new();
        let line = loop {
            match wire.try_octets(1) {
                Ok(octet) => octets.extend(octet),
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => break "<silence>".to_owned(),
                Err(_) => break "<close>".to_owned(),
            }
            if octets.ends_with(b"\n") {
                break printable(&octets);
            }
        };
        if is_expected(pattern, &line) {
            Ok(())
        } else {
            Err(format!(" expected {pattern}\n  but was {line}"))
        }
    }
}

/// Runs a command that may fail or end the connection.
fn run(wire: &mut LineClient, command: &str) {
    if wire.try_send(format!("r {command}\r\n").as_bytes()).is_ok() {
        while wire.try_line().is_ok_and(|line| !line.starts_with("r ")) {}
    }
}
