//! Serves the files of the console, with headers that stop the browser from loading resources from other
//! origins.

use axum::Router;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;

use super::files::{FILES, INDEX};

/// The Content Security Policy. It allows scripts, styles and requests only from this server, and forbids
/// embedding the console in a frame. Images may be `data:` URLs, for QR codes.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
                      connect-src 'self'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'";

/// Returns the routes of the console: `/`, and its files below `/console/`.
pub fn routes<S>() -> Router<S>
where
    S: Clone + Send + Sync + 'static,
{
    let index = get(async |headers: HeaderMap| answer(&headers, "text/html; charset=utf-8", INDEX));
    FILES.iter().fold(Router::new().route("/", index), |router, file| {
        let serve = async |headers: HeaderMap| answer(&headers, file.media_type(), file.content);
        router.route(&format!("/console/{}", file.path), get(serve))
    })
}

/// Returns a file, or `304` if the browser has cached it. The browser revalidates on each use, so that an
/// upgrade takes effect at once.
fn answer(headers: &HeaderMap, media_type: &'static str, content: &'static [u8]) -> Response {
    let tag = format!("\"{}\"", &blake3::hash(content).to_hex()[..20]);
    let is_known = headers.get(IF_NONE_MATCH).is_some_and(|known| known.as_bytes() == tag.as_bytes());
    let tag = HeaderValue::from_str(&tag).expect("digits and quotes are a valid header");
    let headers = [
        (ETAG, tag),
        (CACHE_CONTROL, HeaderValue::from_static("no-cache")),
        (CONTENT_TYPE, HeaderValue::from_static(media_type)),
        (CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY)),
        (REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    match is_known {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, content).into_response(),
    }
}
