//! An IMAP client that returns the literals of its responses.

use std::time::Duration;

use crate::line_client::LineClient;
use crate::server::{PASSWORD, Service, TestServer, address};

/// Timeout of a response. A server that reads one body at a time needs long.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(600);

/// A connection of the user `ann`.
#[derive(Debug)]
pub struct ImapClient(LineClient);

/// The untagged responses to a command.
#[derive(Debug, Default)]
pub struct Responses {
    /// Their lines.
    pub lines: Vec<String>,
    /// Their literals, in order.
    pub literals: Vec<String>,
}

impl ImapClient {
    /// Logs in.
    pub fn log_in(server: &TestServer) -> Self {
        let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
        wire.set_timeout(RESPONSE_TIMEOUT).expect("a socket");
        wire.expect("* OK");
        let mut client = Self(wire);
        client.run(&format!("LOGIN {} \"{PASSWORD}\"", address("ann")));
        client
    }

    /// Runs a command that must succeed.
    pub fn run(&mut self, command: &str) -> Responses {
        self.run_pipelined(&[command.to_owned()])
    }

    /// Sends all commands at once. They must succeed.
    pub fn run_pipelined(&mut self, commands: &[String]) -> Responses {
        let lines: Vec<_> = commands.iter().map(|command| format!("t {command}\r\n")).collect();
        self.0.send(lines.concat().as_bytes());
        let mut responses = Responses::default();
        let mut left = commands.len();
        while left > 0 {
            let line = self.0.line().expect("the connection stays open");
            if let Some((_, octets)) = line.strip_suffix('}').and_then(|line| line.rsplit_once('{')) {
                let literal = self.0.octets(octets.parse().expect("a literal's length"));
                responses.literals.push(String::from_utf8(literal).expect("text"));
            }
            if line.starts_with("t ") {
                assert!(line.starts_with("t OK"), "{line}");
                left -= 1;
            } else {
                responses.lines.push(line);
            }
        }
        responses
    }

    /// Appends messages with one command.
    pub fn append(&mut self, mailbox: &str, messages: impl Iterator<Item = String>) {
        let literals: Vec<_> = messages.map(|text| format!(" {{{}+}}\r\n{text}", text.len())).collect();
        self.run(&format!("APPEND {mailbox}{}", literals.concat()));
    }
}
