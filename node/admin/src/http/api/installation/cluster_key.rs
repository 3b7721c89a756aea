//! Handler that rotates the cluster key.

use axum::extract::State;
use sterna_node_api::KeyRotationView;
use sterna_node_cluster::keys::key_rotation::RotationReport;

use crate::http::error::{ApiError, ApiResult};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::subjects::Maintenance;

/// Replaces the cluster key. The response does not contain the key.
pub(crate) async fn rotate(state: State<Maintenance>) -> ApiResult<Lines<KeyRotationView>> {
    let rotation = state.key_rotation.clone();
    let rotation =
        rotation.ok_or_else(|| ApiError::invalid("rotate the key on a node of the primary region"))?;
    Ok(progress_response(async move |_| {
        let RotationReport { rotations, domains, secrets, pending_nodes } = Box::pin(rotation.run()).await?;
        let pending_nodes = pending_nodes.into_iter().map(|node| node.0).collect();
        Ok(KeyRotationView { rotations, domains, secrets, pending_nodes })
    }))
}
