//! Decodes text of a named charset (RFC 2046 §4.1.2). Never fails: invalid octets become U+FFFD. Text of a
//! missing or unknown charset is read as UTF-8 if it is valid, else as Windows-1252 (RFC 7103 §7.6).

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use mail_parser::decoders::charsets::map::charset_decoder;

use crate::transcoder::{Source, Transcoder};

/// Maximum length of a charset's name, in octets (RFC 2978 §2.3).
const NAME_OCTETS: usize = 40;

/// Returns the octets as text; borrowed if they need no conversion.
pub fn decode<'a>(charset: &[u8], octets: &'a [u8]) -> Cow<'a, str> {
    if is_unspecified(charset)
        && let Ok(text) = std::str::from_utf8(octets)
    {
        return Cow::Borrowed(text);
    }
    let Some(mut decoder) = TextDecoder::special(charset, octets) else {
        return encoding(charset, octets).decode_without_bom_handling(octets).0;
    };
    let mut text = String::new();
    decoder.push(octets, true, &mut text);
    text.shrink_to_fit();
    Cow::Owned(text)
}

/// Decodes text piece by piece, and removes its byte order mark.
pub(crate) struct TextDecoder {
    transcoder: Option<Transcoder>,
    decoder: encoding_rs::Decoder,
}

impl TextDecoder {
    pub(crate) fn new(encoding: &'static Encoding) -> Self {
        Self { transcoder: None, decoder: encoding.new_decoder_with_bom_removal() }
    }

    /// Returns a decoder if [`declared`] does not suffice: the `start` of the text decides the byte order, or
    /// `encoding_rs` lacks the charset.
    pub(crate) fn special(charset: &[u8], start: &[u8]) -> Option<Self> {
        let source = match (start, plain_name(charset).as_str()) {
            ([0xff, 0xfe, 0, 0, ..], _) => Source::Utf32Le,
            ([0, 0, 0xfe, 0xff, ..], _) => Source::Utf32Be,
            ([0xff, 0xfe, ..], _) => return Some(Self::new(UTF_16LE)),
            ([0xfe, 0xff, ..], _) => return Some(Self::new(UTF_16BE)),
            (_, "utf16" | "ucs2" | "iso10646ucs2") => return Some(Self::new(unmarked_utf16(start))),
            (_, "utf32le") | ([1..=255, ..], "utf32" | "ucs4") => Source::Utf32Le,
            (_, "utf32be" | "utf32" | "ucs4" | "iso10646ucs4") => Source::Utf32Be,
            (_, "utf7" | "csutf7" | "unicode11utf7" | "csunicode11utf7" | "unicode20utf7") => Source::Utf7,
            (_, "iso2022kr" | "csiso2022kr") => Source::Iso2022Kr,
            (_, "iso2022cn" | "iso2022cnext" | "csiso2022cn") => Source::Iso2022Cn,
            (_, "hzgb2312" | "hz") => Source::Hz,
            // The code pages 437 and 858 have their Latin letters at the same places as 850.
            (_, "ibm850" | "cp850" | "ibm437" | "cp437" | "ibm00858" | "cp858") => {
                Source::SingleOctet(charset_decoder(b"ibm850")?)
            }
            _ => return None,
        };
        Some(Self { transcoder: Some(Transcoder::new(source)), ..Self::new(source.target()) })
    }

    /// Decodes the next octets, and appends their text to `out`.
    pub(crate) fn push(&mut self, octets: &[u8], is_last: bool, out: &mut String) {
        let converted = self.transcoder.as_mut().map(|transcoder| transcoder.convert(octets));
        let octets = converted.as_deref().unwrap_or(octets);
        // `None` means that the length overflows: such a text would not fit into memory.
        let Some(most) = self.decoder.max_utf8_buffer_length(octets.len()) else { return };
        out.reserve(most);
        let _ = self.decoder.decode_to_string(octets, out, is_last);
    }
}

/// Returns the byte order of UTF-16 without a mark. It is big-endian (RFC 2781 §4.3), unless the zero octets of
/// ASCII characters show the order that Windows writes.
fn unmarked_utf16(start: &[u8]) -> &'static Encoding {
    let zeros = |first| start.iter().skip(first).step_by(2).filter(|octet| **octet == 0).count();
    if zeros(1) > zeros(0) { UTF_16LE } else { UTF_16BE }
}

/// Returns the letters and digits of a charset's name, in lower case and without the prefix `x-`.
fn plain_name(charset: &[u8]) -> String {
    let charset = if starts_with_any(charset, &[b"x-"]) { &charset[2..] } else { charset };
    let kept = charset.iter().take(NAME_OCTETS).filter(|octet| octet.is_ascii_alphanumeric());
    kept.map(|octet| char::from(octet.to_ascii_lowercase())).collect()
}

/// Looks up a name as Java, iconv or Windows spell it.
fn by_alias(charset: &[u8]) -> Option<&'static Encoding> {
    let name = plain_name(charset);
    let number =
        ["windows", "win", "cp", "ms"].iter().find_map(|prefix| name.strip_prefix(prefix)?.parse().ok());
    if let Some(number) = number {
        return code_page(number);
    }
    let label = match name.as_str() {
        "eucjp" | "eucjpms" | "eucjpwin" => "euc-jp",
        "euckr" | "uhc" | "ksc56011987" => "euc-kr",
        "euccn" => "gbk",
        "shiftjis" | "sjiswin" => "shift_jis",
        "koi8r" => "koi8-r",
        "koi8u" => "koi8-u",
        "latin9" => "iso-8859-15",
        "macroman" => "macintosh",
        "maccyrillic" => "x-mac-cyrillic",
        "tis620" => "tis-620",
        "utf16le" | "ucs2le" => "utf-16le",
        "utf16be" | "ucs2be" => "utf-16be",
        name if name.starts_with("iso2022jp") => "iso-2022-jp",
        name => name,
    };
    Encoding::for_label_no_replacement(label.as_bytes())
}

/// Returns the charset of a Windows code page.
pub(crate) fn code_page(number: i32) -> Option<&'static Encoding> {
    let label = match number {
        866 => "ibm866".into(),
        932 => "shift_jis".into(),
        936 => "gbk".into(),
        949 => "euc-kr".into(),
        950 => "big5".into(),
        10000 => "macintosh".into(),
        50220..=50222 => "iso-2022-jp".into(),
        51932 => "euc-jp".into(),
        65001 => "utf-8".into(),
        _ => format!("windows-{number}"),
    };
    Encoding::for_label(label.as_bytes())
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
    if is_unspecified(charset) {
        return None;
    }
    Encoding::for_label_no_replacement(charset).or_else(|| by_alias(charset))
}

/// Returns whether [`decode`] knows the charset. A missing charset counts as US-ASCII.
pub fn is_known(charset: &[u8]) -> bool {
    is_unspecified(charset) || declared(charset).is_some() || TextDecoder::special(charset, b"").is_some()
}

/// Returns whether the charset is missing or US-ASCII. Some programs declare US-ASCII regardless of the
/// charset that they use.
pub fn is_unspecified(charset: &[u8]) -> bool {
    charset.is_empty() || charset.eq_ignore_ascii_case(b"us-ascii") || charset.eq_ignore_ascii_case(b"ascii")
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
    fn shifted_and_wide_charsets_decode_in_pieces() {
        for (charset, octets, text) in [
            ("utf-7", &b"Gr+APwA3w-e +AOQ. 1 +- 1 +2D3eAA"[..], "Grüße ä. 1 + 1 😀"),
            ("iso-2022-kr", b"\x1b$)Ca\x0eGQ 1[\x0fb", "a한 글b"),
            ("iso-2022-cn", b"\x1b$)A\x0eVPND\r\nb", "中文\r\nb"),
            ("hz-gb-2312", b"~~~{VP6~~}~\r\nb", "~中二b"),
            ("utf-16", b"\xfe\xff\0a", "a"),
            ("utf-16", b"\x4e\x2d", "中"),
            ("utf-16", b"a\0b\0", "ab"),
            ("utf-32", b"\xff\xfe\0\0a\0\0\0", "a"),
            ("cp850", b"gr\x81n", "grün"),
        ] {
            assert_eq!(decode(charset.as_bytes(), octets), text);
            let mut decoder = TextDecoder::special(charset.as_bytes(), octets).expect(charset);
            let mut out = String::new();
            octets.chunks(1).for_each(|piece| decoder.push(piece, false, &mut out));
            assert_eq!(out, text);
        }
    }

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
