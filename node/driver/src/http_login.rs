//! The logins of JMAP, CalDAV and CardDAV. Each HTTP request carries a password or app password (Basic), or a
//! token of an identity provider (Bearer).

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::StatusCode;
use axum::http::header::{self, HeaderMap, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_gateway_login::sasl::{Accepted, Credentials, Mechanism, Proof};
use sterna_gateway_login::{Authenticator, LoginError, Protocol};
use sterna_gateway_net::http_client::Client;
use sterna_gateway_net::ip_network::Network;
use sterna_storage_directory::Account;
use sterna_storage_types::{Credential, Secret, boxed};

/// Checks the logins of one protocol on one port.
#[derive(Clone, Copy)]
pub struct HttpLogin<'a> {
    /// Verifies credentials, and counts failures.
    pub authenticator: &'a Authenticator,
    /// Networks from which logins without TLS are allowed. They are also allowed from this machine.
    pub trusted_networks: &'a [Network],
    /// The protocol that an app password must allow.
    pub protocol: Protocol,
    /// Whether requests come through the public HTTPS port.
    pub is_public: bool,
}

/// The answer to a request whose login is refused.
#[derive(Debug)]
pub struct HttpRefusal {
    /// Status of the response.
    pub status: StatusCode,
    /// The reason, for the user.
    pub detail: String,
    /// Challenges, or the time to wait.
    pub fields: Vec<(header::HeaderName, HeaderValue)>,
}

impl HttpRefusal {
    fn new(status: StatusCode, detail: &dyn ToString) -> Self {
        Self { status, detail: detail.to_string(), fields: Vec::new() }
    }
}

#[boxed]
impl HttpLogin<'_> {
    /// Checks the login of a request, and charges the further work of the running task to its account.
    pub async fn check(
        &self,
        client: &Client,
        headers: &HeaderMap,
    ) -> Result<(Arc<Account>, Credential), HttpRefusal> {
        let peer = client.peer.ip();
        let Some(credentials) = credentials(headers) else { return Err(self.challenge("log in")) };
        if !is_secure(self.is_public, headers) && !self.may_log_in_without_tls(peer) {
            let detail = "the password would travel without encryption: use HTTPS";
            return Err(HttpRefusal::new(StatusCode::FORBIDDEN, &detail));
        }
        let verified = self.authenticator.authenticate(&credentials, peer, self.protocol).await;
        self.authenticator.login_ended(self.protocol, peer, &verified);
        let error = match verified {
            Ok(Accepted::Continue(_)) => return Err(self.challenge("log in with a password or a token")),
            Ok(Accepted::Account(account, credential)) => {
                client.admit(account.id);
                return Ok((account, credential));
            }
            Err(error) => error,
        };
        let protocol = self.protocol.name().to_ascii_uppercase();
        // Meaning: a login for JMAP or DAV has failed. `login` is the name that was tried.
        tracing::info!(%peer, login = credentials.logged_login(), %error, "{protocol} login refused");
        Err(match &error {
            LoginError::Invalid => self.challenge("wrong login or password"),
            LoginError::Disabled | LoginError::AppPasswordNeeded => {
                HttpRefusal::new(StatusCode::FORBIDDEN, &error)
            }
            LoginError::Locked { retry_after } => HttpRefusal {
                fields: vec![(header::RETRY_AFTER, retry_after.as_secs().max(1).into())],
                ..HttpRefusal::new(StatusCode::TOO_MANY_REQUESTS, &error)
            },
            LoginError::Unavailable => HttpRefusal::new(StatusCode::SERVICE_UNAVAILABLE, &error),
        })
    }

    fn challenge(&self, detail: &str) -> HttpRefusal {
        let has_tokens = self.authenticator.mechanisms(None).list().any(|one| one == Mechanism::OAuthBearer);
        let schemes =
            ["Basic realm=\"mail\", charset=\"UTF-8\""].into_iter().chain(has_tokens.then_some("Bearer"));
        let fields = schemes.map(|scheme| (header::WWW_AUTHENTICATE, HeaderValue::from_static(scheme)));
        HttpRefusal { fields: fields.collect(), ..HttpRefusal::new(StatusCode::UNAUTHORIZED, &detail) }
    }

    fn may_log_in_without_tls(&self, peer: IpAddr) -> bool {
        peer.to_canonical().is_loopback()
            || self.trusted_networks.iter().any(|network| network.contains(peer))
    }
}

fn credentials(headers: &HeaderMap) -> Option<Credentials> {
    let (scheme, value) = field(headers, "authorization")?.split_once(' ')?;
    let value = value.trim();
    let (login, proof) = if scheme.eq_ignore_ascii_case("basic") {
        let text = String::from_utf8(STANDARD.decode(value).ok()?).ok()?;
        let (login, password) = text.split_once(':')?;
        (login.to_owned(), Proof::Password(Secret::new(password.to_owned())))
    } else if scheme.eq_ignore_ascii_case("bearer") {
        (String::new(), Proof::Token(Secret::new(value.to_owned())))
    } else {
        return None;
    };
    Some(Credentials { authorization_id: None, login, proof })
}

/// Returns the value of a header field, if it is printable ASCII.
pub fn field<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

/// Returns whether the client uses TLS, up to this server or up to a reverse proxy.
pub fn is_secure(is_public: bool, headers: &HeaderMap) -> bool {
    let protocol = field(headers, "x-forwarded-proto");
    is_public || protocol.is_some_and(|protocol| protocol.eq_ignore_ascii_case("https"))
}

/// Returns the host and the port that the client has addressed, if they are valid.
pub fn requested_host(is_public: bool, headers: &HeaderMap) -> Option<&str> {
    let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || b".-:[]".contains(&octet);
    let proxied = field(headers, "x-forwarded-host").filter(|_| !is_public);
    proxied.or_else(|| field(headers, "host")).filter(|host| !host.is_empty() && host.bytes().all(is_allowed))
}
