//! Sections and partials (octet ranges) of a message for FETCH (RFC 9051 §6.4.5). They are streamed in pieces
//! from the body store to the client, so that a large message is never in memory as a whole.

use std::ops::Range;
use std::pin::pin;

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use sterna_gateway_message::{Section as Place, Structure, header};
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_node_mailbox::message_loader::READ_HEADER_OCTETS;
use sterna_node_mailbox::{body_stream, memory};
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_types::{Error, Result};

use super::context::CommandContext;
use crate::codec::command::{Partial, Section, SectionText};
use crate::codec::writer;
use crate::response::{CommandError, CommandResult};

/// The content of a section.
pub(super) enum Content {
    /// The message has no such section.
    Absent,
    /// A range of the stored message.
    Octets(Range<u64>),
    /// The header fields that `HEADER.FIELDS` or `HEADER.FIELDS.NOT` has selected.
    Generated(Vec<u8>, Reservation),
}

/// Whether the message's structure is needed to find the section.
pub(super) fn needs_structure(section: &Section) -> bool {
    !section.part.is_empty() || section.text.is_some()
}

/// Finds the section. `structure` may be `None` only if [`needs_structure`] returns false.
pub(super) async fn find(
    section: &Section,
    structure: Option<&Structure<'_>>,
    reader: &MessageReader,
    prefix_octets: u64,
    budget: &Budget,
) -> CommandResult<Content> {
    let Some(structure) = structure else { return Ok(Content::Octets(0..reader.len())) };
    let part = || section.part.clone();
    let place = match (&section.text, section.part.is_empty()) {
        (None, true) => Place::All,
        (None, false) => Place::Part(part()),
        (Some(SectionText::Header | SectionText::Fields { .. }), true) => Place::Header,
        (Some(SectionText::Header | SectionText::Fields { .. }), false) => Place::PartHeader(part()),
        (Some(SectionText::Text), true) => Place::Text,
        (Some(SectionText::Text), false) => Place::PartText(part()),
        (Some(SectionText::Mime), _) => Place::PartMime(part()),
    };
    let Some(range) = place.range(structure, prefix_octets) else { return Ok(Content::Absent) };
    let range = range.start.min(reader.len())..range.end.min(reader.len());
    if let Some(SectionText::Fields { names, not }) = &section.text {
        let end = range.end.min(range.start + READ_HEADER_OCTETS);
        // The header, and a subset whose buffer may be twice as long.
        let mut held = memory::hold(budget, (end - range.start) as usize * 3).await?;
        let subset = header::filter(&reader.read_all(range.start..end).await?, names, *not);
        held.shrink_to(subset.capacity());
        return Ok(Content::Generated(subset, held));
    }
    Ok(Content::Octets(range))
}

/// Writes a section as the value of a FETCH item. With a partial, writes only the requested range. The caller
/// has already written the item's name; this function appends the offset of the partial to that name. If this
/// function returns `CommandError::Refused`, nothing was sent, and the caller must remove the incomplete item
/// from the output buffer.
pub(super) async fn write(
    context: &mut CommandContext<'_>,
    content: Content,
    partial: Option<Partial>,
    reader: &MessageReader,
) -> CommandResult<()> {
    if let Some(partial) = partial {
        writer::text(context.out.buffer, format_args!("<{}>", partial.offset));
    }
    context.out.buffer.push(b' ');
    match content {
        Content::Absent => context.out.buffer.extend_from_slice(b"NIL"),
        Content::Generated(octets, _held) => {
            let within = partial_range(0..octets.len() as u64, partial);
            writer::literal_head(context.out.buffer, within.end - within.start, false);
            context.out.send(&octets[within.start as usize..within.end as usize]).await?;
        }
        Content::Octets(range) => {
            let range = partial_range(range, partial);
            if let Some([header, body]) =
                reader.in_memory(range.clone()).filter(|_| range.end <= reader.len())
            {
                writer::literal_head(context.out.buffer, range.end - range.start, false);
                context.out.buffer.extend_from_slice(header);
                return Ok(context.out.send(body).await?);
            }
            let octets = body_stream::begin(reader, range.clone(), &context.imap.budget).await?;
            writer::literal_head(context.out.buffer, range.end - range.start, false);
            if range.start < range.end {
                stream(context, octets, range.end - range.start).await?;
            }
        }
    }
    Ok(())
}

/// Returns the part of `range` that the partial requests. The result is empty if the partial starts beyond
/// the end of `range`.
pub(super) fn partial_range(range: Range<u64>, partial: Option<Partial>) -> Range<u64> {
    let Some(partial) = partial else { return range };
    let start = range.start.saturating_add(partial.offset).min(range.end);
    start..start.saturating_add(partial.length.get()).min(range.end)
}

/// Sends exactly the announced number of octets. If the store cannot return them, the connection is closed,
/// because no error can be reported inside a literal.
async fn stream(
    context: &mut CommandContext<'_>,
    octets: impl Stream<Item = Result<Bytes>> + Send,
    announced: u64,
) -> CommandResult<()> {
    let mut octets = pin!(octets);
    let mut left = announced;
    while let Some(piece) = octets.next().await {
        let piece = piece.map_err(|error| abort_literal(&error))?;
        let piece = &piece[..piece.len().min(usize::try_from(left).unwrap_or(usize::MAX))];
        left -= piece.len() as u64;
        context.out.send(piece).await?;
    }
    if left > 0 {
        return Err(abort_literal(&Error::Corrupt("the body is shorter than its recorded size".into())));
    }
    Ok(())
}

/// Returns the error that closes the connection. Closing is necessary because a literal cannot be withdrawn
/// once its length was sent.
pub(super) fn abort_literal(error: &Error) -> CommandError {
    // Meaning: a message is damaged or its body is unavailable.
    // Remedy: run `sterna bodies verify --read`.
    tracing::error!(%error, "reading a message failed within a literal, closing the connection");
    CommandError::Connection(std::io::Error::other("a message could not be read to its end"))
}
