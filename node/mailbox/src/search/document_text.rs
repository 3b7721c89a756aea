//! The text of a message's PDF files and office documents. This text can be found only through the search
//! index, because converting a document takes too long for a search that reads the messages directly.

use std::time::Duration;

use sterna_gateway_message::Summary;
use sterna_gateway_message::documents::{Conversion, DOCUMENT_OCTETS, DocumentConverter};
use sterna_gateway_message::search::{PartText, documents, tolerant_decoder};
use sterna_storage_types::Result;
use tokio::time::Instant;

use super::message_text::MessageText;
use crate::search::metrics;

/// Maximum number of attachments per message that are read for the search index. Each is read by a separate
/// process.
///
/// Past the limit: the text of further documents is not found.
const DOCUMENTS: usize = 50;
/// Timeout for reading all documents of a message. It is long enough even if the machine is busy with more
/// urgent work.
const DOCUMENTS_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns whether the message with this stored summary has documents.
pub fn has_documents(summary: &[u8]) -> bool {
    Summary::decode(summary).is_ok_and(|summary| documents(&summary.structure).next().is_some())
}

/// Appends the text of each document as one line, normalized for searching (`message::search::folding`).
/// Stops when `out` has `most` octets. A document's text may therefore be truncated in the index. The text of
/// the message's other parts is never truncated. Returns whether all documents were read completely.
pub(crate) async fn push_documents(
    message: MessageText<'_>,
    converter: &DocumentConverter,
    most: usize,
    out: &mut String,
) -> Result<bool> {
    let deadline = Instant::now() + DOCUMENTS_TIMEOUT;
    let mut is_complete = documents(&message.summary.structure).nth(DOCUMENTS).is_none();
    for part in documents(&message.summary.structure).take(DOCUMENTS) {
        if out.len() >= most {
            return Ok(false);
        }
        let decoder = tolerant_decoder(part);
        let added = u64::from(message.local_header_octets);
        let range = part.body.start + added..(part.body.end + added).min(message.reader.len());
        // Base64 makes a document a third longer, and line endings add more.
        if range.is_empty() || range.end - range.start > DOCUMENT_OCTETS * 3 / 2 {
            metrics::document_read(Conversion::Unreadable);
            is_complete &= range.is_empty();
            continue;
        }
        let mut text = PartText::plain();
        let mut pieces = message.reader.read(range);
        let collect = |piece: &[u8]| {
            if out.len() < most {
                text.push(piece, out);
            }
        };
        let conversion = converter.convert(&mut pieces, decoder, deadline, collect).await?;
        text.finish(out);
        is_complete &= conversion == Conversion::Read && out.len() < most;
        out.truncate(out.floor_char_boundary(most.saturating_sub(1)));
        out.push('\n');
        metrics::document_read(conversion);
    }
    Ok(is_complete)
}
