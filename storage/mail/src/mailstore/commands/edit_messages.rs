//! Changes a message together with all its copies in one transaction: its flags, and the mailboxes that
//! contain it. Also adds a message to several mailboxes at once.

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_bodies::BodyStore;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{
    AccountId, DomainId, Error, FlagMask, Flags, MailboxId, MailboxKey, Result, SystemFlag, Timestamp, Uid,
    UidSet, boxed,
};

use super::acts::note_removal;
use super::copy_move::{SINGLE_COMMIT_OCTETS, SharedCopy, TRANSFER_STEP_MESSAGES};
use super::drafts;
use crate::mailstore::locks::MailboxLockGuard;
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::hold;
use crate::mailstore::records::message::{
    MESSAGES, SUMMARIES, StoredMessage, decode_summary, encode_summary,
};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_cursor::{MessageCursor, read_summaries};
use crate::mailstore::write::own_seen_edit::OwnSeenEdit;
use crate::mailstore::write::own_seen_transfer;
use crate::mailstore::{BodyRef, BodySource, MailStore, MessageMetadata, NewMessage, Quota};

/// The account whose messages change, and the user that changes them.
#[derive(Debug, Clone, Copy)]
pub struct Editor {
    /// The owner of the messages.
    pub account: AccountId,
    /// The user to which the fields `own_seen` refer.
    pub user: AccountId,
    /// Quota of the account.
    pub limits: Quota,
}

/// A change of one copy of a message.
#[derive(Debug, Clone)]
pub struct CopyEdit {
    /// The mailbox of the copy.
    pub mailbox: MailboxId,
    /// Its UID there.
    pub uid: Uid,
    /// Flags to set.
    pub set: Flags,
    /// Flags to clear.
    pub cleared: Flags,
    /// New value of the user's own `\Seen` flag. The user must have opened the mailbox with
    /// [`MailStore::open_shared`].
    pub own_seen: Option<bool>,
    /// Whether the copy is expunged.
    pub is_removed: bool,
}

/// A copy that a mailbox gets.
#[derive(Debug, Clone, Copy)]
pub struct NewCopy {
    /// The mailbox.
    pub mailbox: MailboxId,
    /// Flags that the copy keeps.
    pub flags: FlagMask,
    /// See [`CopyEdit::own_seen`].
    pub own_seen: Option<bool>,
}

/// A change of a message. The changes of one call must have no copy in common.
#[derive(Debug, Clone)]
pub struct MessageEdit {
    /// The present copies; at least one.
    pub copies: Vec<CopyEdit>,
    /// Further copies, which get the new flags of [`Self::source`].
    pub new: Vec<NewCopy>,
    /// Whether a newer version has replaced the message. A recent draft that was never submitted can then not be
    /// restored, unless the account has a legal hold.
    pub is_replaced: bool,
}

impl MessageEdit {
    /// Returns the copy from which new ones are made.
    pub fn source(&self) -> &CopyEdit {
        self.copies.iter().find(|copy| copy.is_removed).unwrap_or(&self.copies[0])
    }

    /// Notes the removed copies for the audit log.
    fn note(&self, account: AccountId) {
        let key = |mailbox| MailboxKey { account, mailbox };
        let to = self.new.first().map(|copy| key(copy.mailbox));
        for copy in self.copies.iter().filter(|copy| copy.is_removed) {
            note_removal(key(copy.mailbox), &[copy.uid], to);
        }
    }

    /// Returns the mailboxes of the present and the new copies.
    pub fn mailboxes(&self) -> impl Iterator<Item = MailboxId> + Send {
        self.copies.iter().map(|copy| copy.mailbox).chain(self.new.iter().map(|copy| copy.mailbox))
    }
}

/// The mailboxes that a transaction changes.
struct Edits {
    editor: Editor,
    domain: DomainId,
    mailboxes: BTreeMap<MailboxId, MailboxEdit>,
    own_seen: BTreeMap<MailboxId, BTreeMap<Uid, bool>>,
}

/// The records of the present copies, each with its new flags.
type Records = BTreeMap<(MailboxId, Uid), (StoredMessage, Flags)>;

#[boxed]
impl MailStore {
    /// Applies each edit wholly or not at all, and many of them in one transaction. Returns for each the UIDs
    /// of its new copies. An edit fails with `Changed` if one of its copies is gone or has `\Deleted`, with
    /// `NotFound` if a mailbox is gone, and with `OverQuota` or `TooLarge` if it exceeds a limit.
    pub async fn edit_messages(&self, editor: Editor, edits: &[MessageEdit]) -> Vec<Result<Vec<Uid>>> {
        let mut results = Vec::with_capacity(edits.len());
        let mut pending = vec![edits];
        let most = self.inner.db.batch_limit(2 * TRANSFER_STEP_MESSAGES);
        while let Some(batch) = pending.pop() {
            let copies: usize = batch.iter().map(|edit| edit.copies.len() + edit.new.len()).sum();
            let is_divisible = batch.len() > 1;
            let outcome = match is_divisible && copies > most {
                true => Err(too_large()),
                false => Box::pin(self.commit_edits(editor, batch)).await,
            };
            match outcome {
                Ok(uids) => {
                    batch.iter().for_each(|edit| edit.note(editor.account));
                    results.extend(uids.into_iter().map(Ok));
                }
                // Halving the batch finds the edits that cause the error.
                Err(Error::Changed(_) | Error::NotFound(_) | Error::OverQuota(_) | Error::TooLarge(_))
                    if is_divisible =>
                {
                    let (first, second) = batch.split_at(batch.len() / 2);
                    pending.extend([second, first]);
                }
                // The other batches would wait for the same failure.
                Err(error) if error.is_temporary() => {
                    results.resize(edits.len(), Err(error));
                    break;
                }
                Err(error) => results.extend(batch.iter().map(|_| Err(error.clone()))),
            }
        }
        results
    }

    /// Stores a message in all the mailboxes or in none, and returns its UIDs in the same order. Fails like
    /// [`Self::append`].
    pub async fn add_message(
        &self,
        editor: Editor,
        message: &NewMessage,
        copies: &[NewCopy],
    ) -> Result<Vec<Uid>> {
        message.check()?;
        let mailboxes = copies.iter().map(|copy| copy.mailbox).collect();
        let (scope, _turns) = self.lock_all(editor.account, mailboxes).await;
        let add = async |tx: &mut Transaction| self.add_message_in(tx, editor, message, copies).await;
        self.commit_exactly_once(&scope, add).await
    }

    /// Returns a stored message in the form in which an account of `domain` can get it.
    pub async fn message_for(&self, record: &MessageMetadata, domain: DomainId) -> Result<NewMessage> {
        let mut tx = self.inner.db.begin();
        let mailbox = MailboxKey { account: record.account, mailbox: record.mailbox };
        let stored = tx.get_snapshot(&SUMMARIES.key(mailbox, record.uid.get())).await?;
        let (local_header, summary) = decode_summary(&stored.ok_or(Error::NotFound("message".into()))?)?;
        let size = record.size_octets - u64::from(record.local_header_octets);
        let body = match self.domain(&mut tx, record.account).await? == domain {
            true => BodySource::Shared(BodyRef { id: record.body, size }),
            false => self.reseal(record.body, domain).await?.into(),
        };
        let flags = record.flags.clone();
        Ok(NewMessage { body, local_header, summary, flags, internal_date: record.internal_date })
    }

    async fn add_message_in(
        &self,
        tx: &mut Transaction,
        editor: Editor,
        message: &NewMessage,
        copies: &[NewCopy],
    ) -> Result<(Vec<Uid>, CommitDeltas)> {
        BodyStore::read_records_ahead(tx, [message.body.id()]);
        let mut edits =
            self.begin_edits(tx, editor, copies.iter().map(|copy| copy.mailbox).collect()).await?;
        edits.reserve(tx, message.size_octets() * copies.len() as u64).await?;
        let now = Timestamp::now();
        drafts::record_new(tx, message, now).await?;
        let stored = StoredMessage::from_new(message, now);
        let summary = encode_summary(&message.local_header, &message.summary);
        let mut uids = Vec::with_capacity(copies.len());
        for copy in copies {
            let flags = copy.flags.restrict(&message.flags);
            let edit = edits.of(copy.mailbox);
            let uid = if uids.is_empty() {
                self.insert_message(tx, edit, &NewMessage { flags, ..message.clone() }, now).await?
            } else {
                let shared =
                    SharedCopy { message: &stored, summary: &summary, flags: &flags, save_date: now };
                self.copy_one(tx, edit, shared).await?
            };
            check_size(tx)?;
            edits.set_own_seen(copy.mailbox, uid, copy.own_seen);
            uids.push(uid);
        }
        Ok((uids, edits.finish(tx).await?))
    }

    /// Locks mailboxes in ascending order, so that callers cannot deadlock.
    pub(in crate::mailstore) async fn lock_all(
        &self,
        account: AccountId,
        mailboxes: BTreeSet<MailboxId>,
    ) -> (Vec<MailboxKey>, Vec<MailboxLockGuard>) {
        let scope: Vec<_> = mailboxes.into_iter().map(|mailbox| MailboxKey { account, mailbox }).collect();
        let mut turns = Vec::with_capacity(scope.len());
        for mailbox in &scope {
            turns.push(self.inner.locks.lock(*mailbox).await);
        }
        (scope, turns)
    }

    async fn begin_edits(
        &self,
        tx: &mut Transaction,
        editor: Editor,
        wanted: BTreeSet<MailboxId>,
    ) -> Result<Edits> {
        let account = editor.account;
        for mailbox in &wanted {
            MailboxEdit::read_ahead(tx, MailboxKey { account, mailbox: *mailbox });
        }
        let domain = self.domain(tx, account).await?;
        let mut mailboxes = BTreeMap::new();
        for mailbox in wanted {
            mailboxes.insert(mailbox, MailboxEdit::begin(tx, MailboxKey { account, mailbox }).await?);
        }
        Ok(Edits { editor, domain, mailboxes, own_seen: BTreeMap::new() })
    }

    async fn commit_edits(&self, editor: Editor, batch: &[MessageEdit]) -> Result<Vec<Vec<Uid>>> {
        let (scope, _turns) = self.lock_all(editor.account, mailboxes_of(batch)).await;
        let edit = async |tx: &mut Transaction| self.edit_in(tx, editor, batch).await;
        self.commit_exactly_once(&scope, edit).await
    }

    pub(super) async fn edit_in(
        &self,
        tx: &mut Transaction,
        editor: Editor,
        batch: &[MessageEdit],
    ) -> Result<(Vec<Vec<Uid>>, CommitDeltas)> {
        let mut edits = self.begin_edits(tx, editor, mailboxes_of(batch)).await?;
        let mut records = edits.read(tx, batch).await?;
        let mut growth = 0;
        for edit in batch {
            let removed = edit.copies.iter().filter(|copy| copy.is_removed).count();
            let size = records[&(edit.source().mailbox, edit.source().uid)].0.size_octets;
            growth += size * edit.new.len().saturating_sub(removed) as u64;
            for copy in &edit.copies {
                let record = records.get_mut(&(copy.mailbox, copy.uid)).expect("all copies were read");
                edits.change_flags(tx, copy, record).await?;
            }
        }
        edits.reserve(tx, growth).await?;
        let uids = self.add_copies(tx, &mut edits, batch, &records).await?;
        let at = tx.now().await?;
        let may_forget =
            batch.iter().any(|edit| edit.is_replaced) && !hold::is_held(tx, editor.account).await?;
        for edit in batch {
            let removed: Vec<_> = edit.copies.iter().filter(|copy| copy.is_removed).collect();
            for (position, copy) in removed.into_iter().enumerate() {
                let message = records[&(copy.mailbox, copy.uid)].0.clone();
                let is_forgotten =
                    may_forget && edit.is_replaced && drafts::is_unsent(tx, &message, at).await?;
                let gone = ExpungeInfo { at, moved: position < edit.new.len() || is_forgotten };
                let mailbox = edits.of(copy.mailbox);
                mailbox.expunge(tx, &self.inner.bodies, copy.uid, gone.record(message));
                schedule_purge(tx, mailbox.mailbox, at);
            }
        }
        Ok((uids, edits.finish(tx).await?))
    }

    /// Adds the new copies, and returns their UIDs.
    async fn add_copies(
        &self,
        tx: &mut Transaction,
        edits: &mut Edits,
        batch: &[MessageEdit],
        records: &Records,
    ) -> Result<Vec<Vec<Uid>>> {
        // For each source and target mailbox: the source's UID, and the positions of the edit and its copy.
        let mut routes: BTreeMap<_, BTreeMap<Uid, (usize, usize)>> = BTreeMap::new();
        for (at, edit) in batch.iter().enumerate() {
            for (position, new) in edit.new.iter().enumerate() {
                let route = routes.entry((edit.source().mailbox, new.mailbox)).or_default();
                route.insert(edit.source().uid, (at, position));
            }
        }
        let mut uids: Vec<_> = batch.iter().map(|edit| vec![Uid::MIN; edit.new.len()]).collect();
        let save_date = Timestamp::now();
        for ((from, to), route) in routes {
            let source = edits.of(from).mailbox;
            let sources: Vec<Uid> = route.keys().copied().collect();
            let wanted: UidSet = sources.iter().copied().collect();
            let summaries = read_summaries(tx, source, &wanted, tx.batch_limit(SINGLE_COMMIT_OCTETS)).await?;
            if summaries.len() < sources.len() {
                return Err(too_large());
            }
            let messages: Vec<_> =
                sources.iter().map(|uid| (*uid, records[&(from, *uid)].0.clone())).collect();
            let documents = self.copied_documents(&messages, &summaries)?;
            self.record_origins(tx, source, edits.of(to).mailbox, &documents).await?;
            let mut targets = Vec::with_capacity(sources.len());
            for ((uid, (at, position)), summary) in route.into_iter().zip(&summaries) {
                let new = batch[at].new[position];
                let (message, flags) = &records[&(from, uid)];
                let flags = new.flags.restrict(flags);
                let copy = SharedCopy { message, summary, flags: &flags, save_date };
                let added = self.copy_one(tx, edits.of(to), copy).await?;
                check_size(tx)?;
                edits.set_own_seen(to, added, new.own_seen);
                uids[at][position] = added;
                targets.push(added);
            }
            own_seen_transfer::transfer(tx, source, &sources, edits.of(to), &targets).await?;
        }
        Ok(uids)
    }
}

impl Edits {
    fn of(&mut self, mailbox: MailboxId) -> &mut MailboxEdit {
        self.mailboxes.get_mut(&mailbox).expect("all mailboxes of the transaction were read")
    }

    async fn reserve(&self, tx: &mut Transaction, octets: u64) -> Result<()> {
        if octets == 0 {
            return Ok(());
        }
        QuotaHeadroom::read(tx, self.editor.account, self.domain, self.editor.limits).await?.reserve(octets)
    }

    /// Reads the present copies with their flags.
    async fn read(&mut self, tx: &mut Transaction, batch: &[MessageEdit]) -> Result<Records> {
        let mut wanted: BTreeMap<MailboxId, UidSet> = BTreeMap::new();
        for copy in batch.iter().flat_map(|edit| &edit.copies) {
            wanted.entry(copy.mailbox).or_default().insert(copy.uid);
        }
        let mut records = Records::new();
        for (id, uids) in &wanted {
            let edit = self.of(*id);
            let mailbox = edit.mailbox;
            let mut cursor = Some(MessageCursor::new(mailbox, uids, u32::MAX).below(edit.counters.uid_next));
            while let Some(next) = cursor {
                let (messages, rest) = next.read(tx, TRANSFER_STEP_MESSAGES, true).await?;
                for (uid, message) in messages {
                    let flags = edit.keywords.load(tx, mailbox).await?.decode_flags(&message.flags);
                    if !flags.contains(SystemFlag::Deleted) {
                        records.insert((*id, uid), (message, flags));
                    }
                }
                cursor = rest;
            }
        }
        match records.len() as u64 == wanted.values().map(UidSet::len).sum::<u64>() {
            true => Ok(records),
            false => Err(Error::Changed("the message".into())),
        }
    }

    /// Computes the new flags of a copy, and stores them unless the copy is removed.
    async fn change_flags(
        &mut self,
        tx: &mut Transaction,
        copy: &CopyEdit,
        record: &mut (StoredMessage, Flags),
    ) -> Result<()> {
        let (message, flags) = record;
        let before = flags.clone();
        flags.system = flags.system.union(copy.set.system).minus(copy.cleared.system);
        flags.keywords.extend(copy.set.keywords.iter().cloned());
        flags.keywords.retain(|keyword| !copy.cleared.keywords.contains(keyword));
        if flags.keywords.len() > KEYWORDS_PER_MESSAGE.max(before.keywords.len()) {
            return Err(Error::TooLarge("too many keywords on the message".into()));
        }
        if copy.is_removed {
            return Ok(());
        }
        self.set_own_seen(copy.mailbox, copy.uid, copy.own_seen);
        if *flags != before {
            let edit = self.of(copy.mailbox);
            let stored = edit.encode_flags(tx, flags).await?;
            edit.set_flags(copy.uid, message, stored);
            MESSAGES.at(edit.mailbox, copy.uid.get()).set(tx, message);
        }
        Ok(())
    }

    fn set_own_seen(&mut self, mailbox: MailboxId, uid: Uid, seen: Option<bool>) {
        if let Some(seen) = seen {
            self.own_seen.entry(mailbox).or_default().insert(uid, seen);
        }
    }

    async fn finish(mut self, tx: &mut Transaction) -> Result<CommitDeltas> {
        let user = self.editor.user;
        for (mailbox, changes) in std::mem::take(&mut self.own_seen) {
            let (Some(first), Some(last)) = (changes.keys().next(), changes.keys().next_back()) else {
                continue;
            };
            let edit = self.of(mailbox);
            let mut own = OwnSeenEdit::read(tx, edit.mailbox, user, *first, *last).await?;
            for (uid, seen) in changes {
                if own.of(uid).0 != seen {
                    own.set(uid, seen);
                }
            }
            if own.save(tx, edit.modseq()).await? {
                edit.own_flags_changed();
            }
        }
        let mut deltas = CommitDeltas::default();
        for edit in self.mailboxes.into_values() {
            deltas.extend(edit.finish(tx, self.domain));
        }
        Ok(deltas)
    }
}

fn mailboxes_of(batch: &[MessageEdit]) -> BTreeSet<MailboxId> {
    batch.iter().flat_map(MessageEdit::mailboxes).collect()
}

fn check_size(tx: &Transaction) -> Result<()> {
    if tx.written_octets() > SINGLE_COMMIT_OCTETS { Err(too_large()) } else { Ok(()) }
}

fn too_large() -> Error {
    Error::TooLarge("the message is added to too many mailboxes at once".into())
}
