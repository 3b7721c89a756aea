//! Handlers for groups and mailing lists.

use std::collections::HashSet;

use axum::Json;
use sterna_node_api::{
    AddressGroupView, Empty, GroupChange, GroupMemberView, MembersChange, MembersChanged, NewGroupView, Page,
    PageQuery, SearchQuery, WithPropagation, into_addresses,
};
use sterna_storage_directory::{
    AddressGroup, DIRECTORY_PAGE_ITEMS, GROUP_MEMBERS_BATCH, NewGroup, check_display_name,
};
use sterna_storage_types::{Address, DomainName, Error};

use crate::http::api::account::{ADMIN_PAGE_ITEMS, load_or_404};
use crate::http::api::list_search::{SearchText, select};
use crate::http::audit::changed_fields;
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{Created, Naming};
use crate::http::state::{ApiState, Context};

pub(in crate::http) async fn list(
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
pub(in crate::http) async fn of_account(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<AddressGroupView>>> {
    let account = load_or_404(&state, &address.0).await?;
    let after = query.0.after.as_deref();
    let page = state.directory.groups(account.address.domain(), after, DIRECTORY_PAGE_ITEMS).await?;
    let own = page.items.into_iter().filter(|group| group.is_owner(&account.address));
    Ok(Json(Page { items: own.map(Into::into).collect(), next: page.next }))
}

pub(in crate::http) async fn create(
    state: Context,
    caller: Caller,
    given: ApiJson<NewGroupView>,
) -> ApiResult<Naming<Created<WithPropagation<AddressGroupView>>>> {
    let NewGroupView { address, list, owners } = given.0;
    let address = address.into_inner();
    caller.check_domain(&state, address.domain()).await.in_field("address")?;
    let field =
        if owners.is_empty() || owners.contains(&address.clone().into()) { "owners" } else { "address" };
    let new = NewGroup { address, is_list: list, owners: into_addresses(owners) };
    check_targets(&state, &caller, &new.address, &new.owners).await.in_field("owners")?;
    let group = state.directory.create_group(new).await.in_field(field)?;
    tracing::info!(group = %group.address, "group created");
    Ok(Naming::one(&group.address.clone(), Created(state.changed(AddressGroupView::from(group)).await)))
}

/// Checks addresses that are to get the mail of a group, like the targets of an alias. The group's own domain
/// is always allowed.
async fn check_targets(
    state: &ApiState,
    caller: &Caller,
    group: &Address,
    targets: &[Address],
) -> ApiResult<()> {
    let own = state.directory.domain(group.domain()).await?.map(|domain| domain.id);
    for target in targets {
        if state.directory.domain(target.domain()).await?.map(|domain| domain.id) != own {
            caller.check_targets(state, [target], &[]).await?;
        }
    }
    Ok(())
}

pub(in crate::http) async fn show(
    state: Context,
    address: ApiPath<Address>,
) -> ApiResult<Tagged<Json<AddressGroupView>>> {
    let group = existing(&state, &address.0).await?;
    Ok(Tagged::new(&group, Json(group.clone().into())))
}

async fn existing(state: &ApiState, address: &Address) -> ApiResult<AddressGroup> {
    let group = state.directory.group(address).await?;
    group.ok_or_else(|| ApiError::not_found(format!("group {address}")))
}

pub(in crate::http) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    if_match: IfMatch,
    change: ApiJson<GroupChange>,
) -> ApiResult<Tagged<Json<AddressGroupView>>> {
    let fields = changed_fields(&change.0);
    let GroupChange { name, owners, senders, named_senders, send_as } = change.0;
    name.as_deref().map(check_display_name).transpose().in_field("name")?;
    let owners = owners.map(into_addresses);
    let named_senders = named_senders.map(into_addresses);
    if let Some(owners) = &owners {
        let before: HashSet<String> =
            existing(&state, &address.0).await?.owners.iter().map(Address::lookup_key).collect();
        let new: Vec<Address> =
            owners.iter().filter(|owner| !before.contains(&owner.lookup_key())).cloned().collect();
        check_targets(&state, &caller, &address.0, &new).await.in_field("owners")?;
    }
    let apply = |group: &mut AddressGroup| {
        group.name = name.clone().unwrap_or_else(|| group.name.clone());
        group.owners = owners.clone().unwrap_or_else(|| group.owners.clone());
        group.senders = senders.unwrap_or(group.senders);
        group.named_senders = named_senders.clone().unwrap_or_else(|| group.named_senders.clone());
        group.send_as = send_as.unwrap_or(group.send_as);
    };
    let group = match state.directory.only_if(if_match.0).update_group(&address.0, apply).await {
        // The name was checked above, so the error must concern the owners.
        refused @ Err(Error::Invalid(_)) => refused.in_field("owners")?,
        changed => changed?,
    };
    tracing::info!(group = %group.address, fields, "group changed");
    Ok(Tagged::new(&group, Json(group.clone().into())))
}

pub(in crate::http) async fn delete(
    state: Context,
    address: ApiPath<Address>,
    if_match: IfMatch,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    state.directory.only_if(if_match.0).delete_group(&address.0).await?;
    tracing::info!(group = %address.0, "group deleted");
    Ok(state.changed(Empty {}).await)
}

pub(in crate::http) async fn members(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<GroupMemberView>>> {
    let group = existing(&state, &address.0).await?;
    let limit = query.0.limit.unwrap_or(ADMIN_PAGE_ITEMS);
    let page = state.directory.group_members(&group, query.0.after.as_deref(), limit).await?;
    Ok(Json(Page { items: page.items.into_iter().map(Into::into).collect(), next: page.next }))
}

pub(in crate::http) async fn change_members(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    change: ApiJson<MembersChange>,
) -> ApiResult<Json<MembersChanged>> {
    let add = into_addresses(change.0.add);
    let remove = into_addresses(change.0.remove);
    let group = existing(&state, &address.0).await?;
    // Anybody may be on a mailing list, which sends in its own name and which its members can leave. A longer
    // batch is refused below.
    for member in add.iter().take(GROUP_MEMBERS_BATCH).filter(|_| !group.is_list) {
        let checked = check_targets(&state, &caller, &group.address, std::slice::from_ref(member)).await;
        if checked.is_err() && !state.directory.is_group_member(&group, member).await? {
            checked.in_field("add")?;
        }
    }
    let removed = match remove.is_empty() {
        true => 0,
        false => state.directory.remove_group_members(&address.0, &remove).await?,
    };
    let added = match add.is_empty() {
        true => 0,
        false => state.directory.add_group_members(&address.0, &add).await?,
    };
    tracing::info!(group = %address.0, added, removed, "members changed");
    Ok(Json(MembersChanged { added, removed }))
}
