//! Changes one mailbox within a transaction. All operations that add, change or remove messages go through
//! this module, so that UIDs, MODSEQs, counters, usage and change log always agree.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_bodies::BodyStore;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{DomainId, Error, Flags, Keyword, MailboxKey, ModSeq, Result, Timestamp, Uid};

use super::expunged::retain_expunged;
use crate::account_objects::account_changed;
use crate::mailstore::email_records::schedule::{EMAIL_INDEX_DUE_CHANGES, schedule};
use crate::mailstore::quota::{add_domain_usage, add_usage};
use crate::mailstore::records::change_log::{self, CHANGE_LOG, RangeChange};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::flag_ranges::KEYWORD_TABLES;
use crate::mailstore::records::keywords::{KeywordTable, StoredFlags};
use crate::mailstore::records::mailbox::{
    CountersRecord, MAIL_ACCOUNTS, MAILBOX_COUNTERS, MAILBOXES, MailAccountRecord, UidReservation, find,
};
use crate::mailstore::records::message::{ExpungedMessage, MESSAGES, SUMMARIES, StoredMessage};
use crate::mailstore::records::snooze::{is_time_keyword, schedule_review};
use crate::mailstore::search_index::schedule::schedule_after_commit;
use crate::mailstore::snapshots::commit_delta::CommitDelta;
use crate::mailstore::{Counters, SpecialUse};

/// Number of commits to a mailbox between two checks of whether its change log must be trimmed.
const CHANGE_LOG_CHECK_COMMITS: u64 = 1024;
/// A mailbox with at least this many messages gets a checkpoint. A smaller mailbox needs none, because
/// reading all its records takes only a millisecond.
pub(crate) const CHECKPOINT_MESSAGES: u32 = 1024;
/// Number of commits to a mailbox between two checks of whether its checkpoint must be renewed.
const CHECKPOINT_CHECK_COMMITS: u64 = 256;
/// A mailbox's checkpoint is also checked each time the mailbox has received this many new messages.
pub(crate) const CHECKPOINT_CHECK_MESSAGES: u32 = 1024;

/// A mailbox's keyword table within a transaction: read on first use, written if it grew.
#[derive(Default)]
pub(in crate::mailstore) struct KeywordTableEdit {
    table: Option<Arc<KeywordTable>>,
    known: usize,
}

impl KeywordTableEdit {
    pub(in crate::mailstore) async fn load(
        &mut self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
    ) -> Result<&mut Arc<KeywordTable>> {
        if self.table.is_none() {
            let table = KEYWORD_TABLES.at(mailbox).get(tx).await?.unwrap_or_default();
            self.known = table.keywords().len();
            self.table = Some(Arc::new(table));
        }
        Ok(self.table.as_mut().expect("set above"))
    }

    /// Encodes flags for this mailbox, adding new keywords to the table.
    pub(in crate::mailstore) async fn store(
        &mut self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        flags: &Flags,
    ) -> Result<StoredFlags> {
        if flags.keywords.is_empty() {
            return Ok(StoredFlags { system: flags.system, ..StoredFlags::default() });
        }
        let table = self.load(tx, mailbox).await?;
        Arc::make_mut(table).encode_flags(flags)
    }

    /// Writes the table if it grew. Returns the table if this transaction has read it. An unchanged table is
    /// returned too, because an earlier commit may have added keywords that no view has seen yet.
    pub(in crate::mailstore) fn save(
        self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
    ) -> Option<Arc<KeywordTable>> {
        let table = self.table?;
        if table.keywords().len() > self.known {
            KEYWORD_TABLES.at(mailbox).set(tx, &*table);
        }
        Some(table)
    }
}

/// A mailbox that a transaction is changing. Reading the counters adds a read conflict, which serializes the
/// commits of a mailbox; all other keys of the mailbox can therefore use snapshot reads.
pub(in crate::mailstore) struct MailboxEdit {
    pub(in crate::mailstore) mailbox: MailboxKey,
    before: Counters,
    pub(in crate::mailstore) counters: Counters,
    pub(in crate::mailstore) reservation: Option<UidReservation>,
    pub(in crate::mailstore) keywords: KeywordTableEdit,
    // Changes by UID, with each UID at most once. `finish` sorts them.
    changes: Vec<(u32, Option<StoredFlags>)>,
    modseq: ModSeq,
    // By the store clock.
    now: Timestamp,
    touched: bool,
    has_own_changes: bool,
    // The value of `is_spared` for new messages.
    pub(in crate::mailstore) spares: bool,
}

impl MailboxEdit {
    /// Announces the reads that most changes of a mailbox begin with.
    pub(in crate::mailstore) fn read_ahead(tx: &mut Transaction, mailbox: MailboxKey) {
        tx.read_ahead(|| {
            [MAIL_ACCOUNTS.key(mailbox.account), MAILBOX_COUNTERS.key(mailbox), KEYWORD_TABLES.key(mailbox)]
        });
    }

    /// Reads the counters. Fails with `NotFound` if there is no such mailbox.
    pub(in crate::mailstore) async fn begin(tx: &mut Transaction, mailbox: MailboxKey) -> Result<Self> {
        let record = MAILBOX_COUNTERS.at(mailbox).get(tx).await?.ok_or(Error::NotFound("mailbox".into()))?;
        let modseq = ModSeq(record.counters.highest_modseq.0 + 1);
        if record.reservation.is_some_and(|reservation| reservation.modseq <= modseq.0) {
            return Err(reserved());
        }
        Ok(Self {
            mailbox,
            before: record.counters,
            counters: record.counters,
            reservation: record.reservation,
            keywords: KeywordTableEdit::default(),
            changes: Vec::new(),
            modseq,
            now: tx.now().await?,
            touched: false,
            has_own_changes: false,
            spares: false,
        })
    }

    /// Like [`Self::begin`], for an import. The former server may have kept Junk and Trash for ever, so what it adds in
    /// or below them is spared by their usual expiry.
    pub(in crate::mailstore) async fn begin_import(
        tx: &mut Transaction,
        mailbox: MailboxKey,
    ) -> Result<Self> {
        tx.read_ahead(|| [MAILBOXES.key(mailbox), MAILBOX_COUNTERS.key(mailbox)]);
        let mut edit = Self::begin(tx, mailbox).await?;
        let Some(own) = MAILBOXES.at(mailbox).get_snapshot(tx).await? else { return Ok(edit) };
        let is_bin = |special_use: Option<SpecialUse>| {
            matches!(special_use, Some(SpecialUse::Junk | SpecialUse::Trash))
        };
        edit.spares = is_bin(own.special_use);
        for superior in own.name.superiors().collect::<Vec<_>>() {
            let found = find(tx, mailbox.account, &superior).await?;
            edit.spares |= found.is_some_and(|(_, record)| is_bin(record.special_use));
        }
        Ok(edit)
    }

    pub(in crate::mailstore) fn modseq(&self) -> ModSeq {
        self.modseq
    }

    /// Encodes flags for this mailbox, adding new keywords to its table.
    pub(in crate::mailstore) async fn encode_flags(
        &mut self,
        tx: &mut Transaction,
        flags: &Flags,
    ) -> Result<StoredFlags> {
        self.keywords.store(tx, self.mailbox, flags).await
    }

    /// Returns the UID of the next message. Fails with `Overloaded` if the mailbox has used up all UIDs. That
    /// error is temporary, so senders keep their mail until a background task has renumbered the mailbox.
    pub(in crate::mailstore) fn next_uid(&self) -> Result<Uid> {
        let uid = self.counters.uid_next;
        if self.reservation.is_some_and(|reservation| reservation.first_uid <= uid) {
            return Err(reserved());
        }
        let uid = Uid::new(uid).filter(|uid| *uid < Uid::MAX);
        uid.ok_or(Error::Overloaded("the mailbox has no UID left until it is renumbered".into()))
    }

    /// Consumes a UID for a record that no reader of the mailbox sees.
    pub(in crate::mailstore) fn skip_uid(&mut self) -> Result<Uid> {
        let uid = self.next_uid()?;
        self.counters.uid_next = uid.get() + 1;
        self.touch();
        Ok(uid)
    }

    /// Writes a message and its summary under the next UID. The caller adds the reference to the body.
    pub(in crate::mailstore) fn insert(
        &mut self,
        tx: &mut Transaction,
        mut message: StoredMessage,
        summary: Bytes,
    ) -> Result<Uid> {
        let uid = self.next_uid()?;
        message.modseq = self.modseq.0;
        message.added = Some(self.now);
        message.is_spared = self.spares;
        MESSAGES.at(self.mailbox, uid.get()).set(tx, &message);
        tx.set(SUMMARIES.key(self.mailbox, uid.get()), summary);
        self.counters.uid_next = uid.get() + 1;
        self.counters.add(message.flags.system, message.size_octets);
        self.changes.push((uid.get(), Some(message.flags)));
        Ok(uid)
    }

    /// Replaces the flags of a message. The caller stores the message.
    pub(in crate::mailstore) fn set_flags(
        &mut self,
        uid: Uid,
        message: &mut StoredMessage,
        flags: StoredFlags,
    ) {
        self.counters.remove(message.flags.system, message.size_octets);
        self.counters.add(flags.system, message.size_octets);
        self.changes.push((uid.get(), Some(flags.clone())));
        message.flags = flags;
        message.modseq = self.modseq.0;
    }

    /// Removes a message. Its record and body are retained for restore.
    pub(in crate::mailstore) fn expunge(
        &mut self,
        tx: &mut Transaction,
        bodies: &BodyStore,
        uid: Uid,
        expunged: ExpungedMessage,
    ) {
        self.counters.remove(expunged.message.flags.system, expunged.message.size_octets);
        self.changes.push((uid.get(), None));
        retain_expunged(tx, bodies, self.mailbox, uid, expunged);
    }

    /// Publishes the messages that a bulk insert wrote under `reservation`.
    pub(in crate::mailstore) fn publish(
        &mut self,
        reservation: UidReservation,
        counters: Counters,
        changes: &[RangeChange],
    ) {
        self.reservation = None;
        self.modseq = ModSeq(reservation.modseq);
        self.counters.uid_next = reservation.first_uid + reservation.count;
        self.counters.messages += counters.messages;
        self.counters.unseen += counters.unseen;
        self.counters.deleted += counters.deleted;
        self.counters.size_octets += counters.size_octets;
        self.counters.deleted_size_octets += counters.deleted_size_octets;
        for change in changes {
            self.changes.extend((change.first..=change.last).map(|uid| (uid, change.flags.clone())));
        }
    }

    /// Makes [`Self::finish`] write the counters record even if no message changed.
    pub(in crate::mailstore) fn touch(&mut self) {
        self.touched = true;
    }

    /// Records that a user's own `\Seen` flags changed, so that [`Self::finish`] assigns a MODSEQ even if no
    /// message changed.
    pub(in crate::mailstore) fn own_flags_changed(&mut self) {
        self.has_own_changes = true;
    }

    /// Like [`Self::finish`], for an account that may be closed.
    pub(in crate::mailstore) fn finish_in(
        self,
        tx: &mut Transaction,
        account: &MailAccountRecord,
    ) -> Option<CommitDelta> {
        if account.is_closed {
            // Undoes what `finish` adds: the domain's usage includes the account only once it is reopened.
            let removed = self.before.size_octets.cast_signed() - self.counters.size_octets.cast_signed();
            add_domain_usage(tx, self.mailbox.account, account.domain, removed);
        }
        self.finish(tx, account.domain)
    }

    /// Writes counters, usage and change log. Writes nothing if there was no change.
    pub(in crate::mailstore) fn finish(
        mut self,
        tx: &mut Transaction,
        domain: DomainId,
    ) -> Option<CommitDelta> {
        if self.changes.is_empty() && !self.has_own_changes {
            // New keywords are not saved if no message got them.
            if self.touched {
                let record = CountersRecord { counters: self.counters, reservation: self.reservation };
                MAILBOX_COUNTERS.at(self.mailbox).set(tx, &record);
            }
            return (self.counters.uid_next != self.before.uid_next).then(|| CommitDelta {
                mailbox: self.mailbox,
                from: self.before.highest_modseq,
                to: self.before.highest_modseq,
                uid_validity: self.counters.uid_validity,
                uid_next: self.counters.uid_next,
                changes: Vec::new(),
                keywords: None,
            });
        }
        self.schedule_tasks(tx);
        self.schedule_for_keywords(tx);
        account_changed(tx, self.mailbox.account);
        let keywords = self.keywords.save(tx, self.mailbox);
        self.counters.highest_modseq = self.modseq;
        let record = CountersRecord { counters: self.counters, reservation: self.reservation };
        MAILBOX_COUNTERS.at(self.mailbox).set(tx, &record);
        let octets = self.counters.size_octets as i64 - self.before.size_octets as i64;
        let messages = i64::from(self.counters.messages) - i64::from(self.before.messages);
        add_usage(tx, self.mailbox.account, domain, octets, messages);
        self.changes.sort_unstable_by_key(|(uid, _)| *uid);
        let mut changes = Vec::new();
        for (uid, flags) in self.changes {
            change_log::add(&mut changes, uid, flags);
        }
        for (part, value) in (0..).zip(change_log::encode(&changes)) {
            tx.set(CHANGE_LOG.key(self.mailbox, self.modseq, part), value);
        }
        Some(CommitDelta {
            mailbox: self.mailbox,
            from: self.before.highest_modseq,
            to: self.modseq,
            uid_validity: self.counters.uid_validity,
            uid_next: self.counters.uid_next,
            changes,
            keywords,
        })
    }
}

impl MailboxEdit {
    // Schedules the background work that this commit makes due: periodic checks of the change log and the
    // checkpoint, renumbering, and indexing.
    fn schedule_tasks(&self, tx: &mut Transaction) {
        let mailbox = self.mailbox;
        let passes = |commits| self.modseq.0 / commits != self.before.highest_modseq.0 / commits;
        if passes(CHANGE_LOG_CHECK_COMMITS) {
            tx.set(DeferredTask::Trim { mailbox }.key(), Bytes::new());
        }
        let has_grown = self.counters.uid_next / CHECKPOINT_CHECK_MESSAGES
            != self.before.uid_next / CHECKPOINT_CHECK_MESSAGES;
        if self.counters.messages >= CHECKPOINT_MESSAGES && (has_grown || passes(CHECKPOINT_CHECK_COMMITS)) {
            tx.set(DeferredTask::Checkpoint { mailbox }.key(), Bytes::new());
        }
        let due = EMAIL_INDEX_DUE_CHANGES;
        if passes(due.into())
            || self.counters.uid_next / due != self.before.uid_next / due
            || self.changes.len() >= due as usize
        {
            schedule(tx, mailbox.account);
        }
        if self.counters.needs_new_uids() {
            // If renumbering has already begun, the task's value is the id of the new mailbox. `set` would
            // overwrite that id, but `max` with 0 keeps it.
            tx.max(DeferredTask::Renumber { mailbox }.key(), 0);
        }
        schedule_after_commit(tx, mailbox, self.before.uid_next, self.counters.uid_next);
    }

    // Schedules the work for snoozed and muted messages, by whatever operation they have got their keywords.
    fn schedule_for_keywords(&self, tx: &mut Transaction) {
        let Some(table) = &self.keywords.table else { return };
        let changed = self.changes.iter().filter_map(|(_, flags)| flags.as_ref());
        let numbers: BTreeSet<u16> = changed.flat_map(|flags| flags.keywords.iter().copied()).collect();
        let keywords = || numbers.iter().filter_map(|number| table.keywords().get(usize::from(*number)));
        if keywords().any(is_time_keyword) {
            schedule_review(tx, self.mailbox);
        }
        // A delivery asks the index whether the account has muted mail, without waiting for it.
        if keywords().any(|keyword| keyword.as_str().eq_ignore_ascii_case(Keyword::MUTED)) {
            schedule(tx, self.mailbox.account);
        }
    }
}

fn reserved() -> Error {
    Error::Overloaded("a bulk insert into this mailbox is in progress".into())
}
