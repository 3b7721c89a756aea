//! Handlers for logins of accounts.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Json;
use axum::extract::Extension;
use axum::http::{HeaderMap, StatusCode};
use sterna_gateway_login::sasl::{Accepted, logged_login};
use sterna_gateway_login::{LoginError, metrics};
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{ConfirmationView, Empty, LoginView, RoleView, ServerDefaultsView, SessionView};
use sterna_node_driver::browser::{SessionSecret, WEB_SESSION_LIFETIME};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_node_provision::administration::confirmed_until;
use sterna_storage_directory::{Account, CodeResult};
use sterna_storage_types::Secret;

use super::browser::{Browser, is_secure};
use crate::http::caller::{Caller, Proof, SignedIn};
use crate::http::confirmation::Confirmation;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiJson;
use crate::http::reply::Created;
use crate::http::second_factor;
use crate::http::session::{self, Entry};
use crate::http::state::{ApiState, Context, ListenerKind};

/// A new session, with the header fields that set its cookies.
pub(crate) type Opened = (HeaderMap, Created<SessionView>);

/// Opens a session, and returns the response to its login.
pub(super) async fn open(
    state: &ApiState,
    browser: Browser<'_>,
    account: Arc<Account>,
    entry: Entry,
    change: RecordedChange,
) -> ApiResult<Opened> {
    let (cookies, signed_in) = browser.open_session(state, account, entry, change).await?;
    state.authenticator.recent_logins().record_browser(signed_in.account.id, browser.peer);
    let new = match &signed_in.proof {
        Proof::Password { secret, .. } => secret.for_mail(),
        Proof::Token { .. } => None,
    };
    let mail = new.or_else(|| session::mail_secret(state, browser.listener, browser.headers));
    Ok((cookies, Created(Json(view(state, browser.listener, &signed_in, mail).await?))))
}

/// Checks the password, and sets the session cookie. Failed logins are throttled as in all other protocols.
pub(crate) async fn login(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    Extension(client): Extension<Client>,
    headers: HeaderMap,
    given: ApiJson<LoginView>,
) -> ApiResult<Opened> {
    let LoginView { login, password, code, mail_only, stay } = given.0;
    let peer = client.peer.ip();
    if !state.config.current().login.console_passwords {
        return Err(ApiError::forbidden(
            "logins by password are turned off: log in at the identity provider",
        ));
    }
    check_encryption(&state, listener, peer, &headers)?;
    let verified = state.authenticator.verify_own_password(&login, &Secret::new(password), peer).await;
    metrics::login_ended(
        "http",
        &verified.clone().map(|(account, credential)| Accepted::Account(account, credential)),
    );
    let (account, credential) = verified.map_err(|error| {
        // Meaning: a login to the admin API or the console has failed. `login` is the name that was tried.
        tracing::info!(%peer, login = logged_login(&login), %error, "http login refused");
        refusal(error)
    })?;
    let has_code = state.directory.has_second_factor(&account).await?;
    if has_code {
        check_code(&state, &account, code).await.inspect_err(|_| {
            tracing::info!(%peer, account = %account.address, "http login refused, no valid code");
        })?;
    }
    let change = RecordedChange {
        action: "POST /session".into(),
        summary: "Logs in".into(),
        ..RecordedChange::default()
    };
    let browser = Browser { listener, peer, headers: &headers, is_mail_only: mail_only, stays: stay };
    open(&state, browser, account, Entry::Password { credential, has_code }, change).await
}

/// Checks the second factor, after the password.
async fn check_code(state: &ApiState, account: &Account, code: Option<String>) -> ApiResult<()> {
    let refused = |text: &str| ApiError::new(StatusCode::UNAUTHORIZED, "code_needed", text);
    let code = code.filter(|code| !code.trim().is_empty());
    let code = code.ok_or_else(|| refused("enter the code of your authenticator app"))?;
    match second_factor::check(state, account, &code).await? {
        CodeResult::Accepted => Ok(()),
        CodeResult::Wrong => Err(refused("the code is wrong, or was used before")),
        CodeResult::Locked => Err(ApiError::locked("too many wrong codes: try again in 15 minutes")),
    }
}

fn refusal(error: LoginError) -> ApiError {
    match error {
        LoginError::Invalid => ApiError::new(StatusCode::UNAUTHORIZED, "unauthorized", error.to_string()),
        LoginError::Disabled | LoginError::AppPasswordNeeded => ApiError::forbidden(error.to_string()),
        LoginError::Locked { retry_after } => {
            let text = format!("{error}: try again in {} seconds", retry_after.as_secs().max(1));
            ApiError::locked(text)
        }
        LoginError::Unavailable => ApiError::unavailable(error.to_string()),
    }
}

/// Fails unless the client may send a password on this connection.
pub(crate) fn check_encryption(
    state: &ApiState,
    listener: ListenerKind,
    peer: IpAddr,
    headers: &HeaderMap,
) -> ApiResult<()> {
    match is_secure(listener, headers) || may_log_in_without_tls(state, peer) {
        true => Ok(()),
        false => Err(ApiError::forbidden("the password would travel without encryption: use HTTPS")),
    }
}

/// Returns whether the client is on this machine or in a trusted network, so that it may send a password
/// without TLS.
fn may_log_in_without_tls(state: &ApiState, peer: IpAddr) -> bool {
    let config = state.config.current();
    let mut trusted = config.login.trusted_networks.iter();
    peer.to_canonical().is_loopback() || trusted.any(|network| network.contains(peer))
}

/// Returns the account that is logged in.
pub(crate) async fn show(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    headers: HeaderMap,
    caller: Caller,
) -> ApiResult<Json<SessionView>> {
    let signed_in = caller.signed_in().ok_or_else(|| ApiError::invalid("the admin token has no session"))?;
    let mail = session::mail_secret(&state, listener, &headers);
    Ok(Json(view(&state, listener, signed_in, mail).await?))
}

/// `mail` is the secret in the webmail's cookie.
async fn view(
    state: &ApiState,
    listener: ListenerKind,
    signed_in: &SignedIn,
    mail: Option<SessionSecret>,
) -> ApiResult<SessionView> {
    let mail_only = signed_in.proof.is_mail_session();
    let (expires, csrf_token) = match &signed_in.proof {
        Proof::Password { session, secret } if mail_only => (session.expires, secret.csrf_token()),
        Proof::Password { session, secret } => {
            (session.expires.min(session.created.plus(WEB_SESSION_LIFETIME)), secret.csrf_token())
        }
        Proof::Token { expires, .. } => (*expires, String::new()),
    };
    let may_administer = mail_only
        && state.has_roles(listener)
        && state.directory.admin_role_parts(signed_in.account.id).await?.is_any();
    let session = match &signed_in.proof {
        Proof::Password { session, .. } => Some(&**session),
        _ => None,
    };
    let single_sign_on = session.and_then(|session| session.single_sign_on.as_ref());
    Ok(SessionView {
        address: signed_in.account.address.clone(),
        name: signed_in.account.name.clone(),
        role: RoleView::with_limited(&state.directory, &signed_in.role, &signed_in.limited).await?,
        expires,
        csrf_token,
        second_factor_needed: signed_in.needs_second_factor,
        provider: single_sign_on.and_then(|login| login.provider.clone()),
        confirmed_until: session.and_then(confirmed_until),
        may_destroy_mail: signed_in.role.is_any() && signed_in.role.mail_access,
        groups_missing: single_sign_on.is_some_and(|login| login.lacks_groups),
        defaults: signed_in.role.is_any().then(|| server_defaults(state)),
        webmail: session::opens_mail(state, mail, signed_in.account.id).await?,
        mail_only,
        may_administer,
    })
}

fn server_defaults(state: &ApiState) -> ServerDefaultsView {
    let config = state.config.current();
    let policy = &config.policy;
    ServerDefaultsView {
        checks_mail: policy.enabled,
        junk_score: f64::from(policy.junk_score_tenths()) / 10.0,
        dmarc_fail: policy.dmarc_fail,
        own_domain_unauthenticated: policy.own_domain_unauthenticated,
        listed_clients: policy.listed_clients,
        has_block_lists: !policy.dnsbl.is_empty(),
        recipients_per_day: config.smtp.recipients_per_day,
    }
}

/// Checks the password and the code again, and notes that in the session.
pub(crate) async fn confirm(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    given: ApiJson<ConfirmationView>,
) -> ApiResult<Json<Empty>> {
    let (Some(signed_in), Some(session)) = (caller.signed_in(), caller.session()) else {
        return Err(ApiError::invalid("a token has no session to confirm"));
    };
    let ConfirmationView { password, code } = given.0;
    let confirmation =
        Confirmation { password: Some(password), code, source: client.peer.ip(), is_setup: false };
    confirmation.verify(&state, &caller, &signed_in.account).await?;
    session::confirm(&state, &signed_in.account, session).await?;
    Ok(Json(Empty {}))
}

/// Ends the sessions of the console and of the webmail in this browser.
pub(crate) async fn logout(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    headers: HeaderMap,
    caller: Caller,
) -> ApiResult<(HeaderMap, Json<Empty>)> {
    if caller.session().is_none() {
        return Err(ApiError::invalid(
            "a token has no session, and stays valid: DELETE /accounts/{address}/tokens/{id} revokes an account's token",
        ));
    }
    let cookies = state.browser_sessions().log_out(&headers, is_secure(listener, &headers)).await?;
    Ok((cookies, Json(Empty {})))
}
