//! What common commands cost on one server: keys, octets, commits and allocations.
//!
//! Client and server share one thread, so the allocations include the few of the client, and those of the engine in
//! memory. If a change must raise a bound, its commit gives the reason.

use std::sync::Arc;

use sterna_storage_kv::testing::counting::{Cost, CountingEngine};
use sterna_storage_types::Flags;

use crate::support::{Client, Node, Setting};

const RUNS: usize = 9;

/// Returns a message of 3 kB.
fn message() -> String {
    let header = "From: Bob <bob@example.net>\r\nTo: Ann <ann@example.org>\r\nSubject: Figures\r\n\
        Date: Fri, 2 Jan 2026 03:04:05 +0000\r\nMessage-ID: <figures@example.net>\r\n\r\n";
    let lines = (0..60).map(|line| format!("Line {line:2} of the figures for the quarter, as agreed.\r\n"));
    lines.fold(header.to_owned(), |text, line| text + &line)
}

async fn start(engine: &Arc<CountingEngine>, is_alone: bool) -> Node {
    Node::start(&Setting { engine: Some(engine.clone()), is_alone, ..Setting::default() }).await
}

/// Sends a command with the tag `a`, and reads up to its tagged response.
async fn run(client: &mut Client, command: &str) {
    client.send(command.as_bytes()).await;
    let last = client.through_line(b"a ").await;
    assert!(last.starts_with(b"a OK"), "{}", last.escape_ascii());
}

/// Returns the costs of the commands for the numbers from 1 on. INBOX is selected, and has a message for each.
fn costs(command: &dyn Fn(usize) -> String) -> Vec<Cost> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let engine = CountingEngine::new();
    let (_node, mut client) = runtime.block_on(Box::pin(async {
        let node = start(&engine, true).await;
        for _ in 0..RUNS {
            node.file("INBOX", Flags::default(), message().into_bytes()).await;
        }
        let mut client = node.connect().await;
        client.log_in(false).await;
        run(&mut client, "a SELECT INBOX\r\n").await;
        (node, client)
    }));
    let mut costs = Vec::new();
    for number in 1..=RUNS {
        let command = command(number);
        engine.take();
        let used = allocation_counter::measure(|| runtime.block_on(run(&mut client, &command)));
        costs.push(Cost {
            allocations: used.count_total,
            octets_allocated: used.bytes_total,
            ..engine.take()
        });
    }
    costs
}

#[test]
fn append_stays_within_its_cost() {
    let text = message();
    let runs = costs(&|_| format!("a APPEND Sent (\\Seen) {{{}+}}\r\n{text}\r\n", text.len()));
    let most = Cost {
        keys_read: 4,
        octets_read: 100,
        keys_written: 14,
        octets_written: 1_200,
        commits: 1,
        allocations: 280,
        octets_allocated: 60_000,
    };
    Cost::assert_at_most(&runs, most);
}

#[test]
fn fetch_stays_within_its_cost() {
    let runs = costs(&|number| format!("a UID FETCH {number} (FLAGS ENVELOPE BODY.PEEK[])\r\n"));
    let most = Cost {
        keys_read: 4,
        octets_read: 930,
        allocations: 115,
        octets_allocated: 42_000,
        ..Cost::default()
    };
    Cost::assert_at_most(&runs, most);
}

#[tokio::test]
async fn idle_sessions_add_no_commit_to_delivery() {
    for is_alone in [true, false] {
        let engine = CountingEngine::new();
        let node = start(&engine, is_alone).await;
        // The first message of a domain also stores its key.
        node.file("Archive", Flags::default(), message().into_bytes()).await;
        let mut clients = [node.connect().await, node.connect().await];
        for client in &mut clients {
            client.log_in(false).await;
            run(client, "a SELECT INBOX\r\n").await;
            client.send(b"a IDLE\r\n").await;
            assert_eq!(client.line().await.as_deref(), Some("+ idling"));
        }
        for messages in 1..=3 {
            engine.take();
            node.file("INBOX", Flags::default(), message().into_bytes()).await;
            let mut recent = 0;
            for client in &mut clients {
                assert_eq!(client.line().await, Some(format!("* {messages} EXISTS")));
                let line = client.line().await.expect("a response");
                let count = line.strip_prefix("* ").and_then(|rest| rest.strip_suffix(" RECENT"));
                recent += count.expect("RECENT").parse::<u32>().expect("a number");
            }
            assert_eq!(recent, messages, "each message is recent in one session");
            assert_eq!(engine.take().commits, 1);
        }
    }
}
