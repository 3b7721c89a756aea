//! Drives one ManageSieve session: socket I/O, timeouts, login, and access to scripts.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use sterna_gateway_login::sasl::{Accepted, Credentials, NextChallenge};
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_gateway_login::{Authenticator, LoginError, Protocol};
use sterna_gateway_net::ip_network::Network;
use sterna_gateway_net::{Connection, Drain, ServerTls};
use sterna_storage_stores::directory::{Account, Directory};
use tokio::time::{Instant, timeout_at};

use super::codec::{CommandDecoder, bye};
use super::requests;
use super::session::{ConnectionInfo, LoginRefusal, ScriptRequest, ScriptResult, Session, Step};

/// State shared by the ManageSieve sessions of a node.
pub struct ManageSieveContext {
    /// Time limit for logging in. It starts when the connection is accepted, and again at UNAUTHENTICATE.
    pub login_timeout: Duration,
    /// Timeout between commands.
    pub idle_timeout: Duration,
    /// Write timeout: how long a client may stop reading.
    pub write_timeout: Duration,
    /// Networks from which clients may log in without TLS.
    pub trusted_networks: Vec<Network>,
    /// Certificates for STARTTLS.
    pub tls: ServerTls,
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// The directory of domains and accounts, which stores the scripts.
    pub directory: Directory,
    /// Graceful shutdown of the server.
    pub drain: Drain,
}

/// Serves one connection until it closes.
pub async fn serve(connection: Connection, context: Arc<ManageSieveContext>) {
    let peer = connection.peer;
    if let Err(error) = Driver::new(connection, context).run().await {
        tracing::debug!(%peer, %error, "managesieve session failed");
    }
}

struct Driver {
    connection: Connection,
    context: Arc<ManageSieveContext>,
    session: Session,
    decoder: CommandDecoder,
    input: BytesMut,
    output: BytesMut,
    /// Deadline for the next command, or for completing the login.
    deadline: Instant,
    account: Option<Arc<Account>>,
}

impl Driver {
    fn new(connection: Connection, context: Arc<ManageSieveContext>) -> Self {
        let mut trusted = context.trusted_networks.iter();
        let facts = ConnectionInfo {
            is_secure: connection.stream.is_tls(),
            offers_tls: true,
            mechanisms: context.authenticator.mechanisms(connection.stream.tls_exporter()),
            is_trusted: trusted.any(|network| network.contains(connection.peer.ip())),
        };
        let mut output = BytesMut::new();
        let session = Session::new(facts, &mut output);
        let deadline = Instant::now() + context.login_timeout;
        let (decoder, input) = (CommandDecoder::default(), BytesMut::new());
        Self { connection, context, session, decoder, input, output, deadline, account: None }
    }

    async fn run(mut self) -> io::Result<()> {
        loop {
            while let Some(command) = self.decoder.decode(&mut self.input) {
                let step = self.session.handle(command, &mut self.output);
                let is_open = self.take(step).await?;
                self.flush().await?;
                if !is_open {
                    return Ok(());
                }
                if self.account.is_some() {
                    self.deadline = Instant::now() + self.context.idle_timeout;
                }
                // Reading pipelined input never blocks, so yield to other tasks here.
                tokio::task::consume_budget().await;
            }
            self.flush().await?;
            if !self.receive().await? {
                return Ok(());
            }
        }
    }

    /// Waits for input; returns whether the session continues.
    async fn receive(&mut self) -> io::Result<bool> {
        let drain = self.context.drain.clone();
        let read = timeout_at(self.deadline, self.connection.read(&mut self.input));
        let farewell = tokio::select! {
            biased;
            read = read => match read {
                Ok(octets) => return Ok(octets? > 0),
                Err(_) => "timeout",
            },
            () = drain.started() => "server is shutting down",
        };
        bye(farewell, &mut self.output);
        self.flush().await?;
        Ok(false)
    }

    /// Runs a step; returns whether the session continues.
    async fn take(&mut self, step: Step) -> io::Result<bool> {
        match step {
            Step::Continue => {}
            Step::Close => return Ok(false),
            Step::StartTls => {
                self.flush().await?;
                let context = Arc::clone(&self.context);
                // Plaintext received after STARTTLS is discarded with the buffer.
                Box::pin(self.connection.start_tls(&context.tls, &mut self.input)).await?;
                self.decoder = CommandDecoder::default();
                let tls_exporter = self.connection.stream.tls_exporter();
                self.session.offer_mechanisms(context.authenticator.mechanisms(tls_exporter));
                self.session.tls_started(&mut self.output);
            }
            Step::LogIn(credentials) => {
                let result = match Box::pin(self.log_in(&credentials)).await {
                    Ok(Some(next)) => {
                        self.session.login_continues(next, &mut self.output);
                        return Ok(true);
                    }
                    result => result.map(drop),
                };
                return Ok(!matches!(self.session.login_ended(result, &mut self.output), Step::Close));
            }
            Step::Unauthenticate => {
                self.account = None;
                self.connection.set_protected(false);
                self.deadline = Instant::now() + self.context.login_timeout;
            }
            Step::Scripts(request) => {
                let Some(result) = Box::pin(self.request(request)).await else {
                    bye("the account has changed, log in again", &mut self.output);
                    return Ok(false);
                };
                self.session.answer(result, &mut self.output);
            }
        }
        Ok(true)
    }

    /// Verifies credentials; returns the next challenge if the SASL exchange is not complete.
    async fn log_in(&mut self, credentials: &Credentials) -> Result<Option<NextChallenge>, LoginRefusal> {
        let peer = self.connection.peer;
        let verified =
            self.context.authenticator.authenticate(credentials, peer.ip(), Protocol::ManageSieve).await;
        self.context.authenticator.login_ended(Protocol::ManageSieve, peer.ip(), &verified);
        let accepted = verified.map_err(|error| {
            tracing::info!(%peer, login = credentials.logged_login(), %error, "managesieve login refused");
            match error {
                LoginError::Invalid | LoginError::Disabled => LoginRefusal::Invalid,
                LoginError::AppPasswordNeeded => LoginRefusal::AppPasswordNeeded,
                LoginError::Locked { .. } => LoginRefusal::Throttled,
                LoginError::Unavailable => LoginRefusal::Unavailable,
            }
        })?;
        let account = match accepted {
            Accepted::Continue(next) => return Ok(Some(next)),
            Accepted::Account(account, _) => account,
        };
        tracing::info!(%peer, account = %account.address, "managesieve login");
        self.account = Some(account);
        self.connection.set_protected(true);
        Ok(None)
    }

    /// Carries out a request. Returns `None` if the account was deleted or disabled, or its password has
    /// changed.
    async fn request(&mut self, request: ScriptRequest) -> Option<ScriptResult> {
        let directory = &self.context.directory;
        let known = self.account.as_ref()?;
        match session_validity::check(directory, known).await {
            SessionValidity::Valid(current) => self.account = Some(current),
            SessionValidity::Revoked => return None,
            SessionValidity::Unknown => return Some(ScriptResult::Unavailable),
        }
        let account = self.account.as_ref()?;
        Some(requests::run(&self.context.directory, account.id, request).await)
    }

    async fn flush(&mut self) -> io::Result<()> {
        if !self.output.is_empty() {
            self.connection.write(&self.output, self.context.write_timeout).await?;
            self.output.clear();
        }
        Ok(())
    }
}
