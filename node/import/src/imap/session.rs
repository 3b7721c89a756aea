//! A session that can span several connections. When the server closes a connection or asks to try again
//! later, the session waits, reconnects and continues in the same mailbox.

use std::io::{self, Write as _};

use anyhow::{bail, ensure};
use sterna_node_mailbox::printable;

use super::backoff::{Backoff, NOT_CONNECTED, is_temporary};
use super::connection::{Connection, ImapError, ImapServer, quoted};

/// The mailbox that is open.
#[derive(Debug, Clone)]
struct Opened {
    name: String,
    uid_validity: u32,
}

/// A session with one server.
pub(super) struct Session {
    server: ImapServer,
    limit_octets: u64,
    connection: Option<Connection>,
    opened: Option<Opened>,
}

impl Session {
    /// Connects and logs in. This first attempt is retried only if the server asks for that, because the cause
    /// of other failures is often a wrong host name.
    pub(super) async fn start(server: ImapServer, limit_octets: u64) -> anyhow::Result<Self> {
        let mut backoff = Backoff::new(server.keeps_trying);
        loop {
            match Connection::open(&server, limit_octets).await {
                Err(ImapError::Lost(text)) if is_temporary(&text) => {
                    pause(&server, &mut backoff, &text).await?
                }
                opened => return Ok(Self { server, limit_octets, connection: Some(opened?), opened: None }),
            }
        }
    }

    pub(super) fn server(&self) -> &ImapServer {
        &self.server
    }

    pub(super) fn begin_step(&self) {
        if let Some(guard) = &self.server.guard {
            guard.begin_step();
        }
    }

    /// Opens a mailbox read-only. Returns its UIDVALIDITY and the number of its messages, if the server
    /// states it.
    pub(super) async fn examine(&mut self, name: &str) -> anyhow::Result<(u32, Option<u64>)> {
        self.opened = None;
        let (uid_validity, messages) = self.run(async |connection| examine(connection, name).await).await?;
        self.opened = Some(Opened { name: name.to_owned(), uid_validity });
        Ok((uid_validity, messages))
    }

    /// Runs commands. If the connection is lost, runs them again from the beginning on a new connection.
    pub(super) async fn run<T>(
        &mut self,
        mut work: impl AsyncFnMut(&mut Connection) -> Result<T, ImapError>,
    ) -> anyhow::Result<T> {
        let mut backoff = Backoff::new(self.server.keeps_trying);
        loop {
            let done = match self.connected().await {
                Ok(connection) => work(connection).await,
                Err(error) => Err(error),
            };
            let error = match done {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            self.connection.iter_mut().for_each(Connection::release_response);
            // Some servers close or throttle each connection after a number of messages. The backoff is
            // therefore reset if the connection has made progress.
            if self.connection.as_mut().is_some_and(|connection| std::mem::take(&mut connection.texts) > 0) {
                backoff = Backoff::new(self.server.keeps_trying);
            }
            match &error {
                ImapError::Lost(_) => self.connection = None,
                ImapError::Refused { text, .. } if text.contains(NOT_CONNECTED) => self.connection = None,
                ImapError::Refused { text, .. } if is_temporary(text) => {}
                _ => return Err(error.into()),
            }
            pause(&self.server, &mut backoff, &error.to_string()).await?;
        }
    }

    /// Returns the current connection. If there is none, connects again and reopens the mailbox that was
    /// open.
    async fn connected(&mut self) -> Result<&mut Connection, ImapError> {
        if self.connection.is_none() {
            let mut connection = Connection::open(&self.server, self.limit_octets).await?;
            if let Some(opened) = &self.opened {
                let (uid_validity, _) = examine(&mut connection, &opened.name).await?;
                if uid_validity != opened.uid_validity {
                    let text = format!("UIDVALIDITY of {} changed: run the import again", opened.name);
                    return Err(ImapError::Final(text));
                }
            }
            self.connection = Some(connection);
        }
        self.connection.as_mut().ok_or_else(|| ImapError::Lost("no connection".into()))
    }
}

/// Waits before the next attempt. Fails if there is none.
async fn pause(server: &ImapServer, backoff: &mut Backoff, failure: &str) -> anyhow::Result<()> {
    let Some(wait) = backoff.after(failure) else {
        ensure!(server.guard.is_none(), "{failure}");
        bail!("{failure}. Run the command again later to resume the import, or now with --keep-trying");
    };
    if server.guard.is_none() {
        // If standard error is closed, there is nowhere to report the failure.
        let _ = writeln!(io::stderr(), "{}: trying again in {} s", printable::line(failure), wait.as_secs());
    }
    tokio::time::sleep(wait).await;
    Ok(())
}

async fn examine(connection: &mut Connection, name: &str) -> Result<(u32, Option<u64>), ImapError> {
    let name = quoted(name).map_err(|error| ImapError::Final(error.to_string()))?;
    let responses = connection.command("EXAMINE", &format!("EXAMINE {name}")).await?;
    let mut uid_validity = 0;
    let mut messages = None;
    for values in responses {
        if values.get(2).is_some_and(|kind| kind.text().eq_ignore_ascii_case("EXISTS")) {
            messages = values[1].number();
        }
        // In `* OK [UIDVALIDITY 7] text`, the response code is parsed as one atom because of its brackets.
        let code = values.get(2).map(|code| code.text().to_ascii_uppercase()).unwrap_or_default();
        if let Some(number) = code.strip_prefix("[UIDVALIDITY ") {
            uid_validity = number.trim_end_matches(']').parse().unwrap_or(0);
        }
    }
    Ok((uid_validity, messages))
}
