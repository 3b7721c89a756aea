//! Handlers for logins at an identity provider. The provider sends the browser back to the console, which
//! passes the response on. So the server never redirects, and all cookies stay `SameSite=Strict`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use axum::Json;
use axum::extract::Extension;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use sterna_gateway_login::metrics;
use sterna_gateway_login::single_sign_on::{AuthorizationResponse, SignOnError, SignOnFlow, SignedOn};
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{
    LoginOptionsView, LoginProviderView, RoleView, SignOnResponse, SignOnStart, SignOnStarted,
};
use sterna_node_driver::browser::{cookie, read_cookie};
use sterna_node_driver::http_login::requested_host;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_directory::{Account, AdminRole, SingleSignOn};

use super::browser::{Browser, has_webmail, is_secure};
use super::password_reset;
use super::session::{Opened, check_encryption, open};
use crate::http::api::domains::brand::logo_url;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiJson;
use crate::http::session::Entry;
use crate::http::state::{ApiState, Context, ListenerKind};

/// How long a user may take at the provider, in seconds.
const SIGN_ON_SECONDS: u64 = 15 * 60;

/// Returns the name of the cookie with a login in progress. The prefix keeps other hosts of the same domain
/// from setting it, and needs HTTPS.
fn cookie_name(is_secure: bool) -> &'static str {
    if is_secure { "__Host-sterna_login" } else { "sterna_login" }
}

pub(crate) async fn options(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    headers: HeaderMap,
) -> ApiResult<Json<LoginOptionsView>> {
    let password_reset = password_reset::is_offered(&state).await;
    let providers = state.authenticator.console_providers().into_iter().map(|provider| LoginProviderView {
        id: provider.id().to_owned(),
        name: provider.config().name.clone(),
        console_url: provider.config().url.clone(),
    });
    let providers: Vec<LoginProviderView> = providers.collect();
    // The login must also work while the name and the logo cannot be read.
    let host = requested_host(listener == ListenerKind::Public, &headers).unwrap_or_default();
    let domain = state.directory.domain_shown_at(host).await.ok().flatten();
    let logo = match &domain {
        Some(domain) => logo_url(&state, domain).await.ok().flatten(),
        None => None,
    };
    let webmail = has_webmail(&state, listener, &headers);
    let likely = state.directory.domain_of_host(host).await.ok().flatten();
    let is_external = likely.is_some_and(|domain| state.authenticator.has_external_passwords(&domain.name));
    Ok(Json(LoginOptionsView {
        passwords: state.config.current().login.console_passwords,
        providers,
        password_reset,
        webmail,
        stay: webmail && !is_external,
        name: domain.and_then(|domain| domain.display_name.clone()).filter(|name| !name.trim().is_empty()),
        logo,
    }))
}

pub(crate) async fn start(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    Extension(client): Extension<Client>,
    headers: HeaderMap,
    given: ApiJson<SignOnStart>,
) -> ApiResult<([(HeaderName, HeaderValue); 1], Json<SignOnStarted>)> {
    let peer = client.peer.ip();
    check_encryption(&state, listener, peer, &headers)?;
    let provider = state.authenticator.console_provider(&given.0.provider);
    let provider = provider.ok_or_else(|| ApiError::not_found("identity provider").in_field("provider"))?;
    let (flow, url) = provider.begin(given.0.again).await.map_err(|error| refusal(peer, &error))?;
    let is_secure = is_secure(listener, &headers);
    let cookie = cookie(cookie_name(is_secure), &flow.to_text(), SIGN_ON_SECONDS, is_secure);
    Ok(([(header::SET_COOKIE, cookie)], Json(SignOnStarted { url })))
}

pub(crate) async fn finish(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    Extension(client): Extension<Client>,
    headers: HeaderMap,
    given: ApiJson<SignOnResponse>,
) -> ApiResult<Opened> {
    let peer = client.peer.ip();
    check_encryption(&state, listener, peer, &headers)?;
    let flow =
        read_cookie(&headers, cookie_name(is_secure(listener, &headers))).and_then(SignOnFlow::from_text);
    let flow = flow.ok_or_else(|| {
        let text = "this browser has not begun the login, or the login took too long: log in again";
        refusal(peer, &SignOnError::Refused(text.into()))
    })?;
    let SignOnResponse { state: echoed, code, iss, error, mail_only } = given.0;
    let response = AuthorizationResponse { state: echoed, code, iss, error };
    let signed_on = Box::pin(state.authenticator.finish_sign_on(&flow, &response, peer)).await;
    let SignedOn { account, role, authenticated } = signed_on.map_err(|error| refusal(peer, &error))?;
    metrics::count_login("http", "ok");
    let mut change = RecordedChange {
        action: "POST /login/finish".into(),
        summary: "Logs in at an identity provider".into(),
        ..RecordedChange::default()
    };
    let stored = Box::pin(stored_role(&state, &account, flow.provider())).await?;
    let lacks_groups = role.is_err() && stored.is_any();
    match role {
        Ok(role) if role == stored => {
            // Tokens and webhooks have the role only for a while after the provider has last named it.
            if role.is_any() {
                Box::pin(state.directory.set_provider_role(account.id, flow.provider(), &role)).await?;
            }
        }
        Ok(role) => {
            change.values = Box::pin(change_role(&state, &account, flow.provider(), &stored, &role)).await?
        }
        Err(reason) => {
            // Meaning: the provider has sent no claim with groups (see `reason`).
            // Remedy: [add the claim](docs/admin/single-sign-on.md#roles-from-groups), or set
            // `groups_claim_optional`.
            tracing::warn!(account = %account.address, reason, "groups unknown, session has no role from them");
            change.values.insert("groups".into(), (None, Some(reason)));
        }
    }
    let login = SingleSignOn { provider: Some(flow.provider().to_owned()), authenticated, lacks_groups };
    let browser = Browser { listener, peer, headers: &headers, is_mail_only: mail_only, stays: false };
    open(&state, browser, account, Entry::SingleSignOn(login), change).await
}

/// Returns the account's role from `provider`. Removes its roles from providers that are no longer configured,
/// because no login would ever reduce them.
async fn stored_role(state: &ApiState, account: &Account, provider: &str) -> ApiResult<AdminRole> {
    let mut stored = AdminRole::default();
    for (id, role) in state.directory.admin_role_parts(account.id).await?.providers {
        if id == provider {
            stored = role;
        } else if state.authenticator.console_provider(&id).is_none() {
            change_role(state, account, &id, &role, &AdminRole::default()).await?;
        }
    }
    Ok(stored)
}

/// Stores the role of the account's groups at `provider`, and returns the values for the audit log.
async fn change_role(
    state: &ApiState,
    account: &Account,
    provider: &str,
    old: &AdminRole,
    new: &AdminRole,
) -> ApiResult<BTreeMap<String, (Option<String>, Option<String>)>> {
    state.directory.set_provider_role(account.id, provider, new).await?;
    let text = |view: Option<RoleView>| view.map(|view| serde_json::json!(view).to_string());
    let old = text(RoleView::unless_empty(&state.directory, old).await?);
    let new = text(RoleView::unless_empty(&state.directory, new).await?);
    tracing::info!(account = %account.address, old, new, "role from groups changed");
    Ok(BTreeMap::from([("provider_role".to_owned(), (old, new))]))
}

fn refusal(peer: IpAddr, error: &SignOnError) -> ApiError {
    let reason = error.to_string();
    // Meaning: a login to the [console without a
    // password](docs/admin/single-sign-on.md#single-sign-on-for-the-console).
    tracing::info!(%peer, reason, "single sign-on refused");
    match error {
        SignOnError::Refused(_) => {
            metrics::count_login("http", "refused");
            ApiError::new(StatusCode::UNAUTHORIZED, "unauthorized", reason)
        }
        SignOnError::Locked => {
            metrics::count_login("http", "locked");
            ApiError::locked(reason)
        }
        SignOnError::Unavailable(_) => {
            metrics::count_login("http", "unavailable");
            ApiError::unavailable(reason)
        }
    }
}
