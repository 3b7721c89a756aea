//! The change log: every change of the directory appends an entry with the cache keys that it affects.

use std::time::Duration;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Transaction, Versionstamp};
use sterna_storage_types::Result;
use tokio::sync::watch;

use crate::records::{CacheKey, Change};
use crate::tables::{CHANGED_ACCOUNTS, DIRECTORY_LOG, DIRECTORY_LOG_START, LATEST_CHANGE};

/// Maximum entries of the directory's change log deleted in one step.
const DIRECTORY_TRIM_ENTRIES: usize = 1000;

/// A position in the directory's change log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct LogPosition {
    pub(crate) stamp: [u8; 10],
    pub(crate) is_after_move: bool,
}

/// Appends an entry in the transaction that makes the change, and returns the affected keys.
pub(super) async fn append(tx: &mut Transaction, touched: Vec<CacheKey>) -> Result<Vec<CacheKey>> {
    let change = Change { at: tx.now().await?, touched };
    DIRECTORY_LOG.set_versionstamped(tx, DIRECTORY_LOG.at(Versionstamp::default()), &change);
    tx.set_versionstamped_value(LATEST_CHANGE.key(), vec![0; 10], 0);
    for key in &change.touched {
        if let CacheKey::Account(account) = key {
            CHANGED_ACCOUNTS.at(*account).mark(tx);
        }
    }
    Ok(change.touched)
}

pub(super) fn stamp(value: Option<bytes::Bytes>) -> [u8; 10] {
    value.and_then(|value| value.as_ref().try_into().ok()).unwrap_or_default()
}

/// The versionstamp of the latest change.
pub(super) async fn latest(tx: &mut Transaction) -> Result<[u8; 10]> {
    Ok(stamp(tx.get_snapshot(&LATEST_CHANGE.key()).await?))
}

/// Returns the version, which is the first eight octets of a versionstamp.
pub(super) fn version_of(stamp: [u8; 10]) -> u64 {
    Versionstamp(stamp).version().0
}

/// Notifies subscribers of the change, unless they have already been notified of this change or a later one.
pub(super) fn announce(version: &watch::Sender<u64>, stamp: [u8; 10]) {
    let new = version_of(stamp);
    version.send_if_modified(|known| {
        let newer = new > *known;
        *known = new.max(*known);
        newer
    });
}

/// Deletes entries older than `kept`, up to a limit per call, and returns how many were deleted.
pub(super) async fn trim(database: &Database, kept: Duration) -> Result<usize> {
    let mut tx = database.begin();
    let options = RangeOptions { snapshot: true, limit: Some(DIRECTORY_TRIM_ENTRIES), ..Default::default() };
    let entries = tx.range(DIRECTORY_LOG.all(), options).collect().await?;
    let now = database.now().await?;
    let mut last = None;
    let mut count = 0;
    for (entry, value) in entries {
        if now.since(Change::decode(&value)?.at) < kept {
            break;
        }
        last = Some(DIRECTORY_LOG.parse(&entry)?);
        count += 1;
    }
    let Some(last) = last else { return Ok(0) };
    tx.clear_range(DIRECTORY_LOG.prefix().through(last));
    // Another node may have trimmed further, and the stored trim position must never move backwards. The read
    // below is therefore not a snapshot read: the commit conflicts if the position changes meanwhile.
    if last.0 > stamp(tx.get(&DIRECTORY_LOG_START.key()).await?) {
        tx.set(DIRECTORY_LOG_START.key(), last.0.to_vec());
    }
    tx.commit().await?;
    Ok(count)
}
