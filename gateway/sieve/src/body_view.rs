//! The decoded text of a message's parts, for `body` tests.

use std::borrow::Cow;
use std::ops::Range;

use sterna_gateway_message::structure::{Kind, Part};

use super::meter::{Exceeded, Held, ITEM_OCTETS, Meter};
use super::part_view::PartView;

/// Maximum number of octets of decoded text that the `body` tests of a Sieve script search.
pub(super) const SIEVE_BODY_OCTETS: usize = 4 << 20;

/// The leaf parts of a message.
#[derive(Debug)]
pub(super) struct BodyView {
    /// The texts of all parts.
    text: String,
    /// For each part, its position in the message and its range in `text`.
    parts: Vec<(usize, Range<usize>)>,
}

impl BodyView {
    /// Decodes up to [`SIEVE_BODY_OCTETS`] of text.
    pub(super) fn new(parts: &PartView<'_>, meter: &Meter) -> Result<Self, Exceeded> {
        let is_leaf = |(_, part): &(usize, &Part<'_>)| matches!(part.kind, Kind::Text | Kind::Leaf);
        let leaves = parts.all().iter().enumerate().filter(is_leaf);
        let encoded: usize = leaves.clone().map(|(_, part)| part.octets() as usize).sum();
        let octets = PartView::text_capacity(encoded, SIEVE_BODY_OCTETS);
        let count = leaves.clone().count();
        meter.hold(Held::Body, octets + count * size_of::<(usize, Range<usize>)>())?;
        let mut view = Self { text: String::with_capacity(octets), parts: Vec::with_capacity(count) };
        for (position, part) in leaves {
            let start = view.text.len();
            if start >= SIEVE_BODY_OCTETS {
                break;
            }
            parts.push_text(part, &mut view.text, meter)?;
            view.parts.push((position, start..view.text.len()));
        }
        Ok(view)
    }

    /// Returns the texts of all parts that match one of `types`. A type has the form `text` or `text/html`;
    /// an empty type matches all parts.
    pub(super) fn of_types(
        &self,
        parts: &PartView<'_>,
        types: &[String],
        meter: &Meter,
    ) -> Result<Vec<&str>, Exceeded> {
        let type_octets: usize = types.iter().map(|wanted| 4 + wanted.len()).sum();
        meter.work(self.parts.len().saturating_mul(4 + type_octets))?;
        meter.scratch(self.parts.len() * ITEM_OCTETS)?;
        let is_wanted = |part: &Part<'_>| {
            types.iter().any(|wanted| match wanted.split_once('/') {
                Some((media_type, subtype)) => part.is_type(media_type, subtype),
                None => wanted.is_empty() || part.media_type.eq_ignore_ascii_case(wanted.as_bytes()),
            })
        };
        let wanted = self.parts.iter().filter(|(position, _)| is_wanted(&parts.all()[*position]));
        Ok(wanted.map(|(_, range)| &self.text[range.clone()]).collect())
    }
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
    for chunk in body.utf8_chunks() {
        let replacement = if chunk.invalid().is_empty() { "" } else { "\u{fffd}" };
        for piece in [chunk.valid(), replacement] {
            let fitting = piece.floor_char_boundary(octets - text.len());
            text.push_str(&piece[..fitting]);
            if fitting < piece.len() {
                return Ok(Cow::Owned(text));
            }
        }
    }
    Ok(Cow::Owned(text))
}
