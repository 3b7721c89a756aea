//! The change log: every change of the directory appends an entry with the cache keys that it affects.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, DomainName, Result, Timestamp};
use tokio::sync::watch;

use super::keys;

/// Maximum entries of the directory's change log deleted in one step.
const DIRECTORY_TRIM_ENTRIES: usize = 1000;

/// Key of a cached lookup, also stored in the change log.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum CacheKey {
    /// What a domain name refers to.
    Name(DomainName),
    /// A domain's record.
    Domain(DomainId),
    /// An account's record.
    Account(AccountId),
    /// What a case-folded local part refers to.
    Address(DomainId, String),
    /// The accounts of a domain.
    Members(DomainId),
    /// The settings.
    Settings,
    /// The active mail filter script of an account. Earlier releases cannot decode this variant, so the log
    /// contains [`CacheKey::Account`] instead.
    Script(AccountId),
    /// The active mail filter scripts of a domain. Earlier releases cannot decode this variant, so the log
    /// contains [`CacheKey::Domain`] instead.
    DomainScripts(DomainId),
}

impl CacheKey {
    /// Returns the length of the text in the key, in octets.
    pub(super) fn text_octets(&self) -> u32 {
        match self {
            Self::Name(name) => name.as_str().len() as u32,
            Self::Address(_, local_part) => local_part.len() as u32,
            Self::Domain(_)
            | Self::Account(_)
            | Self::Members(_)
            | Self::Settings
            | Self::Script(_)
            | Self::DomainScripts(_) => 0,
        }
    }
}

/// An entry of the change log.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Change {
    at: Timestamp,
    pub(super) touched: Vec<CacheKey>,
}

impl Record for Change {
    const VERSION: u8 = 1;
}

/// Appends an entry in the transaction that makes the change, and returns the affected keys.
pub(super) async fn append(tx: &mut Transaction, touched: Vec<CacheKey>) -> Result<Vec<CacheKey>> {
    let change = Change { at: tx.now().await?, touched };
    let (entry, offset) = keys::log_entry([0; 10]);
    tx.set_versionstamped_key(entry, offset, change.encode());
    tx.set_versionstamped_value(keys::latest(), vec![0; 10], 0);
    for key in &change.touched {
        if let CacheKey::Account(account) = key {
            mark_changed(tx, *account);
        }
    }
    Ok(change.touched)
}

/// Marks an account for the index of accounts. The value distinguishes this change from earlier ones.
pub(super) fn mark_changed(tx: &mut Transaction, account: AccountId) {
    tx.set(keys::changed_account(account), rand::random::<[u8; 8]>().to_vec());
}

pub(super) fn stamp(value: Option<bytes::Bytes>) -> [u8; 10] {
    value.and_then(|value| value.as_ref().try_into().ok()).unwrap_or_default()
}

/// The versionstamp of the latest change.
pub(super) async fn latest(tx: &mut Transaction) -> Result<[u8; 10]> {
    Ok(stamp(tx.get_snapshot(&keys::latest()).await?))
}

/// Returns the version, which is the first eight octets of a versionstamp.
pub(super) fn version_of(stamp: [u8; 10]) -> u64 {
    stamp[..8].iter().fold(0, |version, octet| version << 8 | u64::from(*octet))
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
    let entries = tx.range(keys::log([0; 10]), options).collect().await?;
    let now = database.now().await?;
    let mut last = None;
    let mut count = 0;
    for (entry, value) in entries {
        if now.since(Change::decode(&value)?.at) < kept {
            break;
        }
        last = Some(keys::read_log_entry(&entry)?);
        count += 1;
    }
    let Some(last) = last else { return Ok(0) };
    let range: KeyRange = keys::log_until(last);
    tx.clear_range(range);
    // Another node may have trimmed further, and the stored trim position must never move backwards. The read
    // below is therefore not a snapshot read: the commit conflicts if the position changes meanwhile.
    if last > stamp(tx.get(&keys::trimmed_through()).await?) {
        tx.set(keys::trimmed_through(), last.to_vec());
    }
    tx.commit().await?;
    Ok(count)
}
