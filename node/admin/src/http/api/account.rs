//! Handlers for accounts.

use std::sync::Arc;

use axum::Json;
use futures::{StreamExt, TryStreamExt, stream};
use sterna_gateway_delivery::scripts::filter_targets;
use sterna_node_api::{
    AccountChange, AccountDetails, AccountRename, AccountView, Empty, NewAccountView, Page, PageQuery,
    WithPropagation, WithReferences,
};
use sterna_node_provision::administration::ReferencedAccount;
use sterna_storage_directory::{Account, Linked};
use sterna_storage_mail::mailstore::Usage;
use sterna_storage_types::{Address, DomainName};

use super::references;
use crate::http::admission::admit_new;
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::{ApiState, Context};

/// Default page size of listings.
///
/// Past the limit: the page ends, unless `limit` asks for more.
pub(super) const ADMIN_PAGE_ITEMS: usize = 100;
/// Number of accounts whose storage usage and second factor are read concurrently.
pub(super) const ADMIN_USAGE_PARALLEL: usize = 32;

pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AccountView>>> {
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.accounts(&name, query.after.as_deref(), limit).await?;
    Ok(Json(Page { items: views(&state, page.items).await?, next: page.next }))
}

async fn views(
    state: &ApiState,
    accounts: Vec<Arc<Account>>,
) -> sterna_storage_types::Result<Vec<AccountView>> {
    let read = |account: Arc<Account>| async move { view(state, &account).await };
    stream::iter(accounts).map(read).buffered(ADMIN_USAGE_PARALLEL).try_collect().await
}

pub(crate) async fn create(
    state: Context,
    author: Author,
    given: ApiJson<NewAccountView>,
) -> ApiResult<Naming<Created<WithPropagation<WithReferences<AccountView>>>>> {
    let ReferencedAccount { account, references: found } =
        state.administration.create_account(author.caller.actor(), given.0).await?;
    admit_new(&state, &author, &[account.id]).await;
    let created = references::with(AccountView::from(&account), &author.caller, found);
    Ok(Naming::one(&account.address, Created(state.changed(created).await)))
}

pub(crate) async fn show(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Tagged<Json<AccountDetails>>> {
    let account = load_or_404(&state, &address).await?;
    let mut details = details(&state, &account).await?;
    if caller.has_mail_access() {
        details.filter_forwards = filter_targets(&state.directory, &account).await?;
    }
    Ok(Tagged::new(&*account, Json(details)))
}

/// Returns the view of an account, whose record does not show a second factor that is only for a role.
pub(super) async fn view(
    state: &ApiState,
    account: &Arc<Account>,
) -> sterna_storage_types::Result<AccountView> {
    let has_factor = state.directory.has_second_factor(account).await?;
    Ok(AccountView {
        has_second_factor: Some(has_factor),
        factor_only_for_role: has_factor && !account.second_factor,
        ..AccountView::from(account)
    })
}

/// Returns an account with its storage use and its source.
pub(super) async fn details(state: &ApiState, account: &Arc<Account>) -> ApiResult<AccountDetails> {
    let Usage { octets: used_octets, messages } = state.mail.usage(account.id).await?;
    let source = state.directory.link_of(Linked::Account(account.id)).await?.map(|link| link.source);
    Ok(AccountDetails {
        account: view(state, account).await?,
        used_octets,
        messages,
        source,
        filter_forwards: Vec::new(),
        sending_held: state.queue.is_over_limit(account.id).await?,
    })
}

pub(crate) async fn load_or_404(state: &ApiState, address: &Address) -> ApiResult<Arc<Account>> {
    Ok(state.administration.account(address).await?)
}

pub(crate) async fn update(
    state: Context,
    author: Author,
    address: ApiPath<Address>,
    if_match: IfMatch,
    change: ApiJson<AccountChange>,
) -> ApiResult<Tagged<Json<WithPropagation<AccountView>>>> {
    let was_here = state.directory.account_by_address(&address).await?.is_some_and(|one| !one.on_old_server);
    let is_stored = change.0.dry_run != Some(true);
    let account =
        state.administration.change_account(author.caller.actor(), &address, change.0, if_match.0).await?;
    if was_here && is_stored {
        admit_new(&state, &author, &[account.id]).await;
    }
    Ok(Tagged::new(&*account, state.changed(view(&state, &account).await?).await))
}

pub(crate) async fn rename(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    given: ApiJson<AccountRename>,
) -> ApiResult<Naming<Tagged<Json<WithPropagation<WithReferences<AccountView>>>>>> {
    let ReferencedAccount { account, references: found } =
        state.administration.rename_account(caller.actor(), &address, &given.0.address, if_match.0).await?;
    let renamed = references::with(view(&state, &account).await?, &caller, found);
    Ok(Naming::one(&account.address, Tagged::new(&*account, state.changed(renamed).await)))
}

pub(crate) async fn delete(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<WithReferences<Empty>>>> {
    let deleted = state.administration.delete_account(caller.actor(), &address, if_match.0).await?;
    Ok(state.changed(references::with(Empty {}, &caller, deleted.references)).await)
}
