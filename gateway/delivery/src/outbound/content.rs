//! The message that a delivery sends: the added header, followed by the stored body. The body is read while
//! it is sent.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use sterna_gateway_message::{header, offload, seven_bit};
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_gateway_sieve::{HeaderEdit, apply_edits};
use sterna_storage_bodies::BodyReader;
use sterna_storage_types::{Error, Result, boxed};
use tokio::sync::OnceCell;

use super::route_config::DkimSignatures;
use super::signature_limit;

/// Time that a local delivery from the queue may wait for memory.
///
/// Past the limit: it is retried later.
pub(crate) const QUEUE_MEMORY_TIMEOUT: Duration = Duration::from_secs(60);

type HeaderChange = Box<dyn FnOnce(&[u8]) -> Vec<u8> + Send>;

/// A message that can be sent any number of times. Cheap to clone.
#[derive(Clone)]
pub struct Content {
    head: Bytes,
    body: Body,
    /// Octets at the start of a stored body that are not sent, because `head` has their changed form.
    skipped_octets: u64,
    /// The memory reservation for such a `head`.
    _memory: Option<Arc<Reservation>>,
    /// The message converted to US-ASCII. Set when a server first needs that form.
    seven_bit: Arc<OnceCell<SevenBit>>,
}

#[derive(Clone)]
enum Body {
    Stored { reader: Arc<BodyReader>, budget: Budget },
    Loaded(Bytes),
}

/// A message converted to US-ASCII, with its memory reservation.
struct SevenBit {
    head: Bytes,
    body: Bytes,
    _memory: Option<Reservation>,
}

#[boxed]
impl Content {
    /// Creates the content from a stored body, preceded by the header lines in `head`. `budget` limits the
    /// memory of messages that must be converted.
    pub fn stored(head: impl Into<Bytes>, body: BodyReader, budget: Budget) -> Self {
        Self::new(head.into(), Body::Stored { reader: Arc::new(body), budget })
    }

    /// Creates the content from octets in memory.
    pub fn loaded(octets: impl Into<Bytes>) -> Self {
        Self::new(Bytes::new(), Body::Loaded(octets.into()))
    }

    /// Returns the same message with `field` added in front of its header. `field` must end in CRLF.
    pub fn with_field(&self, field: &str) -> Self {
        Self {
            head: [field.as_bytes(), &self.head].concat().into(),
            seven_bit: Arc::default(),
            ..self.clone()
        }
    }

    /// Returns content from [`Self::stored`] with other header lines before its body.
    pub fn with_head(&self, head: String) -> Self {
        Self::new(head.into(), self.body.clone())
    }

    /// Returns the body with `added_header` in front, after a script's changes to the combined header. Only
    /// the header is read into memory; it must be within the parser's limits.
    pub async fn edited(&self, added_header: String, edits: Vec<HeaderEdit>) -> Result<Self> {
        self.with_header(Box::new(move |section| apply_edits(added_header.as_bytes(), section, &edits))).await
    }

    /// Returns the same message with no more DKIM signatures than `limit` allows.
    pub(super) async fn with_signatures(&self, limit: DkimSignatures) -> Result<Self> {
        if limit == DkimSignatures::All {
            return Ok(self.clone());
        }
        self.with_whole_header(Box::new(move |section| signature_limit::apply(limit, section))).await
    }

    /// Returns the same message with what `change` makes of its header, the added fields included.
    pub(crate) async fn with_whole_header(&self, change: HeaderChange) -> Result<Self> {
        let head = self.head.clone();
        let has_whole_header = self.skipped_octets > 0;
        self.with_header(Box::new(move |section| match has_whole_header {
            true => change(&head),
            false => change(&[&head[..], section].concat()),
        }))
        .await
    }

    /// Returns the added fields of a stored message; after a change of its header, all fields.
    pub(crate) fn head(&self) -> &[u8] {
        &self.head
    }

    /// Replaces `head` and the body's header by what `change` makes of the latter.
    async fn with_header(&self, change: HeaderChange) -> Result<Self> {
        let (reader, budget) = match &self.body {
            Body::Stored { reader, budget } => (reader, budget),
            Body::Loaded(octets) => {
                let (section, body) = octets.split_at(header::length(octets));
                return Ok(Self::loaded([&change(section)[..], body].concat()));
            }
        };
        let length = reader.len().min(header::HEADER_OCTETS as u64);
        let reading = reserve(budget, 4 * length).await?;
        let start = reader.read_all(0..length).await?;
        let edited = offload::run(start, move |start| {
            let section = &start[..header::length(start)];
            (section.len() as u64, change(section))
        });
        let (skipped_octets, head) =
            edited.await.map_err(|error| Error::Overloaded(error.to_string().into()))?;
        drop(reading);
        let memory = Some(Arc::new(reserve(budget, head.len() as u64).await?));
        Ok(Self { skipped_octets, _memory: memory, ..Self::new(head.into(), self.body.clone()) })
    }

    fn new(head: Bytes, body: Body) -> Self {
        Self { head, body, skipped_octets: 0, _memory: None, seven_bit: Arc::default() }
    }

    /// Returns the length in octets.
    pub fn octets(&self) -> u64 {
        let body = match &self.body {
            Body::Stored { reader, .. } => reader.len() - self.skipped_octets,
            Body::Loaded(octets) => octets.len() as u64,
        };
        self.head.len() as u64 + body
    }

    /// Returns the message in US-ASCII, for servers without 8BITMIME or SMTPUTF8. All clones share the
    /// converted message, and its memory is released when the last clone is dropped.
    pub(super) async fn to_seven_bit(&self) -> Result<Self> {
        let converted = self.seven_bit.get_or_try_init(|| self.convert()).await?;
        let seven_bit = Arc::clone(&self.seven_bit);
        Ok(Self { seven_bit, ..Self::new(converted.head.clone(), Body::Loaded(converted.body.clone())) })
    }

    async fn convert(&self) -> Result<SevenBit> {
        let (mut octets, memory) = match &self.body {
            Body::Loaded(octets) => (octets.clone(), None),
            Body::Stored { reader, budget } => {
                // Reserve memory for the message and for its converted form, which is at most 50% longer.
                let memory = reserve(budget, reader.len() / 2 * 5).await?;
                (reader.read_all(self.skipped_octets..reader.len()).await?, Some(memory))
            }
        };
        // The conversion needs the MIME fields together with the body.
        let mut head = self.head.clone();
        if self.skipped_octets > 0 {
            octets = [std::mem::take(&mut head), octets].concat().into();
        }
        let convert = async |octets: Bytes| {
            // The octets may already be ASCII, for example if only an envelope address needs SMTPUTF8.
            // Converting them would break the DKIM signature needlessly.
            if octets.is_ascii() {
                return Ok(octets);
            }
            let converted = offload::run(octets, seven_bit::to_seven_bit).await;
            converted.map(Bytes::from).map_err(|error| Error::Overloaded(error.to_string().into()))
        };
        Ok(SevenBit { head: convert(head).await?, body: convert(octets).await?, _memory: memory })
    }

    /// Returns the octets in pieces, from the start.
    pub(super) fn stream(&self) -> BoxStream<'static, Result<Bytes>> {
        let body = match &self.body {
            Body::Stored { reader, .. } => reader.read(self.skipped_octets..reader.len()),
            Body::Loaded(octets) => {
                let octets = octets.clone();
                stream::once(async { Ok(octets) }).boxed()
            }
        };
        let head = self.head.clone();
        stream::once(async { Ok(head) }).chain(body).boxed()
    }
}

async fn reserve(budget: &Budget, octets: u64) -> Result<Reservation> {
    let octets = usize::try_from(octets).unwrap_or(usize::MAX);
    let mut memory = budget.empty_reservation();
    let grown = memory.grow_concurrently(octets, QUEUE_MEMORY_TIMEOUT).await;
    grown.map(|()| memory).map_err(|error| Error::Overloaded(error.to_string().into()))
}
