//! LOGIN and AUTHENTICATE (RFC 9051 §6.2.2 and §6.2.3, RFC 4959, RFC 5530).

use sterna_gateway_login::sasl::{self, Accepted, Exchange, Step};
use sterna_gateway_login::{LoginError, Protocol};
use sterna_storage_types::{AccountId, Credential, Secret};

use super::connection::{CloseReason, ImapConnection, bye};
use crate::context::ImapContext;
use crate::response::StatusResponse;

/// Number of failed logins after which a session is closed.
///
/// Past the limit: `* BYE Too many failed logins`.
const IMAP_FAILED_LOGINS: u32 = 5;

impl ImapConnection {
    pub(super) async fn login(
        &mut self,
        tag: &str,
        login: &str,
        password: &Secret<String>,
    ) -> Result<(), CloseReason> {
        if !self.may_log_in() {
            return self.finish_command(tag, Ok(privacy_required()));
        }
        self.checked_at = self.imap.directory.generation();
        let check =
            self.imap.authenticator.verify(login, password, self.connection.peer.ip(), Protocol::Imap);
        let verified = self.connection.unless_closed(check).await.unwrap_or(Err(LoginError::Unavailable));
        self.verified(
            tag,
            login,
            verified.map(|(account, credential)| Accepted::Account(account, credential)),
        )
        .await
    }

    pub(super) async fn authenticate(
        &mut self,
        tag: &str,
        mechanism: &str,
        initial: Option<&[u8]>,
    ) -> Result<(), CloseReason> {
        if !self.may_log_in() {
            return self.finish_command(tag, Ok(privacy_required()));
        }
        let Some(mechanism) = self.mechanisms().named(mechanism.as_bytes()) else {
            return self.finish_command(tag, Ok(StatusResponse::no("CANNOT", "Unknown mechanism")));
        };
        let initial = match initial.map(sasl::decode_line).transpose() {
            Ok(initial) => initial,
            Err(error) => return self.finish_command(tag, Ok(StatusResponse::bad(error.to_string()))),
        };
        let (mut exchange, mut step) = Exchange::start(mechanism, initial.as_deref());
        self.checked_at = self.imap.directory.generation();
        let (login, verified) = loop {
            let credentials = match step {
                Step::Challenge(challenge) => {
                    step = self.response(&mut exchange, challenge).await?;
                    continue;
                }
                Step::Failed(error) => {
                    return self.finish_command(tag, Ok(StatusResponse::bad(error.to_string())));
                }
                Step::Credentials(credentials) => credentials,
            };
            let peer = self.connection.peer.ip();
            let check = self.imap.authenticator.authenticate(&credentials, peer, Protocol::Imap);
            let checked = self.connection.unless_closed(check).await;
            match checked.unwrap_or(Err(LoginError::Unavailable)) {
                Ok(Accepted::Continue(next)) => {
                    exchange = next.exchange;
                    step = self.response(&mut exchange, &next.text).await?;
                }
                Err(LoginError::Invalid) if credentials.is_token() => {
                    let mut refused = Exchange::refuse_token();
                    self.response(&mut refused.exchange, &refused.text).await?;
                    break (credentials.login, Err(LoginError::Invalid));
                }
                verified => break (credentials.login, verified),
            }
        };
        self.verified(tag, &login, verified).await
    }

    /// Sends a challenge, reads the client's response, and returns the next step of the exchange.
    async fn response(&mut self, exchange: &mut Exchange, challenge: &[u8]) -> Result<Step, CloseReason> {
        self.output.extend_from_slice(format!("+ {}\r\n", sasl::encode_line(challenge)).as_bytes());
        let line = self.line().await?;
        Ok(sasl::decode_line(&line).map_or_else(Step::Failed, |response| exchange.respond(&response)))
    }

    /// Returns whether JMAP is public and accepts the credential. An app password can be limited to other
    /// protocols.
    async fn has_jmap_access(imap: &ImapContext, account: AccountId, credential: Credential) -> bool {
        if imap.config.load().jmap_url.is_none() {
            return false;
        }
        let Credential::AppPassword(id) = credential else { return true };
        let Ok(Some(password)) = imap.directory.app_password(account, id).await else { return false };
        let protocols = password.restrictions.protocols;
        protocols.is_empty() || protocols.iter().any(|name| name == Protocol::Jmap.name())
    }

    async fn verified(
        &mut self,
        tag: &str,
        login: &str,
        verified: Result<Accepted, LoginError>,
    ) -> Result<(), CloseReason> {
        self.imap.authenticator.login_ended(Protocol::Imap, self.connection.peer.ip(), &verified);
        let error = match verified {
            Ok(Accepted::Continue(_)) => return Ok(()),
            Ok(Accepted::Account(account, credential)) => {
                if !self.connection.count_for_account(account.id) {
                    let peer = self.connection.peer;
                    // Meaning: see the limit `ACCOUNT_CONNECTIONS`.
                    tracing::info!(%peer, account = %account.address, "IMAP login refused, too many connections");
                    self.finish_command(
                        tag,
                        Ok(StatusResponse::no("LIMIT", "The account has too many connections")),
                    )?;
                    // Part of the connection limit for the client's address is reserved for other accounts.
                    // If this connection stayed open, it would use that reserve.
                    return Err(bye("Too many connections"));
                }
                tracing::info!(peer = %self.connection.peer, account = %account.address, "IMAP login");
                self.session.has_jmap_access =
                    Self::has_jmap_access(&self.imap, account.id, credential).await;
                self.session.account = Some(account);
                self.connection.set_protected(true);
                let code = format!("CAPABILITY {}", self.capabilities());
                return self.finish_command(tag, Ok(StatusResponse::ok_with(code, "Logged in")));
            }
            Err(error) => error,
        };
        let login = sasl::logged_login(login);
        // Meaning: `login` is the name that was tried.
        tracing::info!(peer = %self.connection.peer, login, %error, "IMAP login refused");
        let status = match error {
            LoginError::Invalid => StatusResponse::no("AUTHENTICATIONFAILED", "Wrong login or password"),
            LoginError::Disabled => StatusResponse::no("CONTACTADMIN", "The account is disabled"),
            LoginError::AppPasswordNeeded => {
                let text = "Use an app password: the console creates one for each program";
                StatusResponse::no("AUTHENTICATIONFAILED", text)
            }
            LoginError::Locked { .. } => {
                StatusResponse::no("UNAVAILABLE", "Too many failed logins; try again later")
            }
            LoginError::Unavailable => {
                StatusResponse::no("UNAVAILABLE", "Logins are not possible at the moment")
            }
        };
        self.finish_command(tag, Ok(status))?;
        self.failed_logins += 1;
        if self.failed_logins >= IMAP_FAILED_LOGINS { Err(bye("Too many failed logins")) } else { Ok(()) }
    }
}

fn privacy_required() -> StatusResponse {
    StatusResponse::no("PRIVACYREQUIRED", "Logins need TLS")
}
