//! Reads the submissions of an account and their log, and deletes submissions.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange, RangeOptions, Read};
use sterna_storage_types::{AccountId, Error, OperationId, QueueId, Result, boxed};

use super::records::{
    DeliveryStatus, LogPosition, Statuses, SubmissionChange, SubmissionRecord, change_key, key, read_pieces,
    read_record, read_totals,
};
use super::scheduled::{self, Scheduled};
use super::write;
use crate::object_keys::{self, Kind};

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
        let range = object_keys::all(account, Kind::Submission);
        tx.read_ahead(|| [Read::range(range.clone())]);
        let end = read_totals(&mut tx, account).await?.end;
        let pairs = tx.range(range, RangeOptions::SNAPSHOT).collect().await?;
        let read = |(key, value): &(Bytes, Bytes)| -> Result<_> {
            Ok((QueueId(object_keys::id_of(key)?), SubmissionRecord::decode(value)?))
        };
        Ok((end, pairs.iter().map(read).collect::<Result<_>>()?))
    }

    /// Returns the records of these submissions; `None` for one that does not exist.
    pub async fn records(
        &self,
        account: AccountId,
        ids: &[QueueId],
    ) -> Result<Vec<Option<SubmissionRecord>>> {
        let keys: Vec<Bytes> = ids.iter().map(|id| key(account, Kind::Submission, *id)).collect();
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
        let prefixes = |id: &QueueId| [Kind::Envelope, Kind::Statuses].map(|kind| key(account, kind, *id));
        tx.read_ahead(|| ids.iter().flat_map(prefixes).map(|prefix| Read::range(KeyRange::prefix(&prefix))));
        let mut found = Vec::with_capacity(ids.len());
        for [envelope, statuses] in ids.iter().map(prefixes).collect::<Vec<_>>() {
            let envelope = read_pieces(&mut tx, &envelope).await?;
            let statuses = read_pieces(&mut tx, &statuses).await?;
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
        let all = object_keys::all(account, Kind::SubmissionChange);
        let range = KeyRange::new(change_key(account, since.sequence), all.end);
        let options = RangeOptions { limit: Some(limit.saturating_add(1)), ..RangeOptions::SNAPSHOT };
        let pairs = self.db.begin().range(range, options).collect().await?;
        let mut changes =
            pairs.iter().map(|(_, value)| SubmissionChange::decode(value)).collect::<Result<Vec<_>>>()?;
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

    /// Deletes a submission and returns it. Its delivery goes on. Fails with `NotFound` if there is none.
    pub async fn destroy(&self, account: AccountId, id: QueueId) -> Result<SubmissionRecord> {
        let destroyed = self.db.run_once(OperationId::random(), async |tx| {
            let record = read_record(tx, account, id).await?.ok_or(Error::NotFound("submission".into()))?;
            let mut totals = read_totals(tx, account).await?;
            write::clear(tx, account, &mut totals, id, &record);
            Ok(record)
        });
        destroyed.await
    }
}
