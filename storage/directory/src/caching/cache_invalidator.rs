//! Follows the change log. When another node makes a change, outdated cache entries are dropped within
//! milliseconds.

use std::time::Duration;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Transaction, Versionstamp, Watch};
use sterna_storage_types::{Error, Result};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::account_notifier::{AccountNotifier, ChannelSet};
use super::applied_changes::AppliedChanges;
use super::cache::Cache;
use crate::change_log::{announce, latest, stamp, trim, version_of};
use crate::records::{CacheKey, Change, DomainRecord};
use crate::tables::{DIRECTORY_LOG, DIRECTORY_LOG_START, DOMAINS, LATEST_CHANGE};

/// Interval at which a node polls for directory changes. Polling is needed because a watch is only a hint.
const DIRECTORY_FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// Delay before the directory's change log is read again after a failure.
const DIRECTORY_FOLLOW_RETRY: Duration = Duration::from_millis(200);
/// Retention of the directory's change log: longer than any node should lag. A node that lags further clears
/// its cache.
const DIRECTORY_LOG_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
/// Interval at which expired entries of the directory's change log are deleted.
const DIRECTORY_TRIM_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Reads the change log and invalidates cache entries for as long as the directory is open.
pub(crate) struct CacheInvalidator {
    database: Database,
    cache: Cache,
    version: watch::Sender<u64>,
    notifier: AccountNotifier,
    seen: [u8; 10],
    /// Cancelled once `seen` is a versionstamp of the database that the installation has moved to.
    moved: CancellationToken,
}

impl CacheInvalidator {
    /// Creates an invalidator that starts after the change `seen`. `seen` must be the latest change at the
    /// time when the empty `cache` was created.
    pub(crate) fn new(database: Database, cache: Cache, notifier: AccountNotifier, seen: [u8; 10]) -> Self {
        let version = watch::Sender::new(version_of(seen));
        Self { database, cache, version, notifier, seen, moved: CancellationToken::new() }
    }

    /// Returns a view of this invalidator's progress.
    pub(crate) fn applied(&self) -> AppliedChanges {
        AppliedChanges {
            database: self.database.clone(),
            versions: self.version.subscribe(),
            moved: self.moved.clone(),
        }
    }

    /// Runs until `stop` is cancelled. If the log cannot be read, the cache may be out of date. The
    /// invalidator then drops the whole cache and retries.
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        let mut trimmed = tokio::time::Instant::now();
        while !stop.is_cancelled() {
            let pause = match self.poll().await {
                Ok(watch) => tokio::select! {
                    result = watch => result.err().map(|_| DIRECTORY_FOLLOW_RETRY),
                    () = tokio::time::sleep(DIRECTORY_FOLLOW_INTERVAL) => None,
                    () = stop.cancelled() => return,
                },
                Err(error) => {
                    // Meaning: this node learns of changes of the directory late.
                    // Remedy: nothing, unless it repeats.
                    warn!(%error, "cannot read the directory's change log, will retry");
                    if let Error::Unavailable(_) = error {
                        self.cache.mark_unavailable();
                    }
                    self.cache.forget_all();
                    Some(DIRECTORY_FOLLOW_RETRY)
                }
            };
            if let Some(pause) = pause {
                tokio::select! {
                    () = tokio::time::sleep(pause) => {}
                    () = stop.cancelled() => return,
                }
            }
            if trimmed.elapsed() >= DIRECTORY_TRIM_INTERVAL {
                trimmed = tokio::time::Instant::now();
                if let Err(error) = trim(&self.database, DIRECTORY_LOG_RETENTION).await {
                    // Meaning: background work is late.
                    // Remedy: nothing, unless it repeats.
                    warn!(%error, "cannot trim the directory's change log, will retry");
                }
            }
        }
    }

    /// Applies new log entries, and returns a watch for the next change.
    async fn poll(&mut self) -> Result<Watch> {
        let begun = tokio::time::Instant::now();
        let mut tx = self.database.begin();
        // In this order, a node without a replica gets the value and the version in one call.
        let latest = latest(&mut tx).await?;
        let watch = tx.watch(&LATEST_CHANGE.key()).await?;
        if tx.read_version().await?.is_after_move() && !self.moved.is_cancelled() {
            self.seen = latest;
            self.cache.forget_all();
            self.version.send_replace(version_of(latest));
            self.moved.cancel();
            self.notifier.notify(&ChannelSet::full());
        }
        if latest == self.seen {
            self.cache.mark_synced(begun);
            return Ok(watch);
        }
        let start = stamp(tx.get_snapshot(&DIRECTORY_LOG_START.key()).await?);
        let touched = if start > self.seen {
            self.cache.forget_all();
            ChannelSet::full()
        } else {
            self.apply(&mut tx).await?
        };
        self.seen = latest;
        self.cache.mark_synced(begun);
        announce(&self.version, latest);
        self.notifier.notify(&touched);
        Ok(watch)
    }

    /// Applies new log entries, and returns the notifier shards of the changed accounts.
    async fn apply(&self, tx: &mut Transaction) -> Result<ChannelSet> {
        let mut channels = ChannelSet::default();
        let mut domains = Vec::new();
        let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
        let mut entries = tx.range(DIRECTORY_LOG.after(Some(Versionstamp(self.seen))), options);
        while let Some((_, value)) = entries.next().await? {
            let touched = Change::decode(&value)?.touched;
            self.cache.forget(&touched);
            for one in touched {
                match one {
                    CacheKey::Account(account) => channels.add(account),
                    CacheKey::Domain(domain) => domains.push(domain),
                    _ => {}
                }
            }
        }
        drop(entries);
        for domain in domains {
            // The log entry does not list the domain's accounts, so notify all accounts.
            if let Some(value) = tx.get_snapshot(&DOMAINS.key(domain)).await?
                && DomainRecord::decode(&value)?.may_end_sessions()
            {
                channels = ChannelSet::full();
            }
        }
        Ok(channels)
    }
}
