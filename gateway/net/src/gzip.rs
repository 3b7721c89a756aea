//! The content coding `gzip` of HTTP responses.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::header::{self, HeaderMap};

/// Compresses content that is sent many times.
pub fn smallest(content: &[u8]) -> Vec<u8> {
    compress(content, Compression::best())
}

/// Compresses content that is sent once.
pub fn quick(content: &[u8]) -> Vec<u8> {
    compress(content, Compression::new(4))
}

fn compress(content: &[u8], level: Compression) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(content).and_then(|()| encoder.finish()).expect("a vector takes all octets")
}

/// Returns whether `Accept-Encoding` names gzip with a weight above 0 (RFC 9110 §12.5.3).
pub fn is_accepted(request: &HeaderMap) -> bool {
    let lines = request.get_all(header::ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight != Some(0.0)
    })
}
