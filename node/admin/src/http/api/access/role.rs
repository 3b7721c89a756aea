//! Handlers for the roles of accounts.

use axum::Json;
use sterna_gateway_login::LoginError;
use sterna_node_api::{AdministratorView, Page, PageQuery, RoleView};
use sterna_storage_directory::{AdminRole, DIRECTORY_PAGE_ITEMS};
use sterna_storage_types::{AccountId, Address};

use crate::http::api::account::{ADMIN_PAGE_ITEMS, load_or_404};
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Lists all accounts with a role.
pub(in crate::http) async fn list(
    state: Context,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AdministratorView>>> {
    let after = query.0.after.as_deref().map(str::parse).transpose();
    let after = after.map_err(|_| ApiError::invalid("after: not a number").in_field("after"))?.map(AccountId);
    let limit = query.0.limit.unwrap_or(ADMIN_PAGE_ITEMS).clamp(1, DIRECTORY_PAGE_ITEMS);
    let roles = state.directory.admin_roles(after, limit).await?;
    let next = roles.last().filter(|_| roles.len() == limit).map(|(account, _)| account.0.to_string());
    let mut items = Vec::with_capacity(roles.len());
    for (account, _) in roles {
        let parts = state.directory.admin_role_parts(account).await?;
        let role = RoleView::new(&state.directory, &parts.manual).await?;
        let provider_role = RoleView::unless_empty(&state.directory, &parts.of_providers()).await?;
        if (role.server || !role.domains.is_empty() || provider_role.is_some())
            && let Some(account) = state.directory.account(account).await?
        {
            items.push(AdministratorView { address: account.address.clone(), role, provider_role });
        }
    }
    Ok(Json(Page { items, next }))
}

pub(in crate::http) async fn show(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Tagged<Json<RoleView>>> {
    let account = load_or_404(&state, &address.0).await?;
    let role = state.directory.admin_role_parts(account.id).await?.manual;
    Ok(Tagged::new(&role, Json(RoleView::new(&state.directory, &role).await?)))
}

/// Replaces the role of an account. Callers cannot grant more rights than they have themselves. A token can
/// only keep or reduce a role, because a role outlasts the token.
pub(in crate::http) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    given: ApiJson<RoleView>,
) -> ApiResult<Tagged<Json<RoleView>>> {
    let account = load_or_404(&state, &address.0).await?;
    let before = state.directory.admin_role_parts(account.id).await?.manual;
    let usual = if before.is_any() { before.mail_access } else { caller.has_mail_access() };
    let mail_access = given.0.mail_access.unwrap_or(usual);
    let mut role = AdminRole { server: given.0.server, mail_access, ..AdminRole::default() };
    for name in &given.0.domains {
        caller.check_domain(&state, name).await.in_field("domains")?;
        role.domains
            .insert(crate::http::api::domain::load_or_404(&state, name).await.in_field("domains")?.id);
    }
    if !caller.covers(&role) {
        return Err(ApiError::forbidden("you cannot grant more rights than you have"));
    }
    if !before.covers(&role) {
        // The account would keep the role of its groups after it has left them.
        if caller.signed_in().is_some_and(|own| own.account.id == account.id) {
            return Err(ApiError::forbidden("you cannot grant a role to your own account"));
        }
        check_may_grant(&state, &caller).await?;
    }
    state.directory.only_if(if_match.0).set_admin_role(account.id, &role).await?;
    let view = RoleView::new(&state.directory, &role).await?;
    tracing::info!(account = %account.address, server = role.server, domains = ?view.domains, mail_access, "role changed");
    Ok(Tagged::new(&role, Json(view)))
}

/// Fails if the caller's own access is about to end: it uses a token or a session that is not confirmed, or its user is
/// gone from LDAP or SQL.
async fn check_may_grant(state: &ApiState, caller: &Caller) -> ApiResult<()> {
    let Some(signed_in) = caller.signed_in() else { return Ok(()) };
    if caller.is_api_token() {
        return Err(ApiError::forbidden("a token cannot grant a role: log in, or use the command line"));
    }
    state.authenticator.check_external_user(&signed_in.account).await.map_err(|error| match error {
        LoginError::Unavailable => ApiError::unavailable(error.to_string()),
        _ => ApiError::forbidden(error.to_string()),
    })?;
    caller.check_confirmed(state)
}
