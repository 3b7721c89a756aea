//! A file in the binary, as a browser gets it. The console and the webmail both serve theirs this way.

use std::sync::OnceLock;

use axum::body::Bytes;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use sterna_gateway_net::{budget, gzip};

/// A file that is hashed and compressed once, when that is first needed.
pub struct StaticFile {
    media_type: &'static str,
    content: &'static [u8],
    version: OnceLock<String>,
    compressed: OnceLock<Bytes>,
}

impl StaticFile {
    /// Creates a file. The ending of `name` gives its media type.
    pub fn new(name: &str, content: &'static [u8]) -> Self {
        Self { media_type: media_type(name), content, version: OnceLock::new(), compressed: OnceLock::new() }
    }

    /// Returns a hash of the content.
    pub fn version(&self) -> &str {
        self.version.get_or_init(|| blake3::hash(self.content).to_hex()[..20].to_owned())
    }

    /// Returns the file, or `304`. `caching` is the value of `Cache-Control`.
    pub async fn answer(&self, request: &HeaderMap, caching: &'static str) -> Response {
        let tag = format!("W/\"{}\"", self.version());
        let is_known =
            request.get(header::IF_NONE_MATCH).is_some_and(|known| known.as_bytes() == tag.as_bytes());
        let fields = [
            (header::ETAG, tag.parse().expect("digits and quotes are a valid header")),
            (header::CACHE_CONTROL, HeaderValue::from_static(caching)),
            (header::CONTENT_TYPE, HeaderValue::from_static(self.media_type)),
            (header::VARY, HeaderValue::from_static("Accept-Encoding")),
        ];
        if is_known {
            return (StatusCode::NOT_MODIFIED, fields).into_response();
        }
        if self.media_type == "image/png" || !gzip::is_accepted(request) {
            return (fields, self.content).into_response();
        }
        let compressed = match self.compressed.get() {
            Some(compressed) => compressed.clone(),
            None => {
                budget::compute(|| {
                    self.compressed.get_or_init(|| gzip::smallest(self.content).into()).clone()
                })
                .await
            }
        };
        (fields, [(header::CONTENT_ENCODING, "gzip")], compressed).into_response()
    }
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit_once('.').map(|(_, kind)| kind) {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("txt") => "text/plain; charset=utf-8",
        Some("json" | "map") => "application/json",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        _ => "application/octet-stream",
    }
}
