//! Handlers for deleted accounts that can still be restored.

use axum::Json;
use sterna_node_api::{
    AccountRestoreQuery, AccountView, DeletedAccountQuery, DeletedAccountView, Empty, Page, PageQuery,
    WithPropagation,
};
use sterna_storage_mail::mailstore::AccountAfterLoss;
use sterna_storage_types::{AccountId, Address, DomainName};

use crate::http::api::account::{ADMIN_PAGE_ITEMS, check_domain_quota, settle};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::Context;

pub(in crate::http) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DeletedAccountView>>> {
    let limit = query.0.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.restorable_accounts(&name.0, query.0.after.as_deref(), limit).await?;
    Ok(Json(Page { items: page.items.into_iter().map(Into::into).collect(), next: page.next }))
}

pub(in crate::http) async fn restore(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<AccountRestoreQuery>,
) -> ApiResult<Json<WithPropagation<AccountView>>> {
    let closed = state.directory.restorable_account(&address.0, query.0.id.map(AccountId)).await?;
    if !matches!(state.mail.remains_of(closed.id).await?, AccountAfterLoss::Intact) {
        return Err(ApiError::invalid("the account's mail is gone: restore the account from a backup"));
    }
    check_domain_quota(&state, closed.id, closed.address.domain()).await?;
    // Its shares must have ended first, also if the deletion was interrupted or made by an earlier release.
    Box::pin(state.mail.settle_account(&state.directory, closed.id)).await?;
    let account = match query.0.suspended {
        true => state.directory.reopen_suspended(&closed).await?,
        false => state.directory.reopen_account(&closed).await?,
    };
    tracing::info!(account = %account.address, "deleted account restored");
    settle(&state, &account).await;
    Box::pin(state.mail.account_index().add_now(account.id)).await;
    if !query.0.suspended
        && let Err(error) = Box::pin(state.directory.restore_places(&account, caller.domains())).await
    {
        tracing::warn!(account = %account.address, %error, "cannot restore the account's groups and aliases");
    }
    Ok(state.changed(AccountView::from(&account)).await)
}

pub(in crate::http) async fn purge(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<DeletedAccountQuery>,
) -> ApiResult<Json<Empty>> {
    let closed = state.directory.restorable_account(&address.0, query.0.id.map(AccountId)).await?;
    state.directory.purge_account(&closed).await?;
    tracing::info!(account = %closed.address, "deleted account purged");
    Ok(Json(Empty {}))
}
