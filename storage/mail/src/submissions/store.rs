//! Reads the submissions of an account and their log, and deletes submissions.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, Error, OperationId, QueueId, Result, Timestamp, boxed};

use super::records::{
    DELIVERY_STATUSES, DeliveryStatus, ENVELOPES, LogPosition, SUBMISSION_CHANGES, SUBMISSIONS, Statuses,
    SubmissionChange, SubmissionRecord, UndoStatus, pieces, read_pieces, read_totals,
};
use super::scheduled::{self, SCHEDULED_ENTRIES, Scheduled};
use super::write;

/// Number of submissions that expire in one transaction.
const EXPIRED_TOGETHER: usize = 50;

/// The submissions of all accounts; cheap to clone.
#[derive(Clone)]
pub struct SubmissionStore {
    db: Database,
}

/// The recipients of a submission.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubmissionDetails {
    /// The envelope, as it was added.
    pub envelope: Bytes,
    /// The status of each recipient.
    pub statuses: Vec<DeliveryStatus>,
}

impl SubmissionRecord {
    /// Returns an upper bound of the size of its [`SubmissionDetails`], in octets.
    pub fn details_octets(&self) -> usize {
        usize::try_from(self.octets).unwrap_or(usize::MAX)
    }
}

#[boxed]
impl SubmissionStore {
    pub(crate) fn new(db: Database) -> Self {
        Self { db }
    }

    /// Returns the end of the account's log.
    pub async fn position(&self, account: AccountId) -> Result<LogPosition> {
        Ok(read_totals(&mut self.db.begin(), account).await?.end)
    }

    /// Returns the end of the log, and all submissions at that position, oldest first.
    pub async fn list(&self, account: AccountId) -> Result<(LogPosition, Vec<(QueueId, SubmissionRecord)>)> {
        let mut tx = self.db.begin();
        let range = SUBMISSIONS.of(account).range();
        tx.read_ahead(|| [Read::range(range.clone())]);
        let end = read_totals(&mut tx, account).await?.end;
        let pairs = tx.range(range, RangeOptions::SNAPSHOT).collect().await?;
        Ok((end, SUBMISSIONS.entries(&pairs)?.into_iter().map(|((_, id), record)| (id, record)).collect()))
    }

    /// Returns the records of these submissions; `None` for one that does not exist.
    pub async fn records(
        &self,
        account: AccountId,
        ids: &[QueueId],
    ) -> Result<Vec<Option<SubmissionRecord>>> {
        let keys: Vec<Bytes> = ids.iter().map(|id| SUBMISSIONS.key(account, *id)).collect();
        let values = self.db.begin().get_many(&keys, true).await?;
        values.iter().map(|value| value.as_deref().map(SubmissionRecord::decode).transpose()).collect()
    }

    /// Returns the recipients of these submissions; `None` for one that does not exist.
    pub async fn details(
        &self,
        account: AccountId,
        ids: &[QueueId],
    ) -> Result<Vec<Option<SubmissionDetails>>> {
        let mut tx = self.db.begin();
        let of_id = |id: &QueueId| [&ENVELOPES, &DELIVERY_STATUSES].map(|table| pieces(table, account, *id));
        let ranges: Vec<_> = ids.iter().map(of_id).collect();
        tx.read_ahead(|| ranges.iter().flatten().cloned().map(Read::range));
        let mut found = Vec::with_capacity(ids.len());
        for [envelope, statuses] in ranges {
            let envelope = read_pieces(&mut tx, envelope).await?;
            let statuses = read_pieces(&mut tx, statuses).await?;
            found.push(match statuses.is_empty() {
                true => None,
                false => Some(SubmissionDetails { envelope, statuses: Statuses::decode(&statuses)?.list }),
            });
        }
        Ok(found)
    }

    /// Returns at most `limit` changes after `since`, oldest first. Returns `None` if the log does not contain that
    /// position, or no longer does.
    pub async fn changes(
        &self,
        account: AccountId,
        since: LogPosition,
        limit: usize,
    ) -> Result<Option<Vec<SubmissionChange>>> {
        let range = SUBMISSION_CHANGES.of(account).since(since.sequence);
        let options = RangeOptions { limit: Some(limit.saturating_add(1)), ..RangeOptions::SNAPSHOT };
        let pairs = self.db.begin().range(range, options).collect().await?;
        let mut changes = SUBMISSION_CHANGES.values(&pairs)?;
        let first = changes.first().map(|change| change.position);
        if since == LogPosition::default() {
            changes.truncate(limit);
            return Ok(first.is_none_or(|first| first.sequence == 1).then_some(changes));
        }
        Ok((first == Some(since)).then(|| changes.split_off(1)))
    }

    /// Fails with `Denied` if the account cannot schedule a further message of this size now.
    pub async fn check_schedule(&self, account: AccountId, octets: u64) -> Result<()> {
        scheduled::check(&mut self.db.begin(), account, Scheduled { octets, recipients: 0 }, 0).await
    }

    /// Returns how many messages of the account wait for their release.
    pub async fn count_scheduled(&self, account: AccountId) -> Result<usize> {
        let mut tx = self.db.begin();
        let pairs = tx.range(SCHEDULED_ENTRIES.of(account).range(), RangeOptions::SNAPSHOT).collect().await?;
        Ok(pairs.len())
    }

    /// Deletes the submissions that were released before a time of the wall clock.
    pub async fn expire(&self, account: AccountId, before: Timestamp) -> Result<()> {
        let (_, mut old) = self.list(account).await?;
        old.retain(|(_, record)| record.undo != UndoStatus::Pending && record.send_at < before);
        for batch in old.chunks(EXPIRED_TOGETHER) {
            let clear = async |tx: &mut Transaction| {
                let mut totals = read_totals(tx, account).await?;
                for (id, record) in batch {
                    if SUBMISSIONS.at(account, *id).exists(tx).await? {
                        write::clear(tx, account, &mut totals, *id, record);
                    }
                }
                Ok(())
            };
            self.db.run_idempotent(clear).await?;
        }
        Ok(())
    }

    /// Deletes a submission and returns it. Its delivery goes on. Fails with `NotFound` if there is none.
    pub async fn destroy(&self, account: AccountId, id: QueueId) -> Result<SubmissionRecord> {
        let destroyed = self.db.run_once(OperationId::random(), async |tx| {
            let record =
                SUBMISSIONS.at(account, id).get(tx).await?.ok_or(Error::NotFound("submission".into()))?;
            let mut totals = read_totals(tx, account).await?;
            write::clear(tx, account, &mut totals, id, &record);
            Ok(record)
        });
        destroyed.await
    }
}
