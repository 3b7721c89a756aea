//! Caches lookups of the directory, with a limit on memory. A node learns which entries are stale by reading
//! the directory's change log. Cached entries are therefore used only if this node has read the log recently.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use sterna_storage_kv::cache_requests::CacheRequests;
use sterna_storage_types::{AccountId, Cache as Table, DomainId, Result};
use tokio::time::Instant;

use crate::model::{Account, AdminRole, ConfigRevision, Domain, DomainScripts, FilterScript, Settings};
use crate::records::{AddressRecord, CacheKey, LeftAddress};

/// Memory of a node's directory cache, in octets: about 75,000 accounts with their addresses.
///
/// Past the limit: lookups of further accounts read the database. The doctor warns.
const DIRECTORY_CACHE_OCTETS: u64 = 64 << 20;
/// How long a node trusts its cache after the last successful poll for directory changes. The time can run
/// out if the node was suspended or the store is slow. Clients' timeouts are longer than this time.
///
/// Past the limit: the node reads the database for each lookup; without quorum see `login.cut_off_seconds`.
const DIRECTORY_CACHE_TRUSTED: Duration = Duration::from_secs(10);

/// A cached result. Absence is cached too.
#[derive(Clone)]
pub(crate) enum CachedValue {
    Nothing,
    /// Something exists, and its content does not matter.
    Present,
    /// The domain that a domain name or alias domain refers to.
    Name(DomainId),
    Domain(Arc<Domain>),
    Account(Arc<Account>),
    Address(Arc<AddressRecord>),
    LeftAddress(Arc<LeftAddress>),
    Settings(Arc<Settings>),
    /// The oldest account of a domain.
    OldestAccount(AccountId),
    Roles(Arc<[(AccountId, AdminRole)]>),
    /// The active mail filter script of an account.
    Script(Arc<FilterScript>),
    DomainScripts(Arc<DomainScripts>),
    Configuration(Arc<ConfigRevision>),
}

impl CachedValue {
    /// Estimates how much memory the value takes, in octets.
    fn weight(&self) -> u32 {
        let addresses = |addresses: usize| 96 * addresses;
        let octets = match self {
            Self::Nothing | Self::Present | Self::Name(_) | Self::OldestAccount(_) => 0,
            Self::Domain(domain) => 512 + domain.dkim_keys().count() * 2048,
            Self::Account(account) => 512 + account.name.len() + addresses(account.forward.len()),
            Self::Address(record) => match record.as_ref() {
                AddressRecord::Account(_) | AddressRecord::Relayed | AddressRecord::Group(_) => 16,
                AddressRecord::Alias(_, targets, named) => {
                    128 + addresses(targets.len() + named.as_ref().map_or(0, Vec::len))
                }
            },
            Self::LeftAddress(left) => 96 + 16 * left.holders.len(),
            Self::Roles(roles) => roles.iter().map(|(_, role)| 64 + 16 * role.domains.len()).sum(),
            Self::Settings(_) => 256,
            Self::Configuration(revision) => {
                256 + revision.text.as_ref().map_or(0, |text| text.expose().len())
            }
            Self::Script(script) => 128 + script.name.len() + script.text.len(),
            Self::DomainScripts(scripts) => {
                let scripts = scripts.before.iter().chain(&scripts.after);
                128 + scripts.map(|script| script.name.len() + script.text.len()).sum::<usize>()
            }
        };
        u32::try_from(octets).unwrap_or(u32::MAX)
    }
}

fn weigh(key: &CacheKey, found: &CachedValue) -> u32 {
    160 + key.text_octets() + found.weight()
}

/// The cache of directory lookups. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Cache {
    table: Table<CacheKey, CachedValue>,
    requests: CacheRequests,
    /// Number of invalidations so far. If an invalidation happens while a value is read from the database,
    /// that value is not cached.
    generation: Arc<RwLock<u64>>,
    /// All changes made before this time have been applied. `None`: the database has not answered yet.
    current: Arc<RwLock<Option<Instant>>>,
    /// Whether the database was unavailable at the last attempt to read the change log.
    cut_off: Arc<AtomicBool>,
}

impl Cache {
    pub(crate) fn new() -> Self {
        let table = Table::builder().weigher(weigh).max_capacity(DIRECTORY_CACHE_OCTETS).build();
        let current = Arc::new(RwLock::new(Some(Instant::now())));
        let requests = CacheRequests::new("directory");
        Self { table, requests, generation: Arc::default(), current, cut_off: Arc::default() }
    }

    /// Returns how full the cache is. Absence does not count: in time, unknown recipients fill any cache.
    pub(crate) fn percent(&self) -> usize {
        let present = self.table.iter().filter(|(_, found)| !matches!(found, CachedValue::Nothing));
        let octets: u64 = present.map(|(key, found)| u64::from(weigh(&key, &found))).sum();
        (octets * 100 / DIRECTORY_CACHE_OCTETS) as usize
    }

    /// Records that all changes made before `at` have been applied.
    pub(crate) fn mark_synced(&self, at: Instant) {
        *self.current.write() = Some(at);
        if self.cut_off.swap(false, Ordering::Relaxed) {
            // Meaning: the node no longer [runs without a quorum](docs/operate/cluster.md#without-a-quorum).
            tracing::info!("directory database available again");
        }
    }

    /// Records that the database is unavailable.
    pub(crate) fn mark_unavailable(&self) {
        if !self.cut_off.swap(true, Ordering::Relaxed) {
            // Meaning: too few voters can be reached.
            // Remedy: start the other nodes, check the network ([without a
            // quorum](docs/operate/cluster.md#without-a-quorum)).
            tracing::warn!("directory database unavailable");
        }
    }

    /// Records that the database has not answered yet, so that no data counts as current.
    pub(crate) fn mark_never_synced(&self) {
        *self.current.write() = None;
        self.cut_off.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        self.cut_off.load(Ordering::Relaxed)
    }

    /// Returns how long ago the cache was last known to be up to date. Returns [`Duration::MAX`] if the cache
    /// has never been up to date.
    pub(crate) fn age(&self) -> Duration {
        self.current.read().map_or(Duration::MAX, |at| at.elapsed())
    }

    /// Returns a cached value. Returns `None` if the change log was not read recently, for example because
    /// the process was suspended.
    pub(crate) fn get_fresh(&self, key: &CacheKey) -> Option<CachedValue> {
        let is_trusted = self.age() < DIRECTORY_CACHE_TRUSTED;
        self.requests.count(if is_trusted { self.table.get(key) } else { None })
    }

    /// Reads a value, and caches it unless entries were dropped meanwhile.
    pub(crate) async fn fill<F>(&self, key: CacheKey, read: impl FnOnce() -> F) -> Result<CachedValue>
    where
        F: Future<Output = Result<CachedValue>>,
    {
        let before = self.generation();
        let found = read().await?;
        self.keep(before, key, found.clone());
        Ok(found)
    }

    /// Returns the number of invalidations so far. Call it before a read for [`Self::keep`] begins.
    pub(crate) fn generation(&self) -> u64 {
        *self.generation.read()
    }

    /// Caches a value, unless entries were dropped since the generation `before`.
    pub(crate) fn keep(&self, before: u64, key: CacheKey, found: CachedValue) {
        let generation = self.generation.read();
        if *generation == before {
            self.table.insert(key, found);
        }
    }

    /// Drops the entries that a change affects.
    pub(crate) fn forget(&self, touched: &[CacheKey]) {
        let mut generation = self.generation.write();
        *generation += 1;
        for key in touched {
            // Some changes are logged under another key. Their entries go first, because lookups read them last.
            match key {
                CacheKey::Account(account) => {
                    self.table.invalidate(&CacheKey::Script(*account));
                    self.table.invalidate(&CacheKey::Roles);
                }
                CacheKey::Domain(domain) => self.table.invalidate(&CacheKey::DomainScripts(*domain)),
                CacheKey::Settings => {
                    self.table.invalidate(&CacheKey::Configuration);
                    self.table.invalidate(&CacheKey::AnyExternalDomain);
                }
                CacheKey::Address(domain, local_part) => {
                    self.table.invalidate(&CacheKey::LeftAddress(*domain, local_part.clone()));
                }
                _ => {}
            }
            self.table.invalidate(key);
        }
    }

    /// Drops all entries, because it is unknown what changed.
    pub(crate) fn forget_all(&self) {
        let mut generation = self.generation.write();
        *generation += 1;
        self.table.invalidate_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_entries_do_not_count_as_use() {
        let cache = Cache::new();
        for id in 0..5_000 {
            cache.table.insert(CacheKey::Account(AccountId(id)), CachedValue::Nothing);
        }
        assert_eq!(cache.percent(), 0);
        for id in 0..5_000 {
            cache.table.insert(CacheKey::Account(AccountId(id)), CachedValue::Name(DomainId(1)));
        }
        assert_eq!(cache.percent(), 1);
    }

    #[tokio::test]
    async fn cache_is_bypassed_when_change_log_lags() {
        let cache = Cache::new();
        let reads = std::sync::atomic::AtomicU64::new(0);
        let asked = async || {
            let read = async || {
                reads.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                Ok(CachedValue::Nothing)
            };
            if cache.get_fresh(&CacheKey::Settings).is_none() {
                cache.fill(CacheKey::Settings, read).await.expect("reads");
            }
            reads.load(std::sync::atomic::Ordering::Relaxed)
        };
        assert_eq!([asked().await, asked().await], [1, 1]);
        cache.mark_synced(Instant::now() - DIRECTORY_CACHE_TRUSTED);
        assert_eq!([asked().await, asked().await], [2, 3]);
        cache.mark_synced(Instant::now());
        assert_eq!(asked().await, 3);
    }
}
