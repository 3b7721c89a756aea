//! Handler that finds or creates the collection for an import. A repeated request finds the same one.

use axum::Json;
use sterna_node_api::{CollectionView, NewCollectionView};
use sterna_storage_types::Address;

use super::view;
use crate::http::api::account::load_or_404;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;
use crate::mail_imports::collections::find_or_create_for;

pub(crate) async fn find_or_create(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<NewCollectionView>,
) -> ApiResult<Json<CollectionView>> {
    let owner = load_or_404(&state, &address).await?.id;
    let key = find_or_create_for(&state.importing(), owner, given.0).await?;
    Ok(Json(view::without_shares(&view::load(&state, key).await?)))
}
