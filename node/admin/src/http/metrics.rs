//! The page of metrics for Prometheus. It needs no token and contains no addresses or names of users.

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};

use crate::metrics::MetricsExporter;

/// Media type of the text format, version 0.0.4.
const TEXT_FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Returns the page.
pub(super) async fn page(State(metrics): State<MetricsExporter>) -> Response {
    // Rendering reads files of the operating system, so it runs on a blocking thread.
    match tokio::task::spawn_blocking(move || metrics.render()).await {
        Ok(page) => ([(header::CONTENT_TYPE, TEXT_FORMAT)], page).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}
