//! Handlers for aliases, and for resolving an address.

use std::collections::BTreeSet;

use axum::Json;
use sterna_node_api::{
    AliasDetails, AliasQuery, AliasView, Empty, Page, PageQuery, ResolutionView, TypedAddress,
    WithPropagation, into_addresses,
};
use sterna_node_operations::forwardings;
use sterna_storage_directory as directory;
use sterna_storage_directory::{Alias, Resolution};
use sterna_storage_types::{Address, DomainId, DomainName};

use crate::http::api::account::{ADMIN_PAGE_ITEMS, load_or_404};
use crate::http::api::list_search::{SearchText, select};
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::{ApiState, Context};

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    query: ApiQuery<AliasQuery>,
) -> ApiResult<Json<Page<AliasDetails>>> {
    let AliasQuery { search, check, after, limit } = query.0;
    let search = SearchText::new(search.as_deref());
    let is_found =
        |alias: &Alias| search.is_in(&alias.address) || alias.targets.iter().any(|to| search.is_in(to));
    let page = selected(&state, &name, after, limit, is_found).await?;
    let domain = crate::http::api::domain::load_or_404(&state, &name).await?;
    let personal = state.directory.as_personal(domain.id, &page.items).await?;
    let mut items: Vec<AliasDetails> = page.items.into_iter().zip(personal).map(Into::into).collect();
    if check {
        for alias in &mut items {
            for target in into_addresses(alias.targets.clone()) {
                if Box::pin(is_unknown(&state, caller.domains(), &target)).await? {
                    alias.unknown_targets.push(target);
                }
            }
        }
    }
    Ok(Json(Page { items, next: page.next }))
}

/// Returns whether mail to an address would be refused as unknown. Is false outside `domains`, if these are given.
pub(super) async fn is_unknown(
    state: &ApiState,
    domains: Option<&BTreeSet<DomainId>>,
    address: &Address,
) -> ApiResult<bool> {
    // Most targets are assigned, and need no expansion. An expansion that exceeds its limits has found something.
    Ok(!state.directory.is_assigned(address).await?
        && matches!(resolve_within(state, domains, address).await, Ok((Resolution::Unknown, false))))
}

/// Resolves an address within `domains`, or else all. Also returns whether it leads to other local domains.
async fn resolve_within(
    state: &ApiState,
    domains: Option<&BTreeSet<DomainId>>,
    address: &Address,
) -> ApiResult<(Resolution, bool)> {
    Ok(match domains {
        Some(domains) => state.directory.resolve_within(address, domains).await?,
        None => (state.directory.resolve(address).await?, false),
    })
}

/// Returns a page of the domain's aliases that `is_selected` accepts.
async fn selected(
    state: &ApiState,
    domain: &DomainName,
    after: Option<String>,
    limit: Option<usize>,
    is_selected: impl Fn(&Alias) -> bool,
) -> ApiResult<directory::Page<Alias>> {
    let read = |after: Option<String>, limit| async move {
        state.directory.aliases(domain, after.as_deref(), limit).await
    };
    Ok(select(after, limit, read, |alias: &Alias| alias.address.local_part().to_lowercase(), is_selected)
        .await?)
}

pub(crate) async fn create(
    state: Context,
    caller: Caller,
    given: ApiJson<AliasView>,
) -> ApiResult<Naming<Created<WithPropagation<AliasView>>>> {
    let alias = Alias::from(given.0);
    state.administration.create_alias(caller.actor(), &alias).await?;
    Ok(Naming::one(&alias.address.clone(), Created(state.changed(AliasView::from(alias)).await)))
}

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Tagged<Json<AliasView>>> {
    let alias = state.directory.alias(&address.0).await?;
    let alias = alias.ok_or_else(|| ApiError::not_found(format!("alias {}", address.0)))?;
    Ok(Tagged::new(&alias, Json(alias.clone().into())))
}

pub(crate) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    targets: ApiJson<Vec<TypedAddress>>,
) -> ApiResult<Tagged<Json<WithPropagation<AliasView>>>> {
    let targets = into_addresses(targets.0);
    let alias = state.administration.change_alias(caller.actor(), &address, &targets, if_match.0).await?;
    Ok(Tagged::new(&alias, state.changed(AliasView::from(alias.clone())).await))
}

pub(crate) async fn set_senders(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    senders: ApiJson<Vec<TypedAddress>>,
) -> ApiResult<Tagged<Json<WithPropagation<AliasView>>>> {
    let senders = into_addresses(senders.0);
    let alias =
        state.administration.set_alias_senders(caller.actor(), &address, &senders, if_match.0).await?;
    Ok(Tagged::new(&alias, state.changed(AliasView::from(alias.clone())).await))
}

pub(crate) async fn delete(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    state.administration.delete_alias(caller.actor(), &address, if_match.0).await?;
    Ok(state.changed(Empty {}).await)
}

/// Lists the aliases of the account's domain that deliver to the account. Pages may be short or empty; the
/// last one has no `next`.
pub(crate) async fn of_account(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AliasView>>> {
    let account = load_or_404(&state, &address).await?;
    let leads_here = |alias: &Alias| alias.targets.contains(&account.address);
    let page = selected(&state, account.address.domain(), query.0.after, query.0.limit, leads_here).await?;
    Ok(Json(Page { items: page.items.into_iter().map(Into::into).collect(), next: page.next }))
}

/// Shows where mail goes. An administrator of domains does not see what other local domains do with it.
pub(crate) async fn resolve(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<ResolutionView>> {
    let (resolution, other_domains) = resolve_within(&state, caller.domains(), &address).await?;
    let catch_all = (other_domains || matches!(resolution, Resolution::Deliver { .. }))
        && !state.directory.is_assigned(&address).await?
        && !state.directory.is_implied(&address).await?;
    let (local, accounts, forwards) = match resolution {
        Resolution::NotLocal { .. } => (false, Vec::new(), Vec::new()),
        Resolution::Unknown => (true, Vec::new(), Vec::new()),
        Resolution::Deliver { accounts, forwards, .. } => (true, accounts, forwards),
    };
    let mut filter_forwards = Vec::new();
    if caller.has_mail_access() {
        for account in accounts.iter().take(ADMIN_PAGE_ITEMS) {
            let view = forwardings::of(&state.directory, account).await?;
            filter_forwards
                .extend(view.filter_forwards.into_iter().filter(|one| !view.stopped.contains(one)));
        }
    }
    let accounts = accounts.iter().map(|account| account.address.clone()).collect();
    let staying = state.directory.accounts_on_old_server(&forwards).await?;
    let on_old_server = staying.iter().map(|account| account.address.clone()).collect();
    Ok(Json(ResolutionView {
        local,
        accounts,
        forwards,
        other_domains,
        catch_all,
        filter_forwards,
        on_old_server,
    }))
}
