//! Builds the keys of the subspace `m`, which the mail store and the submissions share. All begin with the
//! account, and are deleted with it.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyWriter, Transaction};
use sterna_storage_types::{AccountId, Error, Result};

/// The octet that follows the account. It is stored, so the numbers must not change.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind {
    /// A number that rises with every change of the account's mailboxes, messages, identities or submissions.
    Revision = 0,
    /// A number that rises with every change of the account's identities.
    IdentityRevision = 1,
    /// An identity, by its id.
    Identity = 2,
    /// The recent states of a list of objects, by the list.
    KnownStates = 3,
    /// The number of submissions, and the end of their log.
    SubmissionTotals = 4,
    /// A submission, by queue id.
    Submission = 5,
    /// The pieces of a submission's envelope, by queue id.
    Envelope = 6,
    /// The pieces of a submission's delivery statuses, by queue id.
    Statuses = 7,
    /// A change of a submission, by sequence number.
    SubmissionChange = 8,
    /// A queue entry that waits for its release, by queue id.
    Scheduled = 9,
}

/// Starts a key of this kind.
pub(crate) fn key(account: AccountId, kind: Kind) -> KeyWriter {
    KeyWriter::new(subspace::ACCOUNT_OBJECT).u64(account.0).u8(kind as u8)
}

/// Returns all keys of this kind.
pub(crate) fn all(account: AccountId, kind: Kind) -> KeyRange {
    KeyRange::prefix(&key(account, kind).finish())
}

/// Returns the id with which a key ends.
pub(crate) fn id_of<const N: usize>(key: &Bytes) -> Result<[u8; N]> {
    key.last_chunk().copied().ok_or(Error::Corrupt("key of an account's object is too short".into()))
}

/// Raises the revision of the account, which wakes its watches. Conflicts with no other transaction.
pub(crate) fn account_changed(tx: &mut Transaction, account: AccountId) {
    tx.add(key(account, Kind::Revision).finish(), 1);
}
