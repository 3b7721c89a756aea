//! An IMAP client for worst cases. It waits for a long time, and drops the responses that it reads.

use std::time::Duration;

use super::case::SENDER;
use crate::host::wait_within;
use crate::line_client::LineClient;
use crate::server::{PASSWORD, Service, TestServer, address};

/// How long one of many connections may have to wait for its turn.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// A session of [`SENDER`].
pub(super) struct Client(pub(super) LineClient);

impl Client {
    /// Returns `None` if the server has too many connections that are not logged in.
    pub(super) fn connect(server: &TestServer) -> Option<Self> {
        let wire = LineClient::connect(server.port(Service::Imaps));
        wire.set_timeout(TIMEOUT).expect("a socket");
        let mut client = Self(wire.try_start_tls(server.authority()).ok()?);
        client.0.try_line().ok().filter(|greeting| greeting.starts_with("* OK"))?;
        Some(client)
    }

    /// Logs in. Tries again if the server is busy with the account's other logins.
    pub(super) fn log_in(server: &TestServer) -> Self {
        wait_within(TIMEOUT, "a login", || {
            let mut client = Self::connect(server)?;
            (client.ask(&format!("LOGIN {} \"{PASSWORD}\"", address(SENDER))) == "OK").then_some(client)
        })
    }

    /// Sends a command. Returns `OK`, `BAD`, or `NO` with its code.
    pub(super) fn ask(&mut self, command: &str) -> String {
        self.0.send_line(&format!("t {command}"));
        loop {
            let line = self.0.line().expect("an answer");
            if let Some(status) = line.strip_prefix("t ") {
                let words = if status.starts_with("NO") { 2 } else { 1 };
                return status.split(' ').take(words).collect::<Vec<_>>().join(" ");
            }
            let literal = line.strip_suffix('}').and_then(|line| line.rsplit_once('{')?.1.parse().ok());
            self.0.octets(literal.unwrap_or(0));
        }
    }

    /// Sends a command that must succeed.
    #[track_caller]
    pub(super) fn run(&mut self, command: &str) {
        assert_eq!(self.ask(command), "OK", "{command:.100}");
    }
}
