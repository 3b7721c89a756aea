//! Carries out the steps of one ManageSieve session on the shared driver: login, and access to scripts.

use std::io;
use std::sync::Arc;

use bytes::BytesMut;
use sterna_gateway_login::Protocol;
use sterna_gateway_login::sasl::{Accepted, Credentials};
use sterna_gateway_login::session_validity::SessionValidity;
use sterna_gateway_net::Connection;
use sterna_node_driver::{CloseReason, Driver, DriverContext, Flow, Handler, run};
use sterna_storage_directory::{Actor, Directory, Requester};
use sterna_storage_types::boxed;

use super::codec::{Argument, CommandDecoder, DecodeError, bye};
use super::requests;
use super::session::{ScriptRequest, ScriptResult, Session, Step};

/// Protocol names for TLS handshakes (ALPN).
pub const ALPN: &[&str] = &["managesieve"];

/// The reply to a client for which the listener has no room.
pub const BUSY_REPLY: &[u8] = b"BYE (TRYLATER) \"Too many connections, try again later\"\r\n";

/// Serves one connection until it closes. The scripts are stored in the context's directory.
#[boxed]
pub async fn serve(connection: Connection, context: Arc<DriverContext>) {
    let peer = connection.peer;
    let mut driver = Driver::new(connection, &context);
    let session = Session::new(driver.info(), &mut driver.output);
    let mut handler =
        ManageSieveHandler { directory: &context.directory, session, decoder: CommandDecoder::default() };
    if let Err(error) = run(&mut driver, &mut handler).await {
        tracing::debug!(%peer, %error, "managesieve session failed");
    }
}

struct ManageSieveHandler<'c> {
    directory: &'c Directory,
    session: Session,
    decoder: CommandDecoder,
}

impl Handler for ManageSieveHandler<'_> {
    type Command = Result<Vec<Argument>, DecodeError>;

    fn decode(&mut self, input: &mut BytesMut) -> Option<Self::Command> {
        self.decoder.decode(input)
    }

    async fn handle(&mut self, command: Self::Command, driver: &mut Driver<'_>) -> io::Result<Flow> {
        match self.session.handle(command, &mut driver.output) {
            Step::Continue => {}
            Step::Close => return Ok(Flow::Close),
            Step::StartTls => {
                let mechanisms = Box::pin(driver.start_tls()).await?;
                self.decoder = CommandDecoder::default();
                self.session.offer_mechanisms(mechanisms);
                self.session.tls_started(&mut driver.output);
            }
            Step::LogIn(credentials) => {
                driver.flush().await?;
                return Ok(Box::pin(self.log_in(&credentials, driver)).await);
            }
            Step::Unauthenticate => driver.log_out(),
            Step::Scripts(request) => {
                driver.flush().await?;
                return Ok(Box::pin(self.request(request, driver)).await);
            }
        }
        Ok(Flow::Continue)
    }

    fn closing(&self, reason: CloseReason, output: &mut BytesMut) {
        match reason {
            CloseReason::Timeout => bye("timeout", output),
            CloseReason::Shutdown => bye("server is shutting down", output),
            CloseReason::Revoked => bye("the account has changed, log in again", output),
            CloseReason::Disconnected => {}
        }
    }
}

impl ManageSieveHandler<'_> {
    async fn log_in(&mut self, credentials: &Credentials, driver: &mut Driver<'_>) -> Flow {
        let peer = driver.peer();
        let result = match driver.authenticate(credentials, Protocol::ManageSieve).await {
            Ok(Accepted::Continue(next)) => {
                self.session.login_continues(next, &mut driver.output);
                return Flow::Continue;
            }
            Ok(Accepted::Account(account, _)) => {
                let result = driver.log_in(Arc::clone(&account));
                let account = &account.address;
                match result {
                    // Meaning: a mail program edits [mail filters](docs/users/my-account.md#sieve-scripts).
                    Ok(()) => tracing::info!(%peer, %account, "managesieve login"),
                    Err(_) => {
                        // Meaning: see the limit `ACCOUNT_CONNECTIONS`.
                        tracing::info!(%peer, %account, "managesieve login refused, too many connections");
                    }
                }
                result
            }
            Err(error) => {
                // Meaning: `login` is the name that was tried.
                tracing::info!(%peer, login = credentials.logged_login(), %error, "managesieve login refused");
                Err(error.into())
            }
        };
        match self.session.login_ended(result, &mut driver.output) {
            Step::Close => Flow::Close,
            _ => Flow::Continue,
        }
    }

    /// Carries out a request. A script can forward mail, so each request needs a login that is known to be
    /// valid.
    async fn request(&mut self, request: ScriptRequest, driver: &mut Driver<'_>) -> Flow {
        let result = match driver.check_login().await {
            SessionValidity::Valid(account) => {
                let actor = self.directory.actor(account.id, "ManageSieve", driver.peer().ip());
                let work = Actor::scope(Some(actor), requests::run(self.directory, account.id, request));
                Requester::of(&account).scope(work).await
            }
            SessionValidity::Unknown => ScriptResult::Unavailable,
            SessionValidity::Revoked => {
                self.closing(CloseReason::Revoked, &mut driver.output);
                return Flow::Close;
            }
        };
        self.session.answer(result, &mut driver.output);
        Flow::Continue
    }
}
