//! Stored forms of submissions, and their tables.

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Table, presets};
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction, tables};
use sterna_storage_types::{AccountId, QueueId, Result, Timestamp};

tables! {
    /// The size of an account's submissions, and the end of their log.
    pub(super) SUBMISSION_TOTALS: Totals {
        key: [b"m", account: AccountId, b"\x04"],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: Cleared,
        ..presets::follows("SUBMISSIONS")
    }
    /// A submission. A merge takes over only those that have a queue entry in one of the regions.
    pub(super) SUBMISSIONS: SubmissionRecord {
        key: [b"m", account: AccountId, b"\x05", id: QueueId],
        database: Mail, stripe: Part("account"), owner: Account,
        backup: Copied, migration: Copied, restore: Dropped("its queue entry does not return, and its message gets a new id"),
        merge: By("FormerSubmission::add"), deletion: Cleared, undelete: Kept, rename: Kept,
        export: Dropped("it only describes a delivery"), rotation: Plain,
    }
    /// The pieces of a submission's envelope.
    pub(super) ENVELOPES: Bytes {
        key: [b"m", account: AccountId, b"\x06", id: QueueId, number: u32],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: Cleared,
        ..presets::follows("SUBMISSIONS")
    }
    /// The pieces of a submission's [`Statuses`].
    pub(super) DELIVERY_STATUSES: Bytes {
        key: [b"m", account: AccountId, b"\x07", id: QueueId, number: u32],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: Cleared,
        ..presets::follows("SUBMISSIONS")
    }
    /// The log of an account's submissions.
    pub(super) SUBMISSION_CHANGES: SubmissionChange {
        key: [b"m", account: AccountId, b"\x08", sequence: u64],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: Cleared,
        ..presets::follows("SUBMISSIONS")
    }
}

/// A table with one long value for each submission.
type Pieces = Table<(AccountId, QueueId, u32), Bytes>;

/// Size of one value of an envelope or of a list of statuses, in octets.
const PIECE_OCTETS: usize = 90_000;

/// Whether the sender can cancel a submission. This enum is stored, so only append variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum UndoStatus {
    /// The message waits for its release.
    Pending,
    /// Its delivery has begun.
    Final,
    /// It was not released, and reaches no recipient.
    Canceled,
}

/// How far the delivery to a recipient has come. This enum is stored, so only append variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryOutcome {
    /// The message is in the queue.
    Queued,
    /// It is in the recipient's mailbox.
    Delivered,
    /// It was passed on.
    Relayed,
    /// Its delivery has failed permanently.
    Failed,
    /// The sender or an administrator has removed it from the queue.
    Canceled,
}

/// The status of one recipient. This struct is stored inside a record, so its fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryStatus {
    /// How far the delivery has come.
    pub outcome: DeliveryOutcome,
    /// The last reply for the recipient; empty if there is none to show.
    pub reply: String,
}

/// A submission without its recipients. This record is stored, so new fields must be added at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubmissionRecord {
    /// The caller's id of the identity.
    pub identity: String,
    /// The caller's id of the message.
    pub email: String,
    /// The caller's id of the message's thread.
    pub thread: String,
    /// When the message was or will be released, by the wall clock.
    pub send_at: Timestamp,
    /// Whether the sender can cancel it.
    pub undo: UndoStatus,
    /// Upper bound of the octets that the envelope and the statuses take.
    pub(super) octets: u64,
}

impl Record for SubmissionRecord {
    const VERSION: u8 = 1;
}

/// A submission that is not stored yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSubmission {
    /// The caller's id of the identity.
    pub identity: String,
    /// The caller's id of the message.
    pub email: String,
    /// The caller's id of the message's thread.
    pub thread: String,
    /// The envelope, in a form that the caller chooses.
    pub envelope: Bytes,
    /// When the message is released, by the wall clock.
    pub send_at: Timestamp,
    /// Whether the sender can cancel it.
    pub undo: UndoStatus,
    /// The position at which the account's log must still end when the submission is added, if any.
    pub if_position: Option<LogPosition>,
}

/// The status of each recipient, in the order of the envelope.
#[derive(Serialize, Deserialize)]
pub(super) struct Statuses {
    pub(super) list: Vec<DeliveryStatus>,
}

impl Record for Statuses {
    const VERSION: u8 = 1;
}

/// A position in the log of an account's submissions. The default is the position before the first change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// Number of changes so far.
    pub sequence: u64,
    /// Random number of the last change. It tells apart changes that got the same number after a loss of data.
    pub tag: u32,
}

/// Totals of an account's submissions.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Totals {
    pub(super) end: LogPosition,
    pub(super) count: u64,
    /// Sum of [`SubmissionRecord::octets`].
    pub(super) octets: u64,
}

impl Record for Totals {
    const VERSION: u8 = 1;
}

/// What has happened to a submission. This enum is stored, so only append variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// It was added.
    Created,
    /// Its undo status or a delivery status has changed.
    Updated,
    /// It was deleted.
    Destroyed,
}

/// An entry of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubmissionChange {
    /// The position after this change.
    pub position: LogPosition,
    /// The submission.
    pub id: QueueId,
    /// What has happened to it.
    pub kind: ChangeKind,
}

impl Record for SubmissionChange {
    const VERSION: u8 = 1;
}

/// Reads the totals with a conflict, which serializes the changes of an account's submissions.
pub(super) async fn read_totals(tx: &mut Transaction, account: AccountId) -> Result<Totals> {
    Ok(SUBMISSION_TOTALS.at(account).get(tx).await?.unwrap_or_default())
}

/// Reads the value whose pieces are in this range.
pub(super) async fn read_pieces(tx: &mut Transaction, pieces: KeyRange) -> Result<Bytes> {
    let mut whole = BytesMut::new();
    let mut reader = tx.range(pieces, RangeOptions::default());
    while let Some((_, piece)) = reader.next().await? {
        whole.extend_from_slice(&piece);
    }
    Ok(whole.freeze())
}

/// Returns the keys of a submission's pieces.
pub(super) fn pieces(table: &Pieces, account: AccountId, id: QueueId) -> KeyRange {
    table.of(account).and(id).range()
}

/// Replaces a submission's pieces.
pub(super) fn write_pieces(
    tx: &mut Transaction,
    table: &Pieces,
    account: AccountId,
    id: QueueId,
    value: &Bytes,
) {
    tx.clear_range(pieces(table, account, id));
    for (number, piece) in (0_u32..).zip(value.chunks(PIECE_OCTETS)) {
        tx.set(table.key(account, id, number), value.slice_ref(piece));
    }
}
