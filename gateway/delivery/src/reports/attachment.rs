//! Finds the report files in a message. The type of a file is recognized by its first octets, because file
//! names and media types are often wrong.

use std::io::{Cursor, Read};

use flate2::read::GzDecoder;
use sterna_gateway_message::Summary;
use sterna_gateway_message::structure::Kind;
use sterna_gateway_message::transfer_encoding::decode_part;

/// Maximum attachments of a message that are searched for a report.
const REPORT_ATTACHMENTS: usize = 4;
/// Maximum size of a report file before decompression.
const REPORT_OCTETS: usize = 1 << 20;
/// Maximum size of a report after decompression.
pub(crate) const REPORT_UNPACKED_OCTETS: usize = 4 << 20;

/// Extracts and decompresses a message's files that may be reports. Skips damaged and oversized files.
pub(super) fn files(message: &[u8]) -> Vec<Vec<u8>> {
    let summary = Summary::from_message(message);
    let leaves = summary.structure.parts().iter().filter(|part| matches!(part.kind, Kind::Leaf | Kind::Text));
    let octets = leaves.filter_map(|part| {
        let encoded = message.get(part.body.start as usize..part.body.end as usize)?;
        // Base64 needs four octets for every three, plus line ends, so the encoded size may be 50% larger.
        let decoded =
            (encoded.len() <= REPORT_OCTETS * 3 / 2).then(|| decode_part(&part.encoding, encoded))??;
        is_candidate(&decoded).then_some(decoded)
    });
    octets.take(REPORT_ATTACHMENTS).filter_map(unpack).collect()
}

fn is_candidate(octets: &[u8]) -> bool {
    octets.starts_with(b"\x1f\x8b") || octets.starts_with(b"PK\x03\x04") || is_text(octets)
}

/// Returns whether the octets begin like XML or JSON.
fn is_text(octets: &[u8]) -> bool {
    let text = octets.strip_prefix(b"\xef\xbb\xbf").unwrap_or(octets).trim_ascii_start();
    text.starts_with(b"<") || text.starts_with(b"{")
}

/// Decompresses a file. In an archive, only the first file is read as a report.
fn unpack(octets: Vec<u8>) -> Option<Vec<u8>> {
    let unpacked = if octets.starts_with(b"\x1f\x8b") {
        read_limited(GzDecoder::new(&octets[..]))
    } else if octets.starts_with(b"PK") {
        let mut archive = zip::ZipArchive::new(Cursor::new(&octets[..])).ok()?;
        read_limited(archive.by_index(0).ok()?)
    } else {
        Some(octets)
    };
    unpacked.filter(|text| is_text(text))
}

fn read_limited(reader: impl Read) -> Option<Vec<u8>> {
    let mut unpacked = Vec::new();
    reader.take(REPORT_UNPACKED_OCTETS as u64 + 1).read_to_end(&mut unpacked).ok()?;
    (unpacked.len() <= REPORT_UNPACKED_OCTETS).then_some(unpacked)
}
