//! Handlers for moving the metadata to another engine.

use axum::Json;
use axum::extract::State;
use sterna_node_api::{Empty, MoveRequest, MoveView};
use sterna_storage_transfer::migrate::online::{MoveStatus, OnlineMove};

use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiJson;
use crate::http::subjects::Maintenance;

fn prepared(state: &Maintenance) -> ApiResult<&OnlineMove> {
    let text = "name the domain that moves: the metadata cannot move without metadata.move_to";
    state.moving.as_ref().ok_or_else(|| ApiError::invalid(text))
}

async fn listed_nodes(state: &Maintenance) -> ApiResult<Vec<u64>> {
    let Some(cluster) = &state.cluster else { return Ok(Vec::new()) };
    let nodes = cluster.registrar().roster().nodes().await?;
    Ok(nodes.iter().filter(|node| node.removed.is_none()).map(|node| node.id.0).collect())
}

pub(crate) async fn status(state: State<Maintenance>) -> ApiResult<Json<MoveView>> {
    let moving = prepared(&state)?;
    let MoveStatus { stage, pairs, problem } = moving.status(&listed_nodes(&state).await?).await?;
    let stage = format!("{stage:?}").to_lowercase();
    Ok(Json(MoveView { to: moving.destination.clone(), stage, keys: pairs, problem }))
}

pub(crate) async fn start(state: State<Maintenance>, given: ApiJson<MoveRequest>) -> ApiResult<Json<Empty>> {
    prepared(&state)?.start(&listed_nodes(&state).await?, given.0.hold).await?;
    Ok(Json(Empty {}))
}

pub(crate) async fn cancel(state: State<Maintenance>) -> ApiResult<Json<Empty>> {
    prepared(&state)?.cancel().await?;
    Ok(Json(Empty {}))
}
