//! Per-mailbox lists of messages, with the values that queries need: identifier, thread, dates, size.
//!
//! A message never changes, so a list only ever needs to be extended with new messages. The flags, and the
//! set of messages that still exist, come from the mailbox's snapshot. The lists are a cache: any node can
//! create them from the store.

use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use moka::sync::Cache;
use sterna_node_mailbox::columns::sent_date;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::message_loader::{MessageLoader, MessageRecords, read_references};
use sterna_storage_stores::mailstore::{MessageMetadata, Snapshot};
use sterna_storage_types::{MailboxKey, Uid};

use crate::mime::body_parts::has_attachment;
use crate::protocol::error::MethodResult;
use crate::protocol::ids::{EmailId, ThreadId};
use crate::protocol::permits::Permits;
use crate::protocol::request_budget::RequestBudget;

/// Batch size for adding messages to the cached message list of a mailbox.
const JMAP_LIST_STEP: usize = 512;
/// Size of a node's cache of message lists, in octets. Each message takes 64 octets.
const JMAP_LIST_CACHE_OCTETS: u64 = 64 << 20;

/// A message in a list.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ListedMessage {
    pub(crate) uid: Uid,
    pub(crate) has_attachment: bool,
    pub(crate) id: EmailId,
    pub(crate) thread: ThreadId,
    /// Internal date, in milliseconds.
    pub(crate) received_ms: i64,
    /// Time in the `Date` header field, in seconds.
    pub(crate) sent_s: i64,
    pub(crate) size_octets: u64,
}

/// The messages of a mailbox, by UID. The list may still contain expunged messages.
#[derive(Debug, Default)]
pub(crate) struct MessageList {
    /// Greater than every UID that was read for this list.
    uid_next: u32,
    messages: Vec<ListedMessage>,
}

impl MessageList {
    /// Returns the message with this UID.
    pub(crate) fn get(&self, uid: Uid) -> Option<&ListedMessage> {
        self.messages.binary_search_by_key(&uid, |message| message.uid).ok().map(|at| &self.messages[at])
    }

    fn octets(&self) -> usize {
        self.messages.capacity() * size_of::<ListedMessage>() + 200
    }
}

/// This node's cache of message lists.
pub(crate) struct MessageLists {
    lists: Cache<MailboxKey, Arc<MessageList>>,
    /// A request holds the permit of a mailbox while it extends the list, so that two requests do not both
    /// load the same messages from the store.
    loading: Permits<MailboxKey>,
}

impl Default for MessageLists {
    fn default() -> Self {
        let weigh =
            |_: &MailboxKey, list: &Arc<MessageList>| u32::try_from(list.octets()).unwrap_or(u32::MAX);
        let lists = Cache::builder().max_capacity(JMAP_LIST_CACHE_OCTETS).weigher(weigh).build();
        Self { lists, loading: Permits::new(1) }
    }
}

impl MessageLists {
    /// Returns a list with all messages of the snapshot.
    pub(crate) async fn read(
        &self,
        context: MailboxContext<'_>,
        mailbox: MailboxKey,
        snapshot: &Snapshot,
        budget: &RequestBudget,
    ) -> MethodResult<Arc<MessageList>> {
        let is_complete = |list: &Arc<MessageList>| list.uid_next >= snapshot.uid_next;
        if let Some(known) = self.lists.get(&mailbox).filter(is_complete) {
            return Ok(known);
        }
        let _permit = self.loading.of(mailbox).acquire_owned().await;
        let known = self.lists.get(&mailbox).unwrap_or_default();
        if is_complete(&known) {
            return Ok(known);
        }
        let _held =
            budget.hold(snapshot.len() as usize * (size_of::<ListedMessage>() + size_of::<Uid>())).await?;
        let mut messages = Vec::with_capacity(snapshot.len() as usize);
        messages.extend(known.messages.iter().filter(|message| snapshot.by_uid(message.uid).is_some()));
        let new: Vec<Uid> = snapshot
            .messages()
            .map(|message| message.uid)
            .filter(|uid| uid.get() >= known.uid_next)
            .collect();
        for step in new.chunks(JMAP_LIST_STEP) {
            read_step(context, mailbox, step, &mut messages, budget).await?;
        }
        let list = Arc::new(MessageList { uid_next: snapshot.uid_next, messages });
        self.lists.insert(mailbox, Arc::clone(&list));
        Ok(list)
    }
}

/// Reads a batch of messages with UIDs that are close to each other.
async fn read_step(
    context: MailboxContext<'_>,
    mailbox: MailboxKey,
    uids: &[Uid],
    messages: &mut Vec<ListedMessage>,
    budget: &RequestBudget,
) -> MethodResult<()> {
    let MailboxKey { account, mailbox: id } = mailbox;
    let range = uids[0]..=uids[uids.len() - 1];
    let records: Vec<(Uid, MessageMetadata)> =
        context.store.records(account, id, range.clone()).try_collect().await?;
    let mut stored = std::pin::pin!(context.store.headers_and_summaries_with_expunged(account, id, range));
    let mut next = stored.next().await.transpose()?;
    for (uid, record) in records {
        // The summary of an expunged message may still be stored. Skip such summaries.
        while next.as_ref().is_some_and(|(other, _)| *other < uid) {
            next = stored.next().await.transpose()?;
        }
        let Some((_, (header, summary))) = next.as_ref().filter(|(other, _)| *other == uid) else { continue };
        budget.pause().await;
        let loader = MessageLoader { context, account, mailbox: id };
        let message = MessageRecords { uid, record: Some(record), summary: Some(summary.clone()) };
        messages.extend(list(loader, message, header).await?);
    }
    Ok(())
}

async fn list(
    loader: MessageLoader<'_>,
    message: MessageRecords,
    local_header: &[u8],
) -> MethodResult<Option<ListedMessage>> {
    let Some(loaded) = loader.summary(&message).await? else { return Ok(None) };
    let MessageRecords { uid, record: Some(record), .. } = message else { return Ok(None) };
    let summary = loaded.get()?;
    let id = EmailId::new(&record, local_header);
    let references = read_references(loader.context.store, None, &record, &summary).await?;
    Ok(Some(ListedMessage {
        uid,
        has_attachment: has_attachment(&summary.structure),
        id,
        thread: ThreadId::new(id, &summary, references.as_deref()),
        received_ms: record.internal_date.as_millis(),
        sent_s: sent_date(&record, Some(&summary)).as_secs(),
        size_octets: record.size_octets,
    }))
}
