//! Handlers for deleted accounts that can still be restored.

use axum::Json;
use sterna_node_api::{
    AccountRestoreQuery, AccountView, DeletedAccountQuery, DeletedAccountView, Empty, Page, PageQuery,
    WithPropagation,
};
use sterna_storage_directory::Account;
use sterna_storage_types::{AccountId, Address, DomainName, Timestamp};

use super::share;
use crate::http::api::account::{self, ADMIN_PAGE_ITEMS};
use crate::http::caller::Caller;
use crate::http::error::{ApiResult, InField as _};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::Context;

pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DeletedAccountView>>> {
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.restorable_accounts(&name, query.after.as_deref(), limit).await?;
    Ok(Json(Page { items: page.items.into_iter().map(Into::into).collect(), next: page.next }))
}

pub(crate) async fn restore(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<AccountRestoreQuery>,
) -> ApiResult<Json<WithPropagation<AccountView>>> {
    let id = query.id.map(AccountId);
    if let Some(colleague) = &query.colleague {
        let closed = state.directory.restorable_account(&address, id).await?;
        let owner = Account::new(closed.id, closed.domain, closed.address, Timestamp::from_secs(0));
        share::check_grantee(&state, &owner, colleague).await.in_field("colleague")?;
    }
    let account = state.administration.restore_account(caller.actor(), &address, id, query.suspended).await?;
    Ok(state.changed(account::view(&state, &account).await?).await)
}

pub(crate) async fn purge(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<DeletedAccountQuery>,
) -> ApiResult<Json<Empty>> {
    state.administration.purge_account(caller.actor(), &address, query.id.map(AccountId)).await?;
    Ok(Json(Empty {}))
}
