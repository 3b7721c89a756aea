//! Checks the requests that the webmail sends with its cookie, to JMAP and to its own routes.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use sterna_gateway_login::login_networks;
use sterna_gateway_login::session_validity::SessionKind;
use sterna_gateway_net::http_client::Client;
use sterna_storage_directory::{Account, Domain};
use sterna_storage_types::{Credential, boxed};

use super::secret::{CSRF_HEADER, SessionSecret};
use super::sessions::{BrowserSessions, OpenSession};
use super::validity::is_temporary;
use crate::http_login::{field, is_secure, requested_host};

/// A request in a session that opens mail.
pub struct MailLogin {
    /// The account, in the form that the session of a mail program holds.
    pub account: Arc<Account>,
    /// The domain of the account.
    pub domain: Arc<Domain>,
    /// A temporary password, or else [`Credential::Token`], which stands for the session itself.
    pub credential: Credential,
    /// The secret in the cookie.
    pub secret: SessionSecret,
}

/// Why a request of the webmail is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MailRefusal {
    /// It has no session that opens mail.
    NoSession,
    /// It changes something, and lacks the CSRF token.
    WrongToken,
    /// The session cannot be read.
    Unavailable,
}

impl IntoResponse for MailRefusal {
    /// Returns problem details, and no challenge: the browser would ask for a password itself.
    fn into_response(self) -> Response {
        let (status, kind, detail) = match self {
            Self::NoSession => (StatusCode::UNAUTHORIZED, "about:blank", "log in"),
            Self::WrongToken => {
                (StatusCode::FORBIDDEN, "urn:sterna:csrf", "the header X-CSRF-Token is missing or wrong")
            }
            Self::Unavailable => {
                (StatusCode::SERVICE_UNAVAILABLE, "about:blank", "temporarily unavailable, try again later")
            }
        };
        let problem = format!(r#"{{"type":"{kind}","status":{},"detail":"{detail}"}}"#, status.as_u16());
        (status, [(header::CONTENT_TYPE, "application/problem+json")], problem).into_response()
    }
}

#[boxed]
impl BrowserSessions {
    /// Checks a request of the webmail, and charges the further work of the running task to its account.
    pub async fn check_mail(
        &self,
        client: &Client,
        is_public: bool,
        method: &Method,
        headers: &HeaderMap,
    ) -> Result<MailLogin, MailRefusal> {
        let secret = SessionSecret::of_mail(headers, is_secure(is_public, headers));
        let secret = secret
            .filter(|_| is_same_origin(is_public, headers) && !is_for_code(headers))
            .ok_or(MailRefusal::NoSession)?;
        let found = self.find(&secret).await.map_err(|error| {
            tracing::info!(%error, account = %secret.account, "cannot read a mail session");
            MailRefusal::Unavailable
        })?;
        let source = client.peer.ip().to_canonical();
        let is_allowed = |open: &OpenSession| {
            open.opens_mail() && login_networks::allows(&open.account, &open.domain, source)
        };
        let OpenSession { session, account, domain } =
            found.filter(is_allowed).ok_or(MailRefusal::NoSession)?;
        if !secret.allows(method, headers) {
            return Err(MailRefusal::WrongToken);
        }
        client.admit(account.id);
        let credential =
            if is_temporary(&session) { Credential::TemporaryPassword } else { Credential::Token };
        let login = Some(SessionKind::MailProgram.login(&account, &domain, credential));
        let account = Arc::new(Account { login, login_source: Some(source), ..Account::clone(&account) });
        Ok(MailLogin { account, domain, credential, secret })
    }
}

/// Returns whether a page of this origin, or the user, has caused a request. `SameSite` is not enough: a browser
/// also sends the cookie for pages on other ports, and on other hosts of the same domain.
fn is_same_origin(is_public: bool, headers: &HeaderMap) -> bool {
    if let Some(site) = field(headers, "sec-fetch-site") {
        return matches!(site, "same-origin" | "none");
    }
    // The handshake of a WebSocket has only this field.
    let Some(origin) = headers.get(header::ORIGIN) else { return true };
    let scheme = if is_secure(is_public, headers) { "https" } else { "http" };
    requested_host(is_public, headers)
        .is_some_and(|host| origin.as_bytes().eq_ignore_ascii_case(format!("{scheme}://{host}").as_bytes()))
}

/// Returns whether the browser would run the response. The console's policy trusts all scripts and style sheets of its
/// origin, and an attachment must not be one.
fn is_for_code(headers: &HeaderMap) -> bool {
    field(headers, "sec-fetch-dest")
        .is_some_and(|usage| matches!(usage, "script" | "style") || usage.ends_with("worker"))
}

/// Returns whether the webmail has sent a request, even if its cookie has expired.
pub fn is_from_webmail(is_public: bool, headers: &HeaderMap) -> bool {
    let has_sign = headers.contains_key(CSRF_HEADER)
        || headers.contains_key(header::ORIGIN)
        || field(headers, "sec-fetch-site") == Some("same-origin")
        || SessionSecret::of_mail(headers, is_secure(is_public, headers)).is_some();
    has_sign && !headers.contains_key(header::AUTHORIZATION) && is_same_origin(is_public, headers)
}

/// Returns whether a browser treats the page as a secure context: it has used HTTPS, or the name of its own machine.
/// Elsewhere it ignores the policy that separates the webmail's windows from the console's.
pub fn is_secure_context(is_public: bool, headers: &HeaderMap) -> bool {
    let is_local = |host: &str| {
        let name = match host.strip_prefix('[') {
            Some(rest) => rest.split(']').next(),
            None => host.split(':').next(),
        };
        let name = name.unwrap_or_default();
        name == "localhost"
            || name.ends_with(".localhost")
            || name.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    };
    is_secure(is_public, headers) || requested_host(is_public, headers).is_some_and(is_local)
}
