//! Handlers for the sources that accounts and groups follow.

use axum::Json;
use sterna_node_api::{Empty, Page, SyncApproval, SyncPreviewView, SyncSourceView};
use sterna_storage_directory::Linked;
use sterna_storage_types::{Address, DomainName};

use crate::http::api::account::load_or_404;
use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::scim;
use crate::http::state::Context;

pub(crate) async fn list(state: Context) -> ApiResult<Json<Page<SyncSourceView>>> {
    Ok(Json(Page { items: state.sync.sources().await?, next: None }))
}

pub(crate) async fn show(state: Context, name: ApiPath<String>) -> ApiResult<Json<SyncSourceView>> {
    Ok(Json(state.sync.source(&name).await?))
}

pub(crate) async fn run(state: Context, name: ApiPath<String>) -> ApiResult<Json<SyncSourceView>> {
    Ok(Json(state.sync.request_run(&name).await?))
}

pub(crate) async fn preview(state: Context, name: ApiPath<String>) -> ApiResult<Lines<SyncPreviewView>> {
    let sync = state.sync.clone();
    sync.source(&name).await?;
    Ok(progress_response(async move |_| Ok(Box::pin(sync.preview(&name)).await?)))
}

pub(crate) async fn approve(
    state: Context,
    author: Author,
    name: ApiPath<String>,
    given: ApiJson<SyncApproval>,
) -> ApiResult<Json<SyncSourceView>> {
    if let Some(domain) = name.0.strip_prefix("scim:").and_then(|domain| domain.parse::<DomainName>().ok()) {
        state.sync.source(&name.0).await?;
        Box::pin(scim::decide(state.0.clone(), author, &domain, &given.0)).await?;
        return Ok(Json(state.sync.source(&name.0).await?));
    }
    if given.0.discard {
        return Err(
            ApiError::invalid("only the suspensions of a SCIM provider can be discarded").in_field("discard")
        );
    }
    Ok(Json(state.sync.approve(&name.0, &given.0.plan).await.in_field("plan")?))
}

pub(crate) async fn forget(state: Context, name: ApiPath<String>) -> ApiResult<Json<Empty>> {
    state.sync.forget(&name).await?;
    Ok(Json(Empty {}))
}

pub(crate) async fn release(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Empty>> {
    let account = load_or_404(&state, &address).await?;
    state.directory.release(Linked::Account(account.id)).await?;
    Ok(Json(Empty {}))
}
