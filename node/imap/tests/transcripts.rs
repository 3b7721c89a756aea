//! Runs the transcripts (`transcript_format.rs`) over real connections and a real mail store.

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_types::{Flags, SystemFlag};

use super::support::{Client, Node, Setting};
use super::transcript_format::{Step, Transcript, files, is_expected, sent_octets};

/// Plays one transcript.
struct Player<'t> {
    name: &'t str,
    node: Node,
    transcript: &'t Transcript,
    clients: BTreeMap<u32, Client>,
    closed: bool,
    failures: Vec<String>,
}

impl Player<'_> {
    async fn client(&mut self, number: u32) -> &mut Client {
        if !self.clients.contains_key(&number) {
            let mut client = self.node.connect().await;
            if !self.transcript.raw {
                client.log_in_as(self.transcript.user(number), self.transcript.rev2).await;
            }
            self.clients.insert(number, client);
        }
        self.clients.get_mut(&number).expect("just inserted")
    }

    async fn expect(&mut self, at: usize, number: u32, expected: &str) {
        if expected == "<TLS>" {
            let client = self.clients.remove(&number).expect("connected");
            let client = client.start_tls(&self.node.root).await;
            self.clients.insert(number, client);
            return;
        }
        let line = self.client(number).await.line().await;
        self.closed |= line.is_none();
        let line = line.unwrap_or_else(|| "<close>".to_owned());
        if !is_expected(expected, &line) {
            self.failures.push(format!("{}:{at}\n expected {expected}\n   but was {line}", self.name));
        }
    }

    /// Checks that the server has sent nothing more than expected. Returns all failures.
    async fn end(mut self) -> Vec<String> {
        if self.transcript.raw || self.closed || !self.failures.is_empty() {
            return self.failures;
        }
        for client in self.clients.values_mut() {
            client.send(b"end CAPABILITY\r\n").await;
            let line = client.line().await.unwrap_or_default();
            if !line.starts_with("* CAPABILITY ") {
                self.failures.push(format!("{}: unexpected extra response: {line}", self.name));
            }
        }
        self.failures
    }
}

fn parse_flags(words: &str) -> Flags {
    let mut flags = Flags::default();
    for word in words.split_whitespace() {
        match word {
            "\\Seen" => flags.system = flags.system.with(SystemFlag::Seen),
            "\\Flagged" => flags.system = flags.system.with(SystemFlag::Flagged),
            "\\Deleted" => flags.system = flags.system.with(SystemFlag::Deleted),
            "\\Answered" => flags.system = flags.system.with(SystemFlag::Answered),
            keyword => {
                flags.keywords.insert(keyword.parse().expect("a keyword"));
            }
        }
    }
    flags
}

async fn play(name: &str, transcript: &Transcript) -> Vec<String> {
    let setting = Setting {
        untrusted: transcript.untrusted,
        quota_octets: transcript.quota_octets,
        append_limit_octets: transcript.append_limit_octets,
        idle_notice_s: transcript.idle_notice_s,
        budget_octets: None,
        users: transcript.users.values().cloned().collect::<BTreeSet<_>>().into_iter().collect(),
        engine: None,
        is_alone: true,
    };
    let node = Node::start(&setting).await;
    let clients = BTreeMap::new();
    let closed = false;
    let failures = Vec::new();
    let mut player = Player { name, node, transcript, clients, closed, failures };
    for (at, step) in &transcript.steps {
        // After a few failures, further ones are only consequences of the first.
        if player.failures.len() > 3 {
            break;
        }
        match step {
            Step::Store { mailbox, flags, message } => {
                player.node.file(mailbox, parse_flags(flags), message.clone()).await;
                if player.clients.is_empty() && !transcript.recent {
                    player.node.forget_recent(mailbox).await;
                }
            }
            Step::Send { connection, text } => {
                let octets = sent_octets(text, player.node.uid_validity().await);
                player.client(*connection).await.send(&octets).await;
            }
            Step::Expect { connection, pattern } => player.expect(*at, *connection, pattern).await,
        }
    }
    player.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transcripts() {
    let mut failures = Vec::new();
    for (name, text) in files() {
        failures.extend(play(&name, &Transcript::parse(&text)).await);
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
