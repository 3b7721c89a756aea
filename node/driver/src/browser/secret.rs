//! The secret of a session: its cookie, its id and its CSRF token.
//!
//! A stored session does not say what it opens. That follows from the hash that leads from a cookie to its id, so
//! the secret of a mail session finds no session in the console's cookie, and earlier releases never find one.

use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_storage_types::{AccountId, Secret};

/// Name of the console's cookie.
const CONSOLE_COOKIE: &str = "sterna_session";
/// Ends the value of the console's cookie if the session also opens mail.
const WITH_MAIL: &str = ".mail";
/// Header that carries the CSRF token.
pub const CSRF_HEADER: &str = "x-csrf-token";

/// The id under which a session is stored.
pub type SessionId = [u8; 16];

/// What a secret opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionScope {
    /// The console and the admin API, with the account's role.
    Console,
    /// The same. A secret with the scope [`Self::Mail`] is derived from it, and belongs to the same session.
    ConsoleAndMail,
    /// The webmail, JMAP and My account, without any role.
    Mail,
}

/// The secret of a session, which only the browser stores.
#[derive(Debug, Clone)]
pub struct SessionSecret {
    /// The account that has logged in.
    pub account: AccountId,
    /// What the secret opens.
    pub scope: SessionScope,
    secret: Secret<[u8; 32]>,
}

/// Returns the name of the webmail's cookie. The prefix keeps other hosts of the same domain from setting it, and
/// needs HTTPS.
fn mail_cookie(is_secure: bool) -> &'static str {
    if is_secure { "__Host-sterna_mail" } else { "sterna_mail" }
}

impl SessionSecret {
    /// Creates a random secret.
    pub fn new(account: AccountId, scope: SessionScope) -> Self {
        Self { account, scope, secret: Secret::new(rand::random()) }
    }

    /// Reads the console's cookie.
    pub fn of_console(headers: &HeaderMap) -> Option<Self> {
        let value = read_cookie(headers, CONSOLE_COOKIE)?;
        match value.strip_suffix(WITH_MAIL) {
            Some(value) => Self::parse(value, SessionScope::ConsoleAndMail),
            None => Self::parse(value, SessionScope::Console),
        }
    }

    /// Reads the webmail's cookie.
    pub fn of_mail(headers: &HeaderMap, is_secure: bool) -> Option<Self> {
        Self::parse(read_cookie(headers, mail_cookie(is_secure))?, SessionScope::Mail)
    }

    fn parse(value: &str, scope: SessionScope) -> Option<Self> {
        let (account, secret) = value.split_once('.')?;
        let secret = URL_SAFE_NO_PAD.decode(secret).ok()?.try_into().ok()?;
        Some(Self { account: AccountId(account.parse().ok()?), scope, secret: Secret::new(secret) })
    }

    /// Returns the secret for the webmail's cookie, if the session opens mail. It does not reveal this secret.
    pub fn for_mail(&self) -> Option<Self> {
        match self.scope {
            SessionScope::Console => None,
            SessionScope::ConsoleAndMail => {
                let secret = Secret::new(self.derive("sterna webmail, secret of a session"));
                Some(Self { account: self.account, scope: SessionScope::Mail, secret })
            }
            SessionScope::Mail => Some(self.clone()),
        }
    }

    fn derive(&self, purpose: &str) -> [u8; 32] {
        blake3::derive_key(purpose, self.secret.expose())
    }

    /// Returns the id of the session.
    pub fn id(&self) -> SessionId {
        let Some(mail) = self.for_mail() else { return short_hash(self.secret.expose()) };
        *mail.derive("sterna webmail, id of a session").first_chunk().expect("a key has 32 octets")
    }

    /// Returns the CSRF token, which requests that change something must carry. Other sites cannot read it.
    pub fn csrf_token(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.derive("sterna admin API, token against forged requests"))
    }

    /// Returns whether a request only reads, or has the CSRF token.
    pub fn allows(&self, method: &Method, headers: &HeaderMap) -> bool {
        matches!(*method, Method::GET | Method::HEAD) || self.is_token_in(headers)
    }

    /// Returns whether a request has the CSRF token.
    pub fn is_token_in(&self, headers: &HeaderMap) -> bool {
        let given = headers.get(CSRF_HEADER).map_or(&b""[..], HeaderValue::as_bytes);
        verify_slices_are_equal(given, self.csrf_token().as_bytes()).is_ok()
    }

    /// Returns the header that stores the secret in the browser.
    pub fn cookie(&self, lifetime: Duration, is_secure: bool) -> HeaderValue {
        let ending = if self.scope == SessionScope::ConsoleAndMail { WITH_MAIL } else { "" };
        let value = format!("{}.{}{ending}", self.account.0, URL_SAFE_NO_PAD.encode(self.secret.expose()));
        cookie(self.cookie_name(is_secure), &value, lifetime.as_secs(), is_secure)
    }

    /// Returns the header that removes the secret from the browser.
    pub fn removed_cookie(&self, is_secure: bool) -> HeaderValue {
        cookie(self.cookie_name(is_secure), "", 0, is_secure)
    }

    fn cookie_name(&self, is_secure: bool) -> &'static str {
        if self.scope == SessionScope::Mail { mail_cookie(is_secure) } else { CONSOLE_COOKIE }
    }
}

/// Returns the value of the request's cookie with this name.
pub fn read_cookie<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut cookies = cookies.flat_map(|value| value.split(';')).filter_map(|one| one.trim().split_once('='));
    cookies.find(|(found, _)| *found == name).map(|(_, value)| value)
}

/// Returns the header that sets a cookie which neither scripts nor other sites can use.
pub fn cookie(name: &str, value: &str, seconds: u64, is_secure: bool) -> HeaderValue {
    let secure = if is_secure { "; Secure" } else { "" };
    let text = format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict; Max-Age={seconds}{secure}");
    text.parse().expect("digits, letters and punctuation are a valid header")
}

/// Returns the first 16 octets of a hash.
pub fn short_hash(octets: &[u8]) -> [u8; 16] {
    *blake3::hash(octets).as_bytes().first_chunk().expect("a hash has at least 16 octets")
}
