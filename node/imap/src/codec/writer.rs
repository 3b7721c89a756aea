//! Writes the tokens of IMAP responses (RFC 9051 §9) to a buffer.

use std::fmt;
use std::io::Write as _;

use sterna_node_mailbox::mailbox_name::{NameEncoding, encode};

use super::cursor::is_astring_char;

/// Maximum length of a quoted string in responses, in octets. Longer strings are sent as literals, because
/// some clients limit quoted strings (RFC 2683 §3.4.1).
const IMAP_QUOTED_OCTETS: usize = 1_000;

/// Appends a decimal number without using the slower `std::fmt`, because a FETCH of a large mailbox writes
/// millions of numbers.
#[inline]
pub fn number(out: &mut Vec<u8>, value: u64) {
    /// Numbers below this have at most eight digits, which fit into one `u64`.
    const SHORT: u64 = 100_000_000;
    if value >= SHORT {
        return text(out, format_args!("{value}"));
    }
    // The digits are collected in a register. If they were written to an array one by one, copying the array
    // would stall the processor.
    let mut digits = 0_u64;
    let mut end = out.len();
    let mut rest = value as u32;
    loop {
        digits = digits << 8 | u64::from(b'0' + (rest % 10) as u8);
        (end, rest) = (end + 1, rest / 10);
        if rest == 0 {
            break;
        }
    }
    out.extend_from_slice(&digits.to_le_bytes());
    out.truncate(end);
}

/// Appends formatted text.
pub fn text(out: &mut Vec<u8>, arguments: fmt::Arguments<'_>) {
    out.write_fmt(arguments).expect("writing to memory cannot fail");
}

/// Appends a `string`: quoted if it is short printable ASCII, else a literal.
pub fn string(out: &mut Vec<u8>, octets: &[u8]) {
    let quotable = |byte: &u8| matches!(byte, b' '..=b'~' | b'\t');
    let is_plain = |byte: &u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\');
    if octets.len() > IMAP_QUOTED_OCTETS {
        return literal(out, octets);
    }
    // Unlike `all`, `fold` has no early exit, so the compiler can check many octets at once.
    if octets.iter().fold(true, |all, byte| all & is_plain(byte)) {
        out.push(b'"');
        out.extend_from_slice(octets);
        out.push(b'"');
    } else if octets.iter().all(quotable) {
        quoted(out, octets);
    } else {
        literal(out, octets);
    }
}

/// Appends a `string` whose quoted form may contain UTF-8, for sessions with IMAP4rev2 or UTF8=ACCEPT
/// enabled.
pub fn utf8_string(out: &mut Vec<u8>, value: &str) {
    let quotable = |character: char| !matches!(character, '\0' | '\r' | '\n');
    if value.len() <= IMAP_QUOTED_OCTETS && value.chars().all(quotable) {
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
    use crate::codec::cursor::Cursor;

    proptest! {
        #[test]
        fn strings_round_trip(octets in prop_oneof![
            prop::collection::vec(1u8.., 0..2_000),
            prop::collection::vec(b' '..=b'~', 0..100),
        ]) {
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
        fn numbers_print_in_decimal(bits in any::<u64>(), shift in 0..64) {
            let mut out = Vec::new();
            let value = bits >> shift;
            number(&mut out, value);
            prop_assert_eq!(out, value.to_string().into_bytes());
        }
    }
}
