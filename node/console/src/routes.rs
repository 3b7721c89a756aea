//! Serves the files of the console, with headers that stop the browser from loading resources from other
//! origins.

use std::sync::Arc;

use axum::Router;
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_SECURITY_POLICY, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS};
use axum::routing::{MethodRouter, get};

use super::files::{FILES, INDEX};
use super::static_file::StaticFile;

/// The Content Security Policy. It allows scripts, styles and requests only from this server, and forbids
/// embedding the console in a frame. Images may be `data:` URLs, for QR codes.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
                      connect-src 'self'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'";

/// Returns the routes of the console: `/`, and its files below `/console/`.
pub fn routes<S>() -> Router<S>
where
    S: Clone + Send + Sync + 'static,
{
    FILES.iter().fold(Router::new().route("/", serve("index.html", INDEX)), |router, file| {
        router.route(&format!("/console/{}", file.path), serve(file.path, file.content))
    })
}

/// Returns the route of a file. The browser revalidates on each use, so that an upgrade takes effect at once.
fn serve<S>(name: &str, content: &'static [u8]) -> MethodRouter<S>
where
    S: Clone + Send + Sync + 'static,
{
    let file = Arc::new(StaticFile::new(name, content));
    get(move |headers: HeaderMap| async move {
        let fields = [
            (CONTENT_SECURITY_POLICY, POLICY),
            (REFERRER_POLICY, "no-referrer"),
            (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        (fields, file.answer(&headers, "no-cache").await)
    })
}
