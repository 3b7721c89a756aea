//! Extracts the searchable text of one text part piece by piece. It decodes the transfer encoding, then the
//! charset, then markup or flowed lines.

use std::ops::Range;

use super::attached_files::{has_ending, may_be_text, tolerant_decoder};
use super::documents::{is_document, is_tnef};
use super::flowed::FlowedText;
use super::folding::Folding;
use super::html_text::HtmlText;
use super::part_charset::PartCharset;
use crate::charset::TextDecoder;
use crate::structure::{Kind, Part, Structure};
use crate::transfer_encoding::Decoder;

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
    /// The body of an attachment that may be text or TNEF. [`super::FileContent`] says how to read it.
    File,
}

/// Returns how the part's body is searched. Reports such as `message/delivery-status` are text.
fn body_kind(part: &Part<'_>) -> Option<RegionKind> {
    match part.kind {
        // The source of RTF shows most of its words before the converter has read it.
        Kind::Text if is_document(part) => Some(RegionKind::File),
        Kind::Text => Some(RegionKind::Text),
        Kind::Leaf if part.media_type.eq_ignore_ascii_case(b"message") => Some(RegionKind::Text),
        Kind::Leaf if (may_be_text(part) && !is_document(part)) || is_tnef(part) => Some(RegionKind::File),
        _ => None,
    }
}

/// Returns the regions that a body search covers, in order. Attachments that are not text are excluded.
pub fn regions(structure: &Structure<'_>) -> Vec<Region> {
    let mut regions = Vec::new();
    for (index, part) in structure.parts().iter().enumerate() {
        let follows_message = index > 0 && matches!(structure.parts()[index - 1].kind, Kind::Message(_));
        if follows_message {
            regions.push(Region { part: index, range: part.header.clone(), kind: RegionKind::Header });
        }
        if let Some(kind) = body_kind(part) {
            regions.push(Region { part: index, range: part.body.clone(), kind });
        }
    }
    regions
}

/// Decodes a text part. Uses memory for a few pieces only, and returns the same text however the input is
/// split.
pub struct PartText {
    transfer: Decoder,
    charset: PartCharset,
    flowed: Option<FlowedText>,
    html: Option<HtmlText>,
    folding: Folding,
    // Buffers for one piece.
    octets: Vec<u8>,
    text: String,
}

impl PartText {
    /// Creates a decoder for the part.
    pub fn new(part: &Part<'_>) -> Self {
        let is_html = part.is_type("text", "html")
            || part.is_type("application", "xhtml+xml")
            || part.kind == Kind::Leaf && has_ending(part, &["html", "htm"]);
        let xml = || has_ending(part, &["xml"]).then(HtmlText::keeping_tags);
        Self {
            transfer: tolerant_decoder(part),
            charset: PartCharset::new(part.parameter("charset").unwrap_or_default()),
            flowed: FlowedText::new(part),
            html: is_html.then(HtmlText::default).or_else(xml),
            ..Self::plain()
        }
    }

    /// Like [`Self::new`], but the text keeps the tags of HTML, and so the targets of its links.
    pub fn with_tags(part: &Part<'_>) -> Self {
        let text = Self::new(part);
        Self { html: text.html.as_ref().map(|_| HtmlText::keeping_tags()), ..text }
    }

    /// Creates a decoder for UTF-8 text without a transfer encoding.
    pub fn plain() -> Self {
        Self {
            transfer: Decoder::identity(),
            charset: PartCharset::Known(TextDecoder::new(encoding_rs::UTF_8)),
            flowed: None,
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
        if let Some(flowed) = &mut self.flowed {
            self.text = flowed.join(&self.text);
        }
        match &mut self.html {
            Some(html) => html.push(&self.text, is_last, |text| self.folding.push(text, out)),
            None => self.folding.push(&self.text, out),
        }
    }
}

#[cfg(test)]
mod tests {
    use encoding_rs::Encoding;
    use proptest::prelude::*;

    use super::*;
    use crate::Summary;
    use crate::search::header_text::{RawCharset, push_header};

    /// Returns the searchable text of the body, read in pieces of this length.
    fn body_text(message: &[u8], piece: usize) -> String {
        let summary = Summary::from_message(message);
        let mut text = String::new();
        for region in regions(&summary.structure) {
            let octets = &message[region.range.start as usize..region.range.end as usize];
            match region.kind {
                RegionKind::Header => push_header(octets, RawCharset::default(), &mut text),
                RegionKind::Text | RegionKind::File => {
                    let mut part = PartText::new(&summary.structure.parts()[region.part]);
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
            // The padding lets the text begin around the end of the start that is collected.
            let text = "x".repeat(if cut % 2 == 0 { 4090 } else { 0 }) + &text;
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
