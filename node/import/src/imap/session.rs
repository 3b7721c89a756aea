//! A session that can span several connections. When the server closes a connection or asks to try again
//! later, the session waits, reconnects and continues in the same mailbox.

use std::io::{self, Write as _};
use std::time::Duration;

use anyhow::bail;
use sterna_node_mailbox::printable;

use super::connection::{Connection, ImapError, ImapServer, quoted};

/// Initial backoff of an import before it retries a request to the source server or to Sterna. It doubles
/// each time.
pub const IMPORT_FIRST_BACKOFF: Duration = Duration::from_secs(1);
/// Maximum backoff of an import. If the attempt after this backoff fails too, the import ends, about two
/// minutes after the first failure.
pub const IMPORT_MAX_BACKOFF: Duration = Duration::from_secs(64);

/// Response codes of temporary refusals (RFC 9051 §7.1), including those that Gmail and Microsoft 365 send.
const TEMPORARY: [&str; 6] = ["[UNAVAILABLE]", "[INUSE]", "[LIMIT]", "[OVERQUOTA]", "[THROTTLED]", "Backoff"];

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
    /// Connects and logs in. If this first attempt fails, it is not retried, because the cause is often a
    /// wrong host name.
    pub(super) async fn start(server: ImapServer, limit_octets: u64) -> anyhow::Result<Self> {
        let connection = Some(Connection::open(&server, limit_octets).await?);
        Ok(Self { server, limit_octets, connection, opened: None })
    }

    pub(super) fn server(&self) -> &ImapServer {
        &self.server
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
        let mut wait = IMPORT_FIRST_BACKOFF;
        loop {
            let done = match self.connected().await {
                Ok(connection) => work(connection).await,
                Err(error) => Err(error),
            };
            let error = match done {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            match &error {
                ImapError::Lost(_) => {
                    // Some servers close each connection after a number of messages. The backoff is therefore
                    // reset if the lost connection had made progress.
                    if self.connection.take().is_some_and(|connection| connection.texts > 0) {
                        wait = IMPORT_FIRST_BACKOFF;
                    }
                }
                ImapError::Refused { text, .. } if TEMPORARY.iter().any(|code| text.contains(code)) => {}
                _ => return Err(error.into()),
            }
            if wait > IMPORT_MAX_BACKOFF {
                bail!("{error}. Run the command again later to resume the import");
            }
            // If standard error is closed, there is nowhere to report the failure.
            let _ = writeln!(
                io::stderr(),
                "{}: trying again in {} s",
                printable::line(&error.to_string()),
                wait.as_secs()
            );
            tokio::time::sleep(wait).await;
            wait *= 2;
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
                    let text = format!("UIDVALIDITY of {} changed: run the command again", opened.name);
                    return Err(ImapError::Final(text));
                }
            }
            self.connection = Some(connection);
        }
        self.connection.as_mut().ok_or_else(|| ImapError::Lost("no connection".into()))
    }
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
