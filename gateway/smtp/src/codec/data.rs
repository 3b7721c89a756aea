//! Dot stuffing and line endings of message data (RFC 5321 §2.3.8, §4.1.1.4, §4.5.2).
//!
//! Only `CRLF . CRLF` ends a message, and a leading dot is removed only after CRLF. A bare CR or LF never
//! counts as a line ending for these rules, even when the decoder converts it to CRLF. This prevents SMTP
//! smuggling, in which two servers disagree on where a message ends, and one of them reads the rest as a
//! second message.
//!
//! Octets that are not allowed in a message are repaired or removed (RFC 7103 §6 and §7.6). Rejecting the
//! message would not help, because the recipients cannot fix the sender's mail program.

/// How to treat line endings other than CRLF.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineEndings {
    /// Bare LF becomes CRLF; bare CR is removed.
    RepairLf,
    /// Bare LF and bare CR become CRLF. Several CRs before an LF count as one.
    RepairAll,
}

/// Decodes received message data. The result does not depend on how the input is split.
#[derive(Debug)]
pub struct DataDecoder {
    endings: LineEndings,
    dots: bool,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// After CRLF, or at the start of the message.
    LineStart,
    /// After a dot at the start of a line; the dot is not yet in the output.
    Dot,
    /// After a dot at the start of a line, followed by a CR.
    DotCr,
    /// Within a line.
    Text,
    /// After a CR that is not yet in the output.
    Cr,
}

/// Result of [`DataDecoder::decode`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decoded {
    /// Octets of the input that were consumed.
    pub consumed: usize,
    /// Whether the message has ended; the rest of the input is the next command.
    pub ended: bool,
}

impl DataDecoder {
    /// Creates a decoder for DATA: removes dot stuffing and stops at the final dot.
    pub fn for_data(endings: LineEndings) -> Self {
        Self { endings, dots: true, state: State::LineStart }
    }

    /// Creates a decoder for BDAT (RFC 3030): no dot stuffing, ended by [`DataDecoder::finish`].
    pub fn for_chunks(endings: LineEndings) -> Self {
        Self { dots: false, ..Self::for_data(endings) }
    }

    /// Decodes `input` and appends the result to `message`. The result has at most twice the length of the
    /// input, plus one octet.
    pub fn decode(&mut self, input: &[u8], message: &mut Vec<u8>) -> Decoded {
        let mut index = 0;
        while let Some(&octet) = input.get(index) {
            match (self.state, octet) {
                (State::LineStart, b'.') if self.dots => {
                    self.state = State::Dot;
                    index += 1;
                }
                (State::Dot, b'\r') => {
                    self.state = State::DotCr;
                    index += 1;
                }
                (State::DotCr, b'\n') => return Decoded { consumed: index + 1, ended: true },
                // No LF follows the dot and CR, so this is not the final dot. It is treated as a stuffed dot
                // and dropped.
                (State::DotCr, _) => self.state = State::Cr,
                (State::Cr, b'\n') => {
                    message.extend_from_slice(b"\r\n");
                    self.state = State::LineStart;
                    index += 1;
                }
                (State::Cr, b'\r') if self.endings == LineEndings::RepairAll => index += 1,
                (State::Cr, _) => {
                    self.bare_cr(message);
                    self.state = State::Text;
                }
                (State::LineStart | State::Dot | State::Text, _) => {
                    self.state = State::Text;
                    index += self.text(&input[index..], message);
                }
            }
        }
        Decoded { consumed: index, ended: false }
    }

    /// Ends a message received by BDAT.
    pub fn finish(&mut self, message: &mut Vec<u8>) {
        if self.state == State::Cr {
            self.bare_cr(message);
        }
        self.state = State::LineStart;
    }

    /// Copies text to `message`. Stops after a NUL, after a bare LF, or after a CR that `decode` must examine
    /// because it may be bare or may end the line before a leading dot. A bare LF becomes CRLF, and a NUL is
    /// removed. Returns the number of octets consumed.
    fn text(&mut self, input: &[u8], message: &mut Vec<u8>) -> usize {
        let mut end = 0;
        while let Some(found) = memchr::memchr3(b'\r', b'\n', 0, &input[end..]) {
            end += found;
            match (input[end], input.get(end + 1), input.get(end + 2)) {
                (b'\r', Some(b'\n'), Some(next)) if *next != b'.' || !self.dots => end += 2,
                (b'\r', ..) => {
                    message.extend_from_slice(&input[..end]);
                    self.state = State::Cr;
                    return end + 1;
                }
                (b'\n', ..) => {
                    message.extend_from_slice(&input[..end]);
                    message.extend_from_slice(b"\r\n");
                    return end + 1;
                }
                _ => {
                    message.extend_from_slice(&input[..end]);
                    return end + 1;
                }
            }
        }
        message.extend_from_slice(input);
        input.len()
    }

    fn bare_cr(&self, message: &mut Vec<u8>) {
        if self.endings == LineEndings::RepairAll {
            message.extend_from_slice(b"\r\n");
        }
    }
}

/// Encodes a message for DATA: stuffs dots, turns bare LF into CRLF, and ends with the final dot.
#[derive(Debug)]
pub struct DataEncoder {
    last: [u8; 2], // last two octets encoded
}

impl Default for DataEncoder {
    fn default() -> Self {
        Self { last: *b"\r\n" }
    }
}

impl DataEncoder {
    /// Appends the encoded form of a piece of the message.
    pub fn encode(&mut self, message: &[u8], out: &mut Vec<u8>) {
        let mut rest = message;
        while let Some(&first) = rest.first() {
            if first == b'.' && self.last == *b"\r\n" {
                out.push(b'.');
            }
            let line = memchr::memchr(b'\n', rest).map_or(rest, |end| &rest[..=end]);
            self.line(line, out);
            rest = &rest[line.len()..];
        }
    }

    /// Appends the final dot, after CRLF if the message does not end in one.
    pub fn finish(&mut self, out: &mut Vec<u8>) {
        if self.last != *b"\r\n" {
            out.extend_from_slice(b"\r\n");
        }
        out.extend_from_slice(b".\r\n");
        self.last = *b"\r\n";
    }

    fn line(&mut self, line: &[u8], out: &mut Vec<u8>) {
        let text = line.strip_suffix(b"\n");
        let before = text.unwrap_or(line).last().copied().unwrap_or(self.last[1]);
        match text {
            Some(text) if before != b'\r' => {
                out.extend_from_slice(text);
                out.extend_from_slice(b"\r\n");
            }
            _ => out.extend_from_slice(line),
        }
        self.last = match (text, line) {
            (Some(_), _) => *b"\r\n",
            (None, [.., one, two]) => [*one, *two],
            (None, [one]) => [self.last[1], *one],
            (None, []) => self.last,
        };
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns the message and the rest of the input, or `None` if the message did not end.
    fn decode(endings: LineEndings, wire: &[u8], splits: &[usize]) -> Option<(Vec<u8>, Vec<u8>)> {
        let mut decoder = DataDecoder::for_data(endings);
        let mut message = Vec::new();
        let mut starts: Vec<usize> = splits.iter().map(|split| split % (wire.len() + 1)).collect();
        starts.extend([0, wire.len()]);
        starts.sort_unstable();
        for piece in starts.windows(2) {
            let before = message.len();
            let input = &wire[piece[0]..piece[1]];
            let decoded = decoder.decode(input, &mut message);
            assert!(message.len() - before <= 2 * input.len() + 1);
            if decoded.ended {
                return Some((message, wire[piece[0] + decoded.consumed..].to_vec()));
            }
            assert_eq!(decoded.consumed, input.len());
        }
        None
    }

    #[test]
    fn leading_dots_are_unstuffed() {
        let (message, rest) =
            decode(LineEndings::RepairLf, b"..a\r\n.b\r\n...\r\n.\r\nQUIT\r\n", &[]).expect("ended");
        assert_eq!((message.as_slice(), rest.as_slice()), (&b".a\r\nb\r\n..\r\n"[..], &b"QUIT\r\n"[..]));
        let (message, _) = decode(LineEndings::RepairLf, b".\r\n", &[]).expect("ended");
        assert!(message.is_empty());
    }

    /// Tests every combination of line endings around a dot. Only the valid combination may end the message.
    #[test]
    fn only_crlf_dot_crlf_ends_message() {
        let ends = ["\r\n", "\n", "\r", "\r\r\n", "\n\r", "\r\n\n", "\r\0\n", "\0\n", "\n\n", ""];
        for (before, after) in ends.iter().flat_map(|before| ends.map(|after| (before, after))) {
            let right = before.ends_with("\r\n") && after.starts_with("\r\n");
            let wire = format!("first{before}.{after}MAIL FROM:<x@y.z>\r\nDATA\r\nsecond\r\n.\r\n");
            for endings in [LineEndings::RepairLf, LineEndings::RepairAll] {
                let (message, rest) = decode(endings, wire.as_bytes(), &[]).expect("ended");
                assert_eq!(rest.is_empty(), !right, "{before:?}.{after:?}");
                assert_eq!(message.windows(6).any(|part| part == b"second"), !right);
                let text = String::from_utf8(message).expect("ASCII").replace("\r\n", "");
                assert!(!text.contains(['\r', '\n', '\0']), "{before:?}.{after:?}");
            }
        }
    }

    #[test]
    fn bare_line_endings_are_repaired() {
        for (endings, wire) in [
            (LineEndings::RepairLf, "a\nb\r\n.\r\n"),
            (LineEndings::RepairAll, "a\nb\r\n.\r\n"),
            (LineEndings::RepairAll, "a\rb\r\r\n.\r\n"),
            (LineEndings::RepairLf, "a\r\r\n\rb\r\n.\r\n"),
            (LineEndings::RepairAll, "a\0\r\n\0b\r\n.\r\n"),
        ] {
            let (message, _) = decode(endings, wire.as_bytes(), &[]).expect("ended");
            assert_eq!(message, b"a\r\nb\r\n", "{wire:?}");
        }
    }

    #[test]
    fn bdat_chunks_are_not_unstuffed() {
        let mut decoder = DataDecoder::for_chunks(LineEndings::RepairLf);
        let mut message = Vec::new();
        for chunk in [&b".a\r"[..], b"\n.\r\n", b"..b"] {
            assert_eq!(decoder.decode(chunk, &mut message), Decoded { consumed: chunk.len(), ended: false });
        }
        decoder.finish(&mut message);
        decoder.decode(b"\r", &mut message);
        decoder.finish(&mut message);
        assert_eq!(message, b".a\r\n.\r\n..b");
    }

    fn wire_like() -> impl Strategy<Value = Vec<u8>> {
        let octet = prop_oneof![
            4 => Just(b'\r'), 4 => Just(b'\n'), 4 => Just(b'.'), 4 => Just(b'a'), 1 => Just(0u8), 1 => any::<u8>()
        ];
        proptest::collection::vec(octet, 0..60)
    }

    proptest! {
        #[test]
        fn data_decoding_does_not_depend_on_chunking(
            mut wire in wire_like(), splits in proptest::collection::vec(any::<usize>(), 0..6), strict: bool,
        ) {
            wire.extend_from_slice(b"\r\n.\r\n");
            let endings = if strict { LineEndings::RepairLf } else { LineEndings::RepairAll };
            prop_assert_eq!(decode(endings, &wire, &splits), decode(endings, &wire, &[]));
        }

        #[test]
        fn data_encoding_round_trips(
            lines in proptest::collection::vec("[.a]{0,4}", 0..8), splits in proptest::collection::vec(any::<usize>(), 0..4),
        ) {
            let mut message: Vec<u8> = lines.iter().flat_map(|line| format!("{line}\r\n").into_bytes()).collect();
            let mut starts: Vec<usize> = splits.iter().map(|split| split % (message.len() + 1)).collect();
            starts.extend([0, message.len()]);
            starts.sort_unstable();
            let mut encoder = DataEncoder::default();
            let mut wire = Vec::new();
            for piece in starts.windows(2) {
                encoder.encode(&message[piece[0]..piece[1]], &mut wire);
            }
            encoder.finish(&mut wire);
            let decoded = decode(LineEndings::RepairLf, &wire, &[]).expect("ended");
            prop_assert_eq!(decoded, (std::mem::take(&mut message), Vec::new()));
        }

        #[test]
        fn encoded_data_contains_no_bare_line_feeds(message in wire_like()) {
            let mut encoder = DataEncoder::default();
            let mut wire = Vec::new();
            encoder.encode(&message, &mut wire);
            encoder.finish(&mut wire);
            let (_, rest) = decode(LineEndings::RepairLf, &wire, &[]).expect("ended");
            prop_assert!(rest.is_empty());
            let mut before = 0;
            for octet in wire {
                prop_assert!(octet != b'\n' || before == b'\r');
                before = octet;
            }
        }
    }
}
