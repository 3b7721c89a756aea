//! The lists of mailboxes that are due for indexing. A mailbox is added only once per [`INDEX_DUE_MESSAGES`]
//! new messages, so that the index adds almost no work to deliveries. Mailboxes that have received messages
//! with attached documents are added to a separate list immediately, because the text of documents can be
//! searched only through the index.
//!
//! In a bucket, each message that the index lacks costs a search a request. So small mailboxes, and the last
//! messages of large ones, are indexed there too: when a search has needed them, and with the documents when
//! enough are new. Old mail is not read until it is searched, or its index is rebuilt.

use std::ops::RangeInclusive;

use bytes::Bytes;
use sterna_storage_kv::range::key_after;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{Locate, ShardKey, ShardSet, TaskLists};
use sterna_storage_kv::{KeyRange, Page, PageOptions, RangeOptions, Transaction};
use sterna_storage_types::{MailboxKey, Result, Uid, UidSet, boxed};

use super::merge::{INDEX_EXPUNGED_DAYS, SPARSE_INDEX_DIVISOR};
use super::records::{
    COPY_ORIGINS, DUE_DOCUMENTS, DUE_INDEXES, INDEX_PARTS, INDEX_SCHEDULE, IndexPart, PartRecord,
    ScheduledRecord, Urgency,
};
use super::write::{DEFERRED_STEP_MESSAGES, read_parts};
use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::{CountersRecord, MAILBOX_COUNTERS};
use crate::mailstore::views::load::read_counters;

/// Number of new messages that makes a mailbox due for indexing. Below this number, searching the messages
/// without the index takes only a few milliseconds.
pub const INDEX_DUE_MESSAGES: u32 = 256;

/// Number of new messages that adds a mailbox in a bucket to the list with new documents, which is worked off hourly.
/// Half as many are worth an index part.
pub(super) const INDEX_TAIL_MESSAGES: u32 = 16;

/// A mailbox that is due for indexing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueMailbox {
    /// The mailbox.
    pub mailbox: MailboxKey,
    /// Why it is due.
    pub reason: IndexReason,
    /// The day on which the mailbox was found in the list, in days since 1970 by the store clock.
    pub today: u32,
    // Whether the messages behind the index are indexed even if they are few.
    includes_tail: bool,
    // The key under which the mailbox is listed as due.
    key: Bytes,
}

impl DueMailbox {
    /// Returns the least number of messages behind the index that are worth a part, if they have no documents.
    pub fn least_messages(&self) -> u32 {
        if self.includes_tail { INDEX_TAIL_MESSAGES / 2 } else { INDEX_DUE_MESSAGES / 2 }
    }
}

/// Why a mailbox is due for indexing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexReason {
    /// Enough messages were added, or purged.
    NewMessages,
    /// The text of expunged messages must be removed from the index, or indexing was postponed. The mailbox
    /// may also contain documents that are not indexed.
    ExpungedText,
    /// The mailbox may contain documents that are not indexed. It is due even if it has only a few new
    /// messages.
    Documents,
}

/// Lists the mailbox as due if, with this commit, its UIDNEXT reaches or passes the next multiple of
/// [`INDEX_DUE_MESSAGES`].
pub(in crate::mailstore) fn schedule_after_commit(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    before: u32,
    after: u32,
) {
    if before / INDEX_DUE_MESSAGES != after / INDEX_DUE_MESSAGES {
        DUE_INDEXES.at(0, mailbox).set(tx, &());
    }
}

impl MailStore {
    /// Lists the mailbox as due later if it is in a bucket, and this new UID takes its UIDNEXT to a multiple of
    /// [`INDEX_TAIL_MESSAGES`].
    pub(in crate::mailstore) fn schedule_tail(&self, tx: &mut Transaction, mailbox: MailboxKey, uid: Uid) {
        let uid_next = uid.get().wrapping_add(1);
        if uid_next.is_multiple_of(INDEX_TAIL_MESSAGES)
            && !uid_next.is_multiple_of(INDEX_DUE_MESSAGES)
            && self.inner.bodies.bucket().is_service()
        {
            schedule_documents(tx, mailbox);
        }
    }
}

/// Adds the mailbox to the list of mailboxes with new documents. The documents are indexed later.
pub(in crate::mailstore) fn schedule_documents(tx: &mut Transaction, mailbox: MailboxKey) {
    DUE_DOCUMENTS.at(Urgency::Later, mailbox).set(tx, &());
}

/// Lists the mailbox as due at once, because the documents could be found before they were copied to it.
pub(in crate::mailstore) fn schedule_copied_documents(tx: &mut Transaction, mailbox: MailboxKey) {
    DUE_DOCUMENTS.at(Urgency::Now, mailbox).set(tx, &());
}

/// Schedules the removal of purged messages' text from the index: the mailbox becomes due in
/// [`INDEX_EXPUNGED_DAYS`] days, and at once if its index is sparse. Does nothing if the mailbox has no index.
pub(in crate::mailstore) async fn schedule_after_purge(
    tx: &mut Transaction,
    mailbox: MailboxKey,
) -> Result<()> {
    let parts = tx.range(INDEX_PARTS.of(mailbox).range(), RangeOptions::SNAPSHOT).collect().await?;
    if parts.is_empty() {
        return Ok(());
    }
    let day = tx.now().await?.day() + INDEX_EXPUNGED_DAYS;
    DUE_INDEXES.at(day, mailbox).set(tx, &());
    // A damaged record must not stop the purge.
    let indexed: u32 =
        parts.iter().map(|(_, value)| PartRecord::decode(value).map_or(0, |part| part.messages)).sum();
    let counters = tx.get_snapshot(&MAILBOX_COUNTERS.key(mailbox)).await?;
    let counters = counters.and_then(|value| CountersRecord::decode(&value).ok());
    if counters.is_some_and(|record| is_index_sparse(indexed, record.counters.messages)) {
        DUE_INDEXES.at(0, mailbox).set(tx, &());
    }
    Ok(())
}

/// Returns whether an index of `indexed` messages is worth rewriting for a mailbox that has `present` ones.
pub fn is_index_sparse(indexed: u32, present: u32) -> bool {
    indexed.saturating_sub(present) >= INDEX_DUE_MESSAGES.max(indexed.div_ceil(SPARSE_INDEX_DIVISOR))
}

#[boxed]
impl MailStore {
    /// Returns mailboxes that are due for indexing, at most `limit`. If `with_new_documents` is true,
    /// includes mailboxes that got new documents since they were last indexed.
    pub async fn due_for_indexing(&self, limit: usize, with_new_documents: bool) -> Result<Vec<DueMailbox>> {
        let mut due = self.due_for_indexing_after(ShardSet::ALL, None, limit, with_new_documents).await?;
        due.truncate(limit);
        Ok(due)
    }

    /// Returns the lists that the indexer follows.
    pub fn indexing_lists(&self) -> TaskLists {
        TaskLists::new(&self.inner.db, &[DUE_INDEXES.all(), DUE_DOCUMENTS.all(), INDEX_SCHEDULE.all()])
    }

    /// Like [`Self::due_for_indexing`], for the mailboxes of `shards` behind `after`. It returns fewer than `limit`
    /// only at the end of the list, and fewer than twice as many.
    pub async fn due_for_indexing_after(
        &self,
        shards: ShardSet,
        after: Option<&DueMailbox>,
        limit: usize,
        with_new_documents: bool,
    ) -> Result<Vec<DueMailbox>> {
        // The keys of the second list sort behind those of the first.
        let rest = |range: KeyRange| match after.map(|after| key_after(&after.key)) {
            Some(begin) => KeyRange::new(begin.clamp(range.begin, range.end.clone()), range.end),
            None => range,
        };
        let mut tx = self.inner.db.begin();
        let today = tx.now().await?.day();
        let last = if with_new_documents { Urgency::Later } else { Urgency::Now };
        let lists: [(KeyRange, Locate); 2] = [
            (DUE_INDEXES.prefix().through(today), |_, _| ShardKey::Account(6)),
            (DUE_DOCUMENTS.prefix().through(last), |_, _| ShardKey::Account(3)),
        ];
        let has_bucket = self.inner.bodies.bucket().is_service();
        let due = |key: Bytes| -> Result<DueMailbox> {
            if let Ok((day, mailbox)) = DUE_INDEXES.parse(&key) {
                let reason = if day > 0 { IndexReason::ExpungedText } else { IndexReason::NewMessages };
                return Ok(DueMailbox { mailbox, reason, today, includes_tail: has_bucket && day == 0, key });
            }
            let (urgency, mailbox) = DUE_DOCUMENTS.parse(&key)?;
            // After an upgrade, all mailboxes are listed as urgent.
            let includes_tail = has_bucket && matches!(urgency, Urgency::Later);
            Ok(DueMailbox { mailbox, reason: IndexReason::Documents, today, includes_tail, key })
        };
        let mut all = Vec::new();
        for (list, locate) in lists {
            let mut left = rest(list);
            while all.len() < limit && !left.is_empty() {
                let page = tx.own_page(&left, PageOptions::pairs(limit), shards, locate).await?;
                for (key, _) in page.pairs {
                    all.push(due(key)?);
                }
                left = page.rest;
                if !left.is_empty() {
                    tx = self.inner.db.begin();
                }
            }
        }
        Ok(all)
    }

    /// Removes a mailbox from the list of due mailboxes. The caller has indexed all its messages below
    /// `uid_next`. The mailbox stays in the list if it has meanwhile received enough new messages to be due
    /// again, or if parts of its index are outdated. `uid_next` is 0 if the mailbox no longer exists.
    pub async fn indexing_finished(&self, due: &DueMailbox, uid_next: u32) -> Result<()> {
        let finish = async |tx: &mut Transaction| {
            let now = match read_counters(tx, due.mailbox).await {
                Ok(counters) => counters.uid_next,
                Err(sterna_storage_types::Error::NotFound(_)) => uid_next,
                Err(error) => return Err(error),
            };
            let enough = if due.reason == IndexReason::Documents { 1 } else { INDEX_DUE_MESSAGES };
            if now / enough != uid_next / enough
                || uid_next > 0 && has_outdated_parts(tx, due.mailbox).await?
            {
                return Ok(true);
            }
            if now == uid_next && due.reason != IndexReason::NewMessages {
                let options =
                    RangeOptions { limit: Some(DEFERRED_STEP_MESSAGES), reverse: false, snapshot: true };
                let origins = tx.range(COPY_ORIGINS.of(due.mailbox).range(), options).collect().await?;
                origins.iter().for_each(|(key, _)| tx.clear(key.clone()));
                if origins.len() == DEFERRED_STEP_MESSAGES {
                    return Ok(false);
                }
            }
            tx.clear(due.key.clone());
            Ok(true)
        };
        while !self.inner.db.run_idempotent(finish).await? {}
        Ok(())
    }

    /// Lists a mailbox as due if a search has to read enough of the `wanted` messages from a bucket, because they
    /// are behind its index `parts`. After an error, a later search tries again.
    pub(super) async fn schedule_after_search(
        &self,
        mailbox: MailboxKey,
        parts: &[IndexPart],
        wanted: &UidSet,
    ) {
        let indexed = parts.last().map_or(0, |part| part.last().get());
        let behind =
            |uids: RangeInclusive<Uid>| uids.end().get().saturating_sub(indexed.max(uids.start().get() - 1));
        if !self.inner.bodies.bucket().is_service()
            || wanted.ranges().map(behind).sum::<u32>() < INDEX_TAIL_MESSAGES / 2
            || self.check_index_writable().is_err()
        {
            return;
        }
        let schedule = self.inner.db.run_idempotent(async |tx| {
            if DUE_INDEXES.at(0, mailbox).get_snapshot(tx).await?.is_none() {
                DUE_INDEXES.at(0, mailbox).set(tx, &());
            }
            Ok(())
        });
        if let Err(error) = schedule.await {
            tracing::debug!(%error, "cannot list a searched mailbox for indexing");
        }
    }

    /// Postpones the indexing of a mailbox to the next day. Its reason becomes
    /// [`IndexReason::ExpungedText`].
    pub async fn postpone_indexing(&self, due: &DueMailbox) -> Result<()> {
        let postpone = self.inner.db.run_idempotent(async |tx| {
            let tomorrow = tx.now().await?.day() + 1;
            tx.clear(due.key.clone());
            DUE_INDEXES.at(tomorrow, due.mailbox).set(tx, &());
            Ok(())
        });
        postpone.await
    }

    /// Lists all mailboxes as due, unless that was already done for `text_version`, the version of the text
    /// extraction. The call is needed after an upgrade, when existing mail either has no index or was indexed
    /// with an earlier version of the text extraction.
    pub async fn schedule_existing_mail(&self, text_version: u8) -> Result<()> {
        let done = read_scheduled(&mut self.inner.db.begin()).await?.text_version;
        if done >= text_version {
            return Ok(());
        }
        self.set_scheduled(ScheduledRecord { text_version: done, wanted_version: text_version }).await?;
        self.schedule_range(MAILBOX_COUNTERS.all(), INDEX_DUE_MESSAGES).await?;
        self.set_scheduled(ScheduledRecord { text_version, wanted_version: text_version }).await
    }

    async fn set_scheduled(&self, record: ScheduledRecord) -> Result<()> {
        let set = self.inner.db.run_idempotent(async |tx| {
            INDEX_SCHEDULE.at().set(tx, &record);
            Ok(())
        });
        set.await
    }

    /// Schedules indexing for every mailbox with a counters record in `range`. Of a mailbox that has never had
    /// `least_messages`, only the documents are indexed.
    pub(super) async fn schedule_range(&self, mut range: KeyRange, least_messages: u32) -> Result<()> {
        while !range.is_empty() {
            let schedule = async |tx: &mut Transaction| {
                let Page { pairs, rest } =
                    tx.page(&range, PageOptions::pairs(DEFERRED_STEP_MESSAGES)).await?;
                for (key, value) in &pairs {
                    let Ok(mailbox) = MAILBOX_COUNTERS.parse(key) else { continue };
                    let uid_next = CountersRecord::decode(value)?.counters.uid_next;
                    if uid_next > least_messages {
                        DUE_INDEXES.at(0, mailbox).set(tx, &());
                    }
                    if uid_next > 1 {
                        DUE_DOCUMENTS.at(Urgency::Now, mailbox).set(tx, &());
                    }
                }
                Ok(rest)
            };
            range = self.inner.db.run_idempotent(schedule).await?;
        }
        Ok(())
    }
}

async fn read_scheduled(tx: &mut Transaction) -> Result<ScheduledRecord> {
    Ok(INDEX_SCHEDULE.at().get(tx).await?.unwrap_or(ScheduledRecord { text_version: 0, wanted_version: 0 }))
}

/// Returns whether parts remain to be replaced. A rebuild may have begun while the mailbox was being indexed.
async fn has_outdated_parts(tx: &mut Transaction, mailbox: MailboxKey) -> Result<bool> {
    let wanted = read_scheduled(tx).await?.wanted_version;
    let parts = read_parts(tx, INDEX_PARTS.of(mailbox).range(), false).await?;
    Ok(parts.iter().any(|part| part.is_outdated(wanted)))
}
