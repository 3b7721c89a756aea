//! Encodes attached files whose octets stand unencoded in a message. Storing and sending treat a message as
//! lines: they remove NUL, and end each line in CRLF. That would damage such a file.

use super::structure::{Encoding, Kind, Part};
use super::{charset, parse, part_encoding};

/// Returns whether [`encode`] has a part to encode.
pub fn has_any(message: &[u8]) -> bool {
    let (structure, _) = parse::parse(message);
    structure.parts().iter().any(|part| is_raw_file(part, message))
}

/// Returns whether the CRLFs of a stored message are all line ends, so that a file may have LF in their place.
pub fn has_only_lines(message: &[u8]) -> bool {
    let (structure, _) = parse::parse(message);
    let is_octets = |part: &Part<'_>| part.encoding == Encoding::Binary || is_raw_file(part, message);
    // A reader would take a CR that is left before an LF for a part of the line end.
    !structure.parts().iter().any(is_octets) && memchr::memmem::find(message, b"\r\r\n").is_none()
}

/// Returns the message with its raw files encoded. The decoded content of every part stays the same. Parts of
/// `multipart/signed` are not changed, since that would break their signature (RFC 1847 §2.1).
pub fn encode(message: &[u8]) -> Vec<u8> {
    let must_encode = |part: &Part<'_>, _: &[u8]| is_raw_file(part, message);
    part_encoding::rewrite(message, must_encode, |_, section, out| out.extend_from_slice(section))
}

/// Returns whether the part is a file, and contains NUL, a bare CR or a bare LF.
pub(super) fn is_raw_file(part: &Part<'_>, message: &[u8]) -> bool {
    let is_binary = match part.encoding {
        Encoding::Binary => true,
        Encoding::SevenBit | Encoding::EightBit => false,
        Encoding::Base64 | Encoding::QuotedPrintable | Encoding::Other(_) => return false,
    };
    let is_text = match part.kind {
        Kind::Text => !charset::is_wide(part.parameter("charset").unwrap_or_default()),
        Kind::Leaf if !part.media_type.eq_ignore_ascii_case(b"message") => false,
        _ => return false,
    };
    let body = &message[part.body.start as usize..part.body.end as usize];
    let is_file = match message[..part.header.end as usize].ends_with(b"\r\n") {
        true => is_binary || !is_text,
        // The message was written with LF, as in a Maildir, so the LFs of a part are probably line ends too.
        false => (is_binary && !is_text) || ((is_binary || !is_text) && body.contains(&0)),
    };
    is_file && !is_lines(body)
}

fn is_lines(body: &[u8]) -> bool {
    memchr::memchr3_iter(0, b'\r', b'\n', body).all(|at| match body[at] {
        b'\r' => body.get(at + 1) == Some(&b'\n'),
        b'\n' => at > 0 && body[at - 1] == b'\r',
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::super::part_encoding::tests::contents;
    use super::super::seven_bit::to_seven_bit;
    use super::*;

    fn message(media_type: &str, encoding: &str, line_end: &str, body: &str) -> Vec<u8> {
        let header = format!("Content-Type: {media_type}\nContent-Transfer-Encoding: {encoding}\n\n");
        (header.replace('\n', line_end) + body).into_bytes()
    }

    #[test]
    fn files_are_encoded_without_change() {
        for message in [
            message("image/png", "binary", "\r\n", "a\nb"),
            message("image/png", "binary", "\n", "a\nb"),
            message("image/png", "8bit", "\r\n", "a\rb"),
            message("image/png", "8bit", "\n", "a\0b"),
            message("text/csv", "binary", "\r\n", "a\0\r\0\n\0"),
            message("text/csv; charset=utf-16", "8bit", "\r\n", "a\0"),
        ] {
            assert!(has_any(&message), "{}", message.escape_ascii());
            for encoded in [encode(&message), to_seven_bit(&message)] {
                assert!(!has_any(&encoded), "{}", encoded.escape_ascii());
                assert_eq!(contents(&encoded), contents(&message));
            }
        }
    }

    #[test]
    fn lines_are_not_files() {
        for message in [
            message("text/plain", "8bit", "\r\n", "a\nb\0"),
            message("text/plain", "binary", "\n", "a\nb"),
            message("application/pgp-keys", "7bit", "\n", "a\nb"),
            message("image/png", "base64", "\r\n", "YQ==\n"),
            message("image/png", "binary", "\r\n", "a\r\nb"),
        ] {
            assert!(!has_any(&message), "{}", message.escape_ascii());
            assert_eq!(encode(&message), message);
        }
    }
}
