//! A QRESYNC client disconnects at a random moment, and reconnects after random changes. It must end up with
//! the same state as a fresh client (RFC 7162 §6).

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use sterna_storage_types::Flags;

use super::support::{Client, Node, Setting};

/// What a client keeps of the mailbox between connections.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Cache {
    uid_validity: u32,
    modseq: u64,
    /// Flags by UID.
    messages: BTreeMap<u32, String>,
}

/// A client with its cache.
struct Synchronized {
    client: Client,
    cache: Cache,
    uids: Vec<u32>,
    exists: usize,
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(start)?;
    rest.split_once(end).map(|(found, _)| found)
}

fn uids(set: &str) -> Vec<u32> {
    let number = |text: &str| text.parse::<u32>().expect("a number");
    let range = |part: &str| match part.split_once(':') {
        Some((first, last)) => number(first)..=number(last),
        None => number(part)..=number(part),
    };
    set.split(',').flat_map(range).collect()
}

impl Synchronized {
    async fn connect(node: &Node, mut cache: Cache, rng: &mut StdRng) -> Self {
        let mut client = node.connect().await;
        client.log_in(false).await;
        let known: Vec<String> = cache.messages.keys().map(u32::to_string).collect();
        let mut parameter = String::new();
        if cache.uid_validity > 0 {
            let Cache { uid_validity, modseq, .. } = cache;
            let matches = match known.len() {
                0 => String::new(),
                count => format!(" ({count} {})", known[count - 1]),
            };
            let set = if known.is_empty() { String::new() } else { format!(" {}", known.join(",")) };
            let details = [String::new(), set.clone(), format!("{set}{matches}"), matches];
            let details = &details[rng.random_range(0..details.len())];
            parameter = format!(" (QRESYNC ({uid_validity} {modseq}{details}))");
        }
        cache.uid_validity = 0;
        let mut this = Self { client, uids: Vec::new(), exists: 0, cache };
        this.command("ENABLE QRESYNC").await;
        this.command(&format!("SELECT INBOX{parameter}")).await;
        this.uids = this.cache.messages.keys().copied().collect();
        this.fetch_new().await;
        this
    }

    /// Fetches the flags of messages that the client knows only from an EXISTS response.
    async fn fetch_new(&mut self) {
        if self.uids.len() < self.exists {
            self.command("UID FETCH 1:* (FLAGS)").await;
        }
    }

    /// Runs a command and applies its responses as RFC 7162 §6 says.
    async fn command(&mut self, command: &str) {
        self.client.send(format!("q {command}\r\n").as_bytes()).await;
        let mut highest = 0;
        let mut stated = None;
        loop {
            let line = self.client.line().await.expect("connected");
            if let Some(modseq) = between(&line, "[HIGHESTMODSEQ ", "]") {
                stated = modseq.parse().ok();
            }
            if let Some(result) = line.strip_prefix("q ") {
                assert!(result.starts_with("OK"), "{command}: {line}");
                break;
            }
            if let Some(validity) = between(&line, "[UIDVALIDITY ", "]") {
                self.cache.uid_validity = validity.parse().expect("a number");
            } else if let Some(set) = line.strip_prefix("* VANISHED (EARLIER) ") {
                uids(set).iter().for_each(|uid| drop(self.cache.messages.remove(uid)));
            } else if let Some(set) = line.strip_prefix("* VANISHED ") {
                for uid in uids(set) {
                    self.exists -= 1;
                    // The client may know the message only from an EXISTS response.
                    if let Ok(at) = self.uids.binary_search(&uid) {
                        self.uids.remove(at);
                    }
                    self.cache.messages.remove(&uid);
                }
            } else if let Some(count) = line.strip_prefix("* ").and_then(|rest| rest.strip_suffix(" EXISTS"))
            {
                self.exists = count.parse().expect("a number");
            } else if let Some(uid) = between(&format!("{line} "), "UID ", " ") {
                let uid = uid.trim_end_matches(')').parse().expect("a number");
                if let Err(at) = self.uids.binary_search(&uid) {
                    self.uids.insert(at, uid);
                }
                if let Some(flags) = between(&line, "FLAGS (", ")") {
                    self.cache.messages.insert(uid, flags.replace(" \\Recent", "").replace("\\Recent", ""));
                }
                let modseq =
                    between(&line, "MODSEQ (", ")").map_or(0, |text| text.parse().expect("a number"));
                highest = highest.max(modseq);
            }
        }
        self.cache.modseq = stated.unwrap_or(self.cache.modseq.max(highest));
    }
}

/// Changes the mailbox from another session.
async fn change(node: &Node, other: &mut Client, rng: &mut StdRng) {
    let command = match rng.random_range(0..6) {
        0 | 1 => {
            node.file("INBOX", Flags::default(), b"Subject: new\r\n\r\n".to_vec()).await;
            "NOOP".to_owned()
        }
        2 => "EXPUNGE".to_owned(),
        action => {
            let flag = ["\\Deleted", "\\Seen", "$Work"][action - 3];
            let sign = if rng.random() { '+' } else { '-' };
            format!(
                "UID STORE {}:{} {sign}FLAGS.SILENT ({flag})",
                rng.random_range(1..40),
                rng.random_range(1..40)
            )
        }
    };
    other.send(format!("x {command}\r\n").as_bytes()).await;
    while !other.line().await.expect("connected").starts_with("x OK") {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reconnected_client_knows_same_as_fresh_one() {
    for seed in 0..6 {
        let mut rng = StdRng::seed_from_u64(seed);
        let node = Node::start(&Setting::default()).await;
        let mut other = node.connect().await;
        other.log_in(false).await;
        other.send(b"x SELECT INBOX\r\n").await;
        while !other.line().await.expect("connected").starts_with("x OK") {}
        let mut cache = Cache::default();
        for round in 0..25 {
            for _ in 0..rng.random_range(0..5) {
                change(&node, &mut other, &mut rng).await;
            }
            let mut client = Synchronized::connect(&node, cache, &mut rng).await;
            // The mailbox also changes while the client is connected. The connection breaks after a random
            // number of commands.
            for _ in 0..rng.random_range(0..4) {
                change(&node, &mut other, &mut rng).await;
                let command = ["NOOP", "UID FETCH 1:* (FLAGS)", "UID STORE 1:9 +FLAGS (\\Flagged)"];
                client.command(command[rng.random_range(0..3)]).await;
            }
            cache = client.cache;
            let kept = cache.clone();
            let again = Synchronized::connect(&node, kept, &mut rng).await;
            let fresh = Synchronized::connect(&node, Cache::default(), &mut rng).await;
            assert_eq!(again.cache, fresh.cache, "seed {seed}, round {round}");
            assert_eq!(again.uids, fresh.uids, "seed {seed}, round {round}");
        }
    }
}
