//! Decodes Content-Transfer-Encoding (RFC 2045 §6) piece by piece, so that FETCH BINARY of a large attachment
//! needs memory for one piece only. Never fails: invalid base64 is skipped, and invalid quoted-printable is
//! kept as it is (RFC 2045 §6.7 and §6.8, RFC 7103 §8.2). Line ends are never changed, because
//! even a part of type `text` may be a file in which the octet 0x0A is not a line end.

use super::structure::Encoding;

/// Decodes one part incrementally.
#[derive(Debug, Clone)]
pub struct Decoder {
    transfer: TransferState,
}

#[derive(Debug, Clone)]
enum TransferState {
    Identity,
    Base64 { bits: u32, digits: u8 },
    QuotedPrintable(QuotedPrintable),
}

impl Decoder {
    /// Returns `None` if the encoding is unknown (`UNKNOWN-CTE`).
    pub fn new(encoding: &Encoding<'_>) -> Option<Self> {
        let transfer = match encoding {
            Encoding::SevenBit | Encoding::EightBit | Encoding::Binary => TransferState::Identity,
            Encoding::Base64 => TransferState::Base64 { bits: 0, digits: 0 },
            Encoding::QuotedPrintable => TransferState::QuotedPrintable(QuotedPrintable::default()),
            Encoding::Other(_) => return None,
        };
        Some(Self { transfer })
    }

    /// Returns a decoder that changes nothing.
    pub fn identity() -> Self {
        Self { transfer: TransferState::Identity }
    }

    /// Returns whether decoding changes nothing.
    pub fn is_identity(&self) -> bool {
        matches!(self.transfer, TransferState::Identity)
    }

    /// Decodes the next octets and appends the result to `out`.
    pub fn push(&mut self, octets: &[u8], out: &mut Vec<u8>) {
        match &mut self.transfer {
            TransferState::Identity => out.extend_from_slice(octets),
            TransferState::Base64 { bits, digits } => base64(octets, bits, digits, out),
            TransferState::QuotedPrintable(quoted) => {
                octets.iter().for_each(|octet| quoted.push(*octet, out))
            }
        }
    }

    /// Ends the input, and appends any output that the decoder has held back.
    pub fn finish(mut self, out: &mut Vec<u8>) {
        match &mut self.transfer {
            TransferState::Identity => {}
            TransferState::Base64 { bits, digits } => flush_base64(bits, digits, out),
            TransferState::QuotedPrintable(quoted) => quoted.finish(out),
        }
    }
}

/// Decodes a whole part. Returns `None` if the encoding is unknown.
pub fn decode_part(encoding: &Encoding<'_>, octets: &[u8]) -> Option<Vec<u8>> {
    let mut decoder = Decoder::new(encoding)?;
    let mut out = Vec::with_capacity(octets.len());
    decoder.push(octets, &mut out);
    decoder.finish(&mut out);
    Some(out)
}

const OTHER: u8 = 0xff;

/// The value of each base64 digit; [`OTHER`] for all other octets.
const DIGITS: [u8; 256] = {
    let alphabet = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut digits = [OTHER; 256];
    let mut value = 0;
    while value < alphabet.len() {
        digits[alphabet[value] as usize] = value as u8;
        value += 1;
    }
    digits
};

fn base64(mut octets: &[u8], bits: &mut u32, digits: &mut u8, out: &mut Vec<u8>) {
    out.reserve(octets.len() / 4 * 3);
    while let Some((first, after)) = octets.split_first() {
        if let ([a, b, c, d, rest @ ..], 0) = (octets, *digits) {
            let [a, b, c, d] = [*a, *b, *c, *d].map(|octet| DIGITS[octet as usize]);
            if (a | b | c | d) < 64 {
                let group = u32::from(a) << 18 | u32::from(b) << 12 | u32::from(c) << 6 | u32::from(d);
                out.extend_from_slice(&group.to_be_bytes()[1..]);
                octets = rest;
                continue;
            }
        }
        match DIGITS[*first as usize] {
            // Padding ends a group. More encoded data may follow.
            OTHER if *first == b'=' => flush_base64(bits, digits, out),
            OTHER => {}
            digit => {
                *bits = *bits << 6 | u32::from(digit);
                *digits += 1;
                if *digits == 4 {
                    out.extend_from_slice(&bits.to_be_bytes()[1..]);
                    (*bits, *digits) = (0, 0);
                }
            }
        }
        octets = after;
    }
}

fn flush_base64(bits: &mut u32, digits: &mut u8, out: &mut Vec<u8>) {
    match digits {
        2 => out.push((*bits >> 4) as u8),
        3 => out.extend_from_slice(&((*bits >> 2) as u16).to_be_bytes()),
        _ => {}
    }
    (*bits, *digits) = (0, 0);
}

/// Maximum number of white space octets that the decoder holds back. The decoder holds back white space until
/// it knows whether the line ends after that white space.
const HELD_OCTETS: usize = 1000;

#[derive(Debug, Clone, Default)]
struct QuotedPrintable {
    escape: Escape,
    /// White space that is dropped if the line ends after it (RFC 2045 §6.7, rule 3).
    held: Vec<u8>,
}

#[derive(Debug, Clone, Copy, Default)]
enum Escape {
    #[default]
    None,
    /// After `=`.
    Equals,
    /// After `=` and one hexadecimal digit.
    Digit(u8),
    /// After `=` and white space or CR. These octets are held back, because they turn out to be a soft line
    /// break if LF follows.
    Soft,
}

impl QuotedPrintable {
    fn push(&mut self, octet: u8, out: &mut Vec<u8>) {
        match (self.escape, octet) {
            (Escape::None, b'=') => {
                out.append(&mut self.held);
                self.escape = Escape::Equals;
            }
            (Escape::None, b' ' | b'\t') if self.held.len() < HELD_OCTETS => self.held.push(octet),
            (Escape::None, b'\r' | b'\n') => {
                self.held.clear();
                out.push(octet);
            }
            (Escape::None, _) => {
                out.append(&mut self.held);
                out.push(octet);
            }
            (Escape::Equals | Escape::Soft, b'\n') => {
                self.held.clear();
                self.escape = Escape::None;
            }
            (Escape::Equals | Escape::Soft, b' ' | b'\t' | b'\r') if self.held.len() < HELD_OCTETS => {
                self.held.push(octet);
                self.escape = Escape::Soft;
            }
            (Escape::Equals, _) if octet.is_ascii_hexdigit() => self.escape = Escape::Digit(octet),
            (Escape::Digit(high), _) if octet.is_ascii_hexdigit() => {
                let value = |octet: u8| char::from(octet).to_digit(16).unwrap_or_default() as u8;
                out.push(value(high) << 4 | value(octet));
                self.escape = Escape::None;
            }
            (Escape::Equals | Escape::Digit(_) | Escape::Soft, _) => {
                self.give_up(out);
                self.push(octet, out);
            }
        }
    }

    /// Copies an invalid escape sequence to the output unchanged.
    fn give_up(&mut self, out: &mut Vec<u8>) {
        match std::mem::take(&mut self.escape) {
            Escape::Equals | Escape::Soft => out.push(b'='),
            Escape::Digit(digit) => out.extend_from_slice(&[b'=', digit]),
            Escape::None => {}
        }
    }

    fn finish(&mut self, out: &mut Vec<u8>) {
        // A final `=` is a soft line break at the end of the part.
        if let Escape::Digit(digit) = std::mem::take(&mut self.escape) {
            out.extend_from_slice(&[b'=', digit]);
        }
        self.held.clear();
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use proptest::prelude::*;

    use super::*;

    fn text(encoding: Encoding<'_>, octets: &[u8]) -> String {
        String::from_utf8_lossy(&decode_part(&encoding, octets).expect("known")).into_owned()
    }

    #[test]
    fn quoted_printable_decodes_per_rfc_2045() {
        let quoted = |octets: &str| text(Encoding::QuotedPrintable, octets.as_bytes());
        assert_eq!(quoted("Now's the time =\r\nfor all"), "Now's the time for all");
        assert_eq!(quoted("a =  \r\nb=20 \t\r\nc=3D=3d"), "a b \r\nc==");
        assert_eq!(quoted("broken =zz =4 =G1 ="), "broken =zz =4 =G1 ");
        assert_eq!(quoted("x = y =\r\nz = \r\n"), "x = y z ");
        assert_eq!(quoted("=E2=82=AC"), "€");
    }

    #[test]
    fn base64_decodes_despite_noise_and_padding() {
        assert_eq!(text(Encoding::Base64, b"aGVs\r\nbG8=\r\n"), "hello");
        assert_eq!(text(Encoding::Base64, b"aGVsbG8=aGk="), "hellohi");
        assert_eq!(text(Encoding::Base64, b"a*G V-sbG8"), "hello");
        assert_eq!(decode_part(&Encoding::Other(b"x-uuencode"[..].into()), b""), None);
    }

    #[test]
    fn decoding_keeps_encoded_line_ends() {
        assert_eq!(text(Encoding::Base64, b"YQpiDQ=="), "a\nb\r");
        assert_eq!(text(Encoding::QuotedPrintable, b"a=0Ab\r\n"), "a\nb\r\n");
    }

    proptest! {
        #[test]
        fn decoding_does_not_depend_on_chunking(octets in proptest::collection::vec(any::<u8>(), 0..300), cuts in proptest::collection::vec(1usize..9, 1..80)) {
            for encoding in [Encoding::Base64, Encoding::QuotedPrintable, Encoding::SevenBit] {
                let whole = decode_part(&encoding, &octets).expect("known");
                let mut decoder = Decoder::new(&encoding).expect("known");
                let mut rest = &octets[..];
                let mut out = Vec::new();
                for cut in cuts.iter().cycle() {
                    let (piece, after) = rest.split_at((*cut).min(rest.len()));
                    decoder.push(piece, &mut out);
                    rest = after;
                    if rest.is_empty() { break }
                }
                decoder.finish(&mut out);
                prop_assert_eq!(out, whole);
            }
        }

        #[test]
        fn base64_round_trips(octets in proptest::collection::vec(any::<u8>(), 0..300)) {
            let encoded = base64::engine::general_purpose::STANDARD.encode(&octets);
            prop_assert_eq!(decode_part(&Encoding::Base64, encoded.as_bytes()).expect("known"), octets);
        }
    }
}
