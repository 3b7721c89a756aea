//! Steps shared by several tests: submit, deliver, read, list the queue.

use std::time::{Duration, Instant};

use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{PASSWORD, Service, TestServer, address};

/// Connects to submission with TLS and logs `account` in.
pub(crate) fn log_in_to_submit(server: &TestServer, account: &str) -> LineClient {
    log_in_to_submit_as(server, &address(account))
}

/// As [`log_in_to_submit`], with a whole address.
pub(crate) fn log_in_to_submit_as(server: &TestServer, login: &str) -> LineClient {
    use base64::Engine as _;
    let credentials = format!("\0{login}\0{PASSWORD}");
    let credentials = base64::engine::general_purpose::STANDARD.encode(credentials);
    let mut wire = LineClient::connect_tls(server.port(Service::Submissions), server.authority());
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    wire.ask(&format!("AUTH PLAIN {credentials}"), "235");
    wire
}

/// Submits one message; all recipients must be accepted.
pub(crate) fn submit(server: &TestServer, account: &str, recipients: &[&str], message: &str) {
    submit_with(server, account, "", recipients, message);
}

/// As [`submit`], with parameters of MAIL.
pub(crate) fn submit_with(
    server: &TestServer,
    account: &str,
    parameters: &str,
    recipients: &[&str],
    message: &str,
) {
    let mut wire = log_in_to_submit(server, account);
    wire.ask(format!("MAIL FROM:<{}> {parameters}", address(account)).trim_end(), "250");
    for recipient in recipients {
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    }
    wire.ask("DATA", "354");
    let header = format!("From: {}\r\n{message}", address(account));
    wire.send(header.as_bytes());
    wire.ask(".", "250");
    wire.ask("QUIT", "221");
}

/// Connects to the MX and sends EHLO.
pub(crate) fn greet(server: &TestServer) -> LineClient {
    greet_over(LineClient::connect(server.port(Service::Mx)))
}

pub(crate) fn greet_over(mut wire: LineClient) -> LineClient {
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    wire
}

/// Delivers one message to `account` from outside. Tests also use this to check that the server works.
pub(crate) fn deliver(server: &TestServer, account: &str, subject: &str) {
    let mut wire = greet(server);
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address(account)), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("Subject: {subject}\r\n\r\nHello.\r\n."), "250");
    wire.ask("QUIT", "221");
}

/// Sends one message to an MX as another mail server does. Returns the message's queue id, or the reply that
/// refused the message.
pub(crate) fn send_text(port: u16, recipient: &str, subject: &str, text: &str) -> Result<String, String> {
    let mut wire = LineClient::try_connect(port).map_err(|error| error.to_string())?;
    let steps = [
        (String::new(), "220"),
        ("EHLO client.example".to_owned(), "250"),
        ("MAIL FROM:<someone@elsewhere.test>".to_owned(), "250"),
        (format!("RCPT TO:<{recipient}>"), "250"),
        ("DATA".to_owned(), "354"),
        (format!("Subject: {subject}\r\n\r\n{text}\r\n."), "250"),
    ];
    let mut reply = String::new();
    for (line, expected) in steps {
        if !line.is_empty() {
            wire.send_line(&line);
        }
        reply = loop {
            let line = wire.line().ok_or("connection closed")?;
            if line.as_bytes().get(3) != Some(&b'-') {
                break line;
            }
        };
        if !reply.starts_with(expected) {
            return Err(reply);
        }
    }
    Ok(reply.rsplit(' ').next().expect("an id").to_owned())
}

/// Connects to IMAP with TLS and logs `account` in.
pub(crate) fn log_in(server: &TestServer, account: &str) -> LineClient {
    log_in_as(server, &address(account))
}

/// As [`log_in`], with a whole address.
pub(crate) fn log_in_as(server: &TestServer, login: &str) -> LineClient {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    command(&mut wire, &format!("LOGIN {login} \"{PASSWORD}\""));
    wire
}

/// Runs an IMAP command that must succeed. Returns its untagged responses.
#[track_caller]
pub(crate) fn command(wire: &mut LineClient, command: &str) -> Vec<String> {
    attempt(wire, command).expect("the server is available")
}

/// As [`command`], but returns `None` if the server replies UNAVAILABLE.
#[track_caller]
fn attempt(wire: &mut LineClient, command: &str) -> Option<Vec<String>> {
    wire.send_line(&format!("t {command}"));
    let mut lines = wire.expect_after("t ");
    let last = lines.pop().expect("a tagged line");
    let is_away = last.starts_with("t NO [UNAVAILABLE]");
    assert!(is_away || last.starts_with("t OK"), "{command}: {last}");
    (!is_away).then_some(lines)
}

/// Returns the number of messages in INBOX.
pub(crate) fn count(server: &TestServer, account: &str) -> usize {
    let mut wire = log_in(server, account);
    let status = command(&mut wire, "STATUS INBOX (MESSAGES)");
    let count = status[0].rsplit_once(" (MESSAGES ").and_then(|(_, count)| count.strip_suffix(')'));
    count.and_then(|count| count.parse().ok()).unwrap_or_else(|| panic!("{status:?}"))
}

/// Returns the full text of each message in INBOX.
pub(crate) fn messages(server: &TestServer, account: &str) -> Vec<String> {
    messages_now(server, account).expect("the server is available")
}

/// As [`messages`], but returns `None` if the server replies UNAVAILABLE, as a node may while its cluster
/// elects a leader.
pub(crate) fn messages_now(server: &TestServer, account: &str) -> Option<Vec<String>> {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    attempt(&mut wire, &format!("LOGIN {} \"{PASSWORD}\"", address(account)))?;
    if attempt(&mut wire, "EXAMINE INBOX")?.contains(&"* 0 EXISTS".to_owned()) {
        return Some(Vec::new());
    }
    wire.send_line("t FETCH 1:* BODY[]");
    let mut messages = Vec::new();
    loop {
        let line = wire.line().expect("an answer");
        if line.starts_with("t OK") {
            return Some(messages);
        }
        if line.starts_with("t NO [UNAVAILABLE]") {
            return None;
        }
        let Some((_, octets)) = line.rsplit_once('{') else { continue };
        let octets = octets.trim_end_matches('}').parse().expect("a literal's length");
        messages.push(String::from_utf8_lossy(&wire.octets(octets)).into_owned());
    }
}

/// Waits until INBOX has at least `count` messages. Returns all its messages.
pub(crate) fn wait_for_messages(server: &TestServer, account: &str, count: usize) -> Vec<String> {
    wait_for("messages in INBOX", || messages_now(server, account).filter(|messages| messages.len() >= count))
}

/// Waits for the notice of a new outside forward in the INBOX of `account`, and deletes it.
pub(crate) fn remove_forward_notice(server: &TestServer, account: &str) {
    let mut wire = log_in(server, account);
    let number = wait_for("the notice of a forward", || {
        command(&mut wire, "SELECT INBOX");
        let found = command(&mut wire, "SEARCH SUBJECT \"Your mail is forwarded\"");
        found.iter().find_map(|line| line.strip_prefix("* SEARCH ")?.parse::<u32>().ok())
    });
    command(&mut wire, &format!("STORE {number} +FLAGS (\\Deleted)"));
    command(&mut wire, "EXPUNGE");
}

/// Returns the ids of all queue entries.
pub(crate) fn queue(server: &TestServer) -> Vec<String> {
    let listed = server.cli(&["queue", "list", "--json"]);
    let entries: serde_json::Value = serde_json::from_str(&listed.stdout).expect("JSON");
    let entries = entries.as_array().or_else(|| entries["entries"].as_array()).expect("a list").clone();
    entries.iter().map(|entry| entry["id"].as_str().expect("an id").to_owned()).collect()
}

/// Waits until the queue is empty. After [`TIMEOUT`], panics with the entries that are left.
pub(crate) fn wait_for_empty_queue(server: &TestServer) {
    wait_for_queue(server, 0);
}

/// Waits until the queue has so many entries. An entry is deleted only after its recipients have the message.
pub(crate) fn wait_for_queue(server: &TestServer, entries: usize) {
    let begun = Instant::now();
    wait_within(Duration::MAX, "the queue", || {
        let is_reached = queue(server).len() == entries;
        assert!(
            is_reached || begun.elapsed() < TIMEOUT,
            "timed out waiting for a queue of {entries} entries: {}",
            server.cli(&["queue", "list", "--json"]).stdout
        );
        is_reached.then_some(())
    });
}

/// Returns UIDVALIDITY, UIDNEXT and HIGHESTMODSEQ of INBOX.
pub(crate) fn numbers(server: &TestServer, account: &str) -> [u64; 3] {
    let mut wire = log_in(server, account);
    let status = command(&mut wire, "STATUS INBOX (UIDVALIDITY UIDNEXT HIGHESTMODSEQ)");
    let words: Vec<&str> = status[0].trim_end_matches(')').split([' ', '(']).collect();
    ["UIDVALIDITY", "UIDNEXT", "HIGHESTMODSEQ"].map(|name| {
        let place = words.iter().position(|word| *word == name).expect("the STATUS item");
        words[place + 1].parse().expect("a number")
    })
}
