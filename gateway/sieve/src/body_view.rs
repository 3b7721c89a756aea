//! The decoded text of a message's parts, for `body` tests.

use std::borrow::Cow;
use std::ops::Range;

use sterna_gateway_message::header;
use sterna_gateway_message::search::displayed_text;
use sterna_gateway_message::structure::{Kind, Part};

use super::header_view::FieldView;
use super::meter::{Exceeded, Held, ITEM_OCTETS, Meter};
use super::part_view::PartView;

/// Maximum number of octets of decoded text that the `body` tests of a Sieve script search.
pub(super) const SIEVE_BODY_OCTETS: usize = 4 << 20;
/// Octets of HTML that are converted to text at once.
const HTML_PIECE_OCTETS: usize = 512 * 1024;

/// The parts that a test searches.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Selection {
    /// Text, and HTML as it is displayed.
    Text,
    /// Parts of these types. A type has the form `text` or `text/html`; an empty type matches all parts.
    Content(Vec<String>),
}

impl Selection {
    fn has(&self, part: &Part<'_>) -> bool {
        let Self::Content(types) = self else { return part.kind == Kind::Text || is_html(part) };
        types.iter().any(|wanted| match wanted.split_once('/') {
            Some((media_type, subtype)) => part.is_type(media_type, subtype),
            None => wanted.is_empty() || part.media_type.eq_ignore_ascii_case(wanted.as_bytes()),
        })
    }

    fn octets(&self) -> usize {
        let Self::Content(types) = self else { return 0 };
        types.iter().map(|wanted| ITEM_OCTETS + wanted.len()).sum()
    }
}

/// The texts of the selected parts (RFC 5173 §5).
#[derive(Debug)]
pub(super) struct BodyView {
    pub(super) selection: Selection,
    text: String,
    /// The ranges of `text` that are searched separately.
    ranges: Vec<Range<usize>>,
}

impl BodyView {
    /// Decodes up to [`SIEVE_BODY_OCTETS`] of text.
    pub(super) fn new(parts: &PartView<'_>, selection: Selection, meter: &Meter) -> Result<Self, Exceeded> {
        meter.work(parts.all().len().saturating_mul(16 + selection.octets()))?;
        let wanted = parts.all().iter().enumerate().filter(|(_, part)| selection.has(part));
        let encoded: usize = wanted.clone().map(|(_, part)| part.octets() as usize).sum();
        let octets = PartView::text_capacity(encoded, SIEVE_BODY_OCTETS);
        let count = 2 * wanted.clone().count();
        meter.hold(Held::Body, selection.octets() + octets + count * size_of::<Range<usize>>())?;
        let mut text = String::with_capacity(octets);
        let mut ranges = Vec::with_capacity(count);
        for (position, part) in wanted {
            let mut start = text.len();
            match part.kind {
                _ if start >= SIEVE_BODY_OCTETS => break,
                Kind::Text | Kind::Leaf => parts.push_text(part, &mut text, meter)?,
                Kind::Message(_) => push_header(&mut text, parts.header(position + 1), meter)?,
                Kind::Multipart => {
                    let [prologue, epilogue] = parts.around_children(position, meter)?;
                    push_lossy(&mut text, prologue);
                    ranges.push(start..text.len());
                    start = text.len();
                    push_lossy(&mut text, epilogue);
                }
            }
            if selection == Selection::Text && is_html(part) {
                remove_markup(&mut text, start, meter)?;
            }
            ranges.push(start..text.len());
        }
        Ok(Self { selection, text, ranges })
    }

    pub(super) fn texts(&self, meter: &Meter) -> Result<Vec<&str>, Exceeded> {
        meter.work(4 * self.ranges.len())?;
        meter.scratch(self.ranges.len() * ITEM_OCTETS)?;
        Ok(self.ranges.iter().map(|range| &self.text[range.clone()]).collect())
    }
}

fn is_html(part: &Part<'_>) -> bool {
    part.is_type("text", "html") || part.is_type("application", "xhtml+xml")
}

/// Replaces the HTML from `start` on by its words, with single spaces between them.
fn remove_markup(text: &mut String, start: usize, meter: &Meter) -> Result<(), Exceeded> {
    let mut at = start;
    let mut is_after_space = true;
    while at < text.len() {
        let mut piece = &text[at..text.floor_char_boundary(at + HTML_PIECE_OCTETS)];
        if at + piece.len() < text.len() {
            piece = &piece[..piece.rfind('<').filter(|tag| *tag > 0).unwrap_or(piece.len())];
        }
        meter.work(64 + 3 * piece.len())?;
        meter.check(1024 + 4 * piece.len())?;
        let mut words = String::with_capacity(piece.len());
        for character in displayed_text(piece).chars() {
            let is_space = character.is_whitespace();
            if !(is_space && is_after_space) && words.len() + character.len_utf8() <= piece.len() {
                words.push(if is_space { ' ' } else { character });
            }
            is_after_space = is_space;
        }
        text.replace_range(at..at + piece.len(), &words);
        at += words.len();
    }
    text.truncate(start + text[start..].trim_end().len());
    Ok(())
}

/// Appends the fields of a header, unfolded and decoded.
fn push_header(text: &mut String, section: &[u8], meter: &Meter) -> Result<(), Exceeded> {
    meter.work(section.len())?;
    for (position, field) in header::fields(section).enumerate() {
        let field = FieldView { position, name: field.name, value: field.value };
        field.charge_decoding(meter)?;
        for piece in [field.name, b": ", field.text().as_bytes(), b"\r\n"] {
            push_lossy(text, piece);
        }
    }
    Ok(())
}

/// Returns the undecoded body, truncated to [`SIEVE_BODY_OCTETS`].
pub(super) fn raw<'m>(body: &'m [u8], meter: &Meter) -> Result<Cow<'m, str>, Exceeded> {
    let body = &body[..body.len().min(SIEVE_BODY_OCTETS)];
    meter.work(body.len() / 8)?;
    if let Ok(text) = std::str::from_utf8(body) {
        return Ok(Cow::Borrowed(text));
    }
    let octets = (3 * body.len()).min(SIEVE_BODY_OCTETS);
    meter.work(octets)?;
    meter.scratch(octets)?;
    let mut text = String::with_capacity(octets);
    push_lossy(&mut text, body);
    Ok(Cow::Owned(text))
}

/// Appends octets as UTF-8, as far as the capacity of `text` allows.
fn push_lossy(text: &mut String, octets: &[u8]) {
    for chunk in octets.utf8_chunks() {
        let replacement = if chunk.invalid().is_empty() { "" } else { "\u{fffd}" };
        for piece in [chunk.valid(), replacement] {
            let fitting = piece.floor_char_boundary(text.capacity() - text.len());
            text.push_str(&piece[..fitting]);
            if fitting < piece.len() {
                return;
            }
        }
    }
}
