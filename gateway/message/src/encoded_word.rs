//! Decodes encoded words in header fields (RFC 2047); tolerates common errors (RFC 7103 §7.7).

use std::borrow::Cow;
use std::ops::Range;

use icu_normalizer::ComposingNormalizerBorrowed;

use super::charset;
use super::structure::Encoding;
use super::transfer_encoding::decode_part;

/// Returns the text of an unfolded header value. Never fails: invalid encoded words stay as they are.
pub fn decode(value: &[u8]) -> Cow<'_, str> {
    if memchr::memmem::find(value, b"=?").is_none() {
        return charset::decode(b"", value);
    }
    let mut text = String::with_capacity(value.len());
    // Consecutive encoded words in the same charset are collected and decoded together, because a character
    // may be split between two words.
    let mut pending: Option<(&[u8], Vec<u8>)> = None;
    let mut rest = value;
    while !rest.is_empty() {
        if let Some((word, after)) = encoded_word(rest) {
            match &mut pending {
                Some((charset, octets))
                    if charset.eq_ignore_ascii_case(word.charset) && !is_back_in_ascii(octets) =>
                {
                    octets.extend(word.octets)
                }
                _ => {
                    flush(&mut pending, &mut text);
                    pending = Some((word.charset, word.octets));
                }
            }
            rest = after;
            // White space between two encoded words is dropped (RFC 2047 §6.2).
            let spaced = rest.trim_ascii_start();
            if spaced.starts_with(b"=?") && encoded_word(spaced).is_some() {
                rest = spaced;
            }
            continue;
        }
        flush(&mut pending, &mut text);
        let end = memchr::memmem::find(&rest[1..], b"=?").map_or(rest.len(), |end| end + 1);
        text.push_str(&charset::decode(b"", &rest[..end]));
        rest = &rest[end..];
    }
    flush(&mut pending, &mut text);
    Cow::Owned(text)
}

/// Returns the text of an unfolded header value in NFC, by the rules of RFC 8621 §4.1.2.2: an encoded word is
/// decoded only if it stands between white space and its charset is known, and it yields no control
/// characters.
pub fn decode_strictly(value: &[u8]) -> String {
    let mut runs: Vec<Range<usize>> = Vec::new();
    let mut start = 0;
    for token in value.split(|octet| matches!(octet, b' ' | b'\t')) {
        let end = start + token.len();
        let is_known = |word: &Word<'_>| !word.charset.is_empty() && charset::is_known(word.charset);
        if encoded_word(token).is_some_and(|(word, rest)| rest.is_empty() && is_known(&word)) {
            match runs.last_mut() {
                Some(run) if value[run.end..start].trim_ascii().is_empty() => run.end = end,
                _ => runs.push(start..end),
            }
        }
        start = end + 1;
    }
    let mut text = String::with_capacity(value.len());
    let mut done = 0;
    for run in runs {
        text.push_str(&charset::decode(b"", &value[done..run.start]));
        done = run.end;
        text.extend(decode(&value[run]).chars().filter(|character| !character.is_control()));
    }
    text.push_str(&charset::decode(b"", &value[done..]));
    if text.is_ascii() { text } else { ComposingNormalizerBorrowed::new_nfc().normalize(&text).into_owned() }
}

/// Returns whether the octets end with the escape sequence by which ISO-2022 text returns to ASCII. The next
/// encoded word must then be decoded separately: it begins with another escape sequence, and decoders report
/// two escape sequences in a row as an error.
fn is_back_in_ascii(octets: &[u8]) -> bool {
    octets.ends_with(b"\x1b(B") || octets.ends_with(b"\x1b(J")
}

fn flush(pending: &mut Option<(&[u8], Vec<u8>)>, text: &mut String) {
    if let Some((charset, octets)) = pending.take() {
        text.push_str(&charset::decode(charset, &octets));
    }
}

struct Word<'a> {
    charset: &'a [u8],
    octets: Vec<u8>,
}

/// Maximum length of an encoded word, in octets; RFC 2047 §2 permits 75.
const WORD_OCTETS: usize = 2048;

/// Returns the encoded word at the start of `octets`, and the rest.
fn encoded_word(octets: &[u8]) -> Option<(Word<'_>, &[u8])> {
    let inner = octets.strip_prefix(b"=?")?;
    let inner = &inner[..inner.len().min(WORD_OCTETS)];
    let charset_end = memchr::memchr(b'?', inner)?;
    let charset = &inner[..charset_end];
    let after = &inner[charset_end + 1..];
    let [kind, b'?', text @ ..] = after else { return None };
    let end = memchr::memmem::find(text, b"?=")?;
    let decoded = match kind.to_ascii_lowercase() {
        b'b' => decode_part(&Encoding::Base64, &text[..end])?,
        b'q' => quoted(&text[..end]),
        _ => return None,
    };
    // RFC 2231 §5: a language may follow the charset.
    let charset = charset.split(|octet| *octet == b'*').next().unwrap_or_default();
    let consumed = 2 + charset_end + 1 + 2 + end + 2;
    Some((Word { charset, octets: decoded }, &octets[consumed..]))
}

fn quoted(text: &[u8]) -> Vec<u8> {
    let spaced: Vec<u8> = text.iter().map(|octet| if *octet == b'_' { b' ' } else { *octet }).collect();
    let mut octets = Vec::with_capacity(spaced.len());
    let mut rest = &spaced[..];
    while let Some((first, after)) = rest.split_first() {
        let hex = |octet: u8| char::from(octet).to_digit(16).map(|digit| digit as u8);
        match after {
            [high, low, after @ ..] if *first == b'=' && hex(*high).is_some() && hex(*low).is_some() => {
                octets.push(hex(*high).unwrap_or_default() << 4 | hex(*low).unwrap_or_default());
                rest = after;
            }
            _ => {
                octets.push(*first);
                rest = after;
            }
        }
    }
    octets
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn rfc_2047_examples_decode() {
        let text = |value: &str| decode(value.as_bytes()).into_owned();
        assert_eq!(text("(=?ISO-8859-1?Q?a?=)"), "(a)");
        assert_eq!(text("(=?ISO-8859-1?Q?a?= b)"), "(a b)");
        assert_eq!(text("(=?ISO-8859-1?Q?a?=  =?ISO-8859-1?Q?b?=)"), "(ab)");
        assert_eq!(text("=?ISO-8859-1?Q?a_b?="), "a b");
        assert_eq!(text("=?ISO-8859-1?B?SWYgeW91IGNhbiByZWFkIHRoaXMgeW8=?= x"), "If you can read this yo x");
        assert_eq!(text("=?utf-8?B?4oI=?= =?utf-8?B?rA==?="), "€");
        assert_eq!(text("=?utf-8*en?q?=E2=82=AC?="), "€");
        let japanese = "=?ISO-2022-JP?B?GyRCMnE1RBsoQg==?= =?ISO-2022-JP?B?GyRCPDwbKEI=?=";
        assert_eq!(text(japanese), "会議室");
    }

    #[test]
    fn malformed_encoded_words_stay_unchanged() {
        let text = |value: &[u8]| decode(value).into_owned();
        assert_eq!(text(b"=?utf-8?x?abc?= =?"), "=?utf-8?x?abc?= =?");
        assert_eq!(text(b"gr\xfcn =?utf-8?q?=zz?="), "grün =zz");
    }

    proptest! {
        #[test]
        fn arbitrary_encoded_words_never_panic(value in "([=?bqBQ ]|utf-8|[a-z0-9]|\\PC){0,60}") {
            decode(value.as_bytes());
        }
    }
}
