//! Entity tags of objects in the directory, and the header `If-Match` (RFC 9110 §8.8.3, §13.1.1).

use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::header;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use sterna_storage_directory::{Precondition, Revised};

/// A response with the `ETag` of the object that it shows.
pub(super) struct Tagged<T> {
    revision: String,
    reply: T,
}

impl<T> Tagged<T> {
    /// Tags `reply` with the revision of `object`. `reply` must show exactly that revision, or a client would
    /// mistake an old state for the current one.
    pub(super) fn new(object: &impl Revised, reply: T) -> Self {
        Self { revision: object.revision(), reply }
    }
}

impl<T: IntoResponse> IntoResponse for Tagged<T> {
    fn into_response(self) -> Response {
        ([(header::ETAG, format!("\"{}\"", self.revision))], self.reply).into_response()
    }
}

/// The revisions that `If-Match` names. Without the header, or with `*`, every revision matches. Weak and
/// malformed tags match nothing.
pub(super) struct IfMatch(pub(super) Precondition);

impl<S: Send + Sync> FromRequestParts<S> for IfMatch {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let lines = parts.headers.get_all(header::IF_MATCH).iter();
        let tags = lines.flat_map(|line| line.to_str().unwrap_or_default().split(','));
        let tags: Vec<&str> = tags.map(str::trim).collect();
        let revision = |tag: &&str| Some(tag.strip_prefix('"')?.strip_suffix('"')?.to_owned());
        Ok(Self(match tags[..] {
            [] | ["*"] => Precondition::default(),
            _ => Precondition::one_of(tags.iter().filter_map(revision)),
        }))
    }
}
