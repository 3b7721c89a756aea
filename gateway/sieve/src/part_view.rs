//! The MIME parts of a message, for `foreverypart`, `:mime`, `extracttext` (RFC 5703) and `body`.

use std::cell::Cell;
use std::ops::Range;

use encoding_rs::CoderResult;
use sterna_gateway_message::parameter::{self, MIME_PARAMETERS};
use sterna_gateway_message::structure::{Kind, Part, Structure};
use sterna_gateway_message::transfer_encoding::Decoder;
use sterna_gateway_message::{ImapEnvelope, MIME_PARTS, charset, encoded_word, header, outline};

use super::meter::{Exceeded, Held, Meter};
use super::program::FieldElement;

/// Number of parts for which room is made at first. Only a message with more gets room for [`MIME_PARTS`].
const USUAL_PARTS: usize = 64;
/// Octets of a part that are decoded at once.
const PIECE_OCTETS: usize = 32 * 1024;
/// Room that a decoder needs beyond the end of its text, in octets.
const DECODER_SPARE_OCTETS: usize = 16;

/// A message with its MIME structure. Parts are identified by their position; the message itself is the first
/// part.
#[derive(Debug)]
pub(super) struct PartView<'m> {
    message: &'m [u8],
    structure: Structure<'m>,
}

impl<'m> PartView<'m> {
    pub(super) fn new(message: &'m [u8], meter: &Meter) -> Result<Self, Exceeded> {
        for room in [USUAL_PARTS, MIME_PARTS + 1] {
            meter.work(message.len() / 8)?;
            meter.hold(Held::Parts, room * size_of::<Part<'_>>())?;
            let parts = Cell::new(0);
            let charged = Cell::new(Ok(()));
            let admit = |section: &[u8]| {
                parts.set(parts.get() + 1);
                let work = meter.work(256 + section.len() / 2);
                charged.set(work.and_then(|()| meter.hold_more(Held::Parts, parsed_octets(section))));
                parts.get() <= room && charged.get().is_ok()
            };
            if let Some(structure) = outline(message, room, &admit) {
                return Ok(Self { message, structure });
            }
            meter.release(Held::Parts);
            charged.get()?;
        }
        Err(Exceeded::Memory)
    }

    /// Returns all parts, in the order of the message.
    pub(super) fn all(&self) -> &[Part<'m>] {
        self.structure.parts()
    }

    /// Returns the positions of the part and all parts in it, in the order of the message.
    pub(super) fn subtree(&self, part: usize) -> Range<usize> {
        self.structure.subtree(part)
    }

    /// Returns the header of a part. An attached message counts as two parts: the `message/rfc822` part, and
    /// a child part that has the attached message's own header.
    pub(super) fn header(&self, part: usize) -> &'m [u8] {
        let range = self.structure.parts().get(part).map_or(0..0, |part| part.header.clone());
        self.message.get(range.start as usize..range.end as usize).unwrap_or_default()
    }

    /// Returns the prologue and the epilogue of a multipart (RFC 2046 §5.1.1), and charges for reading them.
    pub(super) fn around_children(&self, part: usize, meter: &Meter) -> Result<[&'m [u8]; 2], Exceeded> {
        let all = self.all();
        let Some(last) = self.structure.children(part).last() else { return Ok([b"", b""]) };
        let octets =
            |start: u64, end: u64| self.message.get(start as usize..end as usize).unwrap_or_default();
        let before = octets(all[part].body.start, all[part + 1].header.start);
        let after = octets(all[last].body.end, all[part].body.end);
        meter.work(before.len() + after.len())?;
        // Each still has the line of a delimiter.
        let before = &before[..memchr::memrchr(b'\n', before.trim_ascii_end()).unwrap_or(0)];
        let after = after.trim_ascii_start();
        let after = &after[memchr::memchr(b'\n', after).map_or(after.len(), |end| end + 1)..];
        Ok([before.strip_suffix(b"\r").unwrap_or(before), after])
    }

    /// Returns about the first `octets` octets of a part's decoded text. The text is empty if the part is not
    /// a text part, or if its encoding is unknown.
    pub(super) fn text(&self, part: usize, octets: usize, meter: &Meter) -> Result<String, Exceeded> {
        let is_text = |part: &&Part<'_>| part.kind == Kind::Text && Decoder::new(&part.encoding).is_some();
        let Some(part) = self.all().get(part).filter(is_text) else { return Ok(String::new()) };
        let octets = Self::text_capacity(part.octets() as usize, octets);
        meter.scratch(octets)?;
        let mut text = String::with_capacity(octets);
        self.push_text(part, &mut text, meter)?;
        Ok(text)
    }

    /// Returns the capacity of a string for the text of `encoded` octets, if `most` octets are wanted.
    pub(super) fn text_capacity(encoded: usize, most: usize) -> usize {
        encoded.saturating_mul(3).min(most) + DECODER_SPARE_OCTETS
    }

    /// Appends the text of a part, as far as the capacity of `text` allows. If the encoding is unknown, the
    /// octets are taken as they are.
    pub(super) fn push_text(
        &self,
        part: &Part<'_>,
        text: &mut String,
        meter: &Meter,
    ) -> Result<(), Exceeded> {
        let encoded = self.message.get(part.body.start as usize..part.body.end as usize).unwrap_or_default();
        let name = part.parameter("charset").unwrap_or_default();
        let mut transfer = Decoder::new(&part.encoding).unwrap_or_else(Decoder::identity);
        let mut octets = Vec::new();
        let mut decoder = None;
        meter.check(4096 + 12 * encoded.len().min(PIECE_OCTETS))?;
        let mut pieces = encoded.chunks(PIECE_OCTETS).peekable();
        while let Some(piece) = pieces.next() {
            meter.work(1024 + piece.len())?;
            let is_last = pieces.peek().is_none();
            octets.clear();
            transfer.push(piece, &mut octets);
            if is_last {
                transfer.clone().finish(&mut octets);
            }
            // ASCII says nothing about a charset that is not declared, so the guess waits for other octets.
            let is_open = decoder.is_none() && octets.is_ascii() && charset::declared(name).is_none();
            let is_full = if is_open || name.eq_ignore_ascii_case(b"utf-7") {
                let piece = charset::decode(name, &octets);
                let fitting = piece.floor_char_boundary(text.capacity() - text.len());
                text.push_str(&piece[..fitting]);
                fitting < piece.len()
            } else {
                let decoder = decoder.get_or_insert_with(|| {
                    charset::encoding(name, &octets).new_decoder_without_bom_handling()
                });
                decoder.decode_to_string(&octets, text, is_last).0 == CoderResult::OutputFull
            };
            if is_full {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the most memory that a part with this header takes beside its place in the list, in octets.
fn parsed_octets(section: &[u8]) -> usize {
    let is_content = |field: &header::Field<'_>| {
        field.name.get(..8).is_some_and(|start| start.eq_ignore_ascii_case(b"content-"))
    };
    let octets = header::fields(section).filter(is_content).map(|field| parameters_octets(field.value));
    size_of::<ImapEnvelope<'_>>() + octets.sum::<usize>()
}

/// Returns the most memory that parsing a value with parameters takes, in octets.
pub(super) fn parameters_octets(value: &[u8]) -> usize {
    let items = memchr::memchr2_iter(b'=', b',', value).take(MIME_PARAMETERS).count();
    // Joining continuations encodes each octet as up to three.
    let copies = if value.contains(&b'*') { 12 } else { 4 };
    copies * value.len() + items * 4 * size_of::<parameter::Parameter<'_>>()
}

/// Returns the values that a `header :mime` test compares. `parameters` are the names after `:param`.
pub(super) fn elements(
    name: &[u8],
    value: &[u8],
    element: &FieldElement,
    parameters: &[String],
) -> Vec<String> {
    let (first, found) = match element {
        FieldElement::Value => Default::default(),
        _ => parameter::parse(value),
    };
    let first = String::from_utf8_lossy(&first);
    let is_type = name.eq_ignore_ascii_case(b"Content-Type");
    let first = match is_type || name.eq_ignore_ascii_case(b"Content-Disposition") {
        true => first.trim(),
        false => "",
    };
    let (media_type, subtype) =
        if is_type { first.split_once('/').unwrap_or((first, "")) } else { (first, "") };
    match element {
        FieldElement::Value => vec![encoded_word::decode(&header::unfold(value)).trim().to_owned()],
        FieldElement::Type => vec![media_type.trim().to_owned()],
        FieldElement::Subtype => vec![subtype.trim().to_owned()],
        FieldElement::ContentType => vec![first.to_owned()],
        FieldElement::Parameters(_) => {
            let is_wanted =
                |name: &[u8]| parameters.iter().any(|one| name.eq_ignore_ascii_case(one.as_bytes()));
            let text = |(name, value): &parameter::Parameter<'_>| match name.strip_suffix(b"*") {
                Some(plain) => is_wanted(plain).then(|| parameter::decode_extended(value)),
                None => is_wanted(name).then(|| encoded_word::decode(value).into_owned()),
            };
            found.iter().filter_map(text).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_elements_follow_rfc_5703() {
        let read = |name: &str, value: &str, element| {
            elements(name.as_bytes(), value.as_bytes(), &element, &["filename".into()]).join("|")
        };
        let kind = "Text/HTML; charset=utf-8";
        assert_eq!(read("content-type", kind, FieldElement::Type), "Text");
        assert_eq!(read("Content-Type", kind, FieldElement::Subtype), "HTML");
        assert_eq!(read("Content-Type", kind, FieldElement::ContentType), "Text/HTML");
        let attached = "attachment; size=3; filename*=utf-8''%e2%82%ac.pdf";
        assert_eq!(read("Content-Disposition", attached, FieldElement::ContentType), "attachment");
        assert_eq!(read("Content-Disposition", attached, FieldElement::Subtype), "");
        assert_eq!(read("Content-Disposition", attached, FieldElement::Parameters(Vec::new())), "€.pdf");
        assert_eq!(read("Content-ID", "<a/b>", FieldElement::Type), "");
    }
}
