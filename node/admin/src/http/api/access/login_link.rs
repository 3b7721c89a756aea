//! Handlers for links that log an account in once, for example while the identity provider is down.

use std::time::Duration;

use axum::Json;
use axum::extract::Extension;
use axum::http::{HeaderMap, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_gateway_login::metrics;
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{LinkLogin, LoginLinkView};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_directory::SingleSignOn;
use sterna_storage_types::{Address, Error, Timestamp};

use super::browser::Browser;
use super::password_link;
use super::session::{Opened, check_encryption, open};
use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::Created;
use crate::http::session::{Entry, enabled_account};
use crate::http::state::{Context, ListenerKind};

/// How long a login link is valid.
///
/// Past the limit: the link is refused: `401`.
const LOGIN_LINK_LIFETIME: Duration = Duration::from_secs(10 * 60);

/// Creates a link. It needs neither a password nor a second factor, so only the admin token may create it.
pub(in crate::http) async fn create(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Created<LoginLinkView>> {
    if caller.signed_in().is_some() {
        return Err(ApiError::invalid("only the admin token creates login links: use the command line"));
    }
    let account = load_or_404(&state, &address.0).await?;
    let secret = state.directory.create_login_link(&account, LOGIN_LINK_LIFETIME).await?;
    tracing::info!(account = %account.address, "login link created");
    // Browsers do not send the fragment, so the secret reaches no log of a proxy.
    let fragment = format!("#/login/{}.{}", account.id.0, URL_SAFE_NO_PAD.encode(secret.expose()));
    let console = state.authenticator.console_providers().into_iter().next();
    let url = console.map(|provider| format!("{}{fragment}", provider.config().url));
    let expires = Timestamp::now().plus(LOGIN_LINK_LIFETIME);
    Ok(Created(Json(LoginLinkView { url, path: format!("/{fragment}"), expires })))
}

pub(in crate::http) async fn log_in(
    state: Context,
    Extension(listener): Extension<ListenerKind>,
    Extension(client): Extension<Client>,
    headers: HeaderMap,
    given: ApiJson<LinkLogin>,
) -> ApiResult<Opened> {
    let peer = client.peer.ip();
    check_encryption(&state, listener, peer, &headers)?;
    if !state.has_roles(listener) {
        return Err(ApiError::forbidden("this port does not serve administrators"));
    }
    let refused = || {
        // Meaning: a login to the [console without a
        // password](docs/admin/single-sign-on.md#single-sign-on-for-the-console).
        tracing::info!(%peer, "login link refused");
        metrics::count_login("http", "refused");
        let text = "the link has expired, was used before, or does not work from this network";
        ApiError::new(StatusCode::UNAUTHORIZED, "unauthorized", text)
    };
    let (id, secret) = password_link::parse(&given.0.token).ok_or_else(refused)?;
    let account = enabled_account(&state, id).await?.ok_or_else(refused)?;
    let is_allowed = state.authenticator.allows_source(&account, peer).await;
    if !is_allowed.map_err(|error| ApiError::unavailable(error.to_string()))? {
        return Err(refused());
    }
    match state.directory.use_login_link(id, &secret).await {
        Err(Error::NotFound(_)) => return Err(refused()),
        used => used?,
    }
    metrics::count_login("http", "ok");
    let change = RecordedChange {
        action: "POST /login/link".into(),
        summary: "Logs in with a login link".into(),
        ..RecordedChange::default()
    };
    let login = SingleSignOn { provider: None, authenticated: Some(Timestamp::now()), lacks_groups: false };
    let browser = Browser { listener, peer, headers: &headers, is_mail_only: false, stays: false };
    open(&state, browser, account, Entry::SingleSignOn(login), change).await
}
