//! EXPUNGE, and the expiry of old messages: removes messages in batches. Their records and bodies are
//! retained, so that they can be restored.

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{
    AccountId, MailboxId, MailboxKey, Result, SystemFlag, Timestamp, Uid, UidSet, boxed,
};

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

/// Which messages to remove.
#[derive(Debug, Clone, Copy)]
enum ExpungeFilter {
    /// Messages with `\Deleted`.
    Marked,
    /// Messages that were added to the mailbox before this time.
    SavedBefore(Timestamp),
}

#[boxed]
impl MailStore {
    /// Removes the messages that were added to a mailbox before `time`, by the wall clock. Returns how many
    /// were removed.
    pub async fn expire(&self, account: AccountId, mailbox: MailboxId, time: Timestamp) -> Result<usize> {
        let mailbox = MailboxKey { account, mailbox };
        // UID order is also the order of the save dates, so the first message is the oldest.
        let all = MESSAGES.of(mailbox).between(1, u32::MAX);
        let first = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
        let first = self.inner.db.begin().range(all, first).collect().await?;
        let Some((_, oldest)) = first.first() else { return Ok(0) };
        if StoredMessage::decode(oldest)?.save_date >= time {
            return Ok(0);
        }
        let counters = load::read_counters(&mut self.inner.db.begin(), mailbox).await?;
        let all = UidSet::all();
        let cursor = MessageCursor::new(mailbox, &all, counters.uid_next - 1);
        Ok(self.expunge_all(mailbox, cursor, ExpungeFilter::SavedBefore(time)).await?.len() as usize)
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
        let counters = load::read_counters(&mut self.inner.db.begin(), mailbox).await?;
        if counters.deleted == 0 {
            return Ok(UidSet::new());
        }
        let all = UidSet::all();
        let last = counters.uid_next - 1;
        let wanted = uids.unwrap_or(&all);
        // An open mailbox has an in-memory view, which shows the messages that have `\Deleted`. With the
        // view, only those messages have to be read.
        let known = match self.inner.views.find(mailbox) {
            Some(view) => Some(marked(&*view.refresh().await?, wanted)),
            None => None,
        };
        let cursor = MessageCursor::new(mailbox, known.as_ref().unwrap_or(wanted), last);
        self.expunge_all(mailbox, cursor, ExpungeFilter::Marked).await
    }

    async fn expunge_all(
        &self,
        mailbox: MailboxKey,
        cursor: MessageCursor<'_>,
        filter: ExpungeFilter,
    ) -> Result<UidSet> {
        let mut cursor = Some(cursor);
        let mut expunged = UidSet::new();
        while let Some(next) = cursor {
            let _turn = self.inner.locks.lock(mailbox).await;
            let expunge = async |tx: &mut Transaction| self.expunge_batch(tx, mailbox, next, filter).await;
            let (gone, rest) = self.commit_exactly_once(&[mailbox], expunge).await?;
            expunged.extend(gone);
            cursor = rest;
        }
        Ok(expunged)
    }

    async fn expunge_batch<'a>(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        cursor: MessageCursor<'a>,
        filter: ExpungeFilter,
    ) -> Result<((Vec<Uid>, Option<MessageCursor<'a>>), CommitDeltas)> {
        MailboxEdit::read_ahead(tx, mailbox);
        cursor.read_ahead(tx);
        let domain = self.domain(tx, mailbox.account).await?;
        let mut edit = MailboxEdit::begin(tx, mailbox).await?;
        let (messages, mut rest) = cursor.read(tx, tx.batch_limit(BATCH_MESSAGES), true).await?;
        let mut expunged = Vec::new();
        let gone = ExpungeInfo { at: tx.now().await?, moved: false };
        for (uid, message) in messages {
            let is_last = match filter {
                ExpungeFilter::Marked => edit.counters.deleted == 0,
                ExpungeFilter::SavedBefore(time) => message.save_date >= time,
            };
            if is_last {
                rest = None;
                break;
            }
            if matches!(filter, ExpungeFilter::Marked) && !message.flags.system.contains(SystemFlag::Deleted)
            {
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
        Ok(((expunged, rest), edit.finish(tx, domain).into_iter().collect()))
    }
}

fn marked(snapshot: &Snapshot, wanted: &UidSet) -> UidSet {
    let marked = snapshot.messages().filter(|message| message.flags.contains(SystemFlag::Deleted));
    marked.map(|message| message.uid).filter(|uid| wanted.contains(*uid)).collect()
}
