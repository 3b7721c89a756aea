//! Finds command lines in the input (RFC 5321 §2.3.8, §4.5.3.1.4).

use bytes::{Buf, BytesMut};

/// Finds lines of limited length; overlong lines are dropped while they arrive.
#[derive(Debug, Default)]
pub(super) struct LineReader {
    skipping: bool,
}

/// Result of [`LineReader::next`].
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line {
    /// No complete line yet.
    Partial,
    /// The input starts with a line of this many octets, followed by CRLF. The caller reads it, then calls
    /// [`take`].
    Whole(usize),
    /// A line that ended in bare LF; already removed from the input.
    WithoutCr,
    /// A line over the limit; already removed from the input.
    TooLong,
}

impl LineReader {
    /// Looks for a line of at most `limit` octets.
    pub(super) fn next(&mut self, input: &mut BytesMut, limit: usize) -> Line {
        match memchr::memchr(b'\n', input) {
            None => {
                if self.skipping || input.len() > limit {
                    self.skipping = true;
                    input.clear();
                }
                Line::Partial
            }
            Some(end) if self.skipping || end > limit => {
                self.skipping = false;
                input.advance(end + 1);
                Line::TooLong
            }
            Some(end) if end > 0 && input[end - 1] == b'\r' => Line::Whole(end - 1),
            Some(end) => {
                input.advance(end + 1);
                Line::WithoutCr
            }
        }
    }
}

/// Removes a line of `line_octets` octets and its CRLF from the input.
pub(super) fn take(input: &mut BytesMut, line_octets: usize) {
    input.advance(line_octets + 2);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_reader_rejects_overlong_lines() {
        let mut reader = LineReader::default();
        let mut input = BytesMut::from(&b"NOOP\r\nlf only\nlonger than eight\r\nsplit, and lon"[..]);
        assert_eq!(reader.next(&mut input, 8), Line::Whole(4));
        take(&mut input, 4);
        assert_eq!(reader.next(&mut input, 8), Line::WithoutCr);
        assert_eq!(reader.next(&mut input, 8), Line::TooLong);
        assert_eq!(reader.next(&mut input, 8), Line::Partial);
        assert!(input.is_empty(), "a line that is too long is discarded");
        input.extend_from_slice(b"ger\r\n\r\n");
        assert_eq!(reader.next(&mut input, 8), Line::TooLong);
        assert_eq!(reader.next(&mut input, 8), Line::Whole(0));
    }
}
