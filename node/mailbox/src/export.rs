//! Opens the messages of a listing one after the other, and reads ahead.

use std::collections::VecDeque;

use futures::StreamExt as _;
use futures::stream::{BoxStream, Fuse};
use sterna_gateway_net::budget::Budget;
use sterna_storage_bodies::Extent;
use sterna_storage_mail::mailstore::{MailStore, MessageMetadata, MessageQueue, MessageReader};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use crate::message_loader::BATCH_MESSAGES;
use crate::read_ahead::ReadAhead;

/// Reads all messages of a listing, each of them once and as a whole.
pub struct ExportReader {
    store: MailStore,
    listing: Fuse<BoxStream<'static, Result<MessageMetadata>>>,
    /// The records of the queue's messages, except that of the present one.
    listed: VecDeque<MessageMetadata>,
    /// Why the listing has ended behind `listed`.
    failure: Option<Error>,
    queue: MessageQueue,
}

#[boxed]
impl ExportReader {
    /// Prepares to read the messages of this account that `listing` yields.
    pub fn new(
        store: &MailStore,
        budget: &Budget,
        account: AccountId,
        listing: BoxStream<'static, Result<MessageMetadata>>,
    ) -> Self {
        let queue = store.scan_queue(account, ReadAhead::new(budget));
        Self { store: store.clone(), listing: listing.fuse(), listed: VecDeque::new(), failure: None, queue }
    }

    /// Moves to the next message, and returns its record. An error of the listing follows the messages before it.
    pub async fn next_record(&mut self) -> Result<Option<MessageMetadata>> {
        if self.queue.uids().len() > self.listed.len() {
            self.queue.skip();
        }
        while self.listed.len() < BATCH_MESSAGES + BATCH_MESSAGES / 2 && self.failure.is_none() {
            match self.listing.next().await {
                Some(Ok(record)) => {
                    self.queue.push(&record, Extent::Whole);
                    self.listed.push_back(record);
                }
                Some(Err(error)) => self.failure = Some(error),
                None => break,
            }
        }
        match (self.listed.pop_front(), &self.failure) {
            (None, Some(error)) => Err(error.clone()),
            (record, _) => Ok(record),
        }
    }

    /// Opens the message whose record was returned last. Call it at most once for each record.
    pub async fn open(&mut self, record: &MessageMetadata) -> Result<MessageReader> {
        match self.queue.open_next().await.expect("the queue has each listed message") {
            // The error may be long past, and then has hit a whole batch.
            Err(error) if error.is_temporary() => self.store.read(record).await,
            opened => opened,
        }
    }
}
