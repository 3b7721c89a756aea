//! Encodes the bodies of parts as quoted-printable or base64 if they cannot be sent as they are.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::structure::{Encoding, Kind, Part};
use super::{header, parse, transfer_encoding};

/// Maximum length of an encoded line without its CRLF, in octets (RFC 2045 §6.7 and §6.8).
const ENCODED_LINE_OCTETS: usize = 76;

/// A part's new body.
pub(super) struct EncodedBody {
    pub(super) octets: Vec<u8>,
    pub(super) encoding: &'static str,
}

/// Returns a copy of the message in which a part's body is encoded if `must_encode` returns true for it.
/// Calls `write_section` to append each header section to the copy. The decoded content of every part stays
/// the same.
///
/// Parts of `multipart/signed` are not changed, since that would break their signature (RFC 1847 §2.1).
/// Bodies with an unknown encoding are not changed either.
pub(super) fn rewrite(
    message: &[u8],
    must_encode: impl Fn(&Part<'_>, &[u8]) -> bool,
    write_section: impl Fn(&Part<'_>, &[u8], &mut Vec<u8>),
) -> Vec<u8> {
    let (structure, _) = parse::parse(message);
    let mut out = Vec::with_capacity(message.len() + message.len() / 2);
    let mut copied = 0;
    let mut signed_until = 0;
    let mut is_message = true;
    for part in structure.parts() {
        let [section, body] = [&part.header, &part.body].map(as_usize);
        if section.start < signed_until {
            continue;
        }
        if part.is_type("multipart", "signed") {
            signed_until = body.end;
        }
        let encoded = encode_body(part, &message[body.clone()], &must_encode);
        out.extend_from_slice(&message[copied..section.start]);
        copied = section.end;
        let section = &message[section];
        match &encoded {
            Some(encoded) => {
                write_section(part, &with_encoding(section, encoded.encoding, is_message), &mut out);
            }
            None => write_section(part, section, &mut out),
        }
        if let Some(encoded) = encoded {
            out.extend_from_slice(&encoded.octets);
            copied = body.end;
        }
        is_message = matches!(part.kind, Kind::Message(_));
    }
    out.extend_from_slice(&message[copied..]);
    out
}

pub(super) fn as_usize(range: &Range<u64>) -> Range<usize> {
    range.start as usize..range.end as usize
}

/// Encodes the body of a part. Returns `None` if it must stay as it is.
fn encode_body(
    part: &Part<'_>,
    body: &[u8],
    must_encode: impl Fn(&Part<'_>, &[u8]) -> bool,
) -> Option<EncodedBody> {
    // Parts that contain other parts must not be encoded. The same applies to `message/*` parts without
    // children, such as `message/partial` (RFC 2046 §5.2).
    let is_leaf =
        matches!(part.kind, Kind::Text | Kind::Leaf) && !part.media_type.eq_ignore_ascii_case(b"message");
    if !is_leaf || !must_encode(part, body) {
        return None;
    }
    let decoded = match part.encoding {
        Encoding::SevenBit | Encoding::EightBit | Encoding::Binary => None,
        Encoding::QuotedPrintable | Encoding::Base64 => {
            Some(transfer_encoding::decode_part(&part.encoding, body)?)
        }
        Encoding::Other(_) => return None,
    };
    Some(encode_content(part, decoded.as_deref().unwrap_or(body)))
}

/// Encodes the decoded content of a part in the shorter encoding. Base64 stays base64.
pub(super) fn encode_content(part: &Part<'_>, content: &[u8]) -> EncodedBody {
    // Quoted-printable adds two octets for each octet that it escapes; base64 adds a third of the total
    // length. So base64 is shorter if more than a sixth of the octets need an escape.
    let escaped = count_escapes(content);
    match part.encoding == Encoding::Base64 || escaped > content.len() / 6 {
        true => EncodedBody { octets: base64(content), encoding: "base64" },
        false => EncodedBody { octets: quoted_printable(content), encoding: "quoted-printable" },
    }
}

/// Counts the octets that [`quoted_printable`] escapes, except for hyphens after soft line breaks.
fn count_escapes(content: &[u8]) -> usize {
    let mut rest = content;
    let mut starts_line = true;
    let mut count = 0;
    while let Some((octet, after)) = rest.split_first() {
        if let Some(next) = rest.strip_prefix(b"\r\n") {
            (rest, starts_line) = (next, true);
            continue;
        }
        let ends_line = after.is_empty() || after.starts_with(b"\r\n");
        count += usize::from(!is_plain(*octet, ends_line) || starts_line && *octet == b'-');
        (rest, starts_line) = (after, false);
    }
    count
}

/// Returns whether quoted-printable may leave the octet as it is (RFC 2045 §6.7, rules 2 and 3).
fn is_plain(octet: u8, ends_line: bool) -> bool {
    match octet {
        b' ' | b'\t' => !ends_line,
        _ => octet.is_ascii_graphic() && octet != b'=',
    }
}

fn base64(content: &[u8]) -> Vec<u8> {
    let lines = content.chunks(ENCODED_LINE_OCTETS / 4 * 3);
    let mut out = String::with_capacity(lines.len() * (ENCODED_LINE_OCTETS + 2));
    for line in lines {
        if !out.is_empty() {
            out.push_str("\r\n");
        }
        STANDARD.encode_string(line, &mut out);
    }
    out.into_bytes()
}

/// Encodes as quoted-printable (RFC 2045 §6.7). Each CRLF stays a line end; a bare CR or LF is escaped.
fn quoted_printable(content: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(content.len() + content.len() / 8);
    let mut rest = content;
    let mut column = 0;
    while let Some((octet, after)) = rest.split_first() {
        if let Some(next) = rest.strip_prefix(b"\r\n") {
            out.extend_from_slice(b"\r\n");
            (rest, column) = (next, 0);
            continue;
        }
        let ends_line = after.is_empty() || after.starts_with(b"\r\n");
        let is_literal = is_plain(*octet, ends_line);
        // A line that continues needs space for the `=` of its soft line break.
        let room = ENCODED_LINE_OCTETS - usize::from(!ends_line) - column;
        if room < if is_literal { 1 } else { 3 } {
            out.extend_from_slice(b"=\r\n");
            column = 0;
        }
        // A hyphen at the start of a line could form the delimiter of a multipart.
        if is_literal && (column > 0 || *octet != b'-') {
            out.push(*octet);
            column += 1;
        } else {
            out.extend_from_slice(format!("={octet:02X}").as_bytes());
            column += 3;
        }
        rest = after;
    }
    out
}

/// Returns the header section with its Content-Transfer-Encoding replaced by `encoding`. If the section is
/// the header of a message (`is_message`), also adds MIME-Version if it is missing.
pub(super) fn with_encoding(section: &[u8], encoding: &str, is_message: bool) -> Vec<u8> {
    let mut out = format!("Content-Transfer-Encoding: {encoding}\r\n").into_bytes();
    if is_message && !header::fields(section).any(|field| field.is("MIME-Version")) {
        out.extend_from_slice(b"MIME-Version: 1.0\r\n");
    }
    let mut from = 0;
    for field in header::fields(section).filter(|field| field.is("Content-Transfer-Encoding")) {
        out.extend_from_slice(&section[from..field.offset]);
        from = field.offset + field.raw.len();
    }
    out.extend_from_slice(&section[from..]);
    out
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns the decoded body of each leaf part.
    pub(crate) fn contents(message: &[u8]) -> Vec<Vec<u8>> {
        let (structure, _) = parse::parse(message);
        let leaves = structure.parts().iter().filter(|part| matches!(part.kind, Kind::Text | Kind::Leaf));
        let decode = |part: &Part<'_>| {
            transfer_encoding::decode_part(&part.encoding, &message[as_usize(&part.body)]).expect("known")
        };
        leaves.map(decode).collect()
    }
}
