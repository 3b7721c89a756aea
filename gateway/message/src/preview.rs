//! Creates the PREVIEW (RFC 8970): the first words of a message, decoded, on one line.

use std::borrow::Cow;

use super::charset;
use super::html::{Syntax, Token, Tokenizer};
use super::search::has_no_width;
use super::structure::{Kind, Part, Structure};
use super::transfer_encoding::decode_part;

/// Maximum length of PREVIEW, in characters (RFC 8970 §3.2).
pub(super) const PREVIEW_CHARACTERS: usize = 200;
/// Octets of a plain text part that are decoded for PREVIEW.
const PREVIEW_TEXT_OCTETS: usize = 4 * 1024;
/// Octets of an HTML part that are decoded for PREVIEW. The limit is high because style sheets precede the
/// text.
const PREVIEW_HTML_OCTETS: usize = 64 * 1024;

/// Returns at most `PREVIEW_CHARACTERS` characters of the first plain text part that is not blank.
/// If there is no such part, uses the first HTML part that is not blank. If there is neither, returns an
/// empty string. Ignores attachments. In plain text, also ignores quoted lines.
pub(super) fn from_message(structure: &Structure<'_>, message: &[u8]) -> String {
    let is_shown = |part: &&Part<'_>| part.kind == Kind::Text && !part.is_attachment();
    let is_html = |part: &&Part<'_>| part.is_type("text", "html");
    let is_plain = |part: &&Part<'_>| part.is_type("text", "plain");
    // Blank parts are rare, so only the first few parts of each type are tried.
    let plain = structure.parts().iter().filter(is_shown).filter(is_plain).take(3);
    let html = structure.parts().iter().filter(is_shown).filter(is_html).take(2);
    plain
        .map(|part| of_plain(part, message))
        .chain(html.map(|part| of_html(part, message)))
        .find(|preview| !preview.is_empty())
        .unwrap_or_default()
}

fn of_plain(part: &Part<'_>, message: &[u8]) -> String {
    let mut words = Words { text: String::with_capacity(PREVIEW_CHARACTERS), ..Words::default() };
    let text = decoded(part, message, PREVIEW_TEXT_OCTETS);
    for line in text.lines().filter(|line| !line.starts_with('>')) {
        if !words.push_all(line) {
            break;
        }
        words.space();
    }
    words.text
}

fn of_html(part: &Part<'_>, message: &[u8]) -> String {
    let first = html_words(&decoded(part, message, PREVIEW_TEXT_OCTETS));
    if first.is_full() || part.octets() <= PREVIEW_TEXT_OCTETS as u64 {
        return first.text;
    }
    html_words(&decoded(part, message, PREVIEW_HTML_OCTETS)).text
}

/// Decodes the first `limit` octets of a part.
fn decoded<'m>(part: &Part<'_>, message: &'m [u8], limit: usize) -> Cow<'m, str> {
    let body = &message[part.body.start as usize..part.body.end as usize];
    let octets = &body[..body.len().min(limit)];
    let charset = part.parameter("charset").unwrap_or_default();
    let decoded = if part.encoding.is_identity() {
        charset::decode(charset, octets)
    } else {
        let octets = decode_part(&part.encoding, octets).unwrap_or_default();
        charset::decode(charset, &octets).into_owned().into()
    };
    if octets.len() == body.len() {
        return decoded;
    }
    // The limit may have cut through the last character, which then decodes to U+FFFD. Remove that character.
    match decoded {
        Cow::Borrowed(text) => text.trim_end_matches('\u{fffd}').into(),
        Cow::Owned(mut text) => {
            text.truncate(text.trim_end_matches('\u{fffd}').len());
            text.into()
        }
    }
}

/// Text of limited length in which runs of white space become one space.
#[derive(Default)]
struct Words {
    text: String,
    characters: usize,
    after_space: bool,
}

impl Words {
    fn is_full(&self) -> bool {
        self.characters >= PREVIEW_CHARACTERS
    }

    fn space(&mut self) {
        self.after_space = true;
    }

    /// Appends text. Returns `false` once the limit is reached.
    fn push_all(&mut self, text: &str) -> bool {
        text.chars().all(|character| self.push(character))
    }

    fn push(&mut self, character: char) -> bool {
        if character.is_whitespace() {
            self.space();
        } else if !character.is_control() && !has_no_width(character) {
            if std::mem::take(&mut self.after_space) && self.characters > 0 {
                self.add(' ');
            }
            if !self.is_full() {
                self.add(character);
            }
        }
        !self.is_full()
    }

    fn add(&mut self, character: char) {
        self.text.push(character);
        self.characters += 1;
    }
}

/// Text that attributes hide is kept, because newsletters put the text for previews there.
fn html_words(html: &str) -> Words {
    let mut words = Words::default();
    let mut is_in_head = false;
    for token in Tokenizer::new(Syntax::Search).whole(html) {
        match token {
            Token::Tag(tag) if tag.is("head") => is_in_head = !tag.is_end,
            Token::Tag(tag) if tag.is("body") => is_in_head = false,
            _ => {}
        }
        if !is_in_head && !words.push_all(&token.text()) {
            break;
        }
    }
    words
}
