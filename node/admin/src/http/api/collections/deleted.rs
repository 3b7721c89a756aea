//! Handlers that list and restore the deleted events, tasks, contacts and collections of an account.

use axum::Json;
use sterna_gateway_calendar::content;
use sterna_gateway_contacts::Card;
use sterna_gateway_net::budget;
use sterna_node_api::{CollectionView, DeletedObjectView, Page, PageQuery, RestoredObjectView};
use sterna_node_groupware::{CollectionKey, CollectionKind, Query, Scope, Select, Version};
use sterna_node_import::collections::objects::shorten;
use sterna_storage_types::{AccountId, Address};

use super::view;
use crate::http::api::account::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::metering;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::collections::{self, kind_view};

/// Maximum versions on a page of the deleted objects. Each is read for its title.
const DELETED_PAGE_OBJECTS: usize = 100;

/// Lists versions, newest first. A page may be short even if more follow.
pub(crate) async fn list(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DeletedObjectView>>> {
    let owner = load_or_404(&state, &address).await?.id;
    let limit = query.0.limit.unwrap_or(DELETED_PAGE_OBJECTS).clamp(1, DELETED_PAGE_OBJECTS);
    let before = query.0.after.map(|text| text.parse()).transpose();
    let before = before.map_err(|_| ApiError::invalid("after: not a number").in_field("after"))?;
    let versions = state.groupware.versions(owner, before, limit).await?;
    let next = versions.get(limit - 1).map(|last| last.number.to_string());
    let collections = state.groupware.stored_collections(owner).await?;
    let mut items = Vec::new();
    for version in versions.iter().filter(|version| version.kind != CollectionKind::Inbox) {
        let collection = collections.iter().find(|one| one.id == version.object.collection);
        if version.is_deleted && collection.is_some() && is_back(&state, owner, version).await? {
            continue;
        }
        items.push(DeletedObjectView {
            id: version.number,
            kind: kind_view(version.kind),
            collection: collection.map(|one| collections::title(one).to_owned()),
            title: title(&state, owner, version).await?,
            is_overwritten: !version.is_deleted,
            at: version.ended,
        });
    }
    Ok(Json(Page { items, next }))
}

/// Returns whether the collection of a deleted object has one with its UID again.
async fn is_back(state: &ApiState, owner: AccountId, Version { object, .. }: &Version) -> ApiResult<bool> {
    let scope = Scope::Collection(CollectionKey { owner, id: object.collection });
    let query = Query::of(Select::Uid(object.attributes.uid.clone()));
    Ok(state.groupware.select(owner, scope, query).await?.next().await?.is_some())
}

async fn title(state: &ApiState, owner: AccountId, version: &Version) -> ApiResult<String> {
    let mut memory = state.budget.empty_reservation();
    metering::grow(&mut memory, version.object.size_octets).await?;
    let octets = match state.groupware.version(owner, version.number).await {
        Err(error) if error.is_not_found() => return Ok(String::new()),
        found => found?.1,
    };
    metering::grow(&mut memory, octets.len() + content::memory_octets(&octets)).await?;
    let read = || match version.kind {
        CollectionKind::AddressBook => Card::parse(&octets).ok().map(|card| card.name()),
        _ => content::parse(&octets).ok()?.components.iter().find_map(|part| part.text("SUMMARY")),
    };
    Ok(shorten(&budget::compute(read).await.unwrap_or_default()))
}

pub(crate) async fn restore_object(
    state: Context,
    path: ApiPath<(Address, u64)>,
) -> ApiResult<Json<RestoredObjectView>> {
    let (address, number) = path.0;
    let owner = load_or_404(&state, &address).await?.id;
    let item = state.groupware.undelete(owner, number).await?;
    let collection = view::load(&state, CollectionKey { owner, id: item.collection }).await?;
    Ok(Json(RestoredObjectView { collection: collections::title(&collection).to_owned() }))
}

pub(crate) async fn restore_collection(
    state: Context,
    path: ApiPath<(Address, String)>,
) -> ApiResult<Json<CollectionView>> {
    let key = view::key_at(&state, &path).await?;
    state.groupware.undelete_collection(key).await?;
    Ok(Json(view::without_shares(&view::load(&state, key).await?)))
}
