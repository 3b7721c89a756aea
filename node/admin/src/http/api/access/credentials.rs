//! Handlers that revoke the credentials of an account, and its binding to a user of an identity provider.

use axum::Json;
use sterna_node_api::{Empty, IdentityView, RoleView, WithPropagation};
use sterna_storage_types::Address;

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::ApiPath;
use crate::http::state::Context;

/// Deletes the app passwords, API tokens and temporary password. Ends the webhooks, the scheduled messages, and all
/// sessions except the caller's.
pub(crate) async fn revoke_all(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let account = load_or_404(&state, &address).await?;
    state.directory.revoke_credentials(account.id, caller.session().map(|session| session.id)).await?;
    tracing::info!(account = %account.address, "all credentials revoked");
    Ok(state.changed(Empty {}).await)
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
