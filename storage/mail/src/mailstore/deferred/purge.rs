//! Purges expired messages and deleted mailboxes, in transactions of limited size.

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_kv::{Page, PageOptions, RangeOptions, Transaction};
use sterna_storage_types::{Error, MailboxKey, Result, Timestamp};

use crate::mailstore::MailStore;
use crate::mailstore::checkpoint::CHECKPOINT_HEADERS;
use crate::mailstore::email_records::schedule::schedule;
use crate::mailstore::records::change_log::CHANGE_LOG;
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::flag_ranges::{FLAG_RANGES, FlagRanges, KEYWORD_TABLES};
use crate::mailstore::records::hold;
use crate::mailstore::records::mailbox::{MAILBOX_COUNTERS, MAILBOXES};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, SUMMARIES, uid_of};
use crate::mailstore::search_index::records::{COPY_ORIGINS, INDEX_PARTS};
use crate::mailstore::search_index::schedule::schedule_after_purge;
use crate::mailstore::search_index::write::DEFERRED_STEP_MESSAGES;
use crate::mailstore::write::expunged::{ExpungeInfo, retain_expunged, schedule_purge};

const STEP_PAGE: PageOptions = PageOptions::pairs(DEFERRED_STEP_MESSAGES);

/// Returns the range options for one step of a task.
pub(super) fn step(limit: usize) -> RangeOptions {
    RangeOptions { limit: Some(limit), reverse: false, snapshot: true }
}

/// Returns a message's record, or `None` if it is damaged, so that one damaged record does not block the
/// purge of the other messages.
pub(super) fn unless_damaged<T>(key: &Bytes, record: Result<T>) -> Result<Option<T>> {
    match record {
        Err(Error::Corrupt(what)) => {
            // Meaning: the body goes on using space.
            // Remedy: check the disk.
            tracing::error!(?key, %what, "a deleted message has a damaged record, its body is kept");
            Ok(None)
        }
        record => record.map(Some),
    }
}

impl MailStore {
    // Deletes the messages that were expunged from the mailbox up to `cutoff`. If the account has a legal
    // hold, deletes only uploads (see `MailStore::retain`) and the records left by moved messages. Under a
    // hold, this task is also replaced by a purge task dated today, so that the held messages are checked
    // again later and old tasks do not pile up.
    pub(super) async fn purge(
        &self,
        day: u32,
        mailbox: MailboxKey,
        cutoff: Timestamp,
        now: Timestamp,
    ) -> Result<bool> {
        let mut range = EXPUNGED_MESSAGES.of(mailbox).range();
        while !range.is_empty() {
            let purge = async |tx: &mut Transaction| {
                let is_held = hold::is_held(tx, mailbox.account).await?;
                if is_held {
                    schedule_purge(tx, mailbox, now);
                }
                let Page { pairs, rest } = tx.page(&range, STEP_PAGE).await?;
                for (key, value) in &pairs {
                    let expunged = unless_damaged(key, ExpungedMessage::decode(value))?;
                    // Skip messages that were expunged after `cutoff`. The purge task of a later day deletes
                    // them.
                    let Some(expunged) = expunged.filter(|expunged| expunged.at <= cutoff) else { continue };
                    if is_held && (!expunged.moved || expunged.withheld.is_some()) {
                        continue;
                    }
                    let uid = uid_of(key)?;
                    let owner = Owner::Expunged { mailbox, uid };
                    self.inner.bodies.drop_reference(tx, expunged.message.body, owner);
                    tx.clear(key.clone());
                    tx.clear(SUMMARIES.key(mailbox, uid.get()));
                }
                schedule_after_purge(tx, mailbox).await?;
                Ok(rest)
            };
            range = self.inner.db.run(purge).await?;
        }
        self.end_purge(DeferredTask::Purge { day, mailbox }, mailbox).await?;
        Ok(true)
    }

    // Completes the task. If the mailbox is deleted and its last message was purged, the mailbox's remaining
    // records are deleted too.
    async fn end_purge(&self, work: DeferredTask, mailbox: MailboxKey) -> Result<()> {
        let end = async |tx: &mut Transaction| {
            tx.clear(work.key());
            let deleted = MAILBOXES.at(mailbox).get(tx).await?.is_some_and(|record| record.deleted.is_some());
            let options = RangeOptions { limit: Some(1), ..RangeOptions::default() };
            let kept = EXPUNGED_MESSAGES.of(mailbox).range();
            let drained = tx.get(&DeferredTask::Drain { mailbox }.key()).await?.is_none();
            if deleted && drained && tx.range(kept, options).collect().await?.is_empty() {
                tx.clear(MAILBOXES.key(mailbox));
                tx.clear(KEYWORD_TABLES.key(mailbox));
                tx.clear(FLAG_RANGES.key(mailbox));
                tx.clear_range(SUMMARIES.of(mailbox).range());
            }
            Ok(())
        };
        self.inner.db.run(end).await
    }

    // Turns the messages of a deleted mailbox into expunged ones.
    pub(in crate::mailstore) async fn purge_mailbox(
        &self,
        work: DeferredTask,
        mailbox: MailboxKey,
        now: Timestamp,
    ) -> Result<bool> {
        self.remove_index(INDEX_PARTS.of(mailbox).range()).await?;
        self.inner.db.clear_range_in_batches(COPY_ORIGINS.of(mailbox).range()).await?;
        // The mailbox is deleted, so its change log and checkpoint are neither read nor written any more.
        for range in [CHANGE_LOG.of(mailbox).range(), CHECKPOINT_HEADERS.prefix().sharing(mailbox)] {
            self.inner.db.clear_range_in_batches(range).await?;
        }
        let mut left = MESSAGES.of(mailbox).range();
        while !left.is_empty() {
            let drain = async |tx: &mut Transaction| {
                // This read adds a conflict range, in case two workers run this task. Otherwise the slower
                // worker could overwrite the record of a message that was restored after the faster worker
                // had expunged it.
                let Page { pairs, rest } = tx.page(&left, STEP_PAGE.conflicting()).await?;
                let ranges = unless_damaged(&left.begin, FlagRanges::read(tx, mailbox, false).await)?
                    .unwrap_or_default();
                for (key, value) in &pairs {
                    let Some(message) = unless_damaged(key, ranges.message(uid_of(key)?, value))? else {
                        continue;
                    };
                    let gone = ExpungeInfo { at: now, moved: false };
                    retain_expunged(tx, &self.inner.bodies, mailbox, uid_of(key)?, gone.record(message));
                }
                schedule_purge(tx, mailbox, now);
                if rest.is_empty() {
                    tx.clear_range(MAILBOX_COUNTERS.prefix().sharing(mailbox));
                    tx.clear(work.key());
                    schedule(tx, mailbox.account);
                }
                Ok(rest)
            };
            left = self.inner.db.run(drain).await?;
        }
        Ok(true)
    }
}
