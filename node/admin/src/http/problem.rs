//! Sends errors as problem details (RFC 9457) to clients that ask for them.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use sterna_node_api::{ErrorView, ProblemView};

/// Media type of problem details.
pub(super) const MEDIA_TYPE: &str = "application/problem+json";

/// Replaces the body of an error response with problem details if `Accept` names [`MEDIA_TYPE`]. A wildcard
/// is not enough, because clients that send a wildcard may expect the response's type to be exactly
/// `application/json`.
pub(super) async fn negotiate(request: Request, next: Next) -> Response {
    let is_wanted = is_accepted(request.headers());
    let mut response = next.run(request).await;
    let Some(error) = response.extensions_mut().remove::<ErrorView>() else { return response };
    response.headers_mut().append(header::VARY, HeaderValue::from_static("Accept"));
    if is_wanted {
        let problem = ProblemView {
            problem_type: "about:blank".into(),
            title: response.status().canonical_reason().unwrap_or_default().into(),
            status: response.status().as_u16(),
            detail: error.message.clone(),
            field: error.field.clone(),
            error,
        };
        *response.body_mut() = Body::from(serde_json::to_vec(&problem).expect("the fields are valid JSON"));
        response.headers_mut().remove(header::CONTENT_LENGTH);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    }
    response
}

/// Returns whether `Accept` names the media type of problem details, with a weight above 0
/// (RFC 9110 §12.5.1).
fn is_accepted(headers: &HeaderMap) -> bool {
    let lines = headers.get_all(header::ACCEPT).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).any(|range| {
        let range = range.to_ascii_lowercase();
        let mut parts = range.split(';').map(str::trim);
        parts.next() == Some(MEDIA_TYPE)
            && !parts
                .any(|part| part.strip_prefix("q=").and_then(|weight| weight.parse().ok()) == Some(0.0_f32))
    })
}
