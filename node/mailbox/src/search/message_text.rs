//! Reads the searchable text of a stored message, piece by piece. The indexer uses this code, and so do
//! searches that bypass the index. A search therefore finds the same messages with or without the index.

use futures::StreamExt as _;
use sterna_gateway_message::header::HEADER_OCTETS;
use sterna_gateway_message::search::{PartText, RegionKind, push_header, push_part_names, regions};
use sterna_gateway_message::{Section, Summary};
use sterna_storage_stores::mailstore::MessageReader;
use sterna_storage_types::Result;

/// Octets of a message that a search decodes before it yields to other tasks.
const SEARCH_PIECE_OCTETS: usize = 16 * 1024;

/// Which part of a message a text is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextSection {
    /// Header fields, and names of attachments. Only the search key TEXT matches them.
    Header,
    /// Text parts, and headers of attached messages. The search keys TEXT and BODY both match them.
    Body,
}

/// A stored message, with the data that is needed to read its searchable text.
#[derive(Clone, Copy)]
pub struct MessageText<'m> {
    /// The message's octets.
    pub reader: &'m MessageReader,
    /// The message's summary.
    pub summary: &'m Summary<'m>,
    /// Length of the header fields that were added in front at delivery.
    pub local_header_octets: u32,
}

impl MessageText<'_> {
    /// Passes the text to `each`, starting with the header, until `each` returns `false`. The text is
    /// normalized for searching (`message::search::folding`). Line breaks separate fields and parts, so a
    /// match cannot span two fields or parts.
    pub async fn read(
        &self,
        with_header: bool,
        mut each: impl FnMut(TextSection, &str) -> bool + Send,
    ) -> Result<()> {
        let structure = &self.summary.structure;
        let added = u64::from(self.local_header_octets);
        let mut text = String::new();
        if with_header {
            let range = Section::Header.range(structure, added).unwrap_or(0..0);
            let header = self.header(range).await?;
            push_header(&header, &mut text);
            push_part_names(structure, &mut text);
            pause_after(header.len()).await;
            if !each(TextSection::Header, &text) {
                return Ok(());
            }
        }
        for region in regions(structure) {
            let range = region.range.start + added..(region.range.end + added).min(self.reader.len());
            if range.is_empty() {
                continue;
            }
            text.clear();
            match region.kind {
                RegionKind::Header => {
                    let header = self.header(range).await?;
                    push_header(&header, &mut text);
                    pause_after(header.len()).await;
                }
                RegionKind::Text => {
                    let Some(mut part) = PartText::new(&structure.parts()[region.part]) else { continue };
                    let mut pieces = self.reader.read(range);
                    while let Some(piece) = pieces.next().await {
                        // A body in memory arrives as a single piece, so split it.
                        for piece in piece?.chunks(SEARCH_PIECE_OCTETS) {
                            part.push(piece, &mut text);
                            pause_after(piece.len()).await;
                            if !each(TextSection::Body, &text) {
                                return Ok(());
                            }
                            text.clear();
                        }
                    }
                    part.finish(&mut text);
                }
            }
            text.push('\n');
            if !each(TextSection::Body, &text) {
                return Ok(());
            }
        }
        Ok(())
    }

    async fn header(&self, range: std::ops::Range<u64>) -> Result<bytes::Bytes> {
        let end = range.end.min(range.start + HEADER_OCTETS as u64).min(self.reader.len());
        self.reader.read_all(range.start..end).await
    }
}

/// Yields to other tasks if `octets`, the amount just decoded, is large. Decoding a long text takes
/// milliseconds.
async fn pause_after(octets: usize) {
    match octets {
        0..SEARCH_PIECE_OCTETS => tokio::task::consume_budget().await,
        _ => tokio::task::yield_now().await,
    }
}
