//! Handlers for legal holds.

use axum::Json;
use sterna_node_api::{AccountHoldView, HoldQuery, HoldView, HoldsQuery, NewHoldView, Page};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::LegalHolds;
use sterna_storage_types::{AccountId, Address, Result};

use crate::http::api::account::load_or_404;
use crate::http::api::mail_search::results::invalid_cursor;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Accounts that one page of the list of holds reads.
const PAGE_ACCOUNTS: usize = 500;

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<HoldsQuery>,
) -> ApiResult<Json<Page<AccountHoldView>>> {
    let after = query.after.as_deref().map(str::parse).transpose();
    let after = after.map_err(|_| invalid_cursor())?.map(AccountId);
    let limit = query.limit.unwrap_or(PAGE_ACCOUNTS).clamp(1, PAGE_ACCOUNTS);
    let ids: Vec<AccountId> = match caller.domains() {
        Some(domains) => {
            let domains = Vec::from_iter(domains.iter().copied());
            state.directory.account_ids_of(&domains, after, limit).await?
        }
        None => state.directory.accounts_by_id(after, limit).await?.iter().map(|one| one.id).collect(),
    };
    let mut page = Page { items: Vec::new(), next: None };
    for (at, (id, mut holds)) in ids.iter().zip(state.mail.holds_of(&ids).await?).enumerate() {
        holds.list.retain(|hold| {
            (query.released || hold.release.is_none())
                && query.name.as_ref().is_none_or(|name| *name == hold.name)
        });
        if !holds.list.is_empty()
            && let Some(account) = state.directory.account(*id).await?
        {
            let view = |hold| AccountHoldView { address: account.address.clone(), hold };
            page.items.extend(holds.list.into_iter().map(Into::into).map(view));
        }
        if page.items.len() >= limit || at + 1 == limit {
            page.next = Some(id.0.to_string());
            break;
        }
    }
    Ok(Json(page))
}

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Json<HoldView>> {
    let account = load_or_404(&state, &address).await?;
    Ok(Json(state.mail.holds(account.id).await?.into()))
}

pub(crate) async fn begin(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    given: ApiJson<NewHoldView>,
) -> ApiResult<Json<HoldView>> {
    let account = load_or_404(&state, &address).await?;
    Ok(Json(put_on_hold(&state, &caller.name(), &account, &given.0.reason).await?.into()))
}

/// Puts an account under the hold `name`, unless it is already. The route checks the rights of `actor`, and writes
/// the audit entry.
pub(in crate::http) async fn put_on_hold(
    state: &ApiState,
    actor: &str,
    account: &Account,
    name: &str,
) -> Result<LegalHolds> {
    let holds = match state.queue.runs_earlier_release().await? {
        true => state.mail.begin_only_hold(account.id, name, actor).await?,
        false => state.mail.begin_hold(account.id, name, actor).await?,
    };
    state.mail.update_hold_mark(&state.directory, account.id).await?;
    tracing::info!(account = %account.address, "legal hold set");
    Ok(holds)
}

pub(crate) async fn end(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<HoldQuery>,
) -> ApiResult<Json<HoldView>> {
    let account = load_or_404(&state, &address).await?;
    if caller.actor().is_account(&account) {
        return Err(ApiError::forbidden("you cannot release the hold on your own account"));
    }
    let holds = state.mail.release_hold(account.id, query.name.as_deref(), &caller.name()).await?;
    state.mail.update_hold_mark(&state.directory, account.id).await?;
    tracing::info!(account = %account.address, "legal hold released");
    Ok(Json(holds.into()))
}
