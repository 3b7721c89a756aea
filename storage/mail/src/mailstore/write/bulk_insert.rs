//! Bulk inserts add messages that must become visible together but are too many for one transaction. The
//! messages are written at UIDs above UIDNEXT, where readers ignore them. One small commit then raises
//! UIDNEXT above those UIDs. A mailbox has at most one bulk insert at a time; a background task rolls back
//! abandoned ones.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Error, Flags, MailboxKey, Result, Timestamp, Uid};

use super::mailbox_edit::{KeywordTableEdit, MailboxEdit};
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::change_log::{self, RangeChange};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::keywords::StoredFlags;
use crate::mailstore::records::mailbox::{CountersRecord, MAILBOX_COUNTERS, UidReservation};
use crate::mailstore::records::message::{MESSAGES, SUMMARIES, StoredMessage, uid_of};
use crate::mailstore::search_index::schedule::schedule_documents;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::load;
use crate::mailstore::{Counters, MailStore, Quota};

/// Maximum messages in one batch of changes; see `BATCH_OCTETS`.
pub(crate) const BATCH_MESSAGES: usize = 10_000;
/// UIDs (of 2^32) reserved for messages that arrive during a bulk insert, which takes seconds. If more
/// messages arrive, the bulk insert starts again at higher UIDs.
pub(crate) const BULK_INSERT_UID_GAP: u32 = 1 << 16;
/// MODSEQs (of 2^63) reserved for commits that happen during a bulk insert.
const BULK_INSERT_MODSEQ_GAP: u64 = 1 << 20;
/// Time limit for a COPY or APPEND that is too large for one transaction (2,000 messages or 4 MB of writes).
/// At this age an unfinished bulk insert is rolled back.
///
/// Past the limit: `NO [UNAVAILABLE]`, and nothing is stored.
const BULK_INSERT_LIFE: Duration = Duration::from_secs(15 * 60);

/// A bulk insert in progress.
pub(in crate::mailstore) struct BulkInsert {
    mailbox: MailboxKey,
    reservation: UidReservation,
    // `next` is the next UID to fill. `counters` and `changes` describe the messages written so far.
    next: u32,
    counters: Counters,
    changes: Vec<RangeChange>,
}

/// What one transaction adds to a bulk insert.
pub(in crate::mailstore) struct BulkInsertBatch {
    mailbox: MailboxKey,
    modseq: u64,
    // When the bulk insert began, by the store clock.
    since: Timestamp,
    next: u32,
    keywords: KeywordTableEdit,
    added: Vec<(StoredFlags, u64)>,
}

impl BulkInsert {
    pub(in crate::mailstore) fn mailbox_key(&self) -> MailboxKey {
        self.mailbox
    }

    pub(in crate::mailstore) fn first_uid(&self) -> u32 {
        self.reservation.first_uid
    }

    #[cfg(test)]
    pub(in crate::mailstore) fn reservation(&self) -> UidReservation {
        self.reservation
    }

    fn work(&self) -> DeferredTask {
        DeferredTask::BulkInsert { mailbox: self.mailbox }
    }

    /// Begins a batch. Fails with `Overloaded` if the bulk insert took too long and was rolled back, and with
    /// `NotFound` if the mailbox was deleted.
    pub(in crate::mailstore) async fn batch(&self, tx: &mut Transaction) -> Result<BulkInsertBatch> {
        match reserved_by(tx, &self.work().key()).await? {
            Some(known) if known == self.reservation => {}
            Some(_) => return Err(given_up()),
            None => return Err(Error::NotFound("mailbox".into())),
        }
        Ok(BulkInsertBatch {
            mailbox: self.mailbox,
            modseq: self.reservation.modseq,
            since: self.reservation.since,
            next: self.next,
            keywords: KeywordTableEdit::default(),
            added: Vec::new(),
        })
    }

    /// Adds the messages of a committed batch to the bulk insert's counters and changes.
    pub(in crate::mailstore) fn add_committed(&mut self, batch: BulkInsertBatch) {
        for (flags, size_octets) in batch.added {
            self.counters.add(flags.system, size_octets);
            change_log::add(&mut self.changes, self.next, Some(flags));
            self.next += 1;
        }
    }
}

impl BulkInsertBatch {
    pub(in crate::mailstore) fn next_uid(&self) -> Uid {
        Uid::new(self.next).expect("a reserved UID is above 0")
    }

    pub(in crate::mailstore) fn len(&self) -> usize {
        self.added.len()
    }

    pub(in crate::mailstore) async fn store_flags(
        &mut self,
        tx: &mut Transaction,
        flags: &Flags,
    ) -> Result<StoredFlags> {
        self.keywords.store(tx, self.mailbox, flags).await
    }

    /// Writes a message under the next UID. The caller adds the reference to the body.
    pub(in crate::mailstore) fn put(
        &mut self,
        tx: &mut Transaction,
        mut message: StoredMessage,
        summary: Bytes,
    ) {
        message.modseq = self.modseq;
        message.added = Some(self.since);
        MESSAGES.at(self.mailbox, self.next).set(tx, &message);
        tx.set(SUMMARIES.key(self.mailbox, self.next), summary);
        self.added.push((message.flags, message.size_octets));
        self.next += 1;
    }

    /// Writes the keyword table if it grew.
    pub(in crate::mailstore) fn save(&mut self, tx: &mut Transaction) {
        std::mem::take(&mut self.keywords).save(tx, self.mailbox);
    }
}

/// Reads the mailbox's UID reservation. It is stored as the value of a deferred task, and `work` is the key
/// of that task.
async fn reserved_by(tx: &mut Transaction, work: &[u8]) -> Result<Option<UidReservation>> {
    tx.get(work).await?.map(|value| UidReservation::decode(&value)).transpose()
}

fn given_up() -> Error {
    Error::Overloaded("the bulk insert took too long and was rolled back".into())
}

impl MailStore {
    /// Reserves UIDs. The caller must hold the mailbox's lock in `bulk_insert_locks`.
    pub(in crate::mailstore) async fn begin_bulk_insert(
        &self,
        mailbox: MailboxKey,
        messages: usize,
    ) -> Result<BulkInsert> {
        self.roll_back_abandoned(mailbox).await?;
        let _turn = self.inner.locks.lock(mailbox).await;
        // Read the clock once, so that every attempt of the transaction writes the same reservation. After a
        // commit with an unknown outcome, it may be impossible to find out which attempt was committed.
        let since = self.inner.db.now().await?;
        let reserve = async |tx: &mut Transaction| {
            let mut edit = MailboxEdit::begin(tx, mailbox).await?;
            if edit.reservation.is_some() {
                return Err(Error::Overloaded("a bulk insert into this mailbox is in progress".into()));
            }
            let count = u32::try_from(messages).ok();
            // Leave a gap between UIDNEXT and the reserved UIDs, so that deliveries can use the UIDs in the
            // gap meanwhile. The gap is smaller in a mailbox with few UIDs left, so that repeated bulk
            // inserts do not use them up.
            let gap = ((u32::MAX - edit.counters.uid_next) >> 16).clamp(1_024, BULK_INSERT_UID_GAP);
            let first_uid = edit.counters.uid_next.checked_add(gap);
            let fits = first_uid.zip(count).filter(|(first, count)| first.checked_add(*count + 1).is_some());
            let (first_uid, count) = fits.ok_or(Error::TooLarge("no UIDs are left".into()))?;
            let modseq = edit.counters.highest_modseq.0 + BULK_INSERT_MODSEQ_GAP;
            let owner = self.inner.incarnation;
            let reservation = UidReservation { first_uid, count, modseq, owner, since };
            edit.reservation = Some(reservation);
            edit.touch();
            tx.set(DeferredTask::BulkInsert { mailbox }.key(), reservation.encode());
            let counters = Counters::new(edit.counters.uid_validity);
            let domain = self.domain(tx, mailbox.account).await?;
            edit.finish(tx, domain);
            Ok(BulkInsert { mailbox, reservation, next: first_uid, counters, changes: Vec::new() })
        };
        self.run_exactly_once(reserve).await
    }

    /// Publishes the bulk insert if `filled` is `Ok`, else rolls it back. Returns the mailbox's UIDVALIDITY.
    pub(in crate::mailstore) async fn finish_bulk_insert(
        &self,
        insert: BulkInsert,
        filled: Result<()>,
        limits: Quota,
    ) -> Result<u32> {
        let published = match filled {
            Ok(()) => self.publish_bulk_insert(&insert, limits).await,
            Err(error) => Err(error),
        };
        if let Err(error) = &published
            && let Err(clearing) = self.roll_back_bulk_insert(insert.mailbox_key(), insert.reservation).await
        {
            // The deferred task will retry the rollback.
            // Meaning: background work is late.
            // Remedy: nothing, unless it repeats.
            tracing::warn!(%error, %clearing, account = %insert.mailbox.account, "bulk insert rollback failed");
        }
        published
    }

    async fn publish_bulk_insert(&self, insert: &BulkInsert, limits: Quota) -> Result<u32> {
        let mailbox = insert.mailbox_key();
        let _turn = self.inner.locks.lock(mailbox).await;
        self.commit_exactly_once(&[mailbox], async |tx| {
            let domain = self.domain(tx, mailbox.account).await?;
            let mut edit = MailboxEdit::begin(tx, mailbox).await?;
            if edit.reservation != Some(insert.reservation) {
                return Err(given_up());
            }
            QuotaHeadroom::read(tx, mailbox.account, domain, limits)
                .await?
                .reserve(insert.counters.size_octets)?;
            if insert.changes.is_empty() {
                // No message was left to copy: release the UIDs.
                edit.reservation = None;
                edit.touch();
            } else {
                let filled = UidReservation { count: insert.next - insert.first_uid(), ..insert.reservation };
                edit.publish(filled, insert.counters, &insert.changes);
                // Always schedule the indexing of attached documents for this mailbox. The indexer checks
                // whether the new messages really contain any documents.
                schedule_documents(tx, mailbox);
                // Some keywords cause work, which `finish` schedules only if it has their names.
                edit.keywords.load(tx, mailbox).await?;
            }
            tx.clear(insert.work().key());
            let keywords = load::read_keywords(tx, mailbox).await?;
            let uid_validity = edit.counters.uid_validity;
            let mut deltas: CommitDeltas = edit.finish(tx, domain).into_iter().collect();
            // The batches may have added keywords that no view knows yet.
            deltas.iter_mut().for_each(|push| push.keywords = Some(Arc::new(keywords.clone())));
            Ok((uid_validity, deltas))
        })
        .await
    }

    /// Rolls back an abandoned bulk insert, so that another one can begin.
    pub(in crate::mailstore) async fn roll_back_abandoned(&self, mailbox: MailboxKey) -> Result<()> {
        let value = self.inner.db.begin().get_snapshot(&DeferredTask::BulkInsert { mailbox }.key()).await?;
        let Some(reservation) = value.map(|value| UidReservation::decode(&value)).transpose()? else {
            return Ok(());
        };
        let orphaned = self.inner.config.single_node && reservation.owner != self.inner.incarnation;
        if orphaned
            || reservation.owner == 0
            || self.inner.db.now().await?.since(reservation.since) > BULK_INSERT_LIFE
        {
            self.roll_back_bulk_insert(mailbox, reservation).await?;
        }
        Ok(())
    }

    /// Rolls back a bulk insert in three steps. First it clears the owner of the UID reservation, so that the
    /// insert can no longer be filled or published. Then it deletes the messages, and finally it releases the
    /// UIDs. Does nothing if `reservation` is no longer the mailbox's current reservation, because its UIDs
    /// may then belong to published messages.
    pub(in crate::mailstore) async fn roll_back_bulk_insert(
        &self,
        mailbox: MailboxKey,
        reservation: UidReservation,
    ) -> Result<()> {
        let work = DeferredTask::BulkInsert { mailbox }.key();
        let disowned = UidReservation { owner: 0, ..reservation };
        let disown = async |tx: &mut Transaction| match reserved_by(tx, &work).await? {
            Some(known) if known == reservation => {
                tx.set(work.clone(), disowned.encode());
                self.set_reservation(tx, mailbox, Some(disowned)).await
            }
            _ => Ok(()),
        };
        self.run_exactly_once(disown).await?;
        loop {
            let clear = async |tx: &mut Transaction| {
                if reserved_by(tx, &work).await? != Some(disowned) {
                    return Ok(true);
                }
                let ended = self.delete_unpublished(tx, mailbox, disowned).await?;
                if ended {
                    tx.clear(work.clone());
                    self.set_reservation(tx, mailbox, None).await?;
                }
                Ok(ended)
            };
            if self.run_exactly_once(clear).await? {
                return Ok(());
            }
        }
    }

    async fn set_reservation(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        reservation: Option<UidReservation>,
    ) -> Result<()> {
        let key = MAILBOX_COUNTERS.key(mailbox);
        // If the mailbox has been deleted meanwhile, there is no reservation to change.
        if let Some(value) = tx.get(&key).await? {
            let record = CountersRecord { reservation, ..CountersRecord::decode(&value)? };
            tx.set(key, record.encode());
        }
        Ok(())
    }

    // Deletes one batch of unpublished messages. Returns true once none is left.
    async fn delete_unpublished(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        reservation: UidReservation,
    ) -> Result<bool> {
        let last = reservation.first_uid + reservation.count;
        let range = MESSAGES.of(mailbox).between(reservation.first_uid, last);
        let limit = tx.batch_limit(BATCH_MESSAGES / 4);
        let options = RangeOptions { limit: Some(limit), snapshot: true, ..RangeOptions::default() };
        let messages = tx.range(range, options).collect().await?;
        for (key, value) in &messages {
            let uid = uid_of(key)?;
            let body = StoredMessage::decode(value)?.body;
            self.inner.bodies.drop_reference(tx, body, Owner::Message { mailbox, uid });
            tx.clear(key.clone());
            tx.clear(SUMMARIES.key(mailbox, uid.get()));
        }
        Ok(messages.len() < limit)
    }
}
