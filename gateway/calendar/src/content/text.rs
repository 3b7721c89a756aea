//! Values of the type TEXT (RFC 5545 §3.3.11), and the character sets of files.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// Returns `text` as it stands in a content line.
pub fn escape(text: &str) -> String {
    let mut value = String::with_capacity(text.len());
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\\' | ';' | ',' => value.extend(['\\', character]),
            '\r' if characters.peek() == Some(&'\n') => {}
            '\r' | '\n' => value.push_str("\\n"),
            _ => value.push(character),
        }
    }
    value
}

/// Returns the text that `value` stands for. A backslash that begins no escape sequence stays.
pub fn unescape(value: &str) -> String {
    let mut text = String::with_capacity(value.len());
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            text.push(character);
            continue;
        }
        match characters.next() {
            Some('n' | 'N') => text.push('\n'),
            // Apple's and Google's programs also escape colons and quotation marks.
            Some(escaped @ ('\\' | ';' | ',' | ':' | '"')) => text.push(escaped),
            other => text.extend(['\\'].into_iter().chain(other)),
        }
    }
    text
}

/// Splits `value` at each `separator` that is not escaped. The parts stay escaped.
pub fn split(value: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut escaped = false;
    value.split(move |character| {
        let separates = !escaped && character == separator;
        escaped = !escaped && character == '\\';
        separates
    })
}

/// Converts a file in UTF-16 to UTF-8, and returns any other unchanged. Files in Latin-1 need no conversion,
/// because [`Reader`](super::Reader) decides for each line.
pub fn decode_file(octets: &[u8]) -> Cow<'_, [u8]> {
    let encoding = match octets {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => UTF_16LE,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => UTF_16BE,
        _ => return Cow::Borrowed(octets),
    };
    Cow::Owned(encoding.decode_with_bom_removal(octets).0.into_owned().into_bytes())
}

/// Decodes `octets` as `charset`. Without one that is known, they are UTF-8 if they can be, else Windows-1252.
pub(super) fn decode<'a>(octets: &'a [u8], charset: Option<&str>) -> Cow<'a, str> {
    let named = charset.and_then(|label| Encoding::for_label_no_replacement(label.as_bytes()));
    match (named.filter(|encoding| *encoding != UTF_8), str::from_utf8(octets)) {
        (Some(encoding), _) => encoding.decode_without_bom_handling(octets).0,
        (None, Ok(text)) => Cow::Borrowed(text),
        (None, Err(_)) => WINDOWS_1252.decode_without_bom_handling(octets).0,
    }
}
