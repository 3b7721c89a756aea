//! Reads the octets of messages.

use std::ops::Range;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use sterna_storage_bodies::BODY_READ_AHEAD_OCTETS;
use sterna_storage_bodies::{BodyReader, concat};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{Error, MailboxKey, Result, Uid, boxed};

use super::list_messages::read_step;
use crate::mailstore::records::message::{SUMMARIES, decode_summary};
use crate::mailstore::{MailStore, MessageMetadata};

#[boxed]
impl MailStore {
    /// Opens a message for reading: local header, then body. Also works for an expunged message that is
    /// retained.
    pub async fn read(&self, record: &MessageMetadata) -> Result<MessageReader> {
        let prefix = self.prefix(LocalHeaderKey::of(record)).await?;
        let body = self.inner.bodies.for_account(record.account).open_body(record.body).await?;
        Ok(MessageReader { prefix, body })
    }

    /// Returns the local header of a message.
    pub async fn local_header(&self, record: &MessageMetadata) -> Result<Bytes> {
        self.prefix(LocalHeaderKey::of(record)).await
    }

    /// Reads local headers. Uses one range read for the messages in the same mailbox as `places[0]`, unless
    /// they are scattered.
    pub(super) async fn prefixes_together(&self, places: &[LocalHeaderKey]) -> Vec<Result<Bytes>> {
        let mut wanted = places.iter().filter(|place| place.octets > 0 && place.is_same_mailbox(&places[0]));
        let mut found = Vec::new();
        let mut tx = self.inner.db.begin();
        if let (Some(first), Some(last)) = (wanted.next(), wanted.next_back())
            && (first.uid.get().abs_diff(last.uid.get()) as usize) < 2 * places.len()
        {
            let uids = first.uid.min(last.uid).get()..=first.uid.max(last.uid).get();
            let range = SUMMARIES.of(first.mailbox).between(*uids.start(), *uids.end());
            let read = read_step(&mut tx, first.mailbox, range).await;
            // An error is ignored here, because the reads of single headers below will report it.
            found = read.map(|(values, _)| values).unwrap_or_default();
        }
        let near = |place: &LocalHeaderKey| {
            let at = found.binary_search_by_key(&place.uid, |(uid, _)| *uid).ok()?;
            place.is_same_mailbox(&places[0]).then(|| &found[at].1)
        };
        tx.read_ahead(|| {
            places.iter().filter(|place| place.octets > 0 && near(place).is_none()).map(LocalHeaderKey::key)
        });
        let mut prefixes = Vec::with_capacity(places.len());
        for place in places {
            prefixes.push(match near(place) {
                Some(value) => place.prefix_of(value),
                None => place.read(&mut tx).await,
            });
        }
        prefixes
    }

    async fn prefix(&self, place: LocalHeaderKey) -> Result<Bytes> {
        place.read(&mut self.inner.db.begin()).await
    }
}

/// Location and length of a message's local header.
#[derive(Clone, Copy)]
pub(super) struct LocalHeaderKey {
    mailbox: MailboxKey,
    pub(super) uid: Uid,
    octets: u32,
}

impl LocalHeaderKey {
    pub(super) fn of(record: &MessageMetadata) -> Self {
        let MessageMetadata { account, mailbox, uid, local_header_octets: octets, .. } = *record;
        Self { mailbox: MailboxKey { account, mailbox }, uid, octets }
    }

    fn key(&self) -> Bytes {
        SUMMARIES.key(self.mailbox, self.uid.get())
    }

    async fn read(self, tx: &mut Transaction) -> Result<Bytes> {
        if self.octets == 0 {
            return Ok(Bytes::new());
        }
        self.prefix_of(&tx.get_snapshot(&self.key()).await?.ok_or(Error::NotFound("message".into()))?)
    }

    fn is_same_mailbox(&self, other: &Self) -> bool {
        self.mailbox == other.mailbox
    }

    /// Returns a copy of the local header. A slice would keep the summary in memory too, because header and
    /// summary share one buffer.
    fn prefix_of(self, value: &Bytes) -> Result<Bytes> {
        let (prefix, _) = decode_summary(value)?;
        if prefix.len() != self.octets as usize {
            return Err(Error::Corrupt("local header length differs from the message record".into()));
        }
        Ok(Bytes::copy_from_slice(&prefix))
    }
}

/// Reads ranges of octets from a message.
pub struct MessageReader {
    pub(super) prefix: Bytes,
    pub(super) body: BodyReader,
}

#[boxed]
impl MessageReader {
    /// Returns a reader of a message that is in no mailbox.
    pub fn new(prefix: Bytes, body: BodyReader) -> Self {
        Self { prefix, body }
    }

    /// Size of the whole message in octets.
    pub fn len(&self) -> u64 {
        self.prefix.len() as u64 + self.body.len()
    }

    /// Whether the message has no octets.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The local header: the first octets of the message.
    pub fn prefix(&self) -> &Bytes {
        &self.prefix
    }

    /// The body, which follows the local header.
    pub fn body(&self) -> &BodyReader {
        &self.body
    }

    /// Returns the parts of a range in the local header and in the body, if the body is already in memory.
    pub fn in_memory(&self, range: Range<u64>) -> Option<[&[u8]; 2]> {
        fn within<'a>(part: &'a [u8], range: &Range<u64>, offset: usize) -> &'a [u8] {
            let at = |position: u64| position.saturating_sub(offset as u64).min(part.len() as u64) as usize;
            &part[at(range.start).min(at(range.end))..at(range.end)]
        }
        let body = self.body.in_memory()?;
        Some([within(&self.prefix, &range, 0), within(body, &range, self.prefix.len())])
    }

    /// Streams the octets of a range in chunks of at most 64 KiB. Ends early if the message is shorter.
    pub fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes>> {
        let (prefix, body) = self.parts(range, BODY_READ_AHEAD_OCTETS);
        stream::iter(prefix.map(Ok)).chain(body).boxed()
    }

    /// Like [`Self::read`], but waits until the first octets of the body are available, so that an unreadable
    /// body fails this call. This is for protocols that announce a length before they send the octets, and
    /// cannot report an error after that announcement. Reads at most `ahead_octets` of the body in advance; a
    /// value below 64 KiB counts as 64 KiB.
    pub async fn read_prefetched(
        &self,
        range: Range<u64>,
        ahead_octets: u64,
    ) -> Result<BoxStream<'static, Result<Bytes>>> {
        let (prefix, mut body) = self.parts(range, ahead_octets);
        let first = body.try_next().await?;
        Ok(stream::iter(prefix.into_iter().chain(first).map(Ok)).chain(body).boxed())
    }

    /// Splits the range into the part within the local header, if any, and the part within the body.
    fn parts(
        &self,
        range: Range<u64>,
        ahead_octets: u64,
    ) -> (Option<Bytes>, BoxStream<'static, Result<Bytes>>) {
        let length = self.prefix.len() as u64;
        let start = range.start.min(length);
        let prefix = self.prefix.slice(start as usize..range.end.min(length).max(start) as usize);
        let of_body = range.start.saturating_sub(length)..range.end.saturating_sub(length);
        let body = self.body.read_ahead(of_body, ahead_octets);
        (Some(prefix).filter(|prefix| !prefix.is_empty()), body)
    }

    /// Returns the octets of a range as one buffer. Only for small ranges.
    pub async fn read_all(&self, range: Range<u64>) -> Result<Bytes> {
        concat(self.read(range)).await
    }
}
