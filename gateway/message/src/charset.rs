//! Decodes text of a named charset (RFC 2046 §4.1.2). Never fails: invalid octets become U+FFFD. Text of a
//! missing or unknown charset is read as UTF-8 if it is valid, else as Windows-1252 (RFC 7103 §7.6).

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

/// Returns the octets as text; borrowed if they need no conversion.
pub fn decode<'a>(charset: &[u8], octets: &'a [u8]) -> Cow<'a, str> {
    if let Ok(text) = std::str::from_utf8(octets)
        && (octets.is_ascii() && !is_stateful(charset) || is_unspecified(charset))
    {
        return Cow::Borrowed(text);
    }
    if charset.eq_ignore_ascii_case(b"utf-7")
        && let Some(decoder) = mail_parser::decoders::charsets::map::charset_decoder(b"utf-7")
    {
        return Cow::Owned(decoder(octets));
    }
    encoding(charset, octets).decode_without_bom_handling(octets).0
}

/// Returns the decoder for a charset. If the charset is missing or unknown, it chooses UTF-8 if `sample` is
/// valid UTF-8, and Windows-1252 otherwise.
pub fn encoding(charset: &[u8], sample: &[u8]) -> &'static Encoding {
    match declared(charset) {
        Some(found) => found,
        _ if std::str::from_utf8(sample).map_or_else(|error| error.error_len().is_none(), |_| true) => UTF_8,
        _ => WINDOWS_1252,
    }
}

/// Returns the decoder for a charset. Returns `None` if the charset is missing or unknown; the caller must
/// then guess it from the text.
pub fn declared(charset: &[u8]) -> Option<&'static Encoding> {
    Encoding::for_label(charset).filter(|_| !is_unspecified(charset))
}

/// Returns whether the charset is missing or US-ASCII. Some programs declare US-ASCII regardless of the
/// charset that they use.
fn is_unspecified(charset: &[u8]) -> bool {
    charset.is_empty() || charset.eq_ignore_ascii_case(b"us-ascii") || charset.eq_ignore_ascii_case(b"ascii")
}

/// Returns whether octets below 128 can encode characters other than ASCII, as in UTF-7 or ISO-2022-JP.
fn is_stateful(charset: &[u8]) -> bool {
    is_wide(charset) || starts_with_any(charset, &[b"utf-7", b"iso-2022", b"hz-", b"csiso2022"])
}

/// Returns whether the charset uses code units of several octets, as UTF-16 does: an octet with the value of
/// LF may then be part of another character.
pub fn is_wide(charset: &[u8]) -> bool {
    starts_with_any(charset, &[b"utf-16", b"utf-32", b"ucs-", b"unicode", b"iso-10646"])
}

fn starts_with_any(charset: &[u8], names: &[&[u8]]) -> bool {
    names.iter().any(|name| charset.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn charsets_decode_even_if_unknown_or_wrong() {
        assert_eq!(decode(b"utf-8", "grün".as_bytes()), "grün");
        assert_eq!(decode(b"ISO-8859-1", b"gr\xfcn"), "grün");
        assert_eq!(decode(b"koi8-r", b"\xf0\xd2\xc9\xd7\xc5\xd4"), "Привет");
        assert_eq!(decode(b"iso-2022-jp", b"\x1b$B%O\x1b(B"), "ハ");
        assert_eq!(decode(b"utf-7", b"+ZYeB9FH6ckh5Pg-, 1980."), "文致出版社, 1980.");
        assert_eq!(decode(b"us-ascii", "grün".as_bytes()), "grün");
        assert_eq!(decode(b"no-such", b"gr\xfcn"), "grün");
        assert_eq!(decode(b"utf-8", b"gr\xfcn"), "gr\u{fffd}n");
    }
}
