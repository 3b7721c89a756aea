//! Health checks for load balancers and orchestrators. They need no token.

use std::borrow::Cow;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};
use sterna_node_cluster::readiness::Readiness;

/// Returns the routes of the health checks.
pub(super) fn routes<S>(readiness: Readiness) -> Router<S> {
    Router::new()
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .route("/health/primary", get(primary))
        .with_state(readiness)
}

/// Returns `200` while the process runs.
async fn live() -> Json<Value> {
    Json(json!({ "status": "live" }))
}

/// Returns `200` if the node accepts clients: ports are bound, commits complete, and the node is not shutting
/// down. Otherwise returns `503` and the reason.
async fn ready(State(readiness): State<Readiness>) -> (StatusCode, Json<Value>) {
    verdict(readiness.obstacle())
}

/// Like `ready`, but returns `503` outside the primary region. DNS and global balancers follow this check.
async fn primary(State(readiness): State<Readiness>) -> (StatusCode, Json<Value>) {
    verdict(readiness.primary_obstacle())
}

fn verdict(obstacle: Option<Cow<'static, str>>) -> (StatusCode, Json<Value>) {
    match obstacle {
        None => (StatusCode::OK, Json(json!({ "status": "ready" }))),
        Some(reason) => {
            let body = json!({ "status": "not ready", "reason": reason });
            (StatusCode::SERVICE_UNAVAILABLE, Json(body))
        }
    }
}
