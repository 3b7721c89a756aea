//! STORE: changes the flags of messages in batches, one commit per batch. Short STOREs that wait for the same
//! mailbox share a commit.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{
    AccountId, Error, FlagMask, Flags, MailboxId, MailboxKey, ModSeq, OperationId, Result, SystemFlag, Uid,
    UidSet, boxed, spawn_detached,
};
use tokio::sync::oneshot;

use super::acts::note_marks;
use crate::mailstore::MailStore;
use crate::mailstore::flag_changes::{FlagChange, StoreFlagsResult, WaitingStore};
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::records::flag_ranges::{FLAG_RANGES, FlagRange, FlagRanges};
use crate::mailstore::records::keywords::StoredFlags;
use crate::mailstore::records::message::{MESSAGES, StoredMessage};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::snapshots::own_seen::with_seen;
use crate::mailstore::views::load::read_counters;
use crate::mailstore::write::bulk_insert::BATCH_MESSAGES;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_cursor::MessageCursor;
use crate::mailstore::write::own_seen_edit::OwnSeenEdit;

/// At least this many neighbours with the same new flags are stored as a range.
const RANGE_MESSAGES: usize = if cfg!(test) { 2 } else { 128 };
/// Most UIDs of a STORE that shares its commit with others.
const SHORT_STORE_MESSAGES: u64 = 16;

/// A change of the flags of several messages.
#[derive(Debug, Clone, Copy)]
pub struct StoreFlags<'a> {
    /// UIDs of the messages to change. UIDs that do not exist are ignored.
    pub uids: &'a UidSet,
    /// The change.
    pub change: &'a FlagChange,
    /// Messages with a later MODSEQ are left unchanged.
    pub unchanged_since: Option<ModSeq>,
    /// If set, a change of `\Seen` applies only to this user's own flag. If `None`, it applies to the common
    /// `\Seen` flag, which is stored with the message.
    pub own_seen: Option<AccountId>,
}

// A flag change in which keywords are encoded as numbers from the mailbox's keyword table.
enum StoredFlagChange {
    Add(StoredFlags),
    Remove(StoredFlags),
    // The new flags, and those that stay as they are.
    Replace(StoredFlags, StoredFlags),
}

impl StoredFlagChange {
    async fn new(tx: &mut Transaction, edit: &mut MailboxEdit, change: &FlagChange) -> Result<Self> {
        Ok(match change {
            FlagChange::Add(flags) => Self::Add(edit.encode_flags(tx, flags).await?),
            FlagChange::Replace(flags) => {
                Self::Replace(edit.encode_flags(tx, flags).await?, StoredFlags::default())
            }
            FlagChange::ReplaceSome(flags, mask) => {
                let mailbox = edit.mailbox;
                let known = edit.keywords.load(tx, mailbox).await?.keywords().iter().zip(0_u16..);
                let keywords = known.filter(|(one, _)| !mask.allows(one)).map(|(_, number)| number).collect();
                let kept = StoredFlags { system: FlagMask::ALL.system.minus(mask.system), keywords };
                Self::Replace(edit.encode_flags(tx, &mask.restrict(flags)).await?, kept)
            }
            FlagChange::Remove(flags) if flags.keywords.is_empty() => {
                Self::Remove(StoredFlags { system: flags.system, ..StoredFlags::default() })
            }
            // A keyword that is not in the mailbox's table cannot be set on any message, so it is ignored.
            FlagChange::Remove(flags) => {
                let mailbox = edit.mailbox;
                Self::Remove(edit.keywords.load(tx, mailbox).await?.encode_known(flags))
            }
        })
    }

    /// Returns the new flags. Fails with `TooLarge` if the message would have too many keywords.
    fn apply(&self, flags: &StoredFlags) -> Result<StoredFlags> {
        let new = self.merge(flags);
        match new.keywords.len() > KEYWORDS_PER_MESSAGE.max(flags.keywords.len()) {
            true => Err(Error::TooLarge("too many keywords on the message".into())),
            false => Ok(new),
        }
    }

    fn merge(&self, flags: &StoredFlags) -> StoredFlags {
        match self {
            Self::Replace(new, kept) => {
                let mut keywords = flags.keywords.clone();
                keywords.retain(|number| kept.keywords.binary_search(number).is_ok());
                keywords.extend(new.keywords.iter().copied());
                keywords.sort_unstable();
                let changed = FlagMask::ALL.system.minus(kept.system);
                StoredFlags { system: flags.system.minus(changed).union(new.system), keywords }
            }
            Self::Add(more) => {
                let mut keywords = flags.keywords.clone();
                keywords.extend(more.keywords.iter().copied());
                keywords.sort_unstable();
                keywords.dedup();
                StoredFlags { system: flags.system.union(more.system), keywords }
            }
            Self::Remove(less) => {
                let mut keywords = flags.keywords.clone();
                keywords.retain(|number| !less.keywords.contains(number));
                StoredFlags { system: flags.system.minus(less.system), keywords }
            }
        }
    }
}

#[boxed]
impl MailStore {
    /// Changes the flags of the messages in `uids` that exist. If `unchanged_since` is given, skips messages
    /// with a later MODSEQ. Large sets take several commits; all changes to one message are made in the same
    /// commit. Fails with `NotFound` if the mailbox does not exist, and with `TooLarge` if the mailbox or a
    /// message would have too many keywords.
    #[expect(clippy::too_many_arguments, reason = "account, mailbox, messages, change and condition")]
    pub async fn store_flags(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        uids: &UidSet,
        change: &FlagChange,
        unchanged_since: Option<ModSeq>,
    ) -> Result<StoreFlagsResult> {
        let store = StoreFlags { uids, change, unchanged_since, own_seen: None };
        self.store_flags_of(MailboxKey { account, mailbox }, store).await
    }

    /// Like [`Self::store_flags`], but also supports per-user `\Seen` flags; see [`StoreFlags::own_seen`].
    pub async fn store_flags_of(
        &self,
        mailbox: MailboxKey,
        store: StoreFlags<'_>,
    ) -> Result<StoreFlagsResult> {
        let stored = if self.calls_leader_for(store.uids) {
            self.store_at_leader(mailbox, store).await?
        } else {
            self.store_with_others(mailbox, store, None).await?
        };
        if let Some(stored) = stored {
            if store.change.marks_as_deleted() {
                note_marks(mailbox, &stored.changed);
            }
            return Ok(stored);
        }
        let mut cursor = Some(MessageCursor::new(mailbox, store.uids, u32::MAX));
        let mut stored = StoreFlagsResult::default();
        while let Some(next) = cursor {
            let _turn = self.inner.locks.lock(mailbox).await;
            let step = async |tx: &mut Transaction| self.store_step(tx, next, store).await;
            let (batch, rest) = self.commit_exactly_once(&[mailbox], step).await?;
            if store.change.marks_as_deleted() {
                note_marks(mailbox, &batch.changed);
            }
            stored.changed.extend(batch.changed);
            stored.modified.extend(batch.modified.iter());
            cursor = rest;
        }
        Ok(stored)
    }

    /// If the mailbox is busy, makes a short STORE in one commit with the others that wait. Returns `None` if nothing
    /// was done: then the STORE needs a transaction of its own.
    #[boxed]
    pub(super) async fn store_with_others(
        &self,
        mailbox: MailboxKey,
        store: StoreFlags<'_>,
        operation: Option<OperationId>,
    ) -> Result<Option<StoreFlagsResult>> {
        if store.uids.len() > SHORT_STORE_MESSAGES || !self.inner.locks.is_busy(mailbox) {
            return Ok(None);
        }
        // For another node, the leader reads at a version that only a commit confirms.
        if operation.is_none()
            && let Some(unchanged) = self.store_without_effect(mailbox, store).await
        {
            return Ok(Some(unchanged));
        }
        let (answer, result) = oneshot::channel();
        let waiting = WaitingStore {
            uids: store.uids.clone(),
            change: store.change.clone(),
            unchanged_since: store.unchanged_since,
            own_seen: store.own_seen,
            operation,
            answer,
        };
        let Some(is_first) = self.inner.waiting_stores.add(mailbox, waiting) else { return Ok(None) };
        if is_first {
            // The commit has a task of its own, so that it outlives a caller that is cancelled.
            let mail = self.clone();
            spawn_detached(async move { mail.commit_waiting_stores(mailbox).await });
        }
        result.await.map_err(|_| Error::CommitUnknown)?
    }

    /// Returns the result of a STORE that changes nothing. It precedes the commits in progress, so it need not wait
    /// for them. Returns `None` in any other case, also after an error.
    #[boxed]
    async fn store_without_effect(
        &self,
        mailbox: MailboxKey,
        store: StoreFlags<'_>,
    ) -> Option<StoreFlagsResult> {
        if self.inner.db.is_remote() {
            return None;
        }
        let shown = self.inner.views.find(mailbox)?.snapshot().highest_modseq;
        let mut tx = self.inner.db.begin();
        // The caller reports flags from the view, which gets a commit a moment after the store.
        if read_counters(&mut tx, mailbox).await.ok()?.highest_modseq != shown {
            return None;
        }
        let cursor = MessageCursor::new(mailbox, store.uids, u32::MAX);
        let ((stored, rest), deltas) = self.store_step(&mut tx, cursor, store).await.ok()?;
        (rest.is_none() && deltas.is_empty()).then_some(stored)
    }

    /// Commits and answers the STOREs that wait for a mailbox.
    #[boxed]
    async fn commit_waiting_stores(&self, mailbox: MailboxKey) {
        let _turn = self.inner.locks.lock(mailbox).await;
        let waiting = self.inner.waiting_stores.take(mailbox);
        let scope = [mailbox];
        let all = async |tx: &mut Transaction| self.store_in_order(tx, mailbox, &waiting).await;
        let mut outcome =
            self.inner.db.optimistic(self.commit_exactly_once(&scope, all)).await.map(Vec::into_iter);
        for store in waiting {
            let answer = match &mut outcome {
                Ok(results) => Ok(results.next()),
                Err(Error::CommitUnknown) => Err(Error::CommitUnknown),
                // The error may be that of another STORE, or come from an old read version.
                Err(_) => Ok(None),
            };
            // The caller may have been cancelled.
            let _ = store.answer.send(answer);
        }
    }

    /// Each STORE sees the changes of those before it, and gets its own MODSEQ. Fails if none changes anything,
    /// because only a commit confirms the read version.
    #[boxed]
    async fn store_in_order(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        waiting: &[WaitingStore],
    ) -> Result<(Vec<StoreFlagsResult>, CommitDeltas)> {
        let apart = || Error::Invalid("the changes need transactions of their own".into());
        let mut results = Vec::with_capacity(waiting.len());
        let mut deltas = CommitDeltas::new();
        for one in waiting {
            let store = StoreFlags {
                uids: &one.uids,
                change: &one.change,
                unchanged_since: one.unchanged_since,
                own_seen: one.own_seen,
            };
            let cursor = MessageCursor::new(mailbox, store.uids, u32::MAX);
            let ((stored, rest), more) = self.store_step(tx, cursor, store).await?;
            if rest.is_some() {
                return Err(apart());
            }
            if let Some(operation) = one.operation {
                Self::record_store(tx, operation, mailbox, &stored).await?;
            }
            results.push(stored);
            deltas.extend(more);
        }
        if deltas.is_empty() { Err(apart()) } else { Ok((results, deltas)) }
    }

    /// Changes one batch. Also returns the position of the next one.
    pub(super) async fn store_step<'a>(
        &self,
        tx: &mut Transaction,
        cursor: MessageCursor<'a>,
        store: StoreFlags<'a>,
    ) -> Result<((StoreFlagsResult, Option<MessageCursor<'a>>), CommitDeltas)> {
        let mailbox = cursor.mailbox;
        MailboxEdit::read_ahead(tx, mailbox);
        cursor.read_ahead(tx);
        let domain = self.domain(tx, mailbox.account).await?;
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        let cursor = cursor.below(edit.counters.uid_next);
        let (messages, rest) = cursor.read(tx, tx.batch_limit(BATCH_MESSAGES), true).await?;
        let batch = store_batch(tx, &mut edit, messages, store).await?;
        Ok(((batch, rest), edit.finish(tx, domain).into_iter().collect()))
    }
}

/// Changes only those flags of a message that differ between `before` and `after`. Returns `false` if the
/// message is gone, or if `edit` has changed it already. Writes nothing if it fails with `TooLarge`.
pub(super) async fn apply_difference(
    tx: &mut Transaction,
    edit: &mut MailboxEdit,
    uid: Uid,
    before: &Flags,
    after: &Flags,
) -> Result<bool> {
    if after.keywords.len() > KEYWORDS_PER_MESSAGE {
        return Err(Error::TooLarge("too many keywords on the message".into()));
    }
    let mut uids = UidSet::default();
    uids.insert(uid);
    let cursor = MessageCursor::new(edit.mailbox, &uids, u32::MAX);
    let (mut messages, _) = cursor.read(tx, tx.batch_limit(BATCH_MESSAGES), true).await?;
    let Some((_, mut message)) = messages.pop().filter(|(_, one)| one.modseq != edit.modseq().0) else {
        return Ok(false);
    };
    let minus = |all: &Flags, less: &Flags| Flags {
        system: all.system.minus(less.system),
        keywords: all.keywords.difference(&less.keywords).cloned().collect(),
    };
    let mut flags = message.flags.clone();
    for change in [FlagChange::Remove(minus(before, after)), FlagChange::Add(minus(after, before))] {
        flags = StoredFlagChange::new(tx, edit, &change).await?.apply(&flags)?;
    }
    if flags != message.flags {
        edit.set_flags(uid, &mut message, flags);
        MESSAGES.at(edit.mailbox, uid.get()).set(tx, &message);
    }
    Ok(true)
}

async fn store_batch(
    tx: &mut Transaction,
    edit: &mut MailboxEdit,
    mut messages: Vec<(Uid, StoredMessage)>,
    StoreFlags { uids, change, unchanged_since, own_seen }: StoreFlags<'_>,
) -> Result<StoreFlagsResult> {
    let operation = StoredFlagChange::new(tx, edit, change).await?;
    let mut own = match (own_seen, &messages[..]) {
        (Some(user), [(first, _), ..]) => {
            let last = messages.last().map_or(*first, |(last, _)| *last);
            Some(OwnSeenEdit::read(tx, edit.mailbox, user, *first, last).await?)
        }
        _ => None,
    };
    let mut batch = StoreFlagsResult::default();
    for (uid, message) in &mut messages {
        let uid = *uid;
        let common_seen = message.flags.system.contains(SystemFlag::Seen);
        let (seen, modseq) = own.as_ref().map_or((common_seen, 0), |own| own.of(uid));
        if unchanged_since.is_some_and(|since| message.modseq.max(modseq) > since.0) {
            batch.modified.insert(uid);
            continue;
        }
        let known = with_seen(&message.flags, seen);
        let mut flags = operation.apply(&known)?;
        if flags == known {
            continue;
        }
        batch.changed.push((uid, edit.modseq()));
        if let Some(own) = &mut own {
            let is_seen = flags.system.contains(SystemFlag::Seen);
            if is_seen != seen {
                own.set(uid, is_seen);
            }
            flags = with_seen(&flags, common_seen);
        }
        if flags != message.flags {
            edit.set_flags(uid, message, flags);
        }
    }
    write_changed(tx, edit, uids, &messages).await?;
    if let Some(own) = own
        && own.save(tx, edit.modseq()).await?
    {
        edit.own_flags_changed();
    }
    Ok(batch)
}

/// Stores the messages that `edit` has changed. `messages` are all messages of `uids` from some UID to another.
async fn write_changed(
    tx: &mut Transaction,
    edit: &MailboxEdit,
    uids: &UidSet,
    mut messages: &[(Uid, StoredMessage)],
) -> Result<()> {
    let modseq = edit.modseq().0;
    let mut ranges = None;
    for wanted in uids.ranges() {
        // Messages that were not read may lie between two ranges of the set.
        let (neighbours, rest) = messages.split_at(messages.partition_point(|(uid, _)| uid <= wanted.end()));
        messages = rest;
        let runs =
            neighbours.chunk_by(|(_, one), (_, next)| one.modseq == next.modseq && one.flags == next.flags);
        for run in runs.filter(|run| run[0].1.modseq == modseq).collect::<Vec<_>>() {
            if let [(first, message), .., (last, _)] = run
                && run.len() >= RANGE_MESSAGES
            {
                let ranges = match &mut ranges {
                    Some(ranges) => ranges,
                    None => ranges.insert(FlagRanges::read(tx, edit.mailbox, true).await?),
                };
                if ranges.insert(FlagRange {
                    first: first.get(),
                    last: last.get(),
                    modseq,
                    flags: message.flags.clone(),
                }) {
                    continue;
                }
            }
            run.iter().for_each(|(uid, message)| MESSAGES.at(edit.mailbox, uid.get()).set(tx, message));
        }
    }
    if let Some(ranges) = ranges {
        FLAG_RANGES.at(edit.mailbox).set(tx, &ranges);
    }
    Ok(())
}
