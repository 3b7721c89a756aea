//! Recovery after data loss: UIDs, MODSEQs, UIDVALIDITY and mailbox ids continue above all values that
//! clients may have seen (`docs/develop/decisions.md#skipped-ids`). The store does not trust MODSEQs that clients
//! remember from before the loss.

use bytes::Bytes;
use sterna_storage_kv::data_loss::{self, IdAllocator, PendingSkip};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Page, PageOptions, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxKey, ModSeq, Result, Timestamp, Uid, boxed};

use super::commands::mailboxes::pass_over_mailboxes;
use super::records::at_loss::{self, KNOWN_RECALLS, LOSS_TIMES, MailboxAtLoss};
use super::records::deferred_task::BULK_INSERT_TASKS;
use super::records::loss_epoch::{SKIPPED_MODSEQ_BITS, loss_epoch};
use super::records::mailbox::{CountersRecord, MAIL_ACCOUNTS, MAILBOX_COUNTERS, MailAccountRecord};
use super::withheld::listing::WithheldKind;
use super::{Counters, MailStore};
use crate::account_objects::IDENTITY_REVISIONS;

/// UIDs (of 2^32) that a mailbox skips after a data loss. The lost commits cannot have assigned this many
/// UIDs, even though each very large COPY leaves a gap of `BULK_INSERT_UID_GAP`.
pub(super) const SKIPPED_UIDS: u32 = 1 << 24;
/// Maximum mailbox and account records changed in one transaction that skips ids after a data loss. Fewer in
/// unit tests, which have few records.
pub(super) const SKIPPED_STEP_RECORDS: usize = if cfg!(test) { 3 } else { 4_096 };

/// State of an account after data loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountAfterLoss {
    /// Its mailboxes exist.
    Intact,
    /// It was deleted.
    Deleted,
    /// The mail store has no record of it: the account was created later than the recovered state.
    Missing,
}

#[boxed]
impl MailStore {
    /// Returns whether a data loss has been recorded and the possibly lost ids have not been skipped yet. No
    /// client may be served until they have been skipped.
    pub async fn has_lost_ids(&self) -> Result<bool> {
        let pending = async |tx: &mut Transaction| PendingSkip::of(tx, IdAllocator::Mail).await;
        Ok(self.inner.db.run(pending).await?.is_some())
    }

    /// Records the time of the last data loss and the recalls until then, for a merge. Safe to repeat. Must be
    /// called before any client is served.
    pub async fn record_state_at_loss(&self) -> Result<()> {
        let record_time = async |tx: &mut Transaction| {
            let loss = data_loss::count(tx).await?;
            let now = tx.now().await?;
            if !LOSS_TIMES.at(loss).exists(tx).await? {
                LOSS_TIMES.at(loss).set(tx, &now.as_millis().cast_unsigned());
            }
            Ok(now)
        };
        let now = self.inner.db.run_idempotent(record_time).await?;
        let recalls = self.all_withheld(WithheldKind::Recalled, now).await?;
        for some in recalls.chunks(SKIPPED_STEP_RECORDS) {
            let record = async |tx: &mut Transaction| {
                for recall in some {
                    KNOWN_RECALLS.at(recall.domain, recall.id, recall.record.since).set(tx, &());
                }
                Ok(())
            };
            self.inner.db.run_idempotent(record).await?;
        }
        Ok(())
    }

    /// Returns the time of data loss number `loss` by the store clock, unless an earlier release has recovered
    /// from it.
    pub async fn time_of_loss(&self, loss: u64) -> Result<Option<Timestamp>> {
        let millis = LOSS_TIMES.at(loss).get_snapshot(&mut self.inner.db.begin()).await?;
        Ok(millis.map(|millis| Timestamp::from_millis(millis.cast_signed())))
    }

    /// Returns whether the account existed after data loss number `loss`.
    pub async fn had_account_at(&self, loss: u64, account: AccountId) -> Result<bool> {
        at_loss::has_account(&mut self.inner.db.begin(), loss, account).await
    }

    /// Skips all ids that may have been lost, in several transactions. If a call is interrupted, the next
    /// call continues the work. Must be called before any client is served.
    pub async fn skip_lost_ids(&self) -> Result<()> {
        // Roll back unfinished bulk inserts first, because their unpublished messages occupy the next UIDs.
        let inserts =
            self.inner.db.begin().range(BULK_INSERT_TASKS.all(), RangeOptions::default()).collect().await?;
        for (mailbox, reservation) in BULK_INSERT_TASKS.entries(&inserts)? {
            self.roll_back_bulk_insert(mailbox, reservation).await?;
        }
        while self.inner.db.run_idempotent(async |tx| pass_over_some(tx).await).await? {}
        Ok(())
    }

    /// Returns the number of the first recorded data loss after loss number `losses`. Returns `None` if no
    /// recovery has recorded UIDNEXT of all mailboxes since.
    pub async fn next_recorded_loss(&self, losses: u64) -> Result<Option<u64>> {
        at_loss::next_recorded(&mut self.inner.db.begin(), losses).await
    }

    /// Returns the first UID of a mailbox that may have been lost in data loss number `loss`; 1 if the
    /// mailbox was created after that loss.
    pub async fn first_lost_uid(&self, loss: u64, mailbox: MailboxKey) -> Result<Uid> {
        at_loss::first_lost_uid(&mut self.inner.db.begin(), loss, mailbox).await
    }

    /// Returns the mail store's state for an account that the directory lists.
    pub async fn remains_of(&self, account: AccountId) -> Result<AccountAfterLoss> {
        Ok(match MAIL_ACCOUNTS.at(account).get_snapshot(&mut self.inner.db.begin()).await? {
            None => AccountAfterLoss::Missing,
            Some(MailAccountRecord { deleted: true, .. }) => AccountAfterLoss::Deleted,
            Some(_) => AccountAfterLoss::Intact,
        })
    }
}

// Skips the lost ids in the next batch of accounts or mailboxes. Returns whether there is more to do.
async fn pass_over_some(tx: &mut Transaction) -> Result<bool> {
    let Some(pending) = PendingSkip::of(tx, IdAllocator::Mail).await? else { return Ok(false) };
    let spaces = [MAIL_ACCOUNTS.all(), MAILBOX_COUNTERS.all()];
    let rest = spaces.into_iter().find(|space| pending.next < space.end);
    let Some(mut rest) = rest else {
        at_loss::finish(tx, pending.loss());
        pending.save_progress(tx, None);
        return Ok(false);
    };
    rest.begin = rest.begin.max(Bytes::copy_from_slice(&pending.next));
    let Page { pairs, rest } = tx.page(&rest, PageOptions::pairs(SKIPPED_STEP_RECORDS)).await?;
    record_for_merge(tx, pending.loss(), &pairs).await?;
    for (key, value) in &pairs {
        if MAILBOX_COUNTERS.has(key) {
            let mut record = CountersRecord::decode(value)?;
            (0..pending.skips).for_each(|_| record.counters.pass_over_lost());
            tx.set(key.clone(), record.encode());
        } else if MAIL_ACCOUNTS.has(key) {
            let mut record = MailAccountRecord::decode(value)?;
            (0..pending.skips).for_each(|_| pass_over_mailboxes(&mut record));
            tx.set(key.clone(), record.encode());
        }
    }
    pending.save_progress(tx, Some(rest.begin.to_vec()));
    Ok(true)
}

/// Records the state of the mailboxes and accounts among these pairs, before their ids are skipped.
async fn record_for_merge(tx: &mut Transaction, loss: u64, pairs: &[(Bytes, Bytes)]) -> Result<()> {
    let mut mailboxes = Vec::new();
    let mut accounts = Vec::new();
    for (key, value) in pairs {
        if let Ok(mailbox) = MAILBOX_COUNTERS.parse(key) {
            mailboxes.push((mailbox, CountersRecord::decode(value)?.counters));
        } else if let Ok(account) = MAIL_ACCOUNTS.parse(key) {
            accounts.push(account);
        }
    }
    let wanted: Vec<_> = accounts.iter().map(|account| IDENTITY_REVISIONS.key(*account)).collect();
    let values = tx.get_many(&wanted, true).await?;
    for (mailbox, Counters { uid_next, highest_modseq, .. }) in mailboxes {
        at_loss::record(tx, loss, mailbox, MailboxAtLoss { uid_next, modseq: highest_modseq.0 });
    }
    for (account, revision) in accounts.into_iter().zip(values) {
        if let Some(revision) = revision {
            at_loss::record_identities(tx, loss, account, revision);
        }
    }
    Ok(())
}

impl Counters {
    pub(super) fn pass_over_lost(&mut self) {
        let left = Uid::MAX.get() - self.uid_next;
        self.uid_next += SKIPPED_UIDS.min(left / 2);
        self.highest_modseq = ModSeq((loss_epoch(self.highest_modseq) + 1) << SKIPPED_MODSEQ_BITS);
    }
}
