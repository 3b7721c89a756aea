//! Purges expired messages, deleted mailboxes and deleted accounts, in transactions of limited size.

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, MailboxKey, Result, Timestamp};

use crate::mailstore::email_records::schedule::{schedule, unschedule};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::flag_ranges::FlagRanges;
use crate::mailstore::records::hold::read_hold;
use crate::mailstore::records::mailbox::MailboxRecord;
use crate::mailstore::records::message::{ExpungedMessage, StoredMessage};
use crate::mailstore::search_index::records;
use crate::mailstore::search_index::schedule::schedule_after_purge;
use crate::mailstore::search_index::write::DEFERRED_STEP_MESSAGES;
use crate::mailstore::write::expunged::{ExpungeInfo, retain_expunged, schedule_purge};
use crate::mailstore::{MailStore, keys};

/// Returns the range options for one step of a task.
pub(super) fn step(limit: usize) -> RangeOptions {
    RangeOptions { limit: Some(limit), reverse: false, snapshot: true }
}

/// Returns a message's record, or `None` if it is damaged, so that one damaged record does not block the
/// purge of the other messages.
fn unless_damaged<T>(key: &Bytes, record: Result<T>) -> Result<Option<T>> {
    match record {
        Err(Error::Corrupt(what)) => {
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
        let mut range = keys::all_of_mailbox(subspace::EXPUNGED, mailbox);
        loop {
            let from = range.clone();
            let purge = async |tx: &mut Transaction| {
                let is_held = read_hold(tx, mailbox.account).await?.is_some();
                if is_held {
                    schedule_purge(tx, mailbox, now);
                }
                let kept = tx.range(from.clone(), step(DEFERRED_STEP_MESSAGES)).collect().await?;
                for (key, value) in &kept {
                    let expunged = unless_damaged(key, ExpungedMessage::decode(value))?;
                    // Skip messages that were expunged after `cutoff`. The purge task of a later day deletes
                    // them.
                    let Some(expunged) = expunged.filter(|expunged| expunged.at <= cutoff) else { continue };
                    if is_held && (!expunged.moved || expunged.withheld.is_some()) {
                        continue;
                    }
                    let uid = keys::uid_of(key)?;
                    let owner = Owner::Expunged { mailbox, uid };
                    self.inner.bodies.drop_reference(tx, expunged.message.body, owner);
                    tx.clear(key.clone());
                    tx.clear(keys::summary(mailbox, uid.get()));
                }
                schedule_after_purge(tx, mailbox).await?;
                let last = kept.last().filter(|_| kept.len() == DEFERRED_STEP_MESSAGES);
                Ok(last.map(|(key, _)| key.clone()))
            };
            match self.inner.db.run(purge).await? {
                Some(last) => range.begin = KeyRange::key(&last).end,
                None => break,
            }
        }
        self.end_purge(DeferredTask::Purge { day, mailbox }, mailbox).await?;
        Ok(true)
    }

    // Completes the task. If the mailbox is deleted and its last message was purged, the mailbox's remaining
    // records are deleted too.
    async fn end_purge(&self, work: DeferredTask, mailbox: MailboxKey) -> Result<()> {
        let end = async |tx: &mut Transaction| {
            tx.clear(work.key());
            let record = tx.get(&keys::mailbox(mailbox)).await?;
            let deleted = match record {
                Some(value) => MailboxRecord::decode(&value)?.deleted.is_some(),
                None => false,
            };
            let options = RangeOptions { limit: Some(1), ..RangeOptions::default() };
            let kept = keys::all_of_mailbox(subspace::EXPUNGED, mailbox);
            let drained = tx.get(&DeferredTask::Drain { mailbox }.key()).await?.is_none();
            if deleted && drained && tx.range(kept, options).collect().await?.is_empty() {
                tx.clear(keys::mailbox(mailbox));
                tx.clear(keys::keywords(mailbox));
                tx.clear(keys::flag_ranges(mailbox));
                tx.clear_range(keys::all_of_mailbox(subspace::SUMMARY, mailbox));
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
        self.remove_index(records::parts_of_mailbox(mailbox)).await?;
        self.inner.db.clear_range_in_batches(records::origins_of_mailbox(mailbox)).await?;
        // The mailbox is deleted, so its change log and checkpoint are neither read nor written any more.
        for space in [subspace::CHANGE, subspace::CHECKPOINT] {
            self.inner.db.clear_range_in_batches(keys::all_of_mailbox(space, mailbox)).await?;
        }
        let mut left = keys::all_of_mailbox(subspace::MESSAGE, mailbox);
        loop {
            let from = left.clone();
            let drain = async |tx: &mut Transaction| {
                // This read adds a conflict range, in case two workers run this task. Otherwise the slower
                // worker could overwrite the record of a message that was restored after the faster worker
                // had expunged it.
                let options = RangeOptions { snapshot: false, ..step(DEFERRED_STEP_MESSAGES) };
                let messages = tx.range(from.clone(), options).collect().await?;
                let ranges = unless_damaged(&from.begin, FlagRanges::read(tx, mailbox, false).await)?
                    .unwrap_or_default();
                for (key, value) in &messages {
                    let Some(message) = unless_damaged(key, ranges.message(keys::uid_of(key)?, value))?
                    else {
                        continue;
                    };
                    let gone = ExpungeInfo { at: now, moved: false };
                    retain_expunged(
                        tx,
                        &self.inner.bodies,
                        mailbox,
                        keys::uid_of(key)?,
                        gone.record(message),
                    );
                }
                schedule_purge(tx, mailbox, now);
                let last = messages.last().filter(|_| messages.len() == DEFERRED_STEP_MESSAGES);
                if last.is_none() {
                    tx.clear_range(keys::all_of_mailbox(subspace::COUNTERS, mailbox));
                    tx.clear(work.key());
                    schedule(tx, mailbox.account);
                }
                Ok(last.map(|(key, _)| key.clone()))
            };
            match self.inner.db.run(drain).await? {
                Some(last) => left.begin = KeyRange::key(&last).end,
                None => return Ok(true),
            }
        }
    }

    // Deletes all data of a deleted account, starting with the records that refer to bodies.
    pub(super) async fn purge_account(&self, work: DeferredTask, account: AccountId) -> Result<bool> {
        self.remove_index(records::parts_of_account(account)).await?;
        self.inner.db.clear_range_in_batches(records::origins_of_account(account)).await?;
        self.inner.db.clear_range_in_batches(keys::all_of_account(subspace::EMAIL_INDEX, account)).await?;
        self.erase_grants(account).await?;
        for space in [subspace::MESSAGE, subspace::EXPUNGED] {
            while !self.erase_batch(space, account).await? {}
        }
        let of_messages = [subspace::SUMMARY, subspace::CHANGE, subspace::CHECKPOINT, subspace::IMPORTED];
        // These subspaces must be cleared in batches too, because there may be any number of deleted
        // mailboxes.
        let of_mailboxes = [subspace::COUNTERS, subspace::KEYWORD, subspace::MAILBOX, subspace::MAILBOX_NAME];
        for space in of_messages.into_iter().chain(of_mailboxes) {
            self.inner.db.clear_range_in_batches(keys::all_of_account(space, account)).await?;
        }
        self.inner.db.clear_range_in_batches(keys::all_of_account(subspace::ACCOUNT_OBJECT, account)).await?;
        let end = async |tx: &mut Transaction| {
            tx.clear_range(keys::all_of_account(subspace::ACCOUNT, account));
            unschedule(tx, account);
            tx.clear(work.key());
            Ok(())
        };
        self.inner.db.run(end).await?;
        Ok(true)
    }

    async fn erase_batch(&self, space: u8, account: AccountId) -> Result<bool> {
        let erase = async |tx: &mut Transaction| {
            let range = keys::all_of_account(space, account);
            let held = tx.range(range, step(DEFERRED_STEP_MESSAGES)).collect().await?;
            for (key, value) in &held {
                let uid = keys::uid_of(key)?;
                let mailbox = MailboxKey { account, mailbox: keys::read_mailbox_id(key, space)? };
                let (message, owner) = if space == subspace::MESSAGE {
                    (StoredMessage::decode(value), Owner::Message { mailbox, uid })
                } else {
                    let expunged = ExpungedMessage::decode(value);
                    (expunged.map(|expunged| expunged.message), Owner::Expunged { mailbox, uid })
                };
                if let Some(message) = unless_damaged(key, message)? {
                    self.inner.bodies.drop_reference(tx, message.body, owner);
                }
                tx.clear(key.clone());
            }
            Ok(held.len() < DEFERRED_STEP_MESSAGES)
        };
        self.inner.db.run(erase).await
    }
}
