//! Chooses the charset of a part from its label and its content, because labels are often missing or wrong.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, ISO_2022_JP, UTF_8, WINDOWS_1252};
use memchr::memmem;

use crate::charset::{self, TextDecoder};

/// Length of the start of a part in which a declaration of its charset is looked for, in octets.
const START_OCTETS: usize = 4096;
/// Length of the sample from which a charset is guessed, in octets. The sample starts at the first non-ASCII
/// octet.
const SAMPLE_OCTETS: usize = 1024;

/// Decodes a part piece by piece.
pub(super) enum PartCharset {
    /// Collects the start of the text.
    Starting {
        label: Vec<u8>,
        start: Vec<u8>,
    },
    /// The label is missing, unknown, or one that programs write by default. All octets before `sample` were
    /// ASCII.
    Guessed {
        labelled: Option<&'static Encoding>,
        sample: Vec<u8>,
    },
    Known(TextDecoder),
}

impl PartCharset {
    pub(super) fn new(label: &[u8]) -> Self {
        Self::Starting { label: label.to_vec(), start: Vec::new() }
    }

    /// Decodes the next octets, and appends their text to `out`.
    pub(super) fn decode(&mut self, mut octets: &[u8], is_last: bool, out: &mut String) {
        let (next, held) = match self {
            Self::Known(decoder) => return decoder.push(octets, is_last, out),
            Self::Starting { label, start } => {
                if !fill(start, START_OCTETS, &mut octets) && !is_last {
                    return;
                }
                (Self::for_start(label, start), std::mem::take(start))
            }
            Self::Guessed { labelled, sample } => {
                if sample.is_empty() {
                    let ascii = Encoding::ascii_valid_up_to(octets);
                    out.extend(std::str::from_utf8(&octets[..ascii]));
                    octets = &octets[ascii..];
                }
                if !fill(sample, SAMPLE_OCTETS, &mut octets) && !is_last || sample.is_empty() {
                    return;
                }
                (Self::Known(TextDecoder::new(guess(*labelled, sample))), std::mem::take(sample))
            }
        };
        *self = next;
        self.decode(&held, false, out);
        self.decode(octets, is_last, out);
    }

    fn for_start(label: &[u8], start: &[u8]) -> Self {
        if let Some(decoder) = TextDecoder::special(label, start) {
            return Self::Known(decoder);
        }
        let labelled = Encoding::for_bom(start)
            .map(|(encoding, _)| encoding)
            .or_else(|| charset::declared(label))
            .or_else(|| has_japanese_escape(start).then_some(ISO_2022_JP))
            .or_else(|| declared_in_markup(start));
        match labelled {
            Some(known) if known != UTF_8 && known != WINDOWS_1252 => Self::Known(TextDecoder::new(known)),
            _ => Self::Guessed { labelled, sample: Vec::new() },
        }
    }
}

/// Moves octets to the buffer until it has this length. Returns whether it has.
fn fill(buffer: &mut Vec<u8>, length: usize, octets: &mut &[u8]) -> bool {
    let (taken, rest) = octets.split_at(octets.len().min(length - buffer.len()));
    buffer.extend_from_slice(taken);
    *octets = rest;
    buffer.len() == length
}

/// Returns whether the octets contain the sequence with which ISO-2022-JP leaves ASCII.
pub(super) fn has_japanese_escape(octets: &[u8]) -> bool {
    memchr::memchr_iter(0x1b, octets).any(|at| matches!(octets[at + 1..], [b'$', b'B' | b'@', ..]))
}

/// Returns the charset in a `meta` element of HTML, or in the declaration of XML.
fn declared_in_markup(start: &[u8]) -> Option<&'static Encoding> {
    start.split(|octet| *octet == b'<').skip(1).find_map(|tag| {
        let attribute = match tag.get(..4)? {
            b"?xml" => "encoding",
            name if name.eq_ignore_ascii_case(b"meta") => "charset",
            _ => return None,
        };
        let tag = tag.to_ascii_lowercase();
        let value = &tag[memmem::find(&tag, attribute.as_bytes())? + attribute.len()..];
        let name = value.split(|octet| b"=\"' \t\r\n;/>?".contains(octet)).find(|word| !word.is_empty())?;
        // The declaration was readable as ASCII, so the text is not in UTF-16.
        charset::declared(name).map(Encoding::output_encoding)
    })
}

fn guess(labelled: Option<&'static Encoding>, sample: &[u8]) -> &'static Encoding {
    let is_cut = sample.len() == SAMPLE_OCTETS;
    if std::str::from_utf8(sample).err().is_none_or(|error| is_cut && error.error_len().is_none()) {
        return UTF_8;
    }
    if let Some(labelled) = labelled.filter(|labelled| *labelled != UTF_8) {
        return labelled;
    }
    let high = sample.iter().filter(|octet| !octet.is_ascii()).count();
    let invalid: usize = sample.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
    // A few invalid octets, such as a quoted name in another charset, do not disprove the label.
    if labelled.is_some() && (invalid < high || is_cut && invalid < 4) {
        return UTF_8;
    }
    // The detector needs some evidence. A few accents are most likely Western.
    if high < 16 && !sample.windows(4).any(|run| run.iter().all(|octet| !octet.is_ascii())) {
        return WINDOWS_1252;
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(sample, !is_cut);
    detector.guess(None, Utf8Detection::Deny)
}
