//! Looks up single records, first in the cache and then in the database. While the database is unavailable,
//! the local replica is read instead. The replica may be out of date, so each query states how stale an
//! answer it accepts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sterna_storage_kv::Database;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, Result, boxed};

use super::model::{Account, AdminRole, Domain, MaybeStale, Settings};
use super::records::{AccountRecord, AddressRecord, AdminRoleRecord, NameRecord, SettingsRecord};
use super::store::Directory;
use crate::caching::cache::{Cache, CachedValue};
use crate::caching::source::{ReadSource, RemoteSource};
use crate::records::CacheKey;
use crate::tables::{
    ACCOUNTS, ACTIVE_ACCOUNT_SCRIPTS, ADDRESSES, ADMIN_ROLES, DOMAIN_ACCOUNTS, DOMAIN_NAMES, DOMAINS,
    SETTINGS, folded,
};

/// Roles that are read from the local replica.
const REPLICA_ROLES: usize = 10_000;

type AccountWithDomain = (Arc<Account>, Arc<Domain>);

/// State of one query, which may consist of several reads.
pub(super) struct Lookup<'d> {
    pub(super) directory: &'d Directory,
    /// Whether the local replica was read.
    used_replica: AtomicBool,
    /// Whether mail is about to be delivered to the accounts that are found.
    pub(super) is_for_delivery: bool,
}

/// While the directory database is unavailable, these methods read the local replica. Because the replica may
/// be out of date, a method that finds nothing in the replica fails with `Unavailable` instead of returning
/// `None`. The exceptions return [`MaybeStale`].
#[boxed]
impl Directory {
    /// Returns the domain that has this name, either as its own name or as an alias domain. The domain may be
    /// disabled.
    pub async fn domain(&self, name: &DomainName) -> Result<Option<Arc<Domain>>> {
        let lookup = self.lookup();
        lookup.reject_stale_absence(lookup.domain(name).await?)
    }

    /// Returns the domain with that id.
    pub async fn domain_by_id(&self, id: DomainId) -> Result<Option<Arc<Domain>>> {
        let lookup = self.lookup();
        lookup.reject_stale_absence(lookup.domain_by_id(id).await?)
    }

    /// Returns the account with that id.
    pub async fn account(&self, id: AccountId) -> Result<Option<Arc<Account>>> {
        let lookup = self.lookup();
        lookup.reject_stale_absence(lookup.account(id).await?)
    }

    /// Returns the account with this id, so that an open session can be checked. Returns `None` if the
    /// account does not exist or its domain is disabled. The result may be stale. Fails with `Unavailable` if
    /// the database has been unavailable for longer than `DirectoryConfig::stale_login_limit`.
    pub async fn account_of_enabled_domain(&self, id: AccountId) -> Result<MaybeStale<Option<Arc<Account>>>> {
        let lookup = self.lookup();
        let found = match lookup.account(id).await? {
            Some(account) => lookup.of_enabled_domain(account).await?,
            None => None,
        };
        lookup.check_trust()?;
        Ok(MaybeStale { found, is_current: lookup.is_current() })
    }

    /// Like [`Directory::account_of_enabled_domain`], but also returns the domain, which may be disabled.
    pub async fn account_with_domain(&self, id: AccountId) -> Result<MaybeStale<Option<AccountWithDomain>>> {
        let lookup = self.lookup();
        let found = match lookup.account(id).await? {
            Some(account) => lookup.domain_by_id(account.domain).await?.map(|domain| (account, domain)),
            None => None,
        };
        lookup.check_trust()?;
        Ok(MaybeStale { found, is_current: lookup.is_current() })
    }

    /// Returns the account for this address. The address may use the domain's own name or an alias domain.
    /// Does not resolve aliases or a catch-all.
    pub async fn account_by_address(&self, address: &Address) -> Result<Option<Arc<Account>>> {
        let lookup = self.lookup();
        lookup.reject_stale_absence(lookup.account_by_address(address).await?)
    }

    /// Returns the account for a login name: an address, or a local part in the default domain. A disabled
    /// account is returned, but an account of a disabled domain is not. Fails with `Unavailable` if the
    /// database has been unavailable for longer than `DirectoryConfig::stale_login_limit`.
    pub async fn account_by_login(&self, login: &str) -> Result<Option<Arc<Account>>> {
        let lookup = self.lookup();
        let found = lookup.account_by_login(login).await?;
        lookup.check_trust()?;
        if found.is_none() && !lookup.knows_all_addresses() { Err(cut_off()) } else { Ok(found) }
    }

    /// Returns the canonical form of a login name, which is the same for all its spellings. The account need
    /// not exist.
    pub async fn canonical_login(&self, login: &str) -> Result<String> {
        let lookup = self.lookup();
        let Some(address) = lookup.address_of_login(login).await? else { return Ok(login.to_lowercase()) };
        let domain = match lookup.domain(address.domain()).await? {
            Some(domain) => domain.name.clone(),
            None => address.domain().clone(),
        };
        Ok(format!("{}@{domain}", folded(address.local_part())))
    }

    /// Returns the settings of the whole system. They may be stale while the database is unavailable.
    pub async fn settings(&self) -> Result<Arc<Settings>> {
        self.lookup().settings().await
    }

    /// Returns the source for reads that bypass the cache: the database, or the local replica while the
    /// database is unavailable.
    pub(super) fn uncached_source(&self) -> ReadSource {
        let shared = &self.shared;
        let is_cut_off = shared.cache.is_cut_off();
        let replica = if is_cut_off || shared.is_remote { shared.database.local_replica() } else { None };
        match replica {
            None => ReadSource::Database(shared.database.clone()),
            Some(replica) if is_cut_off => ReadSource::Replica(replica),
            Some(replica) => ReadSource::Remote(Arc::new(RemoteSource {
                database: shared.database.clone(),
                replica,
                cache: shared.cache.clone(),
                used_replica: AtomicBool::new(false),
            })),
        }
    }

    pub(super) fn lookup(&self) -> Lookup<'_> {
        Lookup { directory: self, used_replica: AtomicBool::new(false), is_for_delivery: false }
    }
}

/// These methods return what they find, even if it comes from the local replica. The caller checks whether
/// the result is current enough.
impl Lookup<'_> {
    /// Whether every result so far is current.
    pub(super) fn is_current(&self) -> bool {
        !self.used_replica.load(Ordering::Relaxed)
    }

    /// Returns whether an address that was not found exists nowhere, also not in a region that has taken over.
    pub(super) fn knows_all_addresses(&self) -> bool {
        self.is_current() && self.directory.shared.lease_check.get().is_none_or(|has_lease| has_lease())
    }

    /// Returns `found`. Fails with `Unavailable` instead if `found` is `None` and the local replica was read,
    /// since the replica may be out of date.
    pub(super) fn reject_stale_absence<T>(&self, found: Option<T>) -> Result<Option<T>> {
        if found.is_none() && !self.is_current() { Err(cut_off()) } else { Ok(found) }
    }

    /// Fails if the results are too old to accept a login.
    fn check_trust(&self) -> Result<()> {
        let shared = &self.directory.shared;
        let is_trusted = self.is_current() || shared.cache.age() < shared.config.load().stale_login_limit;
        if is_trusted { Ok(()) } else { Err(cut_off()) }
    }

    pub(super) async fn find<F>(
        &self,
        key: CacheKey,
        read: impl FnOnce(ReadSource) -> F,
    ) -> Result<CachedValue>
    where
        F: Future<Output = Result<CachedValue>>,
    {
        let cache = &self.directory.shared.cache;
        if let Some(found) = cache.get_fresh(&key) {
            return Ok(found);
        }
        let source = self.directory.uncached_source();
        let remote = match &source {
            ReadSource::Database(_) => None,
            ReadSource::Remote(remote) => Some(remote.clone()),
            // A result from the replica is not cached. The replica may lack a change that the cache invalidator
            // has already processed. The cached entry would then be stale, and no later invalidation would
            // drop it.
            ReadSource::Replica(_) => {
                self.used_replica.store(true, Ordering::Relaxed);
                return read(source).await;
            }
        };
        let found = cache.fill(key, || read(source)).await;
        if remote.is_some_and(|remote| remote.used_replica.load(Ordering::Relaxed)) {
            self.used_replica.store(true, Ordering::Relaxed);
        }
        found
    }

    pub(super) async fn domain(&self, name: &DomainName) -> Result<Option<Arc<Domain>>> {
        match self.domain_id(name).await? {
            Some(id) => self.domain_by_id(id).await,
            None => Ok(None),
        }
    }

    pub(super) async fn domain_by_id(&self, id: DomainId) -> Result<Option<Arc<Domain>>> {
        let read = async |source: ReadSource| {
            let Some(value) = source.value(&DOMAINS.key(id)).await? else { return Ok(CachedValue::Nothing) };
            Ok(CachedValue::Domain(Arc::new(self.directory.shared.decode_domain(&value)?)))
        };
        match self.find(CacheKey::Domain(id), read).await? {
            CachedValue::Domain(domain) => Ok(Some(domain)),
            _ => Ok(None),
        }
    }

    pub(super) async fn account(&self, id: AccountId) -> Result<Option<Arc<Account>>> {
        let read = async |source: ReadSource| {
            let Some(value) = source.value(&ACCOUNTS.key(id)).await? else {
                return Ok(CachedValue::Nothing);
            };
            Ok(CachedValue::Account(Arc::new(AccountRecord::decode(&value)?.into())))
        };
        match self.find(CacheKey::Account(id), read).await? {
            CachedValue::Account(account) => Ok(Some(account)),
            _ => Ok(None),
        }
    }

    async fn account_by_address(&self, address: &Address) -> Result<Option<Arc<Account>>> {
        let Some(domain) = self.domain_id(address.domain()).await? else { return Ok(None) };
        let record = self.address_record(domain, folded(address.local_part())).await?;
        match record.as_deref() {
            Some(AddressRecord::Account(id)) => self.account(AccountId(*id)).await,
            _ => Ok(None),
        }
    }

    async fn account_by_login(&self, login: &str) -> Result<Option<Arc<Account>>> {
        let Some(address) = self.address_of_login(login).await? else { return Ok(None) };
        let Some(account) = self.account_by_address(&address).await? else { return Ok(None) };
        self.of_enabled_domain(account).await
    }

    async fn address_of_login(&self, login: &str) -> Result<Option<Address>> {
        match login.contains('@') {
            true => Ok(login.parse().ok()),
            false => self.in_default_domain(login).await,
        }
    }

    async fn of_enabled_domain(&self, account: Arc<Account>) -> Result<Option<Arc<Account>>> {
        let domain = self.domain_by_id(account.domain).await?;
        Ok(domain.is_some_and(|domain| domain.enabled).then_some(account))
    }

    async fn in_default_domain(&self, local_part: &str) -> Result<Option<Address>> {
        let Some(id) = self.settings().await?.default_domain else { return Ok(None) };
        let domain = self.domain_by_id(id).await?;
        Ok(domain.and_then(|domain| Address::new(local_part, domain.name.clone()).ok()))
    }

    pub(super) async fn settings(&self) -> Result<Arc<Settings>> {
        let read = async |source: ReadSource| {
            let settings = match source.value(&SETTINGS.key()).await? {
                Some(value) => SettingsRecord::decode(&value)?.into(),
                None => Settings::default(),
            };
            Ok(CachedValue::Settings(Arc::new(settings)))
        };
        match self.find(CacheKey::Settings, read).await? {
            CachedValue::Settings(settings) => Ok(settings),
            _ => Err(Error::Corrupt("directory settings".into())),
        }
    }

    /// Returns the id of the domain that has this name, either as its own name or as an alias domain.
    pub(super) async fn domain_id(&self, name: &DomainName) -> Result<Option<DomainId>> {
        let read = async |source: ReadSource| {
            let Some(value) = source.value(&DOMAIN_NAMES.key(name)).await? else {
                return Ok(CachedValue::Nothing);
            };
            let (NameRecord::Domain(id) | NameRecord::AliasOf(id)) = NameRecord::decode(&value)?;
            Ok(CachedValue::Name(DomainId(id)))
        };
        match self.find(CacheKey::Name(name.clone()), read).await? {
            CachedValue::Name(id) => Ok(Some(id)),
            _ => Ok(None),
        }
    }

    /// Returns what the case-folded local part refers to.
    pub(super) async fn address_record(
        &self,
        domain: DomainId,
        local_part: String,
    ) -> Result<Option<Arc<AddressRecord>>> {
        let at = ADDRESSES.key(domain, &local_part);
        let read = async |source: ReadSource| {
            if self.is_for_delivery
                && let ReadSource::Database(database) = &source
            {
                return read_recipient(database, &self.directory.shared.cache, &at).await;
            }
            let Some(value) = source.value(&at).await? else { return Ok(CachedValue::Nothing) };
            Ok(CachedValue::Address(Arc::new(AddressRecord::decode(&value)?)))
        };
        match self.find(CacheKey::Address(domain, local_part), read).await? {
            CachedValue::Address(record) => Ok(Some(record)),
            _ => Ok(None),
        }
    }

    /// Returns the addresses of the active administrators of a domain, or else of the server.
    pub(super) async fn administrators_of(&self, domain: DomainId) -> Result<Vec<Address>> {
        let read = async |source: ReadSource| {
            let mut roles = Vec::new();
            for value in source.values(ADMIN_ROLES.all(), REPLICA_ROLES).await? {
                let record = AdminRoleRecord::decode(&value)?;
                roles.push((AccountId(record.account), AdminRole::from(record)));
            }
            Ok(CachedValue::Roles(roles.into()))
        };
        let CachedValue::Roles(roles) = self.find(CacheKey::Roles, read).await? else {
            return Ok(Vec::new());
        };
        let mut found = Vec::new();
        for of_server in [false, true] {
            for (id, role) in roles.iter() {
                if (role.domains.contains(&domain) || (of_server && role.server))
                    && let Some(account) = self.account(*id).await?.filter(|account| account.may_log_in())
                    && let Some(account) = self.of_enabled_domain(account).await?
                {
                    found.push(account.address.clone());
                }
            }
            if !found.is_empty() {
                break;
            }
        }
        Ok(found)
    }

    /// Returns the oldest account of the domain.
    pub(super) async fn oldest_account(&self, domain: DomainId) -> Result<Option<Arc<Account>>> {
        let read =
            async |source: ReadSource| match source.first_key(DOMAIN_ACCOUNTS.of(domain).range()).await? {
                Some(member) => Ok(CachedValue::OldestAccount(DOMAIN_ACCOUNTS.parse(&member)?.1)),
                None => Ok(CachedValue::Nothing),
            };
        match self.find(CacheKey::Members(domain), read).await? {
            CachedValue::OldestAccount(id) => self.account(id).await,
            _ => Ok(None),
        }
    }
}

/// Reads the address record at this key. If it names an account, also caches what a delivery looks up next: the account,
/// and that it has no active script. Each of these lookups would otherwise need a read version of its own.
#[boxed]
async fn read_recipient(database: &Database, cache: &Cache, key: &[u8]) -> Result<CachedValue> {
    let before = cache.generation();
    let mut tx = database.begin();
    let Some(value) = tx.get_snapshot(key).await? else { return Ok(CachedValue::Nothing) };
    let record = AddressRecord::decode(&value)?;
    if let AddressRecord::Account(id) = record {
        let id = AccountId(id);
        let keys = [ACCOUNTS.key(id), ACTIVE_ACCOUNT_SCRIPTS.key(id)];
        // Errors are left to the lookups that need these values.
        let values = tx.get_many(&keys, true).await.unwrap_or_default();
        if let [Some(account), script] = values.as_slice()
            && let Ok(account) = AccountRecord::decode(account)
        {
            cache.keep(before, CacheKey::Account(id), CachedValue::Account(Arc::new(account.into())));
            if script.is_none() {
                cache.keep(before, CacheKey::Script(id), CachedValue::Nothing);
            }
        }
    }
    Ok(CachedValue::Address(Arc::new(record)))
}

/// Error for a query that the local replica cannot answer reliably.
pub(super) fn cut_off() -> Error {
    Error::Unavailable("directory database does not answer, and the local replica may be out of date".into())
}
