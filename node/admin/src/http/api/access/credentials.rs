//! Handlers that revoke the credentials of an account, and its binding to a user of an identity provider.

use axum::Json;
use sterna_node_api::{
    AccountChange, Empty, IdentityView, RoleView, SecureRequest, SecuredView, WithPropagation,
};
use sterna_storage_directory::{Account, PauseScope, Precondition, Tenure};
use sterna_storage_types::{Address, Error};

use super::paused;
use crate::http::api::account::load_or_404;
use crate::http::api::flow::queue_of_account;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;

pub(crate) async fn revoke_all(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<WithPropagation<SecuredView>>> {
    let account = load_or_404(&state, &address).await?;
    Box::pin(reset(&state, &caller, &account, None)).await
}

pub(crate) async fn secure(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    given: ApiJson<SecureRequest>,
) -> ApiResult<Json<WithPropagation<SecuredView>>> {
    let account = load_or_404(&state, &address).await?;
    Box::pin(reset(&state, &caller, &account, Some(given.0.password))).await
}

/// Revokes all credentials, ends all sessions except the caller's, and pauses. Can be repeated after an error.
async fn reset(
    state: &Context,
    caller: &Caller,
    account: &Account,
    password: Option<String>,
) -> ApiResult<Json<WithPropagation<SecuredView>>> {
    let directory = &state.directory;
    let id = account.id;
    let mut found = SecuredView {
        app_passwords: directory.app_passwords(id).await?.into_iter().map(|one| one.name).collect(),
        tokens: directory.api_tokens(id).await?.into_iter().map(|one| one.name).collect(),
        recovery_address: directory.recovery_address(id).await?.map(|one| one.address.to_string()),
        ..SecuredView::default()
    };
    let has_password = password.is_some();
    // The password changes first, so that the old one cannot create new credentials.
    if has_password {
        let change = AccountChange { password: Some(password), ..AccountChange::default() };
        state
            .administration
            .change_account(caller.actor(), &account.address, change, Precondition::default())
            .await?;
    }
    // A user must not stop what an administrator has set, and could not release its mail.
    let is_own = caller.actor().is_account(account);
    let scope = if is_own { PauseScope::Unapproved } else { PauseScope::All };
    directory.secure_account(id, caller.session().map(|session| session.id), scope).await?;
    // Without a new password, the second factor may be all that keeps the intruder out.
    if has_password {
        found.second_factor = match directory.remove_second_factor(id, None).await {
            Err(Error::NotFound(_)) => false,
            removed => removed.map(|()| true)?,
        };
    }
    tracing::info!(account = %account.address, "all credentials revoked");
    // From here on, no node accepts mail from the account's sessions.
    let in_force = state.changed(Empty {}).await.0.in_force;
    let secured = load_or_404(state, &account.address).await?;
    if !is_own {
        let renewed = has_password.then(|| Tenure::of(&secured));
        found.held_messages = queue_of_account::hold(state, account, renewed).await?;
        state.queue.resume_scripts(id).await?;
    }
    state.mail.settle_account(directory, id).await?;
    found.paused = paused::views(state, &secured).await?;
    Ok(Json(WithPropagation { what: found, in_force }))
}

pub(crate) async fn show_identity(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Json<IdentityView>> {
    let account = load_or_404(&state, &address).await?;
    let role = state.directory.admin_role_parts(account.id).await?.of_providers();
    let role = RoleView::unless_empty(&state.directory, &role).await?;
    let (issuer, subject) =
        account.identity.clone().map(|identity| (identity.issuer, identity.subject)).unzip();
    Ok(Json(IdentityView { issuer, subject, role }))
}

pub(crate) async fn reset_identity(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    state.administration.reset_identity(caller.actor(), &address).await?;
    Ok(state.changed(Empty {}).await)
}
