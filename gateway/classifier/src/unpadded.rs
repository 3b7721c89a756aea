//! What remains of a message without all that can serve as padding. Most mail has no sign of padding, and is not read
//! for this.

use std::sync::OnceLock;

use sterna_gateway_message::{encoded_word, header};

use super::languages::Languages;
use super::passages::Passages;
use super::reading::{Body, Purpose, fields, normalized};
use super::scripts::{ascii_words, is_of_other_alphabet, split_alphabets};
use super::sequences::{BODY, HEADER, MARKUP, SECTION_OCTETS, SECTIONS};

/// Number of letters and symbols outside ASCII from which they may be padding. Good mail often has a few.
const PADDING_CHARACTERS: usize = 10;
/// Size up to which a message may be read when a model first asks, in octets. Callers expect little work at that time.
const DEFERRED_OCTETS: usize = 64 * 1024;

/// A message, for the second judgement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unpadded {
    /// Whether it has enough letters and symbols outside ASCII to be padded, hidden or not.
    pub(crate) may_be_padded: bool,
    /// The message, unless it was read at once.
    deferred: Vec<u8>,
    remains: OnceLock<Remains>,
    /// Set if it has enough letters of other alphabets to be padded.
    pub(crate) stripped: Option<Stripped>,
}

/// A message as it would be read without its words in other alphabets, such as Greek.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stripped {
    pub(crate) sections: [String; SECTIONS],
    /// The start of those words, as the body of a message.
    pub(crate) removed: [String; SECTIONS],
}

impl Stripped {
    fn of(texts: &[String; SECTIONS]) -> Option<Self> {
        let mut letters = texts.iter().flat_map(|text| text.chars()).filter(|one| is_of_other_alphabet(*one));
        letters.nth(PADDING_CHARACTERS - 1)?;
        let split = texts.each_ref().map(|text| split_alphabets(text));
        let words: String = split.iter().map(|[_, removed]| removed.as_str()).collect();
        let mut removed: [String; SECTIONS] = Default::default();
        removed[BODY] = normalized(&words, SECTION_OCTETS[BODY]);
        Some(Self {
            sections: std::array::from_fn(|at| normalized(&split[at][0], SECTION_OCTETS[at])),
            removed,
        })
    }
}

/// The parts of a message from which each model takes what it can read.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Remains {
    /// The words in ASCII of the header fields.
    header: String,
    body: Passages,
    /// The words in ASCII of the distinct tags and parts.
    markup: String,
}

impl Unpadded {
    /// `texts` are the sections of the whole message, before they are cut to length.
    pub(crate) fn new(message: &[u8], texts: &[String; SECTIONS], other_characters: usize) -> Self {
        let may_be_padded = other_characters >= PADDING_CHARACTERS;
        let stripped = may_be_padded.then(|| Stripped::of(texts)).flatten();
        if may_be_padded || message.len() > DEFERRED_OCTETS {
            Self { may_be_padded, deferred: Vec::new(), remains: Remains::of(message).into(), stripped }
        } else {
            Self { may_be_padded, deferred: message.to_vec(), remains: OnceLock::new(), stripped }
        }
    }

    /// Returns the sections with only the known languages.
    pub(crate) fn sections(&self, languages: &Languages) -> [String; SECTIONS] {
        let Remains { header, body, markup } = self.remains.get_or_init(|| Remains::of(&self.deferred));
        [header.clone(), languages.known_passages(body, SECTION_OCTETS[BODY]), markup.clone()]
    }
}

impl Remains {
    fn of(message: &[u8]) -> Self {
        let body = Body::of(message, Purpose::Unpadded);
        let header = fields(message, &mut |name, value| match name {
            // A further part changes the type of the whole message.
            "content-type" => body.container.clone(),
            _ => Some(ascii_words(&encoded_word::decode(&header::unfold(value)))),
        });
        Self {
            header: normalized(&header, SECTION_OCTETS[HEADER]),
            body: Passages::of(&body.text),
            markup: normalized(&body.markup, SECTION_OCTETS[MARKUP]),
        }
    }
}
