//! Writes the tokens of IMAP responses (RFC 9051 §9) to a buffer.

use std::fmt;
use std::io::Write as _;

use super::cursor::is_astring_char;
use super::mailbox_name::{NameEncoding, encode};
use crate::limits;

/// Appends a decimal number without using the slower `std::fmt`, because a FETCH of a large mailbox writes
/// millions of numbers.
pub fn number(out: &mut Vec<u8>, value: u64) {
    let mut digits = [0u8; 20];
    let length = value.checked_ilog10().map_or(1, |log| log as usize + 1);
    let mut rest = value;
    for digit in digits[..length].iter_mut().rev() {
        *digit = b'0' + (rest % 10) as u8;
        rest /= 10;
    }
    // A copy of fixed length needs no call of `memcpy`.
    let end = out.len() + length;
    out.extend_from_slice(&digits);
    out.truncate(end);
}

/// Appends formatted text.
pub fn text(out: &mut Vec<u8>, arguments: fmt::Arguments<'_>) {
    out.write_fmt(arguments).expect("writing to memory cannot fail");
}

/// Appends a `string`: quoted if it is short printable ASCII, else a literal.
pub fn string(out: &mut Vec<u8>, octets: &[u8]) {
    let quotable = |byte: &u8| matches!(byte, b' '..=b'~' | b'\t');
    if octets.len() <= limits::IMAP_QUOTED_OCTETS && octets.iter().all(quotable) {
        quoted(out, octets);
    } else {
        literal(out, octets);
    }
}

/// Appends a `string` whose quoted form may contain UTF-8, for sessions with IMAP4rev2 or UTF8=ACCEPT enabled.
pub fn utf8_string(out: &mut Vec<u8>, value: &str) {
    let quotable = |character: char| !matches!(character, '\0' | '\r' | '\n');
    if value.len() <= limits::IMAP_QUOTED_OCTETS && value.chars().all(quotable) {
        quoted(out, value.as_bytes());
    } else {
        literal(out, value.as_bytes());
    }
}

fn quoted(out: &mut Vec<u8>, octets: &[u8]) {
    out.push(b'"');
    for byte in octets {
        if matches!(byte, b'"' | b'\\') {
            out.push(b'\\');
        }
        out.push(*byte);
    }
    out.push(b'"');
}

/// Appends a `literal`. NUL octets are removed, because a literal cannot contain them.
fn literal(out: &mut Vec<u8>, octets: &[u8]) {
    let nuls = octets.iter().filter(|byte| **byte == 0).count();
    literal_head(out, (octets.len() - nuls) as u64, false);
    out.extend(octets.iter().filter(|byte| **byte != 0));
}

/// Appends the start of a literal, `{n}` CRLF, or `~{n}` CRLF for octets that may contain NUL (RFC 3516). The
/// caller appends the octets.
pub fn literal_head(out: &mut Vec<u8>, octets: u64, binary: bool) {
    out.extend_from_slice(if binary { b"~{" } else { b"{" });
    number(out, octets);
    out.extend_from_slice(b"}\r\n");
}

/// Appends an `nstring`.
pub fn nstring(out: &mut Vec<u8>, octets: Option<&[u8]>) {
    match octets {
        Some(octets) => string(out, octets),
        None => out.extend_from_slice(b"NIL"),
    }
}

/// Appends an `astring`.
pub fn astring(out: &mut Vec<u8>, octets: &[u8]) {
    let is_nil = octets.eq_ignore_ascii_case(b"NIL");
    if !octets.is_empty() && !is_nil && octets.iter().all(|byte| is_astring_char(*byte)) {
        out.extend_from_slice(octets);
    } else {
        string(out, octets);
    }
}

/// Appends a mailbox name in the session's encoding, quoted where possible, because some clients do not
/// accept atoms here.
pub fn mailbox(out: &mut Vec<u8>, name: &str, encoding: NameEncoding) {
    utf8_string(out, &encode(name, encoding));
}

/// Appends the human-readable text of a status response. Non-ASCII and control characters become `?`.
pub fn resp_text(out: &mut Vec<u8>, value: &str) {
    out.extend(value.bytes().map(|byte| if matches!(byte, b' '..=b'~') { byte } else { b'?' }));
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::imap::codec::cursor::Cursor;

    proptest! {
        #[test]
        fn strings_round_trip(octets in prop::collection::vec(1u8.., 0..2_000)) {
            for write in [string, astring] {
                let mut out = Vec::new();
                write(&mut out, &octets);
                let mut cursor = Cursor::new(&out);
                let read = cursor.astring().expect("the written string parses");
                prop_assert_eq!(read.as_ref(), &octets[..]);
                prop_assert!(cursor.is_at_end());
            }
        }

        #[test]
        fn utf8_strings_round_trip(value in "[^\0]{0,40}") {
            let mut out = Vec::new();
            utf8_string(&mut out, &value);
            prop_assert_eq!(Cursor::new(&out).text(), Ok(value));
        }

        #[test]
        fn numbers_print_in_decimal(value in any::<u64>()) {
            let mut out = Vec::new();
            number(&mut out, value);
            prop_assert_eq!(out, value.to_string().into_bytes());
        }
    }
}
