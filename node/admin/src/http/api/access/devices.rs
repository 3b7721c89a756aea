//! Handlers that show where an account is logged in, end its sessions, and unlock it.

use std::time::Duration;

use axum::Json;
use sterna_node_api::{
    BrowserSessionView, CredentialView, Empty, Page, RecentLoginView, WithPropagation, shown_id,
};
use sterna_node_driver::browser::is_valid;
use sterna_storage_directory::WebSession;
use sterna_storage_mail::mailstore::RecentLogin;
use sterna_storage_types::{Address, Credential};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiPath;
use crate::http::state::Context;

/// Time after an unlock of an account in which a caller without `mail_access` cannot unlock it again. Each unlock allows
/// further guesses of the password.
///
/// Past the limit: an earlier unlock gets `400`.
const UNLOCK_PAUSE: Duration = Duration::from_secs(60 * 60);

/// Lists the valid browser sessions, newest first.
pub(crate) async fn sessions(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<BrowserSessionView>>> {
    let account = load_or_404(&state, &address).await?;
    let own = caller.session().map(|session| session.id);
    let view = |WebSession { id, created, expires, source, client, login, .. }| BrowserSessionView {
        id: shown_id::format(id),
        created,
        expires,
        source: source.map(|source| source.to_string()),
        client,
        current: own == Some(id),
        credential: match login.map(|login| login.credential) {
            Some(Credential::Token) => CredentialView::Token,
            Some(Credential::TemporaryPassword) => CredentialView::TemporaryPassword,
            _ => CredentialView::Password,
        },
    };
    let sessions = state.directory.web_sessions(account.id).await?;
    let domain = state.directory.domain_by_id(account.domain).await?;
    let is_open =
        |session: &WebSession| domain.as_ref().is_some_and(|domain| is_valid(session, &account, domain));
    let items = sessions.into_iter().filter(is_open).map(view).collect();
    Ok(Json(Page { items, next: None }))
}

/// Ends one browser session.
pub(crate) async fn end_one(state: Context, path: ApiPath<(Address, String)>) -> ApiResult<Json<Empty>> {
    let (address, id) = path.0;
    let account = load_or_404(&state, &address).await?;
    let missing = || ApiError::not_found("this session");
    let id = shown_id::parse(&id).ok_or_else(missing)?;
    state.directory.web_session(account.id, id).await?.ok_or_else(missing)?;
    state.directory.delete_web_session(account.id, id).await?;
    tracing::info!(account = %account.address, "browser session ended");
    Ok(Json(Empty {}))
}

/// Ends all browser sessions except the caller's, and disconnects all mail programs.
pub(crate) async fn end_all(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let account = load_or_404(&state, &address).await?;
    state.directory.end_sessions(account.id, caller.session().map(|session| session.id)).await?;
    tracing::info!(account = %account.address, "all sessions ended");
    Ok(state.changed(Empty {}).await)
}

/// Ends the account's locks after wrong passwords, on every node.
pub(crate) async fn unlock(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let account = load_or_404(&state, &address).await?;
    let pause = if caller.has_mail_access() { Duration::ZERO } else { UNLOCK_PAUSE };
    state.directory.unlock_account(account.id, pause).await?;
    tracing::info!(account = %account.address, "account unlocked");
    Ok(state.changed(Empty {}).await)
}

/// Lists the recent logins of mail programs, newest first.
pub(crate) async fn logins(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<RecentLoginView>>> {
    let account = load_or_404(&state, &address).await?;
    let passwords = state.directory.app_passwords(account.id).await?;
    let view = |RecentLogin { protocol, source, credential, at }| {
        let (credential, id) = match credential {
            Credential::Password => (CredentialView::Password, None),
            Credential::TemporaryPassword => (CredentialView::TemporaryPassword, None),
            Credential::AppPassword(id) => (CredentialView::AppPassword, Some(id)),
            Credential::Token => (CredentialView::Token, None),
        };
        let password = passwords.iter().find(|password| Some(password.id) == id);
        RecentLoginView {
            protocol,
            source: source.to_string(),
            at,
            credential,
            app_password_id: id.map(shown_id::format),
            app_password_name: password.map(|password| password.name.clone()),
        }
    };
    let logins = state.authenticator.recent_logins().list(&state.mail, account.id).await?;
    Ok(Json(Page { items: logins.into_iter().map(view).collect(), next: None }))
}
