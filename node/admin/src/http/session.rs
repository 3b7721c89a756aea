//! Sessions of accounts: creates them, finds that of a request, and looks up its rights.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, Method};
use sterna_gateway_login::session_validity::SessionKind;
use sterna_node_driver::browser::{CSRF_HEADER, OpenSession, SessionSecret, is_temporary};
use sterna_node_driver::http_login::is_secure;
use sterna_storage_directory::{Account, AdminRole, LimitedGrant, SingleSignOn, WebSession, password_mark};
use sterna_storage_types::{AccountId, Credential, Login, Timestamp};

use super::caller::{Proof, SignedIn};
use super::error::{ApiError, ApiResult};
use super::state::{ApiState, ListenerKind};

/// How an account has proven its identity.
pub(in crate::http) enum Entry {
    /// With its own or its temporary password.
    Password { credential: Credential, has_code: bool },
    /// At an identity provider, or by a link.
    SingleSignOn(SingleSignOn),
}

/// What a new session is made of.
pub(in crate::http) struct NewSession {
    pub(in crate::http) entry: Entry,
    pub(in crate::http) secret: SessionSecret,
    pub(in crate::http) lifetime: Duration,
    pub(in crate::http) source: IpAddr,
    /// The browser's User-Agent text.
    pub(in crate::http) client: String,
}

/// Creates a session for an account that has proven its identity.
pub(in crate::http) async fn start(
    state: &ApiState,
    account: Arc<Account>,
    new: NewSession,
) -> ApiResult<SignedIn> {
    let NewSession { entry, secret, lifetime, source, client } = new;
    let (credential, has_code, single_sign_on) = match entry {
        Entry::Password { credential, has_code } => (credential, has_code, None),
        Entry::SingleSignOn(single_sign_on) => (Credential::Token, false, Some(single_sign_on)),
    };
    let created = Timestamp::now();
    let session = WebSession {
        id: secret.id(),
        created,
        expires: created.plus(lifetime),
        password_mark: password_mark(&account),
        source: Some(source.to_canonical()),
        client: client.replace(char::is_control, " "),
        login: Some(login(state, &account, credential).await?),
        single_sign_on,
        confirmed: None,
        has_code,
    };
    state.directory.put_web_session(&account, &session).await?;
    // The login does not depend on the mail store, so a failure only leaves the time of the last login unchanged.
    let record = state.mail.record_browser_login(account.id, created);
    let _ = tokio::time::timeout(Duration::from_secs(1), Box::pin(record)).await;
    sign_in(state, account, Proof::Password { session: Box::new(session), secret }).await
}

/// Returns the account that has sent the request; `None` without a valid session. The console's cookie comes before
/// the webmail's. Fails if a request other than GET or HEAD lacks the CSRF token.
pub(super) async fn find(
    state: &ApiState,
    listener: ListenerKind,
    method: &Method,
    headers: &HeaderMap,
) -> ApiResult<Option<SignedIn>> {
    let console = SessionSecret::of_console(headers).filter(|_| state.has_roles(listener));
    // A page whose console session has ended still sends that session's token. It must ask for a new login.
    let has_token = headers.get(CSRF_HEADER).is_some_and(|token| !token.is_empty());
    let mail =
        mail_secret(state, listener, headers).filter(|secret| !has_token || secret.is_token_in(headers));
    for secret in [console, mail].into_iter().flatten() {
        let Some(OpenSession { session, account, .. }) = state.browser_sessions().find(&secret).await? else {
            continue;
        };
        if !secret.allows(method, headers) {
            return Err(ApiError::forbidden(
                "the header X-CSRF-Token is missing or wrong: GET /session returns it",
            ));
        }
        return sign_in(state, account, Proof::Password { session: Box::new(session), secret })
            .await
            .map(Some);
    }
    Ok(None)
}

/// Returns the account of a secret; `None` without a valid session. The caller must have checked the CSRF token.
pub(super) async fn of_secret(state: &ApiState, secret: SessionSecret) -> ApiResult<Option<SignedIn>> {
    let Some(OpenSession { session, account, .. }) = state.browser_sessions().find(&secret).await? else {
        return Ok(None);
    };
    sign_in(state, account, Proof::Password { session: Box::new(session), secret }).await.map(Some)
}

/// Reads the webmail's cookie, unless the webmail is off.
pub(in crate::http) fn mail_secret(
    state: &ApiState,
    listener: ListenerKind,
    headers: &HeaderMap,
) -> Option<SessionSecret> {
    let is_secure = is_secure(listener == ListenerKind::Public, headers);
    SessionSecret::of_mail(headers, is_secure).filter(|_| state.public.has_webmail)
}

/// Returns whether the secret in the webmail's cookie opens the mail of this account.
pub(in crate::http) async fn opens_mail(
    state: &ApiState,
    secret: Option<SessionSecret>,
    account: AccountId,
) -> ApiResult<bool> {
    let Some(secret) = secret.filter(|secret| secret.account == account) else { return Ok(false) };
    Ok(state.browser_sessions().find(&secret).await?.is_some_and(|open| open.opens_mail()))
}

/// Returns whether the session in which a long request has begun is still valid.
pub(in crate::http) async fn is_open(state: &ApiState, signed_in: &SignedIn) -> ApiResult<bool> {
    let Proof::Password { secret, .. } = &signed_in.proof else { return Ok(false) };
    Ok(state.browser_sessions().find(secret).await?.is_some())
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
    let login = login(state, account, Credential::Password).await?;
    Ok(state.directory.renew_web_session(account, session.id, login).await?)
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
/// not its role: an administrator can create credentials that outlast that password. A mail session has no role
/// either.
///
/// The role from a provider's groups does not apply to a login by password, which would keep it after the user
/// has left the groups, nor to a login at another provider, or at one that is no longer configured.
///
/// A login by password has a role only with a second factor. A provider answers for the second factor of its logins.
pub(super) async fn sign_in(state: &ApiState, account: Arc<Account>, proof: Proof) -> ApiResult<SignedIn> {
    let (session, token_provider) = match &proof {
        Proof::Password { session, .. } => (Some(&**session), None),
        Proof::Token { provider, .. } => (None, provider.as_deref()),
    };
    let single_sign_on = session.and_then(|session| session.single_sign_on.as_ref());
    let parts = state.directory.admin_role_parts(account.id).await?;
    let has_roles = session.is_some_and(|session| !is_temporary(session)) && !proof.is_mail_session();
    let is_configured = |provider: &str| state.authenticator.console_provider(provider).is_some();
    let role = match (session, single_sign_on) {
        (None, _) => state.authenticator.unattended_role(&parts, token_provider),
        (Some(_), _) if !has_roles => AdminRole::default(),
        (Some(_), Some(login))
            if !login.lacks_groups && login.provider.as_deref().is_none_or(is_configured) =>
        {
            parts.through(login.provider.as_deref())
        }
        (Some(_), _) => parts.manual,
    };
    let limited = if has_roles && !role.is_any() { parts.limited } else { LimitedGrant::default() };
    let domain = state.directory.domain_by_id(account.domain).await?;
    let is_required = domain.is_some_and(|domain| domain.needs_second_factor);
    let needs_second_factor = match session {
        Some(session) => {
            let is_proven = account.second_factor || session.has_code || single_sign_on.is_some();
            !is_proven && (is_required || role.is_any() || limited.is_any())
        }
        None => is_required && !state.directory.has_second_factor(&account).await?,
    };
    let (role, limited) =
        if needs_second_factor { (AdminRole::default(), LimitedGrant::default()) } else { (role, limited) };
    Ok(SignedIn {
        account,
        role,
        limited,
        needs_second_factor,
        proof,
        source: None,
        is_from_browser: false,
        is_from_webmail: false,
    })
}
