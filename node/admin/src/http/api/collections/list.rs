//! Handlers that list the calendars and address books of an account, and change their shares.

use axum::Json;
use sterna_node_api::{CollectionShareChange, CollectionView, CollectionsQuery, Page, ShareLevel};
use sterna_node_groupware::{CollectionKind, Share};
use sterna_storage_groupware::Collection;
use sterna_storage_mail::mailstore::{Grantee, Rights};
use sterna_storage_types::Address;

use super::view::{self, ANYONE, LEVELS};
use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::state::Context;

/// Maximum collections on a page. Each may have a thousand shares.
const COLLECTIONS_PAGE_ITEMS: usize = 50;

/// Lists calendars and then address books, each by name. Deleted ones come in the order of their ids.
pub(crate) async fn list(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<CollectionsQuery>,
) -> ApiResult<Json<Page<CollectionView>>> {
    let owner = load_or_404(&state, &address).await?.id;
    let CollectionsQuery { deleted, after, limit } = query.0;
    let limit = limit.unwrap_or(COLLECTIONS_PAGE_ITEMS).clamp(1, COLLECTIONS_PAGE_ITEMS);
    if deleted {
        let after = after.as_deref().map(view::parse_id).transpose().in_field("after")?;
        let mut found = state.groupware.deleted_collections(owner, after).await?;
        found.truncate(limit);
        let next = found.get(limit - 1).map(|last| view::id_text(last.collection.id));
        let items =
            found.iter().filter(|one| one.is_complete).map(|one| view::without_shares(&one.collection));
        return Ok(Json(Page { items: items.collect(), next }));
    }
    // A person in the console needs something to share. An export must change nothing.
    if caller.session().is_some() && state.groupware.is_enabled_for(owner).await? {
        state.groupware.ensure_home(owner).await?;
    }
    let cursor =
        |one: &Collection| format!("{}{}", u8::from(one.kind != CollectionKind::Calendar), one.settings.name);
    let mut found = state.groupware.stored_collections(owner).await?;
    found.retain(|one| after.as_ref().is_none_or(|after| cursor(one) > *after));
    found.sort_by_cached_key(cursor);
    let next = (found.len() > limit).then(|| cursor(&found[limit - 1]));
    let mut items = Vec::new();
    for collection in found.iter().take(limit) {
        items.push(view::with_shares(&state, owner, collection).await?);
    }
    Ok(Json(Page { items, next }))
}

pub(crate) async fn share(
    state: Context,
    caller: Caller,
    path: ApiPath<(Address, String)>,
    change: ApiJson<CollectionShareChange>,
) -> ApiResult<Json<CollectionView>> {
    let key = view::key_at(&state, &path.0).await?;
    let collection = view::load(&state, key).await?;
    let CollectionShareChange { with, level } = change.0;
    if collection.kind != CollectionKind::Calendar
        && matches!(level, ShareLevel::FreeBusy | ShareLevel::Delegate)
    {
        return Err(
            ApiError::invalid("an address book is shared for reading or for writing").in_field("level")
        );
    }
    let rights =
        LEVELS.iter().find(|(view, _)| *view == level).map_or(Rights::NONE, |(_, level)| level.rights());
    let mut grantees = vec![Grantee::Domain];
    if !with.eq_ignore_ascii_case(ANYONE) {
        let user: Address =
            with.parse::<Address>().map_err(|error| ApiError::invalid(error.to_string()).in_field("with"))?;
        // A share ends also if it could not be made any more, as that with another domain.
        let known =
            state.directory.account_by_address(&user).await?.map(|account| Grantee::Account(account.id));
        let shares = state.groupware.shares_and_proxies(key.owner, key).await?;
        grantees = match known.filter(|known| shares.iter().any(|share| share.grantee == *known)) {
            Some(known) if rights.is_empty() => vec![known],
            _ => state.groupware.grantees_at(key.owner, &user).await.in_field("with")?,
        };
    }
    let shares: Vec<Share> = grantees.iter().map(|&grantee| Share { grantee, rights }).collect();
    state.groupware.set_access(key.owner, key, &shares).await.in_field("with")?;
    let (address, _) = &path.0;
    let owner = load_or_404(&state, address).await?;
    if caller.approves_for(&owner) {
        state.mail.approve_collection_shares(key.owner, key.id, &grantees).await?;
    }
    Ok(Json(view::with_shares(&state, key.owner, &collection).await?))
}
