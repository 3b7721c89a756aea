//! What the classifier reads of a message: some header fields, the start of the text that a reader sees, and how
//! the message is built.

use std::ops::Range;

use sterna_gateway_message::html::{self, Appearance, Token, Visibility};
use sterna_gateway_message::search::{folded, tolerant_decoder};
use sterna_gateway_message::{Kind, Part, Structure, charset, encoded_word, header, outline};

use super::features::Features;
use super::sequences::SECTIONS;

/// How much of the start of a message the spam classifier reads, in octets.
///
/// Past the limit: the rest is ignored.
/// Test: `huge_messages_have_bounded_features`.
pub const CLASSIFIED_OCTETS: usize = 256 * 1024;
/// Maximum number of parts that are looked at.
const READ_PARTS: usize = 32;
/// Octets that are read of one header field.
const FIELD_OCTETS: usize = 200;
/// Octets that are kept of each section.
const SECTION_OCTETS: [usize; SECTIONS] = [800, 6000, 1000];
/// The fields that the author's program writes. Those that servers and lists add say where the mail was
/// collected, and differ between imported and new mail.
const FIELDS: [&str; 11] = [
    "subject",
    "from",
    "reply-to",
    "to",
    "cc",
    "message-id",
    "content-type",
    "x-mailer",
    "user-agent",
    "x-priority",
    "in-reply-to",
];

/// The text of a message from which its features are computed: header, body and markup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    pub(crate) sections: [String; SECTIONS],
}

impl Content {
    /// Reads a message, or its first [`CLASSIFIED_OCTETS`]. Never fails.
    pub fn of(message: &[u8]) -> Self {
        let message = &message[..message.len().min(CLASSIFIED_OCTETS)];
        let mut body = Body::default();
        if let Some(structure) = outline(message, 8, &|_| true) {
            body.read(message, &structure);
        }
        let texts = [fields(&message[..header::length(message)]), body.text, body.markup];
        Self { sections: std::array::from_fn(|at| normalized(&texts[at], SECTION_OCTETS[at])) }
    }

    /// Returns the features.
    pub fn features(&self) -> Features {
        Features::of(&self.sections)
    }

    /// Returns the stored form of the features, and computes nothing that only judging needs.
    pub fn encoded_features(&self) -> Vec<u8> {
        Features::without_wording(&self.sections).encode()
    }
}

/// Returns the first instance of each of `FIELDS`.
fn fields(section: &[u8]) -> String {
    let mut found = [None; FIELDS.len()];
    for field in header::fields(section) {
        if let Some(at) = FIELDS.iter().position(|name| field.is(name)) {
            found[at].get_or_insert(field.value);
        }
    }
    let mut text = String::new();
    for (name, value) in FIELDS.iter().zip(found) {
        let Some(value) = value else { continue };
        // Encoded words are several times as long as their text.
        let value = header::unfold(&value[..value.len().min(4 * FIELD_OCTETS)]);
        let value = encoded_word::decode(&value);
        text.extend([name, ": ", &value[..value.floor_char_boundary(FIELD_OCTETS)], " "]);
    }
    text
}

#[derive(Default)]
struct Body {
    text: String,
    markup: String,
}

impl Body {
    fn read(&mut self, message: &[u8], structure: &Structure<'_>) {
        let parts = structure.parts();
        let mut unseen: Vec<Range<usize>> = Vec::new();
        for (index, part) in parts.iter().enumerate().take(READ_PARTS) {
            self.describe(part);
            if part.is_type("multipart", "alternative") {
                // Mail programs show the last alternative with text (RFC 2046 §5.1.4).
                let is_shown = |at: &usize| {
                    let part = &parts[*at];
                    part.kind == Kind::Multipart
                        || part.is_type("text", "html")
                        || part.is_type("text", "plain")
                };
                unseen.extend(structure.children(index).filter(is_shown).last().map(|last| index + 1..last));
            }
            if part.kind == Kind::Text && !unseen.iter().any(|range| range.contains(&index)) {
                self.add_text(message, part);
            }
        }
    }

    fn describe(&mut self, part: &Part<'_>) {
        let name = part.parameter("name").unwrap_or_default();
        let charset = part.parameter("charset").unwrap_or_default();
        for word in [&part.media_subtype[..], charset, part.encoding.name(), name] {
            self.markup.extend([&String::from_utf8_lossy(&word[..word.len().min(40)]), " "]);
        }
    }

    fn add_text(&mut self, message: &[u8], part: &Part<'_>) {
        let Some(encoded) = message.get(part.body.start as usize..part.body.end as usize) else { return };
        let mut octets = Vec::new();
        let mut decoder = tolerant_decoder(part);
        decoder.push(encoded, &mut octets);
        decoder.finish(&mut octets);
        let text = charset::decode(part.parameter("charset").unwrap_or_default(), &octets);
        if part.is_type("text", "html") {
            self.add_html(&text);
        } else {
            self.text.push_str(&text);
        }
        self.text.push(' ');
    }

    /// Leaves out hidden text, so that it cannot make junk look like good mail.
    fn add_html(&mut self, document: &str) {
        let start = self.markup.len();
        let mut visibility = Visibility::default();
        for token in html::tokens(document) {
            let appearance = visibility.appearance();
            if let Token::Tag(tag) = token {
                if !tag.is_end && appearance != Appearance::Removed {
                    self.markup.extend([tag.source, " "]);
                }
                visibility.follow(tag);
            } else if appearance != Appearance::Shown {
                continue;
            }
            self.text.push_str(&token.text());
        }
        self.markup[start..].make_ascii_lowercase();
    }
}

/// Returns the first `octets` of the text, with one space between words. Words outside ASCII are folded, which
/// removes characters without width. So padding does not count.
fn normalized(text: &str, octets: usize) -> String {
    let mut kept = String::with_capacity(octets);
    for word in text.split_whitespace() {
        let before = kept.len();
        match word.is_ascii() {
            true => kept.push_str(word),
            false => kept.push_str(folded(&word[..word.floor_char_boundary(4 * octets)]).trim()),
        }
        if kept.len() > before {
            kept.push(' ');
        }
        if kept.len() >= octets {
            break;
        }
    }
    kept.truncate(kept.floor_char_boundary(octets));
    kept
}
