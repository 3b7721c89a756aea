//! Changes submissions within the caller's transaction, and logs each change.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, QueueId, Result, boxed};

use super::records::{
    ChangeKind, DeliveryOutcome, DeliveryStatus, LogPosition, NewSubmission, Statuses, SubmissionChange,
    SubmissionRecord, Totals, UndoStatus, change_key, key, read_pieces, read_record, read_totals, totals_key,
    write_pieces,
};
use crate::object_keys::{self, Kind, account_changed};

/// Submissions that are kept for an account. A new one evicts the oldest that is not pending.
pub(super) const KEPT_SUBMISSIONS: u64 = 1_000;
/// Octets of envelopes and statuses that are kept for an account. A new submission evicts the oldest ones.
const KEPT_SUBMISSION_OCTETS: u64 = 16 << 20;
/// Changes of an account's submissions that are kept. A submission usually has three or four.
const KEPT_SUBMISSION_CHANGES: u64 = 10_000;
/// Maximum length of the replies for all recipients of a submission, in octets. The caller shortens them.
pub const STATUS_TEXTS_OCTETS: usize = 256 << 10;
/// Octets that are counted for the status of one recipient, with the longest reply that the queue keeps.
const STATUS_OCTETS: usize = 1024;

/// Adds a submission.
#[boxed]
pub async fn add(
    tx: &mut Transaction,
    account: AccountId,
    id: QueueId,
    new: &NewSubmission,
    statuses: Vec<DeliveryStatus>,
) -> Result<()> {
    let NewSubmission { identity, email, thread, envelope, send_at, undo } = new.clone();
    let octets = (envelope.len() + STATUS_TEXTS_OCTETS.min(statuses.len() * STATUS_OCTETS)) as u64;
    let mut totals = read_totals(tx, account).await?;
    totals.count += 1;
    totals.octets += octets;
    for (old, record) in evicted(tx, account, &totals).await? {
        clear(tx, account, &mut totals, old, &record);
    }
    let record = SubmissionRecord { identity, email, thread, send_at, undo, octets };
    tx.set(key(account, Kind::Submission, id), record.encode());
    write_pieces(tx, &key(account, Kind::Envelope, id), &envelope);
    write_pieces(tx, &key(account, Kind::Statuses, id), &Statuses { list: statuses }.encode());
    log(tx, account, &mut totals, id, ChangeKind::Created);
    Ok(())
}

/// Returns the oldest submissions that must go, so that `totals` is within the limits.
async fn evicted(
    tx: &mut Transaction,
    account: AccountId,
    totals: &Totals,
) -> Result<Vec<(QueueId, SubmissionRecord)>> {
    let mut found = Vec::new();
    let mut octets = totals.octets;
    let mut reader = tx.range(object_keys::all(account, Kind::Submission), RangeOptions::SNAPSHOT);
    while (totals.count > KEPT_SUBMISSIONS + found.len() as u64 || octets > KEPT_SUBMISSION_OCTETS)
        && let Some((key, value)) = reader.next().await?
    {
        let record = SubmissionRecord::decode(&value)?;
        if record.undo != UndoStatus::Pending {
            octets = octets.saturating_sub(record.octets);
            found.push((QueueId(object_keys::id_of(&key)?), record));
        }
    }
    Ok(found)
}

/// Replaces the statuses of a submission. Does nothing if they are unchanged, or if it was deleted.
#[boxed]
pub async fn set_statuses(
    tx: &mut Transaction,
    account: AccountId,
    id: QueueId,
    list: Vec<DeliveryStatus>,
) -> Result<()> {
    let prefix = key(account, Kind::Statuses, id);
    let before = read_pieces(tx, &prefix).await?;
    let after = Statuses { list }.encode();
    if before.is_empty() || before == after {
        return Ok(());
    }
    write_pieces(tx, &prefix, &after);
    log_update(tx, account, id).await
}

/// Sets the undo status of a pending submission. Does nothing for any other.
pub(crate) async fn end_pending(
    tx: &mut Transaction,
    account: AccountId,
    id: QueueId,
    undo: UndoStatus,
) -> Result<()> {
    let pending = read_record(tx, account, id).await?.filter(|record| record.undo == UndoStatus::Pending);
    let Some(record) = pending else { return Ok(()) };
    tx.set(key(account, Kind::Submission, id), SubmissionRecord { undo, ..record }.encode());
    log_update(tx, account, id).await
}

/// Records that the queue entry was removed before its delivery was complete.
pub(crate) async fn cancel(tx: &mut Transaction, account: AccountId, id: QueueId) -> Result<()> {
    let stored = read_pieces(tx, &key(account, Kind::Statuses, id)).await?;
    if stored.is_empty() {
        return Ok(());
    }
    let Statuses { mut list } = Statuses::decode(&stored)?;
    for status in list.iter_mut().filter(|status| status.outcome == DeliveryOutcome::Queued) {
        *status = DeliveryStatus { outcome: DeliveryOutcome::Canceled, reply: String::new() };
    }
    set_statuses(tx, account, id, list).await?;
    end_pending(tx, account, id, UndoStatus::Canceled).await
}

/// Deletes a submission.
pub(super) fn clear(
    tx: &mut Transaction,
    account: AccountId,
    totals: &mut Totals,
    id: QueueId,
    record: &SubmissionRecord,
) {
    tx.clear(key(account, Kind::Submission, id));
    for kind in [Kind::Envelope, Kind::Statuses] {
        tx.clear_range(KeyRange::prefix(&key(account, kind, id)));
    }
    totals.count = totals.count.saturating_sub(1);
    totals.octets = totals.octets.saturating_sub(record.octets);
    log(tx, account, totals, id, ChangeKind::Destroyed);
}

async fn log_update(tx: &mut Transaction, account: AccountId, id: QueueId) -> Result<()> {
    let mut totals = read_totals(tx, account).await?;
    log(tx, account, &mut totals, id, ChangeKind::Updated);
    Ok(())
}

/// Appends a change to the log, drops the oldest, and writes the totals.
fn log(tx: &mut Transaction, account: AccountId, totals: &mut Totals, id: QueueId, kind: ChangeKind) {
    let position = LogPosition { sequence: totals.end.sequence + 1, tag: rand::random() };
    tx.set(change_key(account, position.sequence), SubmissionChange { position, id, kind }.encode());
    if let Some(oldest) = position.sequence.checked_sub(KEPT_SUBMISSION_CHANGES) {
        tx.clear(change_key(account, oldest));
    }
    totals.end = position;
    tx.set(totals_key(account), totals.encode());
    account_changed(tx, account);
}
