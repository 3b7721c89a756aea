//! The MIME parts of a message, for `foreverypart`, `:mime`, `extracttext` (RFC 5703) and `body`.

use std::ops::Range;

use crate::message::structure::{Kind, Part, Structure};
use crate::message::transfer_encoding::decode_part;
use crate::message::{Summary, charset, encoded_word, header, parameter};

use super::program::FieldElement;

/// A message with its MIME structure. Parts are identified by their position; the message itself is the first
/// part.
#[derive(Debug)]
pub(super) struct PartView<'m> {
    message: &'m [u8],
    structure: Structure<'m>,
}

impl<'m> PartView<'m> {
    pub(super) fn new(message: &'m [u8]) -> Self {
        Self { message, structure: Summary::from_message(message).structure }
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

    /// Returns the decoded text of a part, or `None` if it is not a text part, or if its encoding is unknown.
    pub(super) fn text(&self, part: usize, octets: usize) -> Option<String> {
        let part = self.structure.parts().get(part).filter(|part| part.kind == Kind::Text)?;
        decoded(part, self.message, octets)
    }

    /// Returns the media type and the text of each leaf part. Stops after `octets` octets of text in total.
    pub(super) fn texts(&self, mut octets: usize) -> Vec<(String, String)> {
        let mut texts = Vec::new();
        for part in self.structure.parts() {
            if matches!(part.kind, Kind::Text | Kind::Leaf) && octets > 0 {
                let text = decoded(part, self.message, octets).unwrap_or_else(|| {
                    let raw = raw(part, self.message, octets);
                    String::from_utf8_lossy(raw).into_owned()
                });
                octets = octets.saturating_sub(text.len());
                let name = |octets: &[u8]| String::from_utf8_lossy(octets).to_ascii_lowercase();
                texts.push((format!("{}/{}", name(&part.media_type), name(&part.media_subtype)), text));
            }
        }
        texts
    }
}

fn raw<'m>(part: &Part<'_>, message: &'m [u8], limit: usize) -> &'m [u8] {
    let octets = message.get(part.body.start as usize..part.body.end as usize).unwrap_or_default();
    &octets[..octets.len().min(limit)]
}

fn decoded(part: &Part<'_>, message: &[u8], limit: usize) -> Option<String> {
    let octets = decode_part(&part.encoding, raw(part, message, limit))?;
    Some(charset::decode(part.parameter("charset").unwrap_or_default(), &octets).into_owned())
}

/// Returns the values that a `header :mime` test compares. `parameters` are the names after `:param`.
pub(super) fn elements(
    name: &[u8],
    value: &[u8],
    element: &FieldElement,
    parameters: &[String],
) -> Vec<String> {
    let (first, found) = parameter::parse(value);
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
