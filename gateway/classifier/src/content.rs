//! What the classifier reads of a message: some header fields, the start of the text that a reader sees, and how
//! the message is built.

use std::sync::Arc;

use sterna_gateway_message::{encoded_word, header};

use super::features::Features;
use super::reading::{Body, FIELD_OCTETS, Purpose, fields, normalized};
use super::scripts::other_characters;
use super::sequences::{HEADER, SECTION_OCTETS, SECTIONS};
use super::unpadded::Unpadded;

/// How much of the start of a message the spam classifier learns from, in octets.
///
/// Past the limit: the rest is ignored.
pub const CLASSIFIED_OCTETS: usize = 256 * 1024;
/// How much of the start of a message the spam classifier searches for text behind padding, in octets.
///
/// Past the limit: the rest is ignored.
pub const JUDGED_OCTETS: usize = 1024 * 1024;

/// The text of a message from which its features are computed: header, body and markup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    pub(crate) sections: [String; SECTIONS],
    unpadded: Arc<Unpadded>,
}

impl Content {
    /// Reads a message, or its first [`JUDGED_OCTETS`]. Never fails.
    pub fn of(message: &[u8]) -> Self {
        let message = &message[..message.len().min(JUDGED_OCTETS)];
        let (texts, in_body) = texts(message);
        let sections = sections(&texts);
        let unpadded = Unpadded::new(message, &texts, other_characters(&sections[HEADER]) + in_body);
        Self { sections, unpadded: Arc::new(unpadded) }
    }

    /// Returns the features.
    pub fn features(&self) -> Features {
        Features::of(&self.sections, self.unpadded.clone())
    }

    /// Returns the stored form of a message's features, and computes little that only judging needs.
    pub fn encoded_features(message: &[u8]) -> Vec<u8> {
        Features::without_wording(&sections(&texts(message).0)).encode()
    }
}

/// Returns the sections from which examples are made.
fn sections(texts: &[String; SECTIONS]) -> [String; SECTIONS] {
    std::array::from_fn(|at| normalized(&texts[at], SECTION_OCTETS[at]))
}

/// Returns the whole text of each section, and [`Body::other_characters`].
fn texts(message: &[u8]) -> ([String; SECTIONS], usize) {
    let message = &message[..message.len().min(CLASSIFIED_OCTETS)];
    let body = Body::of(message, Purpose::Whole);
    let header = fields(message, &mut |_, value| {
        // Encoded words are several times as long as their text.
        let value = header::unfold(&value[..value.len().min(4 * FIELD_OCTETS)]);
        Some(encoded_word::decode(&value).into_owned())
    });
    ([header, body.text, body.markup], body.other_characters)
}
