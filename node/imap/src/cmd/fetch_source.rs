//! Loads the messages of a FETCH, batch by batch, and reads their bodies or packed headers ahead.

use std::collections::VecDeque;
use std::sync::Arc;

use sterna_gateway_net::budget::Reservation;
use sterna_node_mailbox::download::{Sending, WantedMessage};
use sterna_node_mailbox::message_loader::{MessageLoader, MessageRecords, RequiredData, UidBatch, batches};
use sterna_node_mailbox::read_ahead::ReadAhead;
use sterna_storage_mail::mailstore::{Extent, MessageMetadata, MessageQueue, MessageReader, PackedHeaders};
use sterna_storage_types::{MailboxKey, Result, Uid, UidSet};

use super::context::CommandContext;

/// Most batches in one read of packed headers.
const HEADER_BATCHES: usize = 16;

/// A batch with the data of its messages.
pub(super) struct LoadedBatch {
    pub(super) batch: UidBatch,
    pub(super) messages: Vec<MessageRecords>,
    _held: Reservation,
    /// Keeps the memory for the messages' headers reserved.
    _headers: Option<Arc<PackedHeaders>>,
}

/// The messages of one FETCH that were not sent yet.
pub(super) struct FetchSource<'c> {
    pub(super) loader: MessageLoader<'c>,
    wanted: RequiredData,
    batches: std::vec::IntoIter<UidBatch>,
    loaded: VecDeque<Result<LoadedBatch>>,
    bodies: Bodies,
    reads_packed_headers: bool,
    /// The packed headers of the last loaded batch, and of some that follow.
    headers: Option<Arc<PackedHeaders>>,
    _sending: Option<Sending>,
}

enum Bodies {
    Unwanted,
    /// Has the messages of the loaded batches that have a record.
    Queue(Box<MessageQueue>, Extent),
    /// The only message, which was opened as part of the session's download.
    Opened(Option<MessageReader>),
}

impl<'c> FetchSource<'c> {
    /// Prepares to load these messages of the open mailbox. `extent` is `None` if their octets are not read.
    pub(super) async fn new(
        context: &mut CommandContext<'c>,
        uids: &UidSet,
        wanted: RequiredData,
        extent: Option<Extent>,
    ) -> Self {
        let loader = context.loader();
        let batches = batches(&context.session.selected().client_view, uids);
        let mut opened = None;
        let mut sending = None;
        if let (Some(extent), [batch]) = (extent, &batches[..])
            && let [uid] = batch.uids[..]
            && context.imap.store.has_remote_bodies()
        {
            let (message, in_use) = open_in_download(context, uid, extent).await;
            opened = message;
            sending = Some(in_use);
        }
        let bodies = match extent {
            Some(_) if opened.is_some() => Bodies::Opened(opened),
            Some(extent) => Bodies::Queue(Box::new(loader.queue().in_parallel()), extent),
            None => Bodies::Unwanted,
        };
        Self {
            loader,
            wanted,
            batches: batches.into_iter(),
            loaded: VecDeque::new(),
            bodies,
            reads_packed_headers: false,
            headers: None,
            _sending: sending,
        }
    }

    /// Allows the opened messages to end behind their header.
    pub(super) fn read_only_headers(&mut self) {
        self.reads_packed_headers = self.loader.context.store.packs_headers();
    }

    /// Returns the next batch. The caller must [open](Self::open) each of its messages that has a record.
    pub(super) async fn next_batch(&mut self) -> Result<Option<LoadedBatch>> {
        // The first bodies of the following batch are loaded while the last ones of this batch are sent. On a local
        // disk, that is not worth the memory for further summaries.
        let overlaps = matches!(self.bodies, Bodies::Queue(..))
            && (self.loader.context.store.has_remote_bodies() || !self.wanted.summaries);
        while self.loaded.len() <= usize::from(overlaps)
            && let Some(batch) = self.batches.next()
        {
            if self.reads_packed_headers {
                self.load_headers(&batch).await;
            }
            let _headers = self.headers.clone();
            let read = self.loader.read(&batch, self.wanted).await;
            if let (Ok((messages, _)), Bodies::Queue(queue, extent)) = (&read, &mut self.bodies) {
                for record in messages.iter().filter_map(|message| message.record.as_ref()) {
                    match &self.headers {
                        Some(headers) => queue.push_header(record, headers),
                        None => queue.push(record, *extent),
                    }
                }
            }
            self.loaded.push_back(read.map(|(messages, _held)| LoadedBatch {
                batch,
                messages,
                _held,
                _headers,
            }));
        }
        self.loaded.pop_front().transpose()
    }

    /// Reads the packed headers of this batch and of those that wait, unless the last read has reached its end.
    async fn load_headers(&mut self, batch: &UidBatch) {
        let last = batch.uids[batch.uids.len() - 1];
        if self.headers.as_ref().is_some_and(|headers| headers.reaches(last)) {
            return;
        }
        self.headers = None;
        let mut uids = batch.uids.clone();
        for next in self.batches.as_slice().iter().take(HEADER_BATCHES - 1) {
            uids.extend(&next.uids);
        }
        let MessageLoader { context, account, mailbox } = self.loader;
        let memory = ReadAhead::new(context.budget);
        let headers = context.store.packed_headers(MailboxKey { account, mailbox }, &uids, memory).await;
        self.headers = Some(Arc::new(headers));
    }

    /// Opens the next message, which has this record. Returns `None` if the FETCH reads no octets.
    pub(super) async fn open(&mut self, record: &MessageMetadata) -> Option<Result<MessageReader>> {
        match &mut self.bodies {
            Bodies::Unwanted => None,
            Bodies::Queue(queue, _) => {
                self.loader.context.store.count_served_message();
                queue.open_next().await
            }
            Bodies::Opened(message) => Some(match message.take() {
                Some(message) if message.body().id() == record.body => Ok(message),
                _ => self.loader.context.store.read(record).await,
            }),
        }
    }
}

/// Opens the only message of a FETCH if the session asks for one message after the other.
async fn open_in_download(
    context: &mut CommandContext<'_>,
    uid: Uid,
    extent: Extent,
) -> (Option<MessageReader>, Sending) {
    let imap = context.imap;
    let selected = context.session.selected();
    let known = Arc::clone(&selected.client_view);
    let sequence = known.sequence_of(uid);
    let neighbour = |distance: isize| {
        let sequence = sequence?.checked_add_signed(distance.try_into().ok()?)?;
        known.by_sequence(sequence).map(|message| message.uid)
    };
    let wanted = WantedMessage { mailbox: selected.key(), uid, extent, neighbour: &neighbour };
    selected.download.get_or_insert_default().open(&imap.store, &imap.budget, wanted).await
}
