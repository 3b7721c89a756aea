//! The round trips of commands on a node without a replica, and their calls to the leader on a voter
//! (invariant I10).

use std::sync::Arc;

use sterna_storage_kv::testing::distant::DistantEngine;
use sterna_storage_kv::testing::voter::{LeaderCalls, VoterEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{
    Delivery, FlagChange, MailStore, MailStoreConfig, MailboxName, MailboxTarget, NewMessage, Quota,
};
use sterna_storage_types::{Flags, OperationId, Timestamp, UidSet};

use crate::support::{Client, Node, Setting};

/// A command that is held up asks for a second read version, so a count may be repeated.
const ATTEMPTS: usize = 3;
/// Runs of each count on a voter.
const RUNS: usize = 9;

async fn deliver(node: &Node, store: &MailStore) {
    let text = b"Subject: trips\r\n\r\nText\r\n";
    let message = NewMessage {
        body: node.context.bodies.write(node.account.domain, text).await.expect("written").into(),
        local_header: "Return-Path: <>\r\n".into(),
        summary: sterna_gateway_message::Summary::from_message(text).encode().expect("short"),
        flags: Flags::default(),
        internal_date: Timestamp::now(),
    };
    let delivery = Delivery {
        arrival: None,
        operation: OperationId::random(),
        account: node.account.id,
        target: MailboxTarget::Inbox,
        message,
        limits: Quota::default(),
    };
    store.deliver(delivery).await.expect("delivered");
}

/// Returns the round trips of a command, and the number of its responses that contain `expected`.
async fn count(engine: &DistantEngine, client: &mut Client, command: &str, expected: &str) -> (u32, usize) {
    engine.take_round_trips();
    client.send(format!("a {command}\r\n").as_bytes()).await;
    let mut responses = 0;
    loop {
        let line = client.line().await.expect("a response");
        if line.starts_with("a ") {
            assert!(line.starts_with("a OK"), "{line}");
            return (engine.take_round_trips(), responses);
        }
        responses += usize::from(line.contains(expected));
    }
}

/// Returns the commands that take more round trips than they may.
async fn exceeding(engine: Arc<DistantEngine>) -> Vec<String> {
    let node = Node::start(&Setting { engine: Some(engine.clone()), ..Setting::default() }).await;
    for _ in 0..500 {
        engine.take_round_trips();
        deliver(&node, &node.context.store).await;
    }
    let mut counted = vec![("delivery", engine.take_round_trips(), 4)];
    node.context.bodies.pack_once().await.expect("packs");
    let mut client = node.connect().await;
    client.log_in(false).await;
    for number in 0..40 {
        count(&engine, &mut client, &format!("CREATE Project{number}"), "").await;
    }
    let scattered = (1..=50).map(|number| (number * 10).to_string()).collect::<Vec<_>>().join(",");
    let commands = [
        ("SELECT INBOX", "500 RECENT", 1, 8),
        ("SELECT INBOX", "500 EXISTS", 1, 4),
        ("STORE 7 +FLAGS (\\Seen $Work)", "FETCH", 1, 4),
        (&format!("STORE 2:5,{scattered} +FLAGS (\\Flagged)"), "FETCH", 54, 4),
        ("LIST \"\" * RETURN (STATUS (MESSAGES UNSEEN))", "(MESSAGES 500 UNSEEN 499)", 1, 6),
        ("FETCH 1:50 BODY.PEEK[]", "Subject: trips", 50, 8),
        (&format!("FETCH {scattered} (ENVELOPE BODY.PEEK[])"), "Subject: trips", 50, 8),
    ];
    for (command, expected, responses, most) in commands {
        let (trips, found) = count(&engine, &mut client, command, expected).await;
        assert_eq!(found, responses, "{command}");
        counted.push((command, trips, most));
    }
    let exceeding = counted.into_iter().filter(|(_, trips, most)| trips > most);
    exceeding.map(|(command, trips, _)| format!("{command}: {trips}")).collect()
}

#[tokio::test]
async fn commands_take_few_round_trips() {
    for attempt in 1.. {
        let exceeding = exceeding(DistantEngine::new()).await;
        if exceeding.is_empty() {
            break;
        }
        assert!(attempt < ATTEMPTS, "{exceeding:#?}");
    }
}

/// Starts a node without a replica, and a leader that answers its calls. INBOX is selected, and has five messages.
async fn start_with_leader(engine: &Arc<DistantEngine>) -> (Node, MailStore, Client) {
    let setting = Setting { engine: Some(engine.clone()), quota_octets: Some(1 << 30), ..Setting::default() };
    let node = Node::start(&setting).await;
    let leader = MailStore::new(
        Database::new(engine.leader()),
        node.context.bodies.clone(),
        MailStoreConfig::default(),
    );
    leader.use_groups_of(node.context.directory.clone());
    leader.serve_calls();
    for _ in 0..5 {
        deliver(&node, &leader).await;
    }
    let mut client = node.connect().await;
    client.log_in(false).await;
    run(&mut client, "CREATE Project").await;
    run(&mut client, "SELECT INBOX").await;
    (node, leader, client)
}

/// Returns the commands that take more than one call, which is two round trips with the leader's own.
async fn exceeding_one_call() -> Vec<String> {
    let engine = DistantEngine::new();
    let (node, leader, mut client) = start_with_leader(&engine).await;
    let mut exceeding = Vec::new();
    let commands = [
        ("SELECT INBOX", "5 EXISTS"),
        ("FETCH 2 BODY.PEEK[]", "Subject: trips"),
        ("FETCH 1:5 (UID ENVELOPE BODYSTRUCTURE)", "* 5 FETCH"),
        ("FETCH 1,3:4 (RFC822.SIZE BODY.PEEK[])", "* 4 FETCH"),
        ("STORE 2 +FLAGS (\\Seen $Work)", "* 2 FETCH"),
        ("STORE 2 +FLAGS (\\Seen $Work)", "* 2 FETCH"),
        ("COPY 2 Project", ""),
        ("MOVE 1 Project", "* 1 EXPUNGE"),
        ("APPEND INBOX {14+}\r\nSubject: a\r\n\r\n", "* 1 RECENT"),
        ("STORE 3 +FLAGS (\\Deleted)", "* 3 FETCH"),
        ("EXPUNGE", "* 3 EXPUNGE"),
        ("LIST \"\" * RETURN (STATUS (MESSAGES UNSEEN))", "(MESSAGES 2 UNSEEN 1)"),
        ("NOOP", "* 1 FETCH"),
    ];
    for (command, expected) in commands {
        if command == "NOOP" {
            let inbox = leader.mailbox_id(node.account.id, &MailboxName::inbox()).await.expect("found");
            let (all, cleared) = (UidSet::all(), FlagChange::Replace(Flags::default()));
            leader.store_flags(node.account.id, inbox, &all, &cleared, None).await.expect("stored");
        }
        let (trips, found) = count(&engine, &mut client, command, expected).await;
        assert_eq!(found, usize::from(!expected.is_empty()), "{command}");
        if trips > 2 {
            exceeding.push(format!("{command}: {trips}"));
        }
    }
    exceeding
}

#[tokio::test]
async fn common_commands_take_one_call() {
    for attempt in 1.. {
        let exceeding = exceeding_one_call().await;
        if exceeding.is_empty() {
            break;
        }
        assert!(attempt < ATTEMPTS, "{exceeding:#?}");
    }
}

#[tokio::test]
async fn change_without_reply_is_applied_once() {
    let engine = DistantEngine::new();
    let (_node, _leader, mut client) = start_with_leader(&engine).await;
    engine.lose_replies();
    let commands = [
        ("COPY 1 Project", ""),
        ("APPEND Project {14+}\r\nSubject: a\r\n\r\n", ""),
        ("MOVE 2 Project", "* 2 EXPUNGE"),
        ("STATUS Project (MESSAGES)", "(MESSAGES 3)"),
    ];
    for (command, expected) in commands {
        let (_, found) = count(&engine, &mut client, command, expected).await;
        assert_eq!(found, usize::from(!expected.is_empty()), "{command}");
    }
}

/// Sends a command with the tag `a`, and reads up to its tagged response.
async fn run(client: &mut Client, command: &str) {
    client.send(format!("a {command}\r\n").as_bytes()).await;
    let last = client.through_line(b"a ").await;
    assert!(last.starts_with(b"a OK"), "{}", last.escape_ascii());
}

/// Starts a voter, and selects INBOX on it. The account has a quota, and `RUNS` messages.
async fn start_voter(engine: &Arc<VoterEngine>) -> (Node, Client) {
    let setting = Setting { engine: Some(engine.clone()), quota_octets: Some(1 << 30), ..Setting::default() };
    let node = Node::start(&setting).await;
    for _ in 0..RUNS {
        deliver(&node, &node.context.store).await;
    }
    let mut client = node.connect().await;
    client.log_in(true).await;
    run(&mut client, "SELECT INBOX").await;
    (node, client)
}

#[tokio::test]
async fn command_on_voter_takes_one_read_version() {
    let engine = VoterEngine::new(MemoryEngine::new());
    let (_node, mut client) = start_voter(&engine).await;
    run(&mut client, "CREATE Project").await;
    let commands = [
        ("NOOP", 0),
        ("UID FETCH # (FLAGS BODY.PEEK[])", 0),
        ("UID STORE # +FLAGS (\\Seen)", 1),
        ("UID MOVE # Project", 1),
        ("APPEND Project {14+}\r\nSubject: #\r\n\r\n", 1),
    ];
    for (command, commits) in commands {
        let mut runs = Vec::new();
        for number in 1..=RUNS {
            engine.take();
            run(&mut client, &command.replace('#', &number.to_string())).await;
            runs.push(engine.take());
        }
        assert_eq!(LeaderCalls::median(runs), LeaderCalls { read_versions: 1, commits }, "{command}");
    }
}

#[tokio::test]
async fn idle_on_voter_takes_no_read_version() {
    let store = MemoryEngine::new();
    let engine = VoterEngine::new(store.clone());
    let (node, mut client) = start_voter(&engine).await;
    let other_node =
        MailStore::new(Database::new(store), node.context.bodies.clone(), MailStoreConfig::default());
    let mut runs = Vec::new();
    for number in 1..=RUNS {
        engine.take();
        client.send(b"a IDLE\r\n").await;
        assert_eq!(client.line().await.as_deref(), Some("+ idling"));
        deliver(&node, &other_node).await;
        assert_eq!(client.line().await, Some(format!("* {} EXISTS", RUNS + number)));
        client.send(b"DONE\r\n").await;
        assert_eq!(client.line().await.as_deref(), Some("a OK IDLE completed"));
        runs.push(engine.take());
    }
    assert_eq!(LeaderCalls::median(runs), LeaderCalls::default());
}

/// The indexer gives way while this count rises quickly.
#[tokio::test]
async fn only_downloads_of_bodies_count_as_load() {
    let (node, mut client) = start_voter(&VoterEngine::new(MemoryEngine::new())).await;
    for (command, messages) in
        [("FETCH 1:5 (FLAGS)", 0), ("FETCH 1:5 BODY.PEEK[]", 5), ("SEARCH TEXT trips", 0)]
    {
        let before = node.context.store.messages_handled();
        run(&mut client, command).await;
        assert_eq!(node.context.store.messages_handled() - before, messages, "{command}");
    }
}
