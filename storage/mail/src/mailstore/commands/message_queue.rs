//! Opens many messages in order: their bodies through a `BodyQueue`, and their local headers in batches.

use std::collections::VecDeque;

use bytes::Bytes;
use futures::{Stream, stream};
use sterna_storage_bodies::{BodyQueue, BodyReader, Extent, FixedMemory, ReadMemory, WantedBody};
use sterna_storage_types::{AccountId, Result, Uid, boxed};

use super::read_message::{LocalHeaderKey, MessageReader};
use crate::mailstore::search_index::headers::PackedHeaders;
use crate::mailstore::{MailStore, MessageMetadata};

/// Number of local headers that a reader of many messages fetches at once. Each header has at most
/// `PREFIX_OCTETS`.
const PREFIXES_BATCH: usize = 64;

/// Opens messages in the order in which they were added, and reads ahead. Adjacent UIDs of one mailbox are
/// fastest. Dropping the queue cancels its requests.
pub struct MessageQueue {
    store: MailStore,
    bodies: BodyQueue,
    /// One for each message.
    places: VecDeque<LocalHeaderKey>,
    /// For each message, its packed header if that stands in for its body.
    packed: VecDeque<Option<BodyReader>>,
    /// The local headers of the first `places`.
    prefixes: std::vec::IntoIter<Result<Bytes>>,
}

impl MessageMetadata {
    /// Describes the message's body for a queue.
    pub fn wanted_body(&self, extent: Extent) -> WantedBody {
        let size_octets = self.size_octets.saturating_sub(self.local_header_octets.into());
        WantedBody { id: self.body, size_octets, extent }
    }
}

impl MailStore {
    /// Returns an empty queue for messages of this account, which reads ahead with `memory`.
    pub fn message_queue(&self, account: AccountId, memory: Box<dyn ReadMemory>) -> MessageQueue {
        self.queue_over(self.inner.bodies.for_account(account).queue(memory))
    }

    /// Like [`Self::message_queue`], for work that reads many messages once each, such as an export. The cache on
    /// the disk evicts these bodies first.
    pub fn scan_queue(&self, account: AccountId, memory: Box<dyn ReadMemory>) -> MessageQueue {
        self.queue_over(self.inner.bodies.for_scan(account).queue(memory))
    }

    fn queue_over(&self, bodies: BodyQueue) -> MessageQueue {
        MessageQueue {
            store: self.clone(),
            bodies,
            places: VecDeque::new(),
            packed: VecDeque::new(),
            prefixes: Vec::new().into_iter(),
        }
    }

    /// Opens messages of one account through a queue with `ahead_octets` of memory, for a caller that reads their
    /// text. If a message cannot be read, the stream yields an error for it and continues with the next message.
    pub fn read_many(
        &self,
        records: &[&MessageMetadata],
        ahead_octets: u64,
    ) -> impl Stream<Item = Result<MessageReader>> + Send + use<> {
        let account = records.first().map_or(AccountId(0), |record| record.account);
        let mut queue = self.message_queue(account, Box::new(FixedMemory(ahead_octets)));
        records.iter().for_each(|record| queue.push(record, Extent::Start));
        stream::unfold(queue, |mut queue| async move { Some((queue.open_next().await?, queue)) })
    }
}

#[boxed]
impl MessageQueue {
    /// Makes the queue open bodies as [`BodyQueue::in_parallel`] describes.
    #[must_use]
    pub fn in_parallel(self) -> Self {
        Self { bodies: self.bodies.in_parallel(), ..self }
    }

    /// Adds a message at the end.
    pub fn push(&mut self, record: &MessageMetadata, extent: Extent) {
        self.bodies.push(record.wanted_body(extent));
        self.places.push_back(LocalHeaderKey::of(record));
        self.packed.push_back(None);
    }

    /// Adds a message of which only the header is read. If that is among the `packed` ones, the opened message
    /// ends behind it. The caller keeps `packed`, and thus its memory, until then.
    pub fn push_header(&mut self, record: &MessageMetadata, packed: &PackedHeaders) {
        let Some(header) = packed.of(record) else { return self.push(record, Extent::Start) };
        self.places.push_back(LocalHeaderKey::of(record));
        self.packed.push_back(Some(BodyReader::loaded_with(record.body, header)));
    }

    /// Returns the UIDs of the messages in the queue, in order.
    pub fn uids(&self) -> impl ExactSizeIterator<Item = Uid> + '_ {
        self.places.iter().map(|place| place.uid)
    }

    /// Removes the first message without opening it.
    pub fn skip(&mut self) {
        if let Some(None) = self.packed.pop_front() {
            self.bodies.skip();
        }
        self.places.pop_front();
        self.prefixes.next();
    }

    /// Removes and opens the first message, as [`BodyQueue::open_next`] does.
    pub async fn open_next(&mut self) -> Option<Result<MessageReader>> {
        let body = match self.packed.pop_front()? {
            Some(header) => Ok(header),
            None => self.bodies.open_next().await?,
        };
        if self.prefixes.len() == 0 {
            let places: Vec<_> = self.places.iter().take(PREFIXES_BATCH).copied().collect();
            self.prefixes = self.store.prefixes_together(&places).await.into_iter();
        }
        self.places.pop_front();
        Some(self.prefixes.next()?.and_then(|prefix| Ok(MessageReader { prefix, body: body? })))
    }
}
