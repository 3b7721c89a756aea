//! The MIME tree of a message with exact octet ranges, for BODYSTRUCTURE and section fetches (RFC 2045, RFC
//! 2046, RFC 9051 §7.5.2). The tree is a flat list in document order, so that deep nesting needs no
//! recursion.

use std::borrow::Cow;
use std::ops::Range;

use super::address::HeaderText;
use super::imap_envelope::ImapEnvelope;
use super::parameter::{self, Parameter};

/// The parts of a message. The first is the message itself; each part is followed by its descendants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Structure<'a> {
    // The list is never empty. A part's `descendants` count never reaches past the end of the list.
    pub(super) parts: Vec<Part<'a>>,
}

/// One MIME part. `media_type` and `media_subtype` always agree with `kind`. If a part cannot be parsed as
/// its declared type, it gets the type `text/plain` or `application/octet-stream` instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part<'a> {
    /// What the part contains.
    pub kind: Kind<'a>,
    /// The top-level type as written, such as `text` in `text/plain`.
    pub media_type: HeaderText<'a>,
    /// The subtype as written, such as `plain` in `text/plain`.
    pub media_subtype: HeaderText<'a>,
    /// Parameters of Content-Type.
    pub parameters: Vec<Parameter<'a>>,
    /// Content-ID, as written.
    pub id: Option<HeaderText<'a>>,
    /// Content-Description, as written.
    pub description: Option<HeaderText<'a>>,
    /// Content-Transfer-Encoding; `7bit` if the field is absent.
    pub encoding: Encoding<'a>,
    /// Content-MD5, as written; not verified.
    pub md5: Option<HeaderText<'a>>,
    /// Content-Disposition: type and parameters.
    pub disposition: Option<(HeaderText<'a>, Vec<Parameter<'a>>)>,
    /// The language tags in Content-Language.
    pub language: Vec<HeaderText<'a>>,
    /// Content-Location, as written.
    pub location: Option<HeaderText<'a>>,
    /// Octet range of the part's own header in the message, including the empty line.
    pub header: Range<u64>,
    /// Octet range of the part's encoded body in the message.
    pub body: Range<u64>,
    /// Number of line ends in `body`.
    pub lines: u64,
    /// Number of descendants, which follow this part in the list.
    pub(super) descendants: u32,
}

/// What a part contains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind<'a> {
    /// `text/*`.
    Text,
    /// Any other type without child parts.
    Leaf,
    /// `multipart/*`, with at least one child.
    Multipart,
    /// `message/rfc822` or `message/global`. Its only child is the attached message; the child's header is
    /// that message's header.
    Message(Box<ImapEnvelope<'a>>),
}

/// A Content-Transfer-Encoding (RFC 2045 §6).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Encoding<'a> {
    /// `7bit`, also the default.
    SevenBit,
    /// `8bit`.
    EightBit,
    /// `binary`.
    Binary,
    /// `base64`.
    Base64,
    /// `quoted-printable`.
    QuotedPrintable,
    /// Any other encoding, as written.
    Other(HeaderText<'a>),
}

impl<'a> Encoding<'a> {
    /// Parses the field's value. An empty value means the default. Ignores hyphens, because some programs
    /// write `7-bit` or `base-64`.
    pub fn from_value(value: HeaderText<'a>) -> Self {
        let token =
            value.split(|octet| matches!(octet, b' ' | b'\t' | b';' | b'(')).next().unwrap_or_default();
        let token: Vec<u8> = token.iter().copied().filter(|octet| *octet != b'-').collect();
        let known = [
            ("7bit", Self::SevenBit),
            ("", Self::SevenBit),
            ("8bit", Self::EightBit),
            ("binary", Self::Binary),
            ("base64", Self::Base64),
            ("quotedprintable", Self::QuotedPrintable),
        ];
        let found = known.into_iter().find(|(name, _)| token.eq_ignore_ascii_case(name.as_bytes()));
        found.map_or_else(|| Self::Other(value.clone()), |(_, encoding)| encoding)
    }

    /// Returns the name for BODYSTRUCTURE; upper case for known encodings.
    pub fn name(&self) -> &[u8] {
        match self {
            Self::SevenBit => b"7BIT",
            Self::EightBit => b"8BIT",
            Self::Binary => b"BINARY",
            Self::Base64 => b"BASE64",
            Self::QuotedPrintable => b"QUOTED-PRINTABLE",
            Self::Other(name) => name,
        }
    }

    /// Returns whether this is an identity encoding, which needs no decoding.
    pub fn is_identity(&self) -> bool {
        matches!(self, Self::SevenBit | Self::EightBit | Self::Binary)
    }
}

impl<'a> Structure<'a> {
    /// Returns the message itself.
    pub fn root(&self) -> &Part<'a> {
        &self.parts[0]
    }

    /// Returns all parts in document order, the message itself first.
    pub fn parts(&self) -> &[Part<'a>] {
        &self.parts
    }

    /// Returns the indexes in [`Self::parts`] of the part at `index` and all its descendants.
    pub fn subtree(&self, index: usize) -> Range<usize> {
        let descendants = self.parts.get(index).map_or(0, |part| part.descendants as usize);
        index..self.parts.len().min(index + 1 + descendants)
    }

    /// Returns the indexes in [`Self::parts`] of the children of the part at `index`, in order.
    pub fn children(&self, index: usize) -> impl Iterator<Item = usize> + '_ {
        let end = self.parts.get(index).map_or(index, |part| index + part.descendants as usize);
        let mut next = index + 1;
        std::iter::from_fn(move || {
            let child = next;
            (child <= end).then(|| {
                next = child + 1 + self.parts[child].descendants as usize;
                child
            })
        })
    }
}

impl Part<'_> {
    /// Returns whether the part has this media type, ignoring case.
    pub fn is_type(&self, media_type: &str, media_subtype: &str) -> bool {
        self.media_type.eq_ignore_ascii_case(media_type.as_bytes())
            && self.media_subtype.eq_ignore_ascii_case(media_subtype.as_bytes())
    }

    /// Returns a parameter of Content-Type, ignoring the case of its name.
    pub fn parameter(&self, name: &str) -> Option<&[u8]> {
        parameter::find(&self.parameters, name)
    }

    /// Returns whether Content-Disposition is `attachment`.
    pub fn is_attachment(&self) -> bool {
        self.disposition.as_ref().is_some_and(|(kind, _)| kind.eq_ignore_ascii_case(b"attachment"))
    }

    /// Returns the length of the encoded body, in octets.
    pub fn octets(&self) -> u64 {
        self.body.end - self.body.start
    }
}

/// Empty text.
pub(super) const EMPTY: HeaderText<'static> = Cow::Borrowed(b"");
