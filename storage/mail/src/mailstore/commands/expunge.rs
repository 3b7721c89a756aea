//! EXPUNGE, and the expiry of old messages: removes messages in batches. Their records and bodies are
//! retained, so that they can be restored.

use std::time::Duration;

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{
    AccountId, MailboxId, MailboxKey, ModSeq, Result, SystemFlag, Timestamp, Uid, UidSet, boxed,
};

use super::acts::note_removal;
use super::copy_move::BATCH_OCTETS;
use crate::mailstore::MailStore;
use crate::mailstore::records::message::{MESSAGES, StoredMessage};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::snapshots::snapshot::Snapshot;
use crate::mailstore::views::load;
use crate::mailstore::write::bulk_insert::BATCH_MESSAGES;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::message_cursor::MessageCursor;

/// How often EXPUNGE chooses its messages while other commits change the mailbox. The last choice stands, which
/// leaves the messages that have got `\Deleted` since.
const EXPUNGE_CHOICES: usize = 4;

/// One moment by both clocks. A message expires only if it is old by both, because the wall clock may have been
/// behind when the message was added.
#[derive(Debug, Clone, Copy)]
pub struct ExpiryTime {
    /// The time that is compared with SAVEDATE.
    pub wall: Timestamp,
    /// The time of the store clock.
    pub store: Timestamp,
}

impl ExpiryTime {
    /// Returns the moment that is `age` earlier.
    #[must_use]
    pub fn minus(self, age: Duration) -> Self {
        Self { wall: self.wall.minus(age), store: self.store.minus(age) }
    }

    fn is_after(self, message: &StoredMessage) -> bool {
        message.save_date < self.wall && message.added.is_none_or(|added| added < self.store)
    }
}

/// Which messages to remove.
#[derive(Debug, Clone, Copy)]
pub(super) enum ExpungeFilter {
    /// Messages with `\Deleted`.
    Marked,
    /// Messages that were added to the mailbox before this time.
    SavedBefore { time: ExpiryTime, spares_imported: bool },
}

/// The UIDs that one commit has removed, and the position of the next.
type Batch<'a> = (Vec<Uid>, Option<MessageCursor<'a>>);

#[boxed]
impl MailStore {
    /// Removes the messages that were added to a mailbox before `time`. Returns how many were removed. With
    /// `spares_imported`, those stay that an import has put into Junk or Trash, or below them.
    pub async fn expire(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        time: ExpiryTime,
        spares_imported: bool,
    ) -> Result<usize> {
        let mailbox = MailboxKey { account, mailbox };
        // UID order is also the order of the save dates, so the first message is the oldest.
        let all = MESSAGES.of(mailbox).between(1, u32::MAX);
        let first = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
        let first = self.inner.db.begin().range(all, first).collect().await?;
        let Some((_, oldest)) = first.first() else { return Ok(0) };
        if !time.is_after(&StoredMessage::decode(oldest)?) {
            return Ok(0);
        }
        let counters = load::read_counters(&mut self.inner.db.begin(), mailbox).await?;
        let all = UidSet::all();
        let cursor = MessageCursor::new(mailbox, &all, counters.uid_next - 1);
        let expired =
            self.expunge_all(cursor, ExpungeFilter::SavedBefore { time, spares_imported }, None).await?;
        Ok(expired.map_or(0, |uids| uids.len() as usize))
    }

    /// Removes the messages with `\Deleted` and returns their UIDs. If `uids` is given, considers only the
    /// messages in that set (UID EXPUNGE, RFC 9051 §6.4.9). Large sets take several commits. Fails with
    /// `NotFound` if the mailbox does not exist.
    pub async fn expunge(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        uids: Option<&UidSet>,
    ) -> Result<UidSet> {
        let mailbox = MailboxKey { account, mailbox };
        let all = UidSet::all();
        let wanted = uids.unwrap_or(&all);
        if self.calls_leader()
            && let Some(expunged) = self.expunge_at_leader(mailbox, wanted).await?
        {
            return Ok(expunged);
        }
        let mut choices = 0;
        loop {
            choices += 1;
            let counters = load::read_counters(&mut self.inner.db.begin(), mailbox).await?;
            if counters.deleted == 0 {
                return Ok(UidSet::new());
            }
            // An open mailbox has an in-memory view, which shows the messages that have `\Deleted`. With the
            // view, only those messages have to be read.
            let known = match self.inner.views.find(mailbox) {
                Some(view) => Some(marked(&*view.refresh().await?, wanted)),
                None => None,
            };
            let cursor = MessageCursor::new(mailbox, known.as_ref().unwrap_or(wanted), counters.uid_next - 1);
            let chosen_at = (choices < EXPUNGE_CHOICES).then_some(counters.highest_modseq);
            if let Some(expunged) = self.expunge_all(cursor, ExpungeFilter::Marked, chosen_at).await? {
                return Ok(expunged);
            }
        }
    }

    /// Returns `None`, and removes nothing, if the first commit finds another MODSEQ than `chosen_at`.
    async fn expunge_all(
        &self,
        cursor: MessageCursor<'_>,
        filter: ExpungeFilter,
        mut chosen_at: Option<ModSeq>,
    ) -> Result<Option<UidSet>> {
        let mailbox = cursor.mailbox;
        let mut cursor = Some(cursor);
        let mut expunged = UidSet::new();
        while let Some(next) = cursor {
            let _turn = self.inner.locks.lock(mailbox).await;
            let expected = chosen_at.take();
            let expunge = async |tx: &mut Transaction| self.expunge_batch(tx, next, filter, expected).await;
            let Some((gone, rest)) = self.commit_exactly_once(&[mailbox], expunge).await? else {
                return Ok(None);
            };
            note_removal(mailbox, &gone, None);
            expunged.extend(gone);
            cursor = rest;
        }
        Ok(Some(expunged))
    }

    pub(super) async fn expunge_batch<'a>(
        &self,
        tx: &mut Transaction,
        cursor: MessageCursor<'a>,
        filter: ExpungeFilter,
        expected: Option<ModSeq>,
    ) -> Result<(Option<Batch<'a>>, CommitDeltas)> {
        let mailbox = cursor.mailbox;
        MailboxEdit::read_ahead(tx, mailbox);
        cursor.read_ahead(tx);
        let domain = self.domain(tx, mailbox.account).await?;
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        if expected.is_some_and(|modseq| modseq != edit.counters.highest_modseq) {
            return Ok((None, CommitDeltas::default()));
        }
        let (messages, mut rest) = cursor.read(tx, tx.batch_limit(BATCH_MESSAGES), true).await?;
        let mut expunged = Vec::new();
        let gone = ExpungeInfo { at: tx.now().await?, moved: false };
        for (uid, message) in messages {
            let (is_last, stays) = match filter {
                ExpungeFilter::Marked => {
                    (edit.counters.deleted == 0, !message.flags.system.contains(SystemFlag::Deleted))
                }
                ExpungeFilter::SavedBefore { time, spares_imported } => {
                    (!time.is_after(&message), spares_imported && message.is_spared)
                }
            };
            if is_last {
                rest = None;
                break;
            }
            if stays {
                continue;
            }
            edit.expunge(tx, &self.inner.bodies, uid, gone.record(message));
            expunged.push(uid);
            if tx.written_octets() >= tx.batch_limit(BATCH_OCTETS) {
                rest = Some(cursor.resume_after(uid));
                break;
            }
        }
        if !expunged.is_empty() {
            schedule_purge(tx, mailbox, gone.at);
        }
        Ok((Some((expunged, rest)), edit.finish(tx, domain).into_iter().collect()))
    }
}

pub(super) fn marked(snapshot: &Snapshot, wanted: &UidSet) -> UidSet {
    let marked = snapshot.messages().filter(|message| message.flags.contains(SystemFlag::Deleted));
    marked.map(|message| message.uid).filter(|uid| wanted.contains(*uid)).collect()
}
