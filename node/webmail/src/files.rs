//! The files of the client, compressed once.

use std::io::Write as _;
use std::sync::OnceLock;

use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use sterna_gateway_net::budget;

const SCRIPT: &str = "text/javascript; charset=utf-8";

/// The inline script of the page. It sends the first JMAP requests while the other files load.
pub(crate) const BOOT_SCRIPT: &str = include_str!("../served/boot.js");

/// For a URL that names the version of its content.
pub(crate) const IMMUTABLE: &str = "max-age=31536000, immutable";

/// A file below `/mail/`.
pub(crate) struct File {
    pub(crate) name: &'static str,
    media_type: &'static str,
    content: &'static [u8],
    /// A hash of the content.
    pub(crate) version: String,
    compressed: OnceLock<bytes::Bytes>,
}

macro_rules! served {
    ($name:literal, $media_type:expr) => {
        File::new($name, $media_type, include_bytes!(concat!("../served/", $name)))
    };
}

/// Returns all files.
pub(crate) fn all() -> Vec<File> {
    vec![
        served!("app.js", SCRIPT),
        served!("app.css", "text/css; charset=utf-8"),
        served!("worker.js", SCRIPT),
        served!("icon.svg", "image/svg+xml"),
        served!("icon-192.png", "image/png"),
        served!("icon-512.png", "image/png"),
        served!("badge.png", "image/png"),
        served!("licenses.txt", "text/plain; charset=utf-8"),
    ]
}

/// Returns whether the query of a URL names this version.
pub(crate) fn names_version(uri: &Uri, version: &str) -> bool {
    uri.query().and_then(|query| query.strip_prefix("v=")) == Some(version)
}

impl File {
    fn new(name: &'static str, media_type: &'static str, content: &'static [u8]) -> Self {
        let version = blake3::hash(content).to_hex()[..20].to_owned();
        Self { name, media_type, content, version, compressed: OnceLock::new() }
    }

    /// Returns the file, or `304`. During an upgrade a page may name a version that this node does not have. The
    /// browser then gets this node's, and must not keep it.
    pub(crate) async fn answer(&self, uri: &Uri, request: &HeaderMap) -> Response {
        let tag = format!("W/\"{}\"", self.version);
        let is_known =
            request.get(header::IF_NONE_MATCH).is_some_and(|known| known.as_bytes() == tag.as_bytes());
        let caching = if names_version(uri, &self.version) { IMMUTABLE } else { "no-cache" };
        let fields = [
            (header::ETAG, tag.parse().expect("digits and quotes are a valid header")),
            (header::CACHE_CONTROL, HeaderValue::from_static(caching)),
            (header::CONTENT_TYPE, HeaderValue::from_static(self.media_type)),
            (header::VARY, HeaderValue::from_static("Accept-Encoding")),
        ];
        if is_known {
            return (StatusCode::NOT_MODIFIED, fields).into_response();
        }
        if self.media_type == "image/png" || !accepts_gzip(request) {
            return (fields, self.content).into_response();
        }
        let compressed = match self.compressed.get() {
            Some(compressed) => compressed.clone(),
            None => {
                budget::compute(|| self.compressed.get_or_init(|| gzip(self.content).into()).clone()).await
            }
        };
        (fields, [(header::CONTENT_ENCODING, "gzip")], compressed).into_response()
    }
}

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(content).and_then(|()| encoder.finish()).expect("a vector takes all octets")
}

/// Returns whether `Accept-Encoding` names gzip with a weight above 0 (RFC 9110 §12.5.3).
fn accepts_gzip(request: &HeaderMap) -> bool {
    let lines = request.get_all(header::ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight != Some(0.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boot_script_cannot_end_its_element() {
        let script = BOOT_SCRIPT.to_ascii_lowercase();
        assert!(["</script", "<!--", "\r"].iter().all(|text| !script.contains(text)));
    }
}
