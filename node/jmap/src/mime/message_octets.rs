//! Reads ranges of a message that is stored or in memory, and finds the decoded sizes of its parts.

use std::collections::HashMap;
use std::ops::Range;

use bytes::Bytes;
use sterna_gateway_message::transfer_encoding::{Decoder, decode_part};
use sterna_gateway_message::{Encoding, Part, Structure};
use sterna_node_mailbox::message_loader::READ_HEADER_OCTETS;
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_types::Result;

use crate::protocol::error::MethodResult;
use crate::protocol::request_budget::RequestBudget;

/// Octets that are read at once for the headers or the sizes of parts. Small parts next to each other share one read.
const WINDOW_OCTETS: u64 = 256 << 10;
/// Octets that are read at each end of a long part in base64. A line has at most 1,000.
const SAMPLE_OCTETS: u64 = 2048;

/// Octets of a message.
pub(crate) enum MessageOctets<'m> {
    /// A stored message, and the length of its local header in octets. The local header consists of the
    /// fields that were prepended for this recipient on delivery.
    Stored(&'m MessageReader, u64),
    /// A message in memory.
    Loaded(&'m [u8]),
    /// The octets are not needed for the requested properties.
    None,
}

/// Returns whether the size of a part's content differs from its size in the message.
pub(crate) fn is_encoded(part: &Part<'_>) -> bool {
    matches!(part.encoding, Encoding::Base64 | Encoding::QuotedPrintable)
}

impl MessageOctets<'_> {
    /// Reads a range of the message. The offsets in `range` come from the MIME parser, so they are relative
    /// to the end of the local header.
    pub(crate) async fn read(&self, range: &Range<u64>, max_octets: u64) -> Result<Bytes> {
        let end = range.end.min(range.start + max_octets);
        match self {
            Self::Stored(reader, added) => reader.read_all(range.start + added..end + added).await,
            Self::Loaded(octets) => {
                let part = octets.get(range.start as usize..end as usize).unwrap_or_default();
                Ok(Bytes::copy_from_slice(part))
            }
            Self::None => Ok(Bytes::new()),
        }
    }

    /// Reads the header of the message, with its local header.
    pub(crate) async fn header(&self, structure: &Structure<'_>) -> Result<Bytes> {
        let range = &structure.root().header;
        match self {
            Self::Stored(reader, added) => {
                reader.read_all(0..(range.end + added).min(READ_HEADER_OCTETS)).await
            }
            _ => self.read(range, READ_HEADER_OCTETS).await,
        }
    }

    /// Reads the header of each part whose index is in the sorted list `indexes`. The header of the outermost
    /// part is that of the message.
    pub(crate) async fn part_headers(
        &self,
        structure: &Structure<'_>,
        mut indexes: &[usize],
        budget: &RequestBudget,
    ) -> MethodResult<HashMap<usize, Bytes>> {
        let mut headers = HashMap::new();
        if let [0, rest @ ..] = indexes {
            headers.insert(0, self.header(structure).await?);
            indexes = rest;
        }
        let range = |index: usize| &structure.parts()[index].header;
        while let Some(first) = indexes.first() {
            let start = range(*first).start;
            let count = indexes.partition_point(|index| range(*index).end - start <= WINDOW_OCTETS).max(1);
            let end = range(indexes[count - 1]).end;
            let _held = budget.hold((end - start).min(READ_HEADER_OCTETS) as usize).await?;
            let window = self.read(&(start..end), READ_HEADER_OCTETS).await?;
            let at = |offset: u64| window.len().min((offset - start) as usize);
            for index in &indexes[..count] {
                let section = &window[at(range(*index).start)..at(range(*index).end)];
                headers.insert(*index, Bytes::copy_from_slice(section));
            }
            indexes = &indexes[count..];
        }
        Ok(headers)
    }

    /// Returns the size after decoding of each part whose index is in the sorted list `indexes`.
    pub(crate) async fn decoded_sizes(
        &self,
        structure: &Structure<'_>,
        indexes: &[usize],
        budget: &RequestBudget,
    ) -> MethodResult<HashMap<usize, u64>> {
        let parts = structure.parts();
        let mut sizes = HashMap::new();
        let Some(end) = indexes.last().map(|last| parts[*last].body.end) else { return Ok(sizes) };
        // A window, its decoded octets, and the copy that joins the pieces of a read.
        let _held = budget.hold(3 * end.min(WINDOW_OCTETS) as usize).await?;
        let mut window = Bytes::new();
        let mut window_start = 0;
        let mut decoded = Vec::new();
        for index in indexes {
            let part = &parts[*index];
            if let Some(size) = self.regular_base64_size(part).await? {
                sizes.insert(*index, size);
                continue;
            }
            let mut decoder = Decoder::new(&part.encoding).unwrap_or_else(Decoder::identity);
            let mut size = 0;
            let mut at = part.body.start;
            while at < part.body.end {
                if at >= window_start + window.len() as u64 {
                    window = self.read(&(at..end), WINDOW_OCTETS).await?;
                    window_start = at;
                }
                let rest = &window[(at - window_start) as usize..];
                let piece = &rest[..rest.len().min((part.body.end - at) as usize)];
                if piece.is_empty() {
                    break;
                }
                decoder.push(piece, &mut decoded);
                size += decoded.drain(..).len() as u64;
                at += piece.len() as u64;
                budget.pause().await;
            }
            decoder.finish(&mut decoded);
            sizes.insert(*index, size + decoded.drain(..).len() as u64);
        }
        Ok(sizes)
    }

    /// Computes the size of a long part in base64 from its two ends, so that a list of attachments does not
    /// read them. Returns `None` for other parts, and unless the number of lines shows that they are as long
    /// as the first one.
    async fn regular_base64_size(&self, part: &Part<'_>) -> Result<Option<u64>> {
        if part.encoding != Encoding::Base64 || part.octets() <= WINDOW_OCTETS {
            return Ok(None);
        }
        let head = self.read(&part.body, SAMPLE_OCTETS).await?;
        let tail = self.read(&(part.body.end - SAMPLE_OCTETS..part.body.end), SAMPLE_OCTETS).await?;
        Ok(size_by_ends(part, &head, &tail))
    }
}

fn size_by_ends(part: &Part<'_>, head: &[u8], tail: &[u8]) -> Option<u64> {
    let after_line = |octets: &[u8]| Some(octets.iter().position(|octet| *octet == b'\n')? + 1);
    let line = &head[..after_line(head)?];
    let digits = line.trim_ascii_end().len();
    let line_size = decode_part(&part.encoding, line)?.len();
    let tail = &tail[after_line(tail)?..];
    let lines = part.lines.checked_sub(tail.iter().filter(|octet| **octet == b'\n').count() as u64)?;
    let is_regular = digits > 0
        && line_size * 4 == digits * 3
        && lines * line.len() as u64 == part.octets() - tail.len() as u64;
    let tail_size = decode_part(&part.encoding, tail)?.len() as u64;
    is_regular.then(|| lines * line_size as u64 + tail_size)
}
