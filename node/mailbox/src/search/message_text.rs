//! Reads the searchable text of a stored message, piece by piece. The indexer uses this code, and so do
//! searches that bypass the index. A search therefore finds the same messages with or without the index.

use std::ops::Range;

use futures::StreamExt as _;
use sterna_gateway_message::header::HEADER_OCTETS;
use sterna_gateway_message::search::{
    FILE_START_OCTETS, FileContent, LinkFinder, PartText, RawCharset, RegionKind, SEARCHED_FILE_OCTETS,
    Simplifier, TnefNames, push_encoded_message, push_header, push_part_names, regions,
};
use sterna_gateway_message::{Part, Section, Summary};
use sterna_gateway_net::budget;
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_types::Result;

/// Octets of a message that a search decodes before it yields to other tasks.
const SEARCH_PIECE_OCTETS: usize = 16 * 1024;

/// Which part of a message a text is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextSection {
    /// Header fields, and names of attachments. Only the search key TEXT matches them.
    Header,
    /// Text parts, headers of attached messages, and file names in TNEF. The search keys TEXT and BODY both match them.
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
    /// folded and simplified for searching. Line breaks separate fields and parts, so a
    /// match cannot span two fields or parts.
    pub async fn read(
        &self,
        with_header: bool,
        mut each: impl FnMut(TextSection, &str) -> bool + Send,
    ) -> Result<()> {
        let mut simplifier = Simplifier::default();
        self.read_folded(with_header, |section, text| each(section, simplifier.push(text))).await
    }

    /// Like [`Self::read`], but does not simplify the text.
    pub(super) async fn read_folded(
        &self,
        with_header: bool,
        each: impl FnMut(TextSection, &str) -> bool + Send,
    ) -> Result<()> {
        self.read_with(with_header, PartText::new, each).await
    }

    /// Passes host and path of each link in the body to `each`, also of those that only a tag of HTML has.
    pub(crate) async fn read_links(&self, each: &mut (dyn FnMut(&str, &str) + Send)) -> Result<()> {
        let mut finder = LinkFinder::default();
        let find = |_: TextSection, text: &str| {
            finder.push(text, &mut *each);
            true
        };
        self.read_with(false, PartText::with_tags, find).await
    }

    async fn read_with(
        &self,
        with_header: bool,
        decoder: fn(&Part<'_>) -> PartText,
        mut each: impl FnMut(TextSection, &str) -> bool + Send,
    ) -> Result<()> {
        let structure = &self.summary.structure;
        let added = u64::from(self.local_header_octets);
        let charset = RawCharset::of(structure);
        let mut text = String::new();
        if with_header {
            let range = Section::Header.range(structure, added).unwrap_or(0..0);
            let header = self.header(range).await?;
            push_header(&header, charset, &mut text);
            push_part_names(structure, &mut text);
            pause_after(header.len()).await;
            if !pass_on(&text, |piece| each(TextSection::Header, piece)).await {
                return Ok(());
            }
        }
        let mut each = |piece: &str| each(TextSection::Body, piece);
        let mut file_octets_left = SEARCHED_FILE_OCTETS;
        for region in regions(structure) {
            let part = &structure.parts()[region.part];
            let mut range = region.range.start + added..(region.range.end + added).min(self.reader.len());
            let mut content = FileContent::Text;
            if region.kind == RegionKind::File {
                let limited = range.start..range.end.min(range.start + file_octets_left);
                content = Box::pin(self.file_content(part, limited.clone())).await?;
                // In TNEF, a name can follow any amount of other files.
                if matches!(content, FileContent::Text | FileContent::Message) {
                    file_octets_left -= limited.end - limited.start;
                    range = limited;
                }
            }
            if range.is_empty() || content == FileContent::Binary {
                continue;
            }
            text.clear();
            if region.kind == RegionKind::Header {
                let header = self.header(range).await?;
                push_header(&header, charset, &mut text);
                pause_after(header.len()).await;
            } else if content == FileContent::Message {
                let body = self.reader.read_all(range).await?;
                budget::compute(|| push_encoded_message(part, &body, &mut text)).await;
            } else if content == FileContent::Tnef {
                Box::pin(self.push_tnef_names(part, range, &mut text)).await?;
            } else if !Box::pin(self.read_part(decoder(part), range, &mut each)).await? {
                return Ok(());
            }
            text.push('\n');
            if !pass_on(&text, &mut each).await {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Passes the text of a part to `each`. Returns `false` as soon as `each` does.
    async fn read_part(
        &self,
        mut part: PartText,
        range: Range<u64>,
        each: &mut (dyn FnMut(&str) -> bool + Send),
    ) -> Result<bool> {
        let mut text = String::new();
        let mut pieces = self.reader.read(range);
        while let Some(piece) = pieces.next().await {
            // A body in memory arrives as a single piece, so split it.
            for piece in piece?.chunks(SEARCH_PIECE_OCTETS) {
                part.push(piece, &mut text);
                pause_after(piece.len()).await;
                if !each(&text) {
                    return Ok(false);
                }
                text.clear();
            }
        }
        part.finish(&mut text);
        Ok(each(&text))
    }

    async fn push_tnef_names(&self, part: &Part<'_>, range: Range<u64>, out: &mut String) -> Result<()> {
        let mut names = TnefNames::new(part);
        let mut pieces = self.reader.read(range);
        while let Some(piece) = pieces.next().await {
            for piece in piece?.chunks(SEARCH_PIECE_OCTETS) {
                names.push(piece);
                pause_after(piece.len()).await;
            }
        }
        budget::compute(|| names.finish(out)).await;
        Ok(())
    }

    async fn file_content(&self, part: &Part<'_>, range: Range<u64>) -> Result<FileContent> {
        if range.is_empty() {
            return Ok(FileContent::Binary);
        }
        let start = self.reader.read_all(range.start..range.end.min(range.start + FILE_START_OCTETS)).await?;
        pause_after(start.len()).await;
        Ok(FileContent::of(part, &start))
    }

    async fn header(&self, range: Range<u64>) -> Result<bytes::Bytes> {
        let end = range.end.min(range.start + HEADER_OCTETS as u64).min(self.reader.len());
        self.reader.read_all(range.start..end).await
    }
}

/// Simplifies a folded text that ends with a line break.
pub(crate) async fn simplified(folded: String) -> String {
    if folded.is_ascii() {
        return folded;
    }
    let mut simplifier = Simplifier::default();
    let mut text = String::with_capacity(folded.len());
    let collect = |piece: &str| {
        text.push_str(simplifier.push(piece));
        true
    };
    pass_on(&folded, collect).await;
    text
}

/// Passes a text to `each` in pieces, and yields between them. Returns `false` as soon as `each` does.
async fn pass_on(mut text: &str, mut each: impl FnMut(&str) -> bool + Send) -> bool {
    while text.len() > SEARCH_PIECE_OCTETS {
        let (piece, rest) = text.split_at(text.floor_char_boundary(SEARCH_PIECE_OCTETS));
        if !each(piece) {
            return false;
        }
        text = rest;
        tokio::task::yield_now().await;
    }
    each(text)
}

/// Yields to other tasks if `octets`, the amount just decoded, is large. Decoding a long text takes
/// milliseconds.
async fn pause_after(octets: usize) {
    match octets {
        0..SEARCH_PIECE_OCTETS => tokio::task::consume_budget().await,
        _ => tokio::task::yield_now().await,
    }
}
