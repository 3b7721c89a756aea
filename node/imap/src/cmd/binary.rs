//! The FETCH items BINARY and BINARY.SIZE (RFC 9051 §6.4.5, RFC 3516), which apply to a MIME part with its
//! transfer encoding removed. A small part is decoded in memory. A large part is streamed twice: once to
//! measure its decoded size, and once to send it.

use std::ops::Range;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use sterna_gateway_message::transfer_encoding::Decoder;
use sterna_gateway_message::{Part, Structure};
use sterna_gateway_net::budget::Budget;
use sterna_node_mailbox::pacer::Pacer;
use sterna_node_mailbox::{body_stream, memory};
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_types::Result;

use super::context::CommandContext;
use super::section::{abort_literal, partial_range};
use crate::codec::command::Partial;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};

/// Maximum size of a decoded part that BINARY holds in memory, in octets. A larger part is decoded twice:
/// first to get its size, then to send it.
const IMAP_BINARY_OCTETS: u64 = 1 << 20;

/// A part before decoding.
pub(super) struct EncodedPart<'p> {
    part: Option<&'p Part<'p>>,
    range: Range<u64>,
}

/// Length of the decoded part, and whether it contains NUL.
struct DecodedSize {
    octets: u64,
    has_nul: bool,
}

impl<'p> EncodedPart<'p> {
    /// Returns the part with this number, or the whole message for an empty path. Returns `None` if there is
    /// no such part.
    pub(super) fn find(
        structure: &'p Structure<'p>,
        path: &[u32],
        prefix_octets: u64,
        reader: &MessageReader,
    ) -> Option<Self> {
        if path.is_empty() {
            return Some(Self { part: None, range: 0..reader.len() });
        }
        let part = structure.part(path)?;
        let end = (part.body.end + prefix_octets).min(reader.len());
        Some(Self { part: Some(part), range: (part.body.start + prefix_octets).min(end)..end })
    }

    /// Returns the part's decoder, or `NO [UNKNOWN-CTE]` if its transfer encoding is unknown.
    pub(super) fn decoder(&self) -> Result<Option<Decoder>, StatusResponse> {
        let Some(part) = self.part else { return Ok(None) };
        let unknown = || StatusResponse::no("UNKNOWN-CTE", "Unknown transfer encoding");
        Decoder::new(&part.encoding).map(Some).ok_or_else(unknown)
    }

    /// Passes the decoded octets to `take`, piece by piece.
    async fn each(
        &self,
        decoder: Option<Decoder>,
        reader: &MessageReader,
        budget: &Budget,
        mut take: impl FnMut(&[u8]),
    ) -> Result<()> {
        let Some(mut decoder) = decoder else { return Ok(()) };
        let mut pieces = body_stream::begin(reader, self.range.clone(), budget).await?;
        let mut decoded = Vec::new();
        let mut pacer = Pacer::new();
        while let Some(piece) = pieces.next().await {
            decoded.clear();
            decoder.push(&piece?, &mut decoded);
            take(&decoded);
            pacer.step().await;
        }
        decoded.clear();
        decoder.finish(&mut decoded);
        take(&decoded);
        Ok(())
    }

    /// Returns the value of `BINARY.SIZE`.
    pub(super) async fn size(&self, reader: &MessageReader, budget: &Budget) -> CommandResult<u64> {
        match self.decoder()? {
            None => Ok(self.range.end - self.range.start),
            decoder => Ok(self.measure(decoder, reader, budget).await?.octets),
        }
    }

    async fn measure(
        &self,
        decoder: Option<Decoder>,
        reader: &MessageReader,
        budget: &Budget,
    ) -> Result<DecodedSize> {
        let mut measure = DecodedSize { octets: 0, has_nul: false };
        self.each(decoder, reader, budget, |piece| {
            measure.octets += piece.len() as u64;
            measure.has_nul |= piece.contains(&0);
        })
        .await?;
        Ok(measure)
    }

    /// Writes the value of a `BINARY` item. The caller has checked that [`Self::decoder`] succeeds.
    pub(super) async fn write(
        &self,
        context: &mut CommandContext<'_>,
        partial: Option<Partial>,
        reader: &MessageReader,
    ) -> CommandResult<()> {
        if let Some(partial) = partial {
            writer::text(context.out.buffer, format_args!("<{}>", partial.offset));
        }
        context.out.buffer.push(b' ');
        let decoder = self.decoder()?;
        let budget = &context.imap.budget;
        let encoded_octets = self.range.end - self.range.start;
        if decoder.is_some() && encoded_octets <= IMAP_BINARY_OCTETS {
            let _held = memory::hold(budget, encoded_octets as usize).await?;
            let mut decoded = Vec::with_capacity(encoded_octets as usize);
            self.each(decoder, reader, budget, |piece| decoded.extend_from_slice(piece)).await?;
            let within = partial_range(0..decoded.len() as u64, partial);
            let octets = &decoded[within.start as usize..within.end as usize];
            writer::literal_head(context.out.buffer, octets.len() as u64, octets.contains(&0));
            return Ok(context.out.send(octets).await?);
        }
        let measure = match decoder.clone() {
            None => DecodedSize { octets: self.range.end - self.range.start, has_nul: true },
            decoder => self.measure(decoder, reader, budget).await?,
        };
        let within = partial_range(0..measure.octets, partial);
        let octets = body_stream::begin(reader, self.range.clone(), &context.imap.budget).await?;
        writer::literal_head(context.out.buffer, within.end - within.start, measure.has_nul);
        self.send(context, decoder, within, octets).await
    }

    /// Sends the range `within` of the decoded octets.
    async fn send(
        &self,
        context: &mut CommandContext<'_>,
        mut decoder: Option<Decoder>,
        within: Range<u64>,
        mut pieces: BoxStream<'static, Result<Bytes>>,
    ) -> CommandResult<()> {
        let mut at = 0;
        let mut decoded = Vec::new();
        let mut pacer = Pacer::new();
        while at < within.end {
            pacer.step().await;
            decoded.clear();
            let piece = pieces.next().await.transpose().map_err(|error| abort_literal(&error))?;
            let is_last = piece.is_none();
            match (&mut decoder, piece) {
                (Some(decoder), Some(piece)) => decoder.push(&piece, &mut decoded),
                (None, Some(piece)) => decoded.extend_from_slice(&piece),
                (_, None) => {
                    if let Some(decoder) = decoder.take() {
                        decoder.finish(&mut decoded);
                    }
                }
            }
            let end = at + decoded.len() as u64;
            let from = within.start.clamp(at, end);
            let to = within.end.clamp(at, end);
            context.out.send(&decoded[(from - at) as usize..(to - at) as usize]).await?;
            at = end;
            if is_last && at < within.end {
                return Err(abort_literal(&sterna_storage_types::Error::Corrupt(
                    "a part decoded to fewer octets than were measured".into(),
                )));
            }
        }
        Ok(())
    }
}
