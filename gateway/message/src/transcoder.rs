//! Converts charsets that `encoding_rs` lacks to charsets that it has, piece by piece.

use encoding_rs::{EUC_KR, Encoding, GBK, UTF_8, UTF_16BE};

const ESCAPE: u8 = 0x1b;
const SHIFT_OUT: u8 = 0x0e;
const SHIFT_IN: u8 = 0x0f;

/// A charset that needs a [`Transcoder`].
#[derive(Clone, Copy)]
pub(crate) enum Source {
    /// RFC 2152.
    Utf7,
    Utf32Be,
    Utf32Le,
    /// RFC 1557.
    Iso2022Kr,
    /// RFC 1922, as far as the text is in GB 2312.
    Iso2022Cn,
    /// RFC 1843.
    Hz,
    /// A charset with one octet for each character, and its decoder.
    SingleOctet(fn(&[u8]) -> String),
}

impl Source {
    /// Returns the charset of the transcoder's output.
    pub(crate) fn target(self) -> &'static Encoding {
        match self {
            Self::Utf7 => UTF_16BE,
            Self::Utf32Be | Self::Utf32Le | Self::SingleOctet(_) => UTF_8,
            Self::Iso2022Kr => EUC_KR,
            Self::Iso2022Cn | Self::Hz => GBK,
        }
    }
}

/// The state between two pieces of a text.
pub(crate) struct Transcoder {
    source: Source,
    /// Whether the text has left ASCII.
    is_shifted: bool,
    /// Whether an escape sequence has begun.
    is_escaped: bool,
    /// The lowest `bit_count` bits are the start of the next character.
    bits: u32,
    bit_count: u32,
}

impl Transcoder {
    pub(crate) fn new(source: Source) -> Self {
        Self { source, is_shifted: false, is_escaped: false, bits: 0, bit_count: 0 }
    }

    /// Returns the next piece in the charset [`Source::target`].
    pub(crate) fn convert(&mut self, octets: &[u8]) -> Vec<u8> {
        let step = match self.source {
            Source::SingleOctet(decode) => return decode(octets).into_bytes(),
            Source::Utf7 => Self::utf7,
            Source::Utf32Be | Source::Utf32Le => Self::utf32,
            Source::Iso2022Kr | Source::Iso2022Cn => Self::iso2022,
            Source::Hz => Self::hz,
        };
        let mut out = Vec::with_capacity(octets.len());
        octets.iter().for_each(|octet| step(self, *octet, &mut out));
        out
    }

    fn utf7(&mut self, octet: u8, out: &mut Vec<u8>) {
        let follows_plus = std::mem::take(&mut self.is_escaped);
        if let Some(digit) = base64_digit(octet).filter(|_| self.is_shifted) {
            self.bits = self.bits << 6 | u32::from(digit);
            self.bit_count += 6;
            if self.bit_count >= 16 {
                self.bit_count -= 16;
                out.extend(((self.bits >> self.bit_count) as u16).to_be_bytes());
            }
        } else if octet == b'+' {
            *self = Self { is_shifted: true, is_escaped: true, ..Self::new(self.source) };
        } else {
            if follows_plus {
                out.extend([0, b'+']);
            }
            if !std::mem::take(&mut self.is_shifted) || octet != b'-' {
                out.extend([0, octet]);
            }
        }
    }

    fn utf32(&mut self, octet: u8, out: &mut Vec<u8>) {
        self.bits = self.bits << 8 | u32::from(octet);
        self.bit_count = (self.bit_count + 8) % 32;
        if self.bit_count == 0 {
            let code =
                if matches!(self.source, Source::Utf32Le) { self.bits.swap_bytes() } else { self.bits };
            let character = char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER);
            out.extend(character.encode_utf8(&mut [0; 4]).bytes());
        }
    }

    fn iso2022(&mut self, octet: u8, out: &mut Vec<u8>) {
        match octet {
            ESCAPE => self.is_escaped = true,
            _ if self.is_escaped => self.is_escaped = (b' '..=b'/').contains(&octet),
            SHIFT_OUT | SHIFT_IN => self.is_shifted = octet == SHIFT_OUT,
            _ => self.push_shifted(octet, out),
        }
    }

    fn hz(&mut self, octet: u8, out: &mut Vec<u8>) {
        match (std::mem::take(&mut self.is_escaped), octet) {
            (true, b'{' | b'}') => self.is_shifted = octet == b'{',
            (true, b'\r') => self.is_escaped = true,
            (true, b'\n') => {}
            (true, _) => out.push(octet),
            // A tilde may also be the second octet of a character.
            (false, b'~') if self.bit_count == 0 => self.is_escaped = true,
            (false, _) => self.push_shifted(octet, out),
        }
    }

    /// Sets the high bit in characters of two octets. Each line begins in ASCII.
    fn push_shifted(&mut self, octet: u8, out: &mut Vec<u8>) {
        self.is_shifted &= octet != b'\n';
        let is_half = self.is_shifted && octet.is_ascii_graphic();
        self.bit_count = if is_half { (self.bit_count + 8) % 16 } else { 0 };
        out.push(if is_half { octet | 0x80 } else { octet });
    }
}

fn base64_digit(octet: u8) -> Option<u8> {
    memchr::memchr(octet, base64::alphabet::STANDARD.as_str().as_bytes()).map(|digit| digit as u8)
}
