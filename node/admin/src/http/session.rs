//! Sessions of accounts: the session cookie and the CSRF token.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_gateway_login::session_validity::SessionKind;
use sterna_storage_directory::{Account, AdminRole, Domain, SingleSignOn, WebSession};
use sterna_storage_types::{AccountId, Credential, Login, Timestamp};

use super::caller::{Proof, SignedIn};
use super::error::{ApiError, ApiResult};
use super::state::ApiState;

/// How long an account stays logged in to the admin API.
const WEB_SESSION_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

/// Name of the session cookie.
const COOKIE: &str = "sterna_session";
/// Header that carries the CSRF token.
pub(super) const CSRF_HEADER: &str = "x-csrf-token";

/// The secret of a session, which only the browser stores.
pub(in crate::http) struct SessionSecret {
    account: AccountId,
    secret: [u8; 32],
}

impl SessionSecret {
    /// Reads the cookie.
    fn of(headers: &HeaderMap) -> Option<Self> {
        let (account, secret) = read_cookie(headers, COOKIE)?.split_once('.')?;
        let secret = URL_SAFE_NO_PAD.decode(secret).ok()?.try_into().ok()?;
        Some(Self { account: AccountId(account.parse().ok()?), secret })
    }

    fn id(&self) -> [u8; 16] {
        short_hash(&self.secret)
    }

    /// Returns the CSRF token, which requests that change something must carry. Other sites cannot read it.
    fn csrf_token(&self) -> String {
        URL_SAFE_NO_PAD
            .encode(blake3::derive_key("sterna admin API, token against forged requests", &self.secret))
    }

    /// Returns the header that stores the secret in the browser. Scripts cannot read the cookie, and the
    /// browser sends the cookie only with requests that the console itself makes.
    pub(in crate::http) fn cookie(&self, is_secure: bool) -> HeaderValue {
        let value = format!("{}.{}", self.account.0, URL_SAFE_NO_PAD.encode(self.secret));
        cookie(COOKIE, &value, WEB_SESSION_LIFETIME.as_secs(), is_secure)
    }
}

/// Returns the header that removes the cookie.
pub(in crate::http) fn removed_cookie(is_secure: bool) -> HeaderValue {
    cookie(COOKIE, "", 0, is_secure)
}

/// Returns the value of the request's cookie with this name.
pub(in crate::http) fn read_cookie<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut cookies = cookies.flat_map(|value| value.split(';')).filter_map(|one| one.trim().split_once('='));
    cookies.find(|(found, _)| *found == name).map(|(_, value)| value)
}

/// Returns the header that sets a cookie which neither scripts nor other sites can use.
pub(in crate::http) fn cookie(name: &str, value: &str, seconds: u64, is_secure: bool) -> HeaderValue {
    let secure = if is_secure { "; Secure" } else { "" };
    let text = format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict; Max-Age={seconds}{secure}");
    text.parse().expect("digits, letters and punctuation are a valid header")
}

/// How an account has proven its identity.
pub(in crate::http) enum Entry {
    /// With its own or its temporary password.
    Password(Credential),
    /// At an identity provider, or by a link.
    SingleSignOn(SingleSignOn),
}

/// Creates a session for an account that has proven its identity.
pub(in crate::http) async fn start(
    state: &ApiState,
    account: Arc<Account>,
    entry: Entry,
    source: IpAddr,
    client: String,
) -> ApiResult<(SessionSecret, SignedIn)> {
    let (credential, single_sign_on) = match entry {
        Entry::Password(credential) => (credential, None),
        Entry::SingleSignOn(single_sign_on) => (Credential::Token, Some(single_sign_on)),
    };
    let secret = SessionSecret { account: account.id, secret: rand::random() };
    let created = Timestamp::now();
    let session = WebSession {
        id: secret.id(),
        created,
        expires: created.plus(WEB_SESSION_LIFETIME),
        password_mark: password_mark(&account),
        source: Some(source.to_canonical()),
        client: client.replace(char::is_control, " "),
        login: Some(login(state, &account, credential).await?),
        single_sign_on,
        confirmed: None,
    };
    state.directory.put_web_session(account.id, &session).await?;
    // The login does not depend on the mail store, so a failure only leaves the time of the last login unchanged.
    let record = state.mail.record_browser_login(account.id, created);
    let _ = tokio::time::timeout(std::time::Duration::from_secs(1), Box::pin(record)).await;
    let proof = Proof::Password { session: Box::new(session), csrf_token: secret.csrf_token() };
    Ok((secret, sign_in(state, account, proof).await?))
}

/// Ends the session whose cookie a new login is about to replace, for example to confirm a new credential.
pub(in crate::http) async fn end_replaced(state: &ApiState, headers: &HeaderMap) -> ApiResult<()> {
    let Some(secret) = SessionSecret::of(headers) else { return Ok(()) };
    Ok(state.directory.delete_web_session(secret.account, secret.id()).await?)
}

/// Returns the account that has sent the request; `None` without a valid session. Fails if a request other
/// than GET or HEAD lacks the CSRF token.
pub(super) async fn find(
    state: &ApiState,
    method: &Method,
    headers: &HeaderMap,
) -> ApiResult<Option<SignedIn>> {
    let Some(secret) = SessionSecret::of(headers) else { return Ok(None) };
    let Some(session) = state.directory.web_session(secret.account, secret.id()).await? else {
        return Ok(None);
    };
    if !state.access.console_passwords && session.single_sign_on.is_none() {
        return Ok(None);
    }
    let found = state.directory.account_with_domain(secret.account).await?.found;
    let Some((account, _)) = found.filter(|(account, domain)| is_valid(&session, account, domain)) else {
        return Ok(None);
    };
    let csrf_token = secret.csrf_token();
    let given = headers.get(CSRF_HEADER).map_or(&b""[..], HeaderValue::as_bytes);
    let is_read = matches!(*method, Method::GET | Method::HEAD);
    if !is_read && verify_slices_are_equal(given, csrf_token.as_bytes()).is_err() {
        return Err(ApiError::forbidden(
            "the header X-CSRF-Token is missing or wrong: GET /session returns it",
        ));
    }
    sign_in(state, account, Proof::Password { session: Box::new(session), csrf_token }).await.map(Some)
}

/// Returns whether a stored session is valid: it has not expired, and its login still holds.
pub(in crate::http) fn is_valid(session: &WebSession, account: &Account, domain: &Domain) -> bool {
    let login =
        session.login.unwrap_or_else(|| SessionKind::Browser.login(account, domain, Credential::Password));
    session.expires > Timestamp::now()
        && session.password_mark == password_mark(account)
        && SessionKind::Browser.is_valid(&login, account, domain)
}

/// Returns whether a temporary password has opened the session.
pub(in crate::http) fn is_temporary(session: &WebSession) -> bool {
    session.login.is_some_and(|login| login.credential == Credential::TemporaryPassword)
}

/// Notes that the user of a session has entered the password again. Fails if the session has ended meanwhile.
pub(in crate::http) async fn confirm(
    state: &ApiState,
    account: &Account,
    session: &WebSession,
) -> ApiResult<()> {
    match state.directory.confirm_web_session(account.id, session.id, Timestamp::now()).await? {
        true => Ok(()),
        false => Err(ApiError::unauthorized()),
    }
}

/// Keeps a session valid after its user has changed the account's password in it.
pub(in crate::http) async fn renew(
    state: &ApiState,
    account: &Account,
    session: &WebSession,
) -> ApiResult<()> {
    let login = Some(login(state, account, Credential::Password).await?);
    let session = WebSession { password_mark: password_mark(account), login, ..session.clone() };
    Ok(state.directory.put_web_session(account.id, &session).await?)
}

async fn login(state: &ApiState, account: &Account, credential: Credential) -> ApiResult<Login> {
    let domain = state.directory.domain_by_id(account.domain).await?.ok_or_else(ApiError::unauthorized)?;
    Ok(SessionKind::Browser.login(account, &domain, credential))
}

/// Returns the account of a token, if the account may log in.
pub(super) async fn enabled_account(state: &ApiState, id: AccountId) -> ApiResult<Option<Arc<Account>>> {
    Ok(state.directory.account_of_enabled_domain(id).await?.found.filter(|account| account.may_log_in()))
}

/// Looks up the rights of an account that has identified itself. A temporary password opens the account, but
/// not its role: an administrator can create credentials that outlast that password.
///
/// The role from a provider's groups does not apply to a login by password, which would keep it after the user
/// has left the groups, nor to a login at another provider. The provider also answers for the second factor of
/// its logins.
pub(super) async fn sign_in(state: &ApiState, account: Arc<Account>, proof: Proof) -> ApiResult<SignedIn> {
    let (session, token_provider) = match &proof {
        Proof::Password { session, .. } => (Some(&**session), None),
        Proof::Token { provider, .. } => (None, provider.as_deref()),
    };
    let single_sign_on = session.and_then(|session| session.single_sign_on.as_ref());
    let parts = state.directory.admin_role_parts(account.id).await?;
    let role = match (session, single_sign_on) {
        (None, _) => state.authenticator.unattended_role(&parts, token_provider),
        (Some(session), _) if is_temporary(session) => AdminRole::default(),
        (Some(_), Some(login)) if !login.lacks_groups => parts.through(login.provider.as_deref()),
        (Some(_), _) => parts.manual,
    };
    let domain = state.directory.domain_by_id(account.domain).await?;
    let needs_second_factor = single_sign_on.is_none()
        && !account.second_factor
        && domain.is_some_and(|domain| domain.needs_second_factor);
    Ok(SignedIn { account, role, needs_second_factor, proof, source: None })
}

/// Returns a fingerprint of the account's password hash. Earlier releases check a session by this
/// fingerprint alone.
fn password_mark(account: &Account) -> [u8; 16] {
    short_hash(account.password_hash.as_ref().map_or("", |hash| hash.expose().as_str()).as_bytes())
}

pub(super) fn short_hash(octets: &[u8]) -> [u8; 16] {
    *blake3::hash(octets).as_bytes().first_chunk().expect("a hash has at least 16 octets")
}
