//! What the sessions of an account keep between their commands counts towards its share of the budget.

use serde_json::json;
use sterna_cluster_tests::jmap_client::{JmapClient, request_text};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::worst_cases::features::append_with_keywords;

use crate::support::mail::{self, command};
use crate::support::many_accounts::QUICK_LOGINS;

/// Starts a server on which the sessions of an account may keep 16 MiB.
fn start() -> TestServer {
    let settings = format!("{QUICK_LOGINS}[limits]\nsession_octets = 67108864\n");
    let smtp = "message_octets = 1000000\n".to_owned();
    TestServer::start_with(&["ann", "bob"], &Options { settings, smtp, ..Options::default() })
}

/// Returns a session that has tried to open a mailbox, and the tagged response.
fn examine(server: &TestServer, account: &str, mailbox: &str) -> (LineClient, String) {
    let mut wire = mail::log_in(server, account);
    wire.send_line(&format!("t EXAMINE {mailbox}"));
    let response = wire.expect_after("t ").pop().expect("a tagged line");
    (wire, response)
}

fn open(server: &TestServer, account: &str, mailbox: &str) -> LineClient {
    let (wire, response) = examine(server, account, mailbox);
    assert!(response.starts_with("t OK"), "{mailbox}: {response}");
    wire
}

/// Each full mailbox counts as 6 MB, so two fit besides the two largest.
#[test]
fn open_mailboxes_count_towards_share() {
    let server = start();
    let mut writer = mail::log_in(&server, "ann");
    for name in ["A", "B", "C", "D", "E", "Empty"] {
        command(&mut writer, &format!("CREATE {name}"));
    }
    for numbers in [0..512, 512..1024] {
        command(&mut writer, &append_with_keywords("A", numbers));
    }
    command(&mut writer, "EXAMINE A");
    for name in ["B", "C", "D", "E"] {
        command(&mut writer, &format!("COPY 1:* {name}"));
    }
    let mut grown = open(&server, "ann", "Empty");
    let mut sessions: Vec<LineClient> =
        ["A", "A", "A", "A", "B", "C", "D"].map(|name| open(&server, "ann", name)).into();
    let (_, refusal) = examine(&server, "ann", "E");
    assert!(refusal.starts_with("t NO [LIMIT]"), "{refusal}");
    open(&server, "ann", "INBOX");
    open(&server, "bob", "INBOX");

    // A mailbox that grows while its session is silent.
    command(&mut writer, "COPY 1:* Empty");
    assert!(grown.until_closed().contains("* BYE Too many large mailboxes"));

    command(sessions.last_mut().expect("a session"), "UNSELECT");
    open(&server, "ann", "E");
}

#[test]
fn idle_websockets_keep_no_long_message() {
    const SOCKETS: u64 = 30;
    let server = start();
    let client = JmapClient::log_in(&server, "ann").expect("a login");
    let short = request_text(&[("Core/echo", json!({ "n": 1 }))]);
    let long = format!("{short}{}", " ".repeat((1 << 20) - short.len()));
    let use_socket = |_| {
        let mut socket = client.open_socket().expect("a socket");
        // The second request has arrived before the first one is answered.
        socket.send(&long);
        socket.send(&short);
        for _ in 0..2 {
            assert_eq!(socket.receive().expect("a response")["methodResponses"][0][1]["n"], 1);
        }
        socket
    };
    let _first = use_socket(0);
    let process = Process(server.pid());
    let before = process.resident_octets();
    let _sockets: Vec<_> = (0..SOCKETS).map(use_socket).collect();
    let grown = process.resident_octets().saturating_sub(before);
    assert!(grown < (SOCKETS << 20) * 2 / 3, "{grown} octets");
}
