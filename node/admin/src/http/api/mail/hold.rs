//! Handlers for the legal hold of an account.

use axum::Json;
use sterna_node_api::{HoldView, NewHoldView};
use sterna_storage_types::Address;

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;

pub(crate) async fn show(state: Context, address: ApiPath<Address>) -> ApiResult<Json<HoldView>> {
    let account = load_or_404(&state, &address).await?;
    Ok(Json(state.mail.hold(account.id).await?.into()))
}

pub(crate) async fn begin(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<NewHoldView>,
) -> ApiResult<Json<HoldView>> {
    let account = load_or_404(&state, &address).await?;
    let hold = state.mail.begin_hold(account.id, &given.0.reason).await?;
    // Marks the account as held in the directory. This conflicts with a concurrent deletion of the account:
    // if the deletion commits first, this call fails; otherwise the deletion fails.
    state.directory.mark_held(account.id, true).await?;
    tracing::info!(account = %account.address, "legal hold set");
    Ok(Json(Some(hold).into()))
}

pub(crate) async fn end(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<HoldView>> {
    let account = load_or_404(&state, &address).await?;
    if caller.actor().is_account(&account) {
        return Err(ApiError::forbidden("you cannot release the hold on your own account"));
    }
    state.directory.mark_held(account.id, false).await?;
    state.mail.end_hold(account.id).await?;
    tracing::info!(account = %account.address, "legal hold released");
    Ok(Json(HoldView::default()))
}
