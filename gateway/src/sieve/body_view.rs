//! The decoded text of a message's parts, for `body` tests.

use super::part_view::PartView;
use crate::limits::SIEVE_BODY_OCTETS;
use crate::message::header;

/// The leaf parts of a message.
#[derive(Debug)]
pub(super) struct BodyView {
    /// For each part, its media type in lower case, such as `text/plain`, and its text.
    parts: Vec<(String, String)>,
}

impl BodyView {
    /// Decodes up to [`SIEVE_BODY_OCTETS`] of the message.
    pub(super) fn new(parts: &PartView<'_>) -> Self {
        Self { parts: parts.texts(SIEVE_BODY_OCTETS) }
    }

    /// Returns the texts of all parts that match one of `types`. A type has the form `text` or `text/html`;
    /// an empty type matches all parts.
    pub(super) fn of_types(&self, types: &[String]) -> Vec<&str> {
        let is_wanted = |(media_type, _): &&(String, String)| {
            types.iter().any(|wanted| {
                let rest = media_type.strip_prefix(wanted.to_ascii_lowercase().as_str());
                wanted.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            })
        };
        self.parts.iter().filter(is_wanted).map(|(_, text)| text.as_str()).collect()
    }
}

/// Returns the undecoded body, truncated to [`SIEVE_BODY_OCTETS`].
pub(super) fn raw(message: &[u8]) -> String {
    let body = &message[header::length(message)..];
    String::from_utf8_lossy(&body[..body.len().min(SIEVE_BODY_OCTETS)]).into_owned()
}
