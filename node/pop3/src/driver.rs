//! Drives one POP3 session: socket I/O, timeouts, login, and streaming of messages. The driver sends all
//! pending output before it waits for more input. A client that reads slowly therefore delays only its own
//! session.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use futures::StreamExt as _;
use sterna_gateway_login::sasl::{Accepted, Credentials};
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_gateway_login::{Authenticator, LoginError, Protocol};
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::ip_network::Network;
use sterna_gateway_net::{Connection, Drain, ServerTls, metrics};
use sterna_storage_stores::directory::{Account, Directory};
use sterna_storage_stores::mailstore::MailStore;
use sterna_storage_types::spans::span;
use sterna_storage_types::{Error, UidSet};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tracing::Instrument;

use super::codec::{LineDecoder, ResponseCode, Stuffer, TopCutter, err};
use super::inbox::Inbox;
use super::lock::{MaildropLock, MaildropLocks};
use super::maildrop::Maildrop;
use super::session::{ConnectionInfo, LoginRefusal, Retrieval, Session, Step};
use crate::cmd::list::POP3_OUTPUT_OCTETS;
use crate::inbox::POP3_BUDGET_TIMEOUT;

/// Octets that a POP3 session takes from the node's memory budget to send a message: 64 KiB each for the
/// stored, the decoded and the byte-stuffed form of one frame of the body.
pub const POP3_RETRIEVAL_OCTETS: usize = 192 * 1024;

/// State shared by the POP3 sessions of a node.
pub struct Pop3Context {
    /// This server's name, for the greeting and the reply to QUIT.
    pub host_name: String,
    /// Maximum time from connecting to a successful login.
    pub login_timeout: Duration,
    /// Timeout between commands. When it expires, the session ends without deleting messages. RFC 1939 §3
    /// requires at least 10 minutes.
    pub idle_timeout: Duration,
    /// How long a write may block while the client reads nothing.
    pub write_timeout: Duration,
    /// Networks from which clients may log in without TLS.
    pub trusted_networks: Vec<Network>,
    /// Certificates for STLS; `None` if STLS is not offered.
    pub tls: Option<ServerTls>,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// The directory of accounts, used to check that the account of an open session may still log in.
    pub directory: Directory,
    /// Store of all mailboxes.
    pub store: MailStore,
    /// Maildrop locks of this node.
    pub locks: MaildropLocks,
    /// Memory budget of the node.
    pub budget: Budget,
    /// Signals the graceful shutdown of the server.
    pub drain: Drain,
}

/// Serves one connection until it closes.
pub async fn serve(connection: Connection, runtime: Arc<Pop3Context>) {
    let peer = connection.peer;
    tracing::debug!(%peer, "pop3 session begins");
    let mut driver = Driver::new(connection, runtime);
    let outcome = driver.run().await;
    driver.unlock().await;
    match outcome {
        Ok(()) => tracing::debug!(%peer, "pop3 session ends"),
        Err(error) => tracing::debug!(%peer, %error, "pop3 session failed"),
    }
}

struct Driver {
    connection: Connection,
    runtime: Arc<Pop3Context>,
    session: Session,
    decoder: LineDecoder,
    input: BytesMut,
    output: BytesMut,
    // Deadline for the next command, or for completing the login.
    deadline: Instant,
    opened: Option<OpenMaildrop>,
}

/// State of a session after its login.
struct OpenMaildrop {
    inbox: Inbox,
    account: Arc<Account>,
    // Directory version at which the account was last checked.
    directory_version: u64,
    changes: watch::Receiver<()>,
    lock: MaildropLock,
}

/// Whether to continue or close the session.
#[derive(PartialEq, Eq)]
enum Flow {
    Continue,
    Close,
}

impl Driver {
    fn new(connection: Connection, runtime: Arc<Pop3Context>) -> Self {
        let facts = ConnectionInfo {
            host_name: runtime.host_name.clone(),
            is_secure: connection.stream.is_tls(),
            offers_tls: runtime.tls.is_some(),
            mechanisms: runtime.authenticator.mechanisms(connection.stream.tls_exporter()),
            is_trusted: runtime.trusted_networks.iter().any(|network| network.contains(connection.peer.ip())),
        };
        let mut output = BytesMut::new();
        let session = Session::new(facts, &mut output);
        let deadline = Instant::now() + runtime.login_timeout;
        let (decoder, input) = (LineDecoder::default(), BytesMut::new());
        Self { connection, runtime, session, decoder, input, output, deadline, opened: None }
    }

    async fn run(&mut self) -> io::Result<()> {
        loop {
            while let Some(line) = self.decoder.decode(&mut self.input) {
                if self.is_revoked().await {
                    return self.flush().await;
                }
                let step = self.session.handle(&line, &mut self.output);
                let flow = self.take(step).await?;
                if flow == Flow::Close {
                    // The maildrop is unlocked before the reply to QUIT, because the client may log in at
                    // another node right after the reply.
                    self.unlock().await;
                    return self.flush().await;
                }
                self.flush_if_full().await?;
                self.command_done();
                // Pipelined commands are already in the buffer, so reading them never suspends this task.
                // Yield to other tasks here.
                tokio::task::consume_budget().await;
            }
            self.flush().await?;
            if !self.receive().await? {
                return Ok(());
            }
        }
    }

    async fn unlock(&mut self) {
        if let Some(lock) = self.opened.take().map(|opened| opened.lock) {
            Box::pin(lock.release()).await;
        }
    }

    /// Returns whether the session must end because its login is no longer valid. In that case an error is
    /// sent, and no message is removed. The account is read again only after the directory has changed.
    async fn is_revoked(&mut self) -> bool {
        let directory = &self.runtime.directory;
        let version = directory.version();
        let Some(opened) = &mut self.opened else { return false };
        if opened.directory_version == version && !session_validity::has_expired(&opened.account) {
            return false;
        }
        match Box::pin(session_validity::check(directory, &opened.account)).await {
            SessionValidity::Valid(current) => {
                (opened.account, opened.directory_version) = (current, version);
                false
            }
            SessionValidity::Revoked => {
                err(&mut self.output, Some(ResponseCode::Auth), "the account has changed, log in again");
                true
            }
            SessionValidity::Unknown => false,
        }
    }

    /// Restarts the idle timeout. The login timeout is not extended by commands.
    fn command_done(&mut self) {
        if self.opened.is_some() {
            self.deadline = Instant::now() + self.runtime.idle_timeout;
        }
    }

    /// Waits for input, and returns whether the session continues. No buffer is held during the wait. At the
    /// deadline the session ends without a reply (RFC 1939 §3). The deadline applies even if input is ready
    /// to be read, so a client cannot avoid the login timeout by sending commands without pause.
    async fn receive(&mut self) -> io::Result<bool> {
        if Instant::now() >= self.deadline {
            return Err(io::ErrorKind::TimedOut.into());
        }
        if self.is_revoked().await {
            self.flush().await?;
            return Ok(false);
        }
        self.output = BytesMut::new();
        let drain = self.runtime.drain.clone();
        let read = timeout_at(self.deadline, self.connection.read(&mut self.input));
        let changes = self.opened.as_mut().map(|opened| &mut opened.changes);
        tokio::select! {
            biased;
            read = read => match read {
                Ok(octets) => Ok(octets? > 0),
                Err(_) => Err(io::ErrorKind::TimedOut.into()),
            },
            () = drain.started() => {
                err(&mut self.output, Some(ResponseCode::SysTemp), "server is shutting down");
                self.flush().await?;
                Ok(false)
            }
            // The directory has changed. `is_revoked` checks the account before the next wait.
            () = changed(changes) => Ok(true),
        }
    }

    /// Runs a step. The futures of the steps are boxed to save memory. Otherwise each session's task would
    /// always be as large as the largest of these futures, although most sessions only wait for their client.
    async fn take(&mut self, step: Step) -> io::Result<Flow> {
        match step {
            Step::Continue => {}
            Step::Close => return Ok(Flow::Close),
            Step::StartTls => Box::pin(self.start_tls()).await?,
            Step::LogIn(credentials) => {
                self.flush().await?;
                return Ok(Box::pin(self.log_in(&credentials)).await);
            }
            Step::List(mut listing) => {
                while self.session.list(&mut listing, &mut self.output) {
                    self.flush().await?;
                }
            }
            Step::Retrieve(retrieval) => {
                let started = Instant::now();
                Box::pin(self.retrieve(&retrieval).instrument(span("pop3", "retrieve"))).await?;
                metrics::command_ended("pop3", "retrieve", started.elapsed());
            }
            Step::Update(messages) => {
                self.flush().await?;
                Box::pin(self.update(&messages)).await;
                return Ok(Flow::Close);
            }
        }
        Ok(Flow::Continue)
    }

    async fn start_tls(&mut self) -> io::Result<()> {
        let runtime = Arc::clone(&self.runtime);
        let Some(tls) = &runtime.tls else { return Err(io::Error::other("STLS without certificates")) };
        self.flush().await?;
        // Plaintext received after STLS is discarded with the buffer.
        self.connection.start_tls(tls, &mut self.input).await?;
        self.decoder = LineDecoder::default();
        self.session.tls_started();
        let tls_exporter = self.connection.stream.tls_exporter();
        self.session.offer_mechanisms(runtime.authenticator.mechanisms(tls_exporter));
        Ok(())
    }

    async fn log_in(&mut self, credentials: &Credentials) -> Flow {
        let peer = self.connection.peer;
        let directory_version = self.runtime.directory.version();
        let verified = self.runtime.authenticator.authenticate(credentials, peer.ip(), Protocol::Pop3).await;
        self.runtime.authenticator.login_ended(Protocol::Pop3, peer.ip(), &verified);
        let opened = match verified {
            Ok(Accepted::Continue(next)) => {
                self.session.login_continues(next, &mut self.output);
                return Flow::Continue;
            }
            Ok(Accepted::Account(account, _)) => self.open(account, directory_version).await,
            Err(error) => {
                tracing::info!(%peer, login = credentials.logged_login(), %error, "pop3 login refused");
                Err(match error {
                    LoginError::Invalid | LoginError::Disabled => LoginRefusal::Invalid,
                    LoginError::AppPasswordNeeded => LoginRefusal::AppPasswordNeeded,
                    LoginError::Locked { .. } => LoginRefusal::Throttled,
                    LoginError::Unavailable => LoginRefusal::Unavailable,
                })
            }
        };
        match opened {
            Ok((opened, maildrop)) => {
                // The account's connection limit is never exceeded here, because the maildrop lock allows
                // only one POP3 connection per account.
                let _ = self.connection.count_for_account(opened.account.id);
                self.opened = Some(opened);
                self.session.login_succeeded(maildrop, &mut self.output);
                self.connection.set_protected(true);
                Flow::Continue
            }
            Err(refusal) => match self.session.login_failed(refusal, &mut self.output) {
                Step::Close => Flow::Close,
                _ => Flow::Continue,
            },
        }
    }

    async fn open(
        &self,
        account: Arc<Account>,
        directory_version: u64,
    ) -> Result<(OpenMaildrop, Maildrop), LoginRefusal> {
        let peer = self.connection.peer;
        let changes = self.runtime.directory.subscribe_to(account.id);
        let unavailable = |error: Error| {
            tracing::warn!(%peer, account = %account.address, %error, "cannot open the maildrop");
            LoginRefusal::Unavailable
        };
        let lock = self.runtime.locks.acquire(account.id).await.map_err(unavailable)?;
        let lock = lock.ok_or(LoginRefusal::InUse)?;
        let (inbox, maildrop) = Inbox::open(&self.runtime.store, account.id).await.map_err(unavailable)?;
        tracing::info!(%peer, account = %account.address, messages = maildrop.remaining(), "pop3 login");
        Ok((OpenMaildrop { inbox, account, directory_version, changes, lock }, maildrop))
    }

    /// Streams a message for RETR or TOP. If reading fails midway, the connection is closed: the protocol
    /// cannot report the error, and a truncated message must not look complete.
    async fn retrieve(&mut self, retrieval: &Retrieval) -> io::Result<()> {
        let Some(opened) = &self.opened else { return Ok(()) };
        let budget = self.runtime.budget.clone();
        let reserved = budget.reserve(POP3_RETRIEVAL_OCTETS, POP3_BUDGET_TIMEOUT).await;
        let begun = match &reserved {
            Ok(_) => opened.inbox.begin(retrieval.uid, &budget).await,
            Err(error) => Err(Error::Overloaded(error.to_string().into())),
        };
        let mut chunks = match begun {
            Ok(chunks) => chunks,
            Err(error) => {
                tracing::warn!(uid = %retrieval.uid, %error, "cannot read a message");
                self.session.retrieval_failed(&error, &mut self.output);
                return Ok(());
            }
        };
        self.session.message_follows(retrieval, &mut self.output);
        let mut cutter = retrieval.body_lines.map(TopCutter::new);
        let mut stuffer = Stuffer::default();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(io::Error::other)?;
            let taken = cutter.as_mut().map_or(chunk.len(), |cutter| cutter.take(&chunk));
            stuffer.push(&chunk[..taken], &mut self.output);
            self.flush_if_full().await?;
            if cutter.as_ref().is_some_and(TopCutter::is_done) {
                break;
            }
        }
        stuffer.finish(&mut self.output);
        Ok(())
    }

    /// Removes the messages marked by DELE, in the UPDATE state (RFC 1939 §6).
    async fn update(&mut self, messages: &UidSet) {
        let Some(opened) = &self.opened else { return };
        let removed = opened.inbox.remove(messages).await;
        if let Err(error) = &removed {
            tracing::warn!(peer = %self.connection.peer, %error, "cannot remove deleted messages");
        }
        self.session.updated(&removed, &mut self.output);
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.output.len() >= POP3_OUTPUT_OCTETS { self.flush().await } else { Ok(()) }
    }

    /// Sends the output.
    async fn flush(&mut self) -> io::Result<()> {
        if self.output.is_empty() {
            return Ok(());
        }
        self.connection.write(&self.output, self.runtime.write_timeout).await?;
        self.output.clear();
        Ok(())
    }
}

/// Waits until the directory has changed. Before login, never returns.
async fn changed(changes: Option<&mut watch::Receiver<()>>) {
    if let Some(changes) = changes
        && changes.changed().await.is_ok()
    {
        return;
    }
    std::future::pending().await
}
