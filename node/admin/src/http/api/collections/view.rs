//! Finds the collection in a path, and converts collections and errors for the API.

use axum::http::StatusCode;
use sterna_node_api::{CollectionShareView, CollectionView, ShareLevel, WiderShare};
use sterna_node_groupware::{CollectionId, CollectionKey, Error, Level, ShareHolder, ShareSource, property};
use sterna_storage_groupware::Collection;
use sterna_storage_types::{AccountId, Address};

use crate::http::api::account::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::state::ApiState;
use crate::mail_imports::collections::{COMPONENTS, kind_view, title};

/// Stands for everyone in the domain.
pub(super) const ANYONE: &str = "anyone";

pub(super) const LEVELS: [(ShareLevel, Level); 4] = [
    (ShareLevel::FreeBusy, Level::FreeBusy),
    (ShareLevel::Read, Level::Read),
    (ShareLevel::Write, Level::Write),
    (ShareLevel::Delegate, Level::Delegate),
];

impl From<Error> for ApiError {
    fn from(error: Error) -> Self {
        match error {
            Error::Storage(error) => error.into(),
            Error::UidConflict { .. } | Error::DuplicateMeeting { .. } => Self::new(
                StatusCode::CONFLICT,
                "exists",
                "the account has this event, task or contact already",
            ),
            error => Self::invalid(error.to_string()),
        }
    }
}

pub(super) fn id_text(id: CollectionId) -> String {
    format!("{:016x}", id.get())
}

pub(super) fn parse_id(text: &str) -> ApiResult<CollectionId> {
    u64::from_str_radix(text, 16).map(CollectionId::new).map_err(|_| missing())
}

fn missing() -> ApiError {
    ApiError::not_found("the calendar or address book")
}

/// Returns the key in a path. The collection need not exist.
pub(super) async fn key_at(state: &ApiState, (address, id): &(Address, String)) -> ApiResult<CollectionKey> {
    Ok(CollectionKey { owner: load_or_404(state, address).await?.id, id: parse_id(id)? })
}

/// Returns a calendar or an address book that the account itself has.
pub(super) async fn load(state: &ApiState, key: CollectionKey) -> ApiResult<Collection> {
    state
        .groupware
        .stored_collections(key.owner)
        .await?
        .into_iter()
        .find(|one| one.id == key.id)
        .ok_or_else(missing)
}

pub(super) fn without_shares(collection: &Collection) -> CollectionView {
    let settings = &collection.settings;
    let text = |name: &str| settings.properties.get(name).cloned();
    let components = COMPONENTS.iter().filter(|(_, bit)| settings.components.contains(*bit));
    CollectionView {
        id: id_text(collection.id),
        kind: kind_view(collection.kind),
        name: settings.name.clone(),
        title: title(collection).to_owned(),
        description: text(property::DESCRIPTION),
        color: text(property::COLOR),
        time_zone: text(property::TIME_ZONE),
        components: components.map(|(view, _)| *view).collect(),
        is_default: settings.is_default,
        is_transparent: settings.properties.contains_key(property::TRANSPARENT),
        objects: collection.objects,
        size_octets: collection.octets,
        at: collection.modified,
        shares: Vec::new(),
    }
}

pub(crate) async fn with_shares(
    state: &ApiState,
    owner: AccountId,
    collection: &Collection,
) -> ApiResult<CollectionView> {
    let mut view = without_shares(collection);
    for holder in state.groupware.holders(owner, CollectionKey { owner, id: collection.id }).await? {
        let ShareHolder { share, name: with, source, is_paused: paused } = holder;
        let through = match source {
            ShareSource::Collection => None,
            ShareSource::Proxy => Some(WiderShare::AllCalendars),
            ShareSource::Membership => Some(WiderShare::Membership),
        };
        let level = LEVELS.iter().find(|(_, level)| Level::of(share.rights) == Some(*level));
        let level = level.map_or(ShareLevel::None, |(view, _)| *view);
        view.shares.push(CollectionShareView { with, level, through, paused });
    }
    Ok(view)
}
