//! Extracts the searchable text of one text part piece by piece. It decodes the transfer encoding, then the
//! charset, then HTML.

use std::ops::Range;

use encoding_rs::Encoding;

use super::folding::Folding;
use super::html_text::HtmlText;
use crate::charset;
use crate::structure::{Kind, Part, Structure};
use crate::transfer_encoding::Decoder;

/// Length of the sample from which a missing charset is guessed, in octets. The sample starts at the first
/// non-ASCII octet.
const SAMPLE_OCTETS: usize = 1024;

/// A range of the message that a body search covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Region {
    /// Index in [`Structure::parts`] of the part that contains the region.
    pub part: usize,
    /// Octet range in the stored message. The offsets do not count the header lines that delivery adds in
    /// front of the message.
    pub range: Range<u64>,
    /// How to read the region.
    pub kind: RegionKind,
}

/// How to read a region.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RegionKind {
    /// The header of an attached message, which is read with [`super::push_header`].
    Header,
    /// The body of a text part, which is read with [`PartText`].
    Text,
}

/// Returns whether the part's body is searched. Text parts are searched, and so are reports such as
/// `message/delivery-status`.
fn is_searched(part: &Part<'_>) -> bool {
    part.kind == Kind::Text || part.kind == Kind::Leaf && part.media_type.eq_ignore_ascii_case(b"message")
}

/// Returns the regions that a body search covers, in order. Attachments that are not text are excluded.
pub fn regions(structure: &Structure<'_>) -> Vec<Region> {
    let mut regions = Vec::new();
    for (index, part) in structure.parts().iter().enumerate() {
        let follows_message = index > 0 && matches!(structure.parts()[index - 1].kind, Kind::Message(_));
        if follows_message {
            regions.push(Region { part: index, range: part.header.clone(), kind: RegionKind::Header });
        }
        if is_searched(part) {
            regions.push(Region { part: index, range: part.body.clone(), kind: RegionKind::Text });
        }
    }
    regions
}

/// Decodes a text part. Uses memory for a few pieces only, and returns the same text however the input is
/// split.
pub struct PartText {
    transfer: Decoder,
    charset: Charset,
    html: Option<HtmlText>,
    folding: Folding,
    // Buffers for one piece.
    octets: Vec<u8>,
    text: String,
}

enum Charset {
    /// The charset's name is missing or unknown, so the charset is guessed from `sample`. All octets before
    /// `sample` were ASCII.
    Guessed {
        name: Vec<u8>,
        sample: Vec<u8>,
    },
    Known(encoding_rs::Decoder),
}

impl PartText {
    /// Creates a decoder for the part. Returns `None` if the part is not text or its encoding is unknown.
    pub fn new(part: &Part<'_>) -> Option<Self> {
        if !is_searched(part) {
            return None;
        }
        let name = part.parameter("charset").unwrap_or_default();
        let charset = match charset::declared(name) {
            Some(known) => Charset::Known(known.new_decoder_without_bom_handling()),
            None => Charset::Guessed { name: name.to_vec(), sample: Vec::new() },
        };
        Some(Self {
            transfer: Decoder::new(&part.encoding)?,
            charset,
            html: part.is_type("text", "html").then(HtmlText::default),
            folding: Folding::default(),
            octets: Vec::new(),
            text: String::new(),
        })
    }

    /// Creates a decoder for UTF-8 text without a transfer encoding.
    pub fn plain() -> Self {
        Self {
            transfer: Decoder::identity(),
            charset: Charset::Known(encoding_rs::UTF_8.new_decoder_without_bom_handling()),
            html: None,
            folding: Folding::default(),
            octets: Vec::new(),
            text: String::new(),
        }
    }

    /// Reads the next octets of the part's body, and appends their text to `out`, folded for comparison.
    pub fn push(&mut self, octets: &[u8], out: &mut String) {
        self.text.clear();
        if self.transfer.is_identity() {
            self.charset.decode(octets, false, &mut self.text);
        } else {
            self.octets.clear();
            self.transfer.push(octets, &mut self.octets);
            self.charset.decode(&self.octets, false, &mut self.text);
        }
        self.show(false, out);
    }

    /// Ends the input, and appends the rest of the text.
    pub fn finish(mut self, out: &mut String) {
        self.text.clear();
        self.octets.clear();
        self.transfer.clone().finish(&mut self.octets);
        self.charset.decode(&self.octets, true, &mut self.text);
        self.show(true, out);
        self.folding.finish(out);
    }

    fn show(&mut self, is_last: bool, out: &mut String) {
        match &mut self.html {
            Some(html) => html.push(&self.text, is_last, |text| self.folding.push(text, out)),
            None => self.folding.push(&self.text, out),
        }
    }
}

impl Charset {
    /// Decodes the next octets, and appends their text to `out`.
    fn decode(&mut self, octets: &[u8], is_last: bool, out: &mut String) {
        let joined: Vec<u8>;
        let mut octets = octets;
        if let Self::Guessed { name, sample } = self {
            if sample.is_empty() {
                let ascii = Encoding::ascii_valid_up_to(octets);
                out.extend(std::str::from_utf8(&octets[..ascii]));
                octets = &octets[ascii..];
            }
            sample.extend_from_slice(octets);
            if sample.len() < SAMPLE_OCTETS && !is_last || sample.is_empty() {
                return;
            }
            joined = std::mem::take(sample);
            octets = &joined;
            let guessed = match joined.get(..SAMPLE_OCTETS) {
                Some(sample) => charset::encoding(name, sample),
                // The text ends here, so its last character must be complete. Append a space, so that an
                // incomplete character at the end counts as invalid UTF-8.
                None => charset::encoding(name, &[&joined, &b" "[..]].concat()),
            };
            *self = Self::Known(guessed.new_decoder_without_bom_handling());
        }
        if let Self::Known(decoder) = self {
            // `None` means that the length overflows: such a text would not fit into memory.
            let Some(most) = decoder.max_utf8_buffer_length(octets.len()) else { return };
            out.reserve(most);
            let _ = decoder.decode_to_string(octets, out, is_last);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Summary;
    use crate::search::header_text::push_header;

    /// Returns the searchable text of the body, read in pieces of this length.
    fn body_text(message: &[u8], piece: usize) -> String {
        let summary = Summary::from_message(message);
        let mut text = String::new();
        for region in regions(&summary.structure) {
            let octets = &message[region.range.start as usize..region.range.end as usize];
            match region.kind {
                RegionKind::Header => push_header(octets, &mut text),
                RegionKind::Text => {
                    let part = PartText::new(&summary.structure.parts()[region.part]);
                    let mut part = part.expect("text in a known encoding");
                    octets.chunks(piece).for_each(|piece| part.push(piece, &mut text));
                    part.finish(&mut text);
                }
            }
            text.push('\n');
        }
        text
    }

    #[test]
    fn body_text_is_decoded() {
        let message = b"Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: text/plain; charset=iso-8859-1\r\n\
            Content-Transfer-Encoding: quoted-printable\r\n\r\nGr=FC=\r\n=DFe\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n\
            Subject: inner word\r\n\r\n--b\r\nContent-Type: image/png\r\n\r\npixel\r\n--b--\r\n";
        assert_eq!(body_text(message, 7), "grüße\nsubject: inner word\n\n\n");
        let html = b"Content-Type: text/html; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\nPHA+YSZhbXA7Yg==";
        assert_eq!(body_text(html, 3), " a&b\n");
        let report = b"Content-Type: message/feedback-report\r\n\r\nUser-Agent: zebra\r\n";
        assert_eq!(body_text(report, 100), "user-agent: zebra \n");
    }

    #[test]
    fn missing_charset_is_guessed_from_text() {
        let message = [&b"\r\n"[..], &b"plain text\r\n".repeat(1000), b"gr\xfcn und gut\r\n"].concat();
        assert!(body_text(&message, 100).ends_with("text grün und gut \n"));
    }

    proptest! {
        #[test]
        fn part_text_does_not_depend_on_pieces(
            text in "[aAbBäÄß<&;> \u{308}]{0,40}", charset in 0..6usize, html: bool, cut in 1usize..7,
        ) {
            let charset = ["utf-8", "iso-8859-1", "utf-16le", "gbk", "unknown", "us-ascii"][charset];
            let encoding = Encoding::for_label(charset.as_bytes()).unwrap_or(encoding_rs::UTF_8);
            let octets = match charset {
                "utf-16le" => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                _ => encoding.encode(&text).0.into_owned(),
            };
            let kind = if html { "html" } else { "plain" };
            let head = format!("Content-Type: text/{kind}; charset={charset}\r\n\r\n");
            let message = [head.as_bytes(), &octets].concat();
            let whole = body_text(&message, 1000);
            prop_assert_eq!(&body_text(&message, cut), &whole);
            if !html {
                let read = encoding.decode_without_bom_handling(&octets).0;
                prop_assert_eq!(whole, super::super::folding::folded(&read) + "\n");
            }
        }
    }
}
