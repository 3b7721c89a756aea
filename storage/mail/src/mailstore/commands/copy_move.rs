//! COPY and MOVE. Copies become visible all at once (RFC 9051 §6.4.7): in one transaction, or by a bulk
//! insert if the transaction would be too large. A move is atomic for each message (RFC 6851 §3.3) and runs
//! in batches.

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::table::Counter;
use sterna_storage_types::{
    AccountId, Error, FlagMask, Flags, MailboxId, MailboxKey, Result, Timestamp, Uid, UidSet, boxed,
};

use super::acts::note_removal;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::deferred_task::RENUMBER_TASKS;
use crate::mailstore::records::message::{StoredMessage, decode_summary};
use crate::mailstore::search_index::schedule::schedule_copied_documents;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::load;
use crate::mailstore::write::bulk_insert::{BATCH_MESSAGES, BulkInsert};
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_batch::MessageBatch;
use crate::mailstore::write::message_cursor::MessageCursor;
use crate::mailstore::write::own_seen_transfer;
use crate::mailstore::{MailStore, Quota};

/// Size at which a batch of changes to many messages is committed, in octets: a tenth of
/// `TRANSACTION_OCTETS`.
pub(super) const BATCH_OCTETS: usize = 1_000_000;
/// Maximum octets that APPEND and COPY write in one transaction. Larger commands use a bulk insert.
pub(crate) const SINGLE_COMMIT_OCTETS: usize = 4_000_000;
/// Maximum messages that COPY copies in one transaction.
pub(super) const SINGLE_COMMIT_MESSAGES: usize = 2_000;
/// Maximum messages in one step of a MOVE or a large COPY. Their summaries are held in memory.
pub(crate) const TRANSFER_STEP_MESSAGES: usize = 500;

/// Data of the COPYUID response code (RFC 9051 §7.1). Messages that no longer existed are left out.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CopyUid {
    /// UIDVALIDITY of the target mailbox.
    pub uid_validity: u32,
    /// UIDs in the source mailbox, ascending.
    pub source: Vec<Uid>,
    /// UIDs in the target mailbox, in the same order.
    pub target: Vec<Uid>,
    /// Whether the target was deleted before all messages were moved. Renaming INBOX counts as deleting it.
    pub target_deleted: bool,
}

/// Where COPY and MOVE put messages.
#[derive(Debug, Clone, Copy)]
pub struct CopyTarget {
    /// The target mailbox, which may belong to another account.
    pub mailbox: MailboxKey,
    /// Flags that the copies keep.
    pub flags: FlagMask,
    /// Quota of the target's account. A move within an account is not checked against the quota.
    pub limits: Quota,
}

/// A copy that shares the body of `message`, with flags and a save date of its own.
pub(super) struct SharedCopy<'a> {
    pub(super) message: &'a StoredMessage,
    pub(super) summary: &'a Bytes,
    pub(super) flags: &'a Flags,
    pub(super) save_date: Timestamp,
}

#[boxed]
impl MailStore {
    /// Copies the messages in `uids` atomically, and skips UIDs that do not exist. May fail with `NotFound`,
    /// `OverQuota` or `TooLarge` (too many keywords).
    pub async fn copy(
        &self,
        from: MailboxKey,
        to: MailboxId,
        uids: &UidSet,
        limits: Quota,
    ) -> Result<CopyUid> {
        let mailbox = MailboxKey { account: from.account, mailbox: to };
        self.copy_to(from, CopyTarget { mailbox, flags: FlagMask::ALL, limits }, uids).await
    }

    /// Like [`Self::copy`], but the target mailbox may belong to another account. Also fails with `TooLarge`
    /// if a copy to another domain needs too much memory for re-encrypting the bodies.
    pub async fn copy_to(&self, from: MailboxKey, to: CopyTarget, uids: &UidSet) -> Result<CopyUid> {
        let last = self.status(from.account, from.mailbox).await?.uid_next - 1;
        let cursor = MessageCursor::new(from, uids, last);
        if !self.have_same_domain(from.account, to.mailbox.account).await? {
            return Box::pin(self.copy_resealed(cursor, to)).await;
        }
        let turn = self.inner.locks.lock(to.mailbox).await;
        let copy = async |tx: &mut Transaction| self.copy_in(tx, to, cursor).await;
        match self.commit_exactly_once(&[to.mailbox], copy).await {
            Err(Error::TooLarge(why)) if why == TOO_MANY => {}
            copied => return copied,
        }
        drop(turn);
        self.copy_in_bulk(to, cursor).await
    }

    /// Returns how many octets and messages one transaction adds at most.
    pub(in crate::mailstore) fn single_commit_limits(&self) -> [usize; 2] {
        [SINGLE_COMMIT_OCTETS, SINGLE_COMMIT_MESSAGES].map(|usual| self.inner.db.batch_limit(usual))
    }

    async fn have_same_domain(&self, one: AccountId, other: AccountId) -> Result<bool> {
        let mut tx = self.inner.db.begin();
        Ok(one == other || self.domain(&mut tx, one).await? == self.domain(&mut tx, other).await?)
    }

    pub(super) async fn copy_in(
        &self,
        tx: &mut Transaction,
        to: CopyTarget,
        cursor: MessageCursor<'_>,
    ) -> Result<(CopyUid, CommitDeltas)> {
        own_seen_transfer::read_ahead(tx, cursor.mailbox);
        let account = to.mailbox.account;
        MailboxEdit::read_ahead(tx, to.mailbox);
        let domain = self.domain(tx, account).await?;
        let mut edit = MailboxEdit::begin(tx, to.mailbox).await?;
        let (load, rest) =
            MessageBatch::read(tx, cursor, SINGLE_COMMIT_MESSAGES, SINGLE_COMMIT_OCTETS).await?;
        if rest.is_some() {
            return Err(Error::TooLarge(TOO_MANY.into()));
        }
        let octets = load.messages.iter().map(|(_, message)| message.size_octets).sum();
        QuotaHeadroom::read(tx, account, domain, to.limits).await?.reserve(octets)?;
        let documents = self.copied_documents(&load.messages, &load.summaries)?;
        self.record_origins(tx, cursor.mailbox, to.mailbox, &documents).await?;
        let mut copied = CopyUid { uid_validity: edit.counters.uid_validity, ..CopyUid::default() };
        let now = Timestamp::now();
        for ((uid, message), summary) in load.messages.iter().zip(&load.summaries) {
            copied.source.push(*uid);
            let flags = to.flags.restrict(&load.flags(&message.flags));
            let copy = SharedCopy { message, summary, flags: &flags, save_date: now };
            copied.target.push(self.copy_one(tx, &mut edit, copy).await?);
        }
        own_seen_transfer::transfer(tx, cursor.mailbox, &copied.source, &mut edit, &copied.target).await?;
        Ok((copied, edit.finish(tx, domain).into_iter().collect()))
    }

    /// Adds a message that shares the body of another one.
    pub(super) async fn copy_one(
        &self,
        tx: &mut Transaction,
        edit: &mut MailboxEdit,
        copy: SharedCopy<'_>,
    ) -> Result<Uid> {
        let SharedCopy { message, summary, flags, save_date } = copy;
        let flags = edit.encode_flags(tx, flags).await?;
        let owner = Owner::Message { mailbox: edit.mailbox, uid: edit.next_uid()? };
        self.inner.bodies.add_reference(tx, message.body, owner);
        if (self.inner.config.has_documents)(&decode_summary(summary)?.1) {
            schedule_copied_documents(tx, edit.mailbox);
        }
        self.schedule_tail(tx, edit.mailbox, edit.next_uid()?);
        edit.insert(tx, StoredMessage { flags, save_date, ..message.clone() }, summary.clone())
    }

    async fn copy_in_bulk(&self, to: CopyTarget, cursor: MessageCursor<'_>) -> Result<CopyUid> {
        let _turn = self.inner.bulk_insert_locks.lock(to.mailbox).await;
        let source = load::read_counters(&mut self.inner.db.begin(), cursor.mailbox).await?;
        let mut insert = self.begin_bulk_insert(to.mailbox, source.messages as usize).await?;
        let first = insert.first_uid();
        let mut copied = CopyUid::default();
        let filled = self.fill_from(&mut insert, cursor, to.flags, &mut copied.source).await;
        copied.uid_validity = self.finish_bulk_insert(insert, filled, to.limits).await?;
        copied.target = (first..).take(copied.source.len()).filter_map(Uid::new).collect();
        // The copies exist already, so the command must not fail.
        if let Err(error) = Box::pin(self.copy_own_seen(cursor.mailbox, to.mailbox, &copied)).await {
            // Meaning: the copies are unread for the other users.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "cannot copy the seen flags of other users");
        }
        Ok(copied)
    }

    async fn copy_own_seen(&self, from: MailboxKey, to: MailboxKey, copied: &CopyUid) -> Result<()> {
        let sources = copied.source.chunks(SINGLE_COMMIT_MESSAGES);
        for (sources, targets) in sources.zip(copied.target.chunks(SINGLE_COMMIT_MESSAGES)) {
            let _turn = self.inner.locks.lock(to).await;
            let copy = async |tx: &mut Transaction| {
                let domain = self.domain(tx, to.account).await?;
                let mut edit = MailboxEdit::begin(tx, to).await?;
                own_seen_transfer::transfer(tx, from, sources, &mut edit, targets).await?;
                Ok(((), edit.finish(tx, domain).into_iter().collect()))
            };
            self.commit_idempotent(&[to], copy).await?;
        }
        Ok(())
    }

    async fn fill_from(
        &self,
        insert: &mut BulkInsert,
        cursor: MessageCursor<'_>,
        kept: FlagMask,
        source: &mut Vec<Uid>,
    ) -> Result<()> {
        let now = Timestamp::now();
        let mut cursor = Some(cursor);
        while let Some(next) = cursor {
            let part = &*insert;
            let fill = async |tx: &mut Transaction| {
                let mut batch = part.batch(tx).await?;
                let (load, rest) = MessageBatch::read(tx, next, TRANSFER_STEP_MESSAGES, BATCH_OCTETS).await?;
                let mailbox = part.mailbox_key();
                let documents = self.copied_documents(&load.messages, &load.summaries)?;
                self.record_origins(tx, next.mailbox, mailbox, &documents).await?;
                for ((_, message), summary) in load.messages.iter().zip(&load.summaries) {
                    let flags = batch.store_flags(tx, &kept.restrict(&load.flags(&message.flags))).await?;
                    let owner = Owner::Message { mailbox, uid: batch.next_uid() };
                    self.inner.bodies.add_reference(tx, message.body, owner);
                    batch.put(
                        tx,
                        StoredMessage { flags, save_date: now, is_spared: false, ..message.clone() },
                        summary.clone(),
                    );
                }
                batch.save(tx);
                let uids: Vec<_> = load.messages.iter().map(|(uid, _)| *uid).collect();
                Ok((batch, uids, rest))
            };
            let (batch, uids, rest) = self.run_exactly_once(fill).await?;
            insert.add_committed(batch);
            source.extend(uids);
            cursor = rest;
        }
        Ok(())
    }

    /// Moves the messages in `uids` that exist. At any moment each message is in exactly one of the two
    /// mailboxes. May fail with `NotFound` or `TooLarge` (too many keywords).
    pub async fn move_messages(
        &self,
        account: AccountId,
        from: MailboxId,
        to: MailboxId,
        uids: &UidSet,
    ) -> Result<CopyUid> {
        let [from, mailbox] = [from, to].map(|mailbox| MailboxKey { account, mailbox });
        let to = CopyTarget { mailbox, flags: FlagMask::ALL, limits: Quota::default() };
        self.move_to(from, to, uids).await
    }

    /// Like [`Self::move_messages`], but the target mailbox may belong to another account. If the messages
    /// exceed that account's quota, the call fails with `OverQuota` before the first message is moved.
    pub async fn move_to(&self, from: MailboxKey, mut to: CopyTarget, uids: &UidSet) -> Result<CopyUid> {
        let last = self.status(from.account, from.mailbox).await?.uid_next - 1;
        let uid_validity = self.status(to.mailbox.account, to.mailbox.mailbox).await?.uid_validity;
        let mut copied = CopyUid { uid_validity, ..CopyUid::default() };
        let scope = [from, to.mailbox];
        let mut cursor = Some(MessageCursor::new(from, uids, last));
        let is_in_domain = self.have_same_domain(from.account, to.mailbox.account).await?;
        if is_in_domain {
            // A move within a domain does not change the domain's usage.
            to.limits.domain_octets = None;
        }
        if from.account != to.mailbox.account && to.limits != Quota::default() {
            Box::pin(self.check_room(cursor, to)).await?;
        }
        if !is_in_domain {
            return Box::pin(self.move_resealed(cursor, to, copied)).await;
        }
        while let Some(next) = cursor {
            let _turns = self.inner.locks.lock_pair(from, to.mailbox).await;
            let step = async |tx: &mut Transaction| self.move_batch(tx, to, next, uid_validity).await;
            let (part, rest) = match self.commit_exactly_once(&scope, step).await {
                // Report the messages that were already moved.
                Err(Error::NotFound(_)) if !copied.source.is_empty() => {
                    copied.target_deleted = true;
                    break;
                }
                moved => moved?,
            };
            note_removal(from, &part.source, Some(to.mailbox));
            copied.source.extend(part.source);
            copied.target.extend(part.target);
            cursor = rest;
        }
        Ok(copied)
    }

    /// Checks whether the target's quota has room for all messages.
    async fn check_room(&self, mut cursor: Option<MessageCursor<'_>>, to: CopyTarget) -> Result<()> {
        let mut octets = 0;
        while let Some(next) = cursor {
            // Each batch has its own transaction, because reading a large mailbox can exceed a transaction's
            // lifetime.
            let (messages, rest) = next.read(&mut self.inner.db.begin(), BATCH_MESSAGES, true).await?;
            octets += messages.iter().map(|(_, message)| message.size_octets).sum::<u64>();
            cursor = rest;
        }
        self.check_quota(to.mailbox.account, octets, to.limits).await
    }

    pub(super) async fn move_batch<'a>(
        &self,
        tx: &mut Transaction,
        to: CopyTarget,
        cursor: MessageCursor<'a>,
        uid_validity: u32,
    ) -> Result<((CopyUid, Option<MessageCursor<'a>>), CommitDeltas)> {
        MailboxEdit::read_ahead(tx, cursor.mailbox);
        own_seen_transfer::read_ahead(tx, cursor.mailbox);
        let domain = self.domain(tx, to.mailbox.account).await?;
        if cursor.mailbox.account != to.mailbox.account
            && self.domain(tx, cursor.mailbox.account).await? != domain
        {
            return Err(Error::Unavailable("an account has moved to another domain meanwhile".into()));
        }
        let mut source = MailboxEdit::begin(tx, cursor.mailbox).await?;
        // A MOVE within one mailbox needs only one `MailboxEdit`.
        let mut target =
            if cursor.mailbox == to.mailbox { None } else { Some(MailboxEdit::begin(tx, to.mailbox).await?) };
        if target.as_ref().unwrap_or(&source).counters.uid_validity != uid_validity {
            // INBOX was renamed meanwhile, so this is no longer the target that the client named.
            return Err(Error::NotFound("mailbox".into()));
        }
        let (load, rest) = MessageBatch::read(tx, cursor, TRANSFER_STEP_MESSAGES, BATCH_OCTETS).await?;
        let mut copied = CopyUid::default();
        let documents = self.copied_documents(&load.messages, &load.summaries)?;
        self.record_origins(tx, cursor.mailbox, to.mailbox, &documents).await?;
        let moved = cursor.mailbox.account == to.mailbox.account;
        let now = Timestamp::now();
        let gone = ExpungeInfo { at: tx.now().await?, moved };
        let keeps_spared = moved
            && load.messages.iter().any(|(_, message)| message.is_spared)
            && is_renumbered_to(tx, cursor.mailbox, to.mailbox.mailbox).await?;
        for ((uid, message), summary) in load.messages.iter().zip(&load.summaries) {
            let into = target.as_mut().unwrap_or(&mut source);
            into.spares = keeps_spared && message.is_spared;
            let flags = to.flags.restrict(&load.flags(&message.flags));
            let copy = SharedCopy { message, summary, flags: &flags, save_date: now };
            copied.target.push(self.copy_one(tx, into, copy).await?);
            copied.source.push(*uid);
            source.expunge(tx, &self.inner.bodies, *uid, gone.record(message.clone()));
        }
        let into = target.as_mut().unwrap_or(&mut source);
        own_seen_transfer::transfer(tx, cursor.mailbox, &copied.source, into, &copied.target).await?;
        if !copied.source.is_empty() {
            schedule_purge(tx, cursor.mailbox, gone.at);
        }
        let mut deltas: CommitDeltas = source.finish(tx, domain).into_iter().collect();
        deltas.extend(target.and_then(|target| target.finish(tx, domain)));
        Ok(((copied, rest), deltas))
    }
}

/// Returns whether `new` replaces `old`, which has used up its UIDs. A move between them is no act of the user.
async fn is_renumbered_to(tx: &mut Transaction, old: MailboxKey, new: MailboxId) -> Result<bool> {
    Ok(RENUMBER_TASKS.at(old).get(tx).await?.is_some_and(|Counter(id)| id == new.0))
}

const TOO_MANY: &str = "more messages than one transaction copies";
