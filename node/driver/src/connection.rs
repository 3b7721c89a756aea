//! One connection: its buffers, its deadline, its TLS and its login.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::BytesMut;
use sterna_gateway_login::sasl::{Accepted, Credentials, Mechanisms};
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_gateway_login::{LoginError, Protocol};
use sterna_gateway_net::Connection;
use sterna_gateway_net::budget;
use sterna_storage_directory::{Account, Generation};
use sterna_storage_types::boxed;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::connection_info::ConnectionInfo;
use super::context::DriverContext;
use super::refusal::LoginRefusal;

/// Output buffer of a session, in octets. A client that does not read blocks only its own session.
pub const OUTPUT_OCTETS: usize = 16 * 1024;

/// Why the driver ends a session between two commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CloseReason {
    /// The client has not logged in, or has sent no command, in time.
    Timeout,
    /// The server shuts down.
    Shutdown,
    /// The login is no longer valid.
    Revoked,
    /// The client has closed the connection.
    Disconnected,
}

/// Does the I/O of one session.
pub struct Driver<'c> {
    /// Replies that are not sent yet.
    pub output: BytesMut,
    pub(super) input: BytesMut,
    connection: Connection,
    context: &'c DriverContext,
    /// Deadline for the next command, or for completing the login.
    deadline: Instant,
    /// The directory's generation when the login was last checked; `None` before the first check.
    checked_at: Option<Generation>,
    login: Option<ActiveLogin>,
}

/// State of a connection after its login.
struct ActiveLogin {
    account: Arc<Account>,
    changes: watch::Receiver<()>,
}

#[boxed]
impl<'c> Driver<'c> {
    /// Takes over a connection, and starts its login timeout.
    pub fn new(connection: Connection, context: &'c DriverContext) -> Self {
        Self {
            output: BytesMut::new(),
            input: BytesMut::new(),
            connection,
            context,
            deadline: Instant::now() + context.config.load().login_timeout,
            checked_at: None,
            login: None,
        }
    }

    /// Returns the client's address.
    pub fn peer(&self) -> SocketAddr {
        self.connection.peer
    }

    /// Returns the present properties of the connection.
    pub fn info(&self) -> ConnectionInfo {
        let networks = &self.context.config.load().trusted_networks;
        ConnectionInfo {
            is_secure: self.connection.stream.is_tls(),
            offers_tls: self.context.tls.is_some(),
            is_trusted: networks.iter().any(|network| network.contains(self.peer().ip())),
            mechanisms: self.mechanisms(),
        }
    }

    fn mechanisms(&self) -> Mechanisms {
        self.context.authenticator.mechanisms(self.connection.stream.tls_exporter())
    }

    /// Sends the output and does the TLS handshake. Returns the SASL mechanisms to offer from now on. The
    /// caller must reset its decoder, which may hold plaintext.
    pub async fn start_tls(&mut self) -> io::Result<Mechanisms> {
        let Some(tls) = &self.context.tls else {
            return Err(io::Error::other("STARTTLS without certificates"));
        };
        self.flush().await?;
        // Plaintext received after the command is discarded with the buffer.
        self.connection.start_tls(tls, &mut self.input).await?;
        Ok(self.mechanisms())
    }

    /// Verifies credentials. The client is logged in only after [`Self::log_in`].
    pub async fn authenticate(
        &mut self,
        credentials: &Credentials,
        protocol: Protocol,
    ) -> Result<Accepted, LoginError> {
        let authenticator = &self.context.authenticator;
        let source = self.peer().ip();
        let check = authenticator.authenticate(credentials, source, protocol);
        let verified = self.connection.unless_closed(check).await.unwrap_or(Err(LoginError::Unavailable));
        authenticator.login_ended(protocol, source, &verified);
        verified
    }

    /// Logs in the account that [`Self::authenticate`] has returned. The connection then counts towards the
    /// account's limit instead of its source's, and is protected from eviction. Fails with `InUse` if the
    /// account has too many connections.
    pub fn log_in(&mut self, account: Arc<Account>) -> Result<(), LoginRefusal> {
        if !self.connection.count_for_account(account.id) {
            return Err(LoginRefusal::InUse);
        }
        self.connection.set_protected(true);
        let changes = self.context.directory.subscribe_to(account.id);
        self.login = Some(ActiveLogin { account, changes });
        // The account may be old: with SCRAM, the client decides how long after its proof the login ends.
        self.checked_at = None;
        Ok(())
    }

    /// Treats the connection as unauthenticated again.
    pub fn log_out(&mut self) {
        self.login = None;
        self.connection.count_for_source();
        self.connection.set_protected(false);
        budget::charge_to_client();
        self.deadline = Instant::now() + self.context.config.load().login_timeout;
    }

    /// Reads the account again, and returns whether the login is still valid. Returns `Revoked` if the client
    /// is not logged in.
    pub async fn check_login(&mut self) -> SessionValidity {
        let Some(login) = &mut self.login else { return SessionValidity::Revoked };
        let directory = &self.context.directory;
        let generation = directory.generation();
        let validity = session_validity::check(directory, &login.account).await;
        if let SessionValidity::Valid(current) = &validity {
            login.account = Arc::clone(current);
            self.checked_at = Some(generation);
        }
        validity
    }

    /// Returns whether the session must end because its login is no longer valid. The account is read again
    /// only after the directory has changed.
    pub(super) async fn is_revoked(&mut self) -> bool {
        let Some(login) = &self.login else { return false };
        let is_checked = self.checked_at == Some(self.context.directory.generation());
        if is_checked && !session_validity::has_expired(&login.account) {
            return false;
        }
        matches!(Box::pin(self.check_login()).await, SessionValidity::Revoked)
    }

    /// Restarts the idle timeout. The login timeout is not extended by commands.
    pub(super) fn command_done(&mut self) {
        if self.login.is_some() {
            self.deadline = Instant::now() + self.context.config.load().idle_timeout;
        }
    }

    /// Sends the output and waits for input. Returns a reason if the session must end. No buffer is held
    /// during the wait. The deadline applies even if input is ready to be read, so a client cannot avoid the
    /// login timeout by sending commands without pause.
    pub(super) async fn receive(&mut self) -> io::Result<Option<CloseReason>> {
        self.flush().await?;
        if Instant::now() >= self.deadline {
            return Ok(Some(CloseReason::Timeout));
        }
        if self.is_revoked().await {
            return Ok(Some(CloseReason::Revoked));
        }
        self.output = BytesMut::new();
        let read = timeout_at(self.deadline, self.connection.read(&mut self.input));
        let changes = self.login.as_mut().map(|login| &mut login.changes);
        tokio::select! {
            biased;
            read = read => match read {
                Ok(octets) => Ok((octets? == 0).then_some(CloseReason::Disconnected)),
                Err(_) => Ok(Some(CloseReason::Timeout)),
            },
            () = self.context.drain.started() => Ok(Some(CloseReason::Shutdown)),
            // The directory has changed. `is_revoked` checks the account before the next wait.
            () = changed(changes) => Ok(None),
        }
    }

    /// Sends the output if it has reached [`OUTPUT_OCTETS`].
    pub async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.output.len() >= OUTPUT_OCTETS { self.flush().await } else { Ok(()) }
    }

    /// Sends the output.
    pub async fn flush(&mut self) -> io::Result<()> {
        if self.output.is_empty() {
            return Ok(());
        }
        self.connection.write(&self.output, self.context.config.load().write_timeout).await?;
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
