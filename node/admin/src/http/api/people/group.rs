//! Handlers for groups and mailing lists.

use std::collections::BTreeSet;

use axum::Json;
use sterna_gateway_delivery::deliver::added_members::AddedMembers;
use sterna_node_api::{
    AddressGroupView, Empty, GroupChange, GroupMemberView, MemberQuery, MembersChange, MembersChanged,
    NewGroupView, Page, PageQuery, SearchQuery, WithPropagation, into_addresses,
};
use sterna_storage_directory::{AddressGroup, DIRECTORY_PAGE_ITEMS};
use sterna_storage_types::{Address, DomainName};

use super::alias::is_unknown;
use crate::http::api::account::{ADMIN_PAGE_ITEMS, load_or_404};
use crate::http::api::list_search::{SearchText, select};
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::Context;

pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<SearchQuery>,
) -> ApiResult<Json<Page<AddressGroupView>>> {
    let SearchQuery { search, after, limit } = query.0;
    let search = SearchText::new(search.as_deref());
    let directory = &state.directory;
    let name = &name.0;
    let read =
        |after: Option<String>, limit| async move { directory.groups(name, after.as_deref(), limit).await };
    let cursor = |group: &AddressGroup| group.address.local_part().to_lowercase();
    let is_found = |group: &AddressGroup| search.is_in(&group.address) || search.is_in(&group.name);
    let page = select(after, limit, read, cursor, is_found).await?;
    Ok(Json(Page { items: page.items.into_iter().map(Into::into).collect(), next: page.next }))
}

/// Lists the groups that the account owns. Only groups in the account's own domain are listed. Pages may be
/// short or empty; the last one has no `next`.
pub(crate) async fn of_account(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AddressGroupView>>> {
    let account = load_or_404(&state, &address).await?;
    let after = query.after.as_deref();
    let page = state.directory.groups(account.address.domain(), after, DIRECTORY_PAGE_ITEMS).await?;
    let own = page.items.into_iter().filter(|group| group.is_owner(&account.address));
    Ok(Json(Page { items: own.map(Into::into).collect(), next: page.next }))
}

pub(crate) async fn create(
    state: Context,
    caller: Caller,
    given: ApiJson<NewGroupView>,
) -> ApiResult<Naming<Created<WithPropagation<AddressGroupView>>>> {
    let group = state.administration.create_group(caller.actor(), given.0).await?;
    Ok(Naming::one(&group.address.clone(), Created(state.changed(AddressGroupView::from(group)).await)))
}

pub(crate) async fn show(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Tagged<Json<AddressGroupView>>> {
    let group = state.administration.group(&address).await?;
    Ok(Tagged::new(&group, Json(group.clone().into())))
}

pub(crate) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    change: ApiJson<GroupChange>,
) -> ApiResult<Tagged<Json<AddressGroupView>>> {
    let group = state.administration.change_group(caller.actor(), &address, change.0, if_match.0).await?;
    Ok(Tagged::new(&group, Json(group.clone().into())))
}

pub(crate) async fn delete(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    state.administration.delete_group(caller.actor(), &address, if_match.0).await?;
    Ok(state.changed(Empty {}).await)
}

pub(crate) async fn members(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<MemberQuery>,
) -> ApiResult<Json<Page<GroupMemberView>>> {
    let group = state.administration.group(&address).await?;
    let limit = query.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.group_members(&group, query.after.as_deref(), limit).await?;
    let mut items: Vec<GroupMemberView> = page.items.into_iter().map(Into::into).collect();
    if query.check {
        // An owner administers no domain.
        let domains: Option<BTreeSet<_>> =
            caller.domains().map(|own| own.iter().copied().chain([group.domain]).collect());
        for member in &mut items {
            member.unknown = Box::pin(is_unknown(&state, domains.as_ref(), &member.address)).await?;
        }
    }
    Ok(Json(Page { items, next: page.next }))
}

pub(crate) async fn change_members(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    change: ApiJson<MembersChange>,
) -> ApiResult<Json<MembersChanged>> {
    let group = state.administration.group(&address).await?;
    if let Some(owner) = caller.actor().acting().filter(|_| !caller.actor().administers(group.domain)) {
        let limits = state.config.current().smtp.sending_limits();
        let members = into_addresses(change.0.add.clone());
        state.administration.check_members(caller.actor(), &group, &members).await?;
        let added = AddedMembers { owner: owner.account, group: &group, members };
        if !added.count(&state.directory, &state.queue, limits).await? {
            let text = "so many outside members exceed your sending limit: ask an administrator to add them";
            return Err(ApiError::forbidden(text).in_field("add"));
        }
    }
    Ok(Json(state.administration.change_members(caller.actor(), &address, change.0).await?))
}
