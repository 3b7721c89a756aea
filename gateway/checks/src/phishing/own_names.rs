//! The names that a phisher may borrow from a company: those of its domains and of its people. Each node keeps them
//! in memory and updates them in the background, so that no message waits for a list of accounts.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_directory::{Account, DIRECTORY_PAGE_ITEMS, Directory, Domain, LogPosition};
use sterna_storage_kv::in_background;
use sterna_storage_types::{AccountId, CompactSort, DomainId, Result, spawn_detached};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::display_name::person_keys;
use super::lookalike::ComparedName;
use super::role_names::is_role;
use crate::domain_names::is_same_or_below;

/// Maximum accounts of a company whose names are known.
///
/// Past the limit: the names of further accounts of a domain cause no `colleague-name`.
const COLLEAGUES: usize = 100_000;
/// Accounts of a domain from which the change log is read, instead of all accounts again.
const FOLLOWED_ACCOUNTS: usize = 100;
/// Maximum domains whose names a node keeps.
const NAMED_DOMAINS: usize = 10_000;
/// Maximum aliases of a company's domains with which other names are compared.
const COMPARED_ALIASES: usize = 100;
/// Time after which the names of a domain are read again, when the next message arrives.
const NAMES_LIFETIME: Duration = Duration::from_secs(10);
/// What each account adds to that time, so that a large domain costs no more reads a second than a small one.
const LIFETIME_PER_ACCOUNT: Duration = Duration::from_millis(50);
/// How long the first message for a domain waits for its names.
const NAMES_TIMEOUT: Duration = Duration::from_secs(2);

/// The names of a company, or of a domain that belongs to none.
#[derive(Debug, Default)]
pub(super) struct OwnNames {
    /// The names of the domains, then their aliases.
    pub(super) domains: Vec<ComparedName>,
    /// The [`person_keys`] of each account's name.
    pub(super) people: HashSet<u64>,
    /// The same keys by account.
    accounts: HashMap<AccountId, Vec<u64>>,
    /// All changes up to this position are included.
    position: Option<LogPosition>,
}

impl OwnNames {
    /// Returns whether a host is in one of the domains or aliases.
    pub(super) fn has_host(&self, host: &str) -> bool {
        self.domains.iter().any(|one| is_same_or_below(host, &one.name))
    }

    /// Returns what is known of a domain without a read.
    fn least(domain: &Domain) -> Arc<Self> {
        Arc::new(Self { domains: vec![ComparedName::new(domain.name.as_str())], ..Self::default() })
    }

    fn add(&mut self, account: &Account) {
        if self.accounts.len() < COLLEAGUES {
            // The name of a shared mailbox is no person's.
            let is_person = !account.shared && !is_role(&account.name, &self.domains);
            let keys = if is_person { person_keys(&account.name) } else { [None; 4] };
            self.accounts.insert(account.id, keys.into_iter().flatten().collect());
        }
    }

    /// Returns the accounts to read again, or `None` if that takes no fewer reads than a new list.
    async fn changed(
        &self,
        directory: &Directory,
        domains: &[ComparedName],
    ) -> Result<Option<Vec<AccountId>>> {
        // Which names are those of roles depends on the domains.
        let has_same_domains =
            self.domains.iter().map(|one| &one.name).eq(domains.iter().map(|one| &one.name));
        match self.position {
            Some(position) if has_same_domains && self.accounts.len() >= FOLLOWED_ACCOUNTS => {
                directory.accounts_changed_after(position, self.accounts.len() / 2).await
            }
            _ => Ok(None),
        }
    }
}

/// `None` until the first read has ended. An error is temporary, and never replaces names.
type Known = Option<Result<Arc<OwnNames>>>;

struct Entry {
    names: watch::Sender<Known>,
    read_at: Instant,
}

/// The domains of a company share one entry.
#[derive(PartialEq, Eq, Hash)]
enum Owner {
    Company(String),
    Domain(DomainId),
}

/// The names of the domains that have recently got mail.
#[derive(Default)]
pub(super) struct OwnNamesCache(Mutex<HashMap<Owner, Entry>>);

impl OwnNamesCache {
    /// Returns the names of a domain. Fails if their first read fails. Returns only the domain's own name while that
    /// read takes long, or while this node is cut off from the directory, since it must then still accept mail.
    pub(super) async fn of(&self, directory: &Directory, domain: &Arc<Domain>) -> Result<Arc<OwnNames>> {
        let mut names = self.subscribe(directory, domain);
        if !directory.is_cut_off() {
            let _ = timeout(NAMES_TIMEOUT, names.wait_for(Option::is_some)).await;
        }
        let known = names.borrow().clone();
        match known {
            Some(Ok(names)) => Ok(names),
            Some(Err(error)) if !directory.is_cut_off() => Err(error),
            _ => Ok(OwnNames::least(domain)),
        }
    }

    fn subscribe(&self, directory: &Directory, domain: &Arc<Domain>) -> watch::Receiver<Known> {
        let owner = domain.company.clone().map_or(Owner::Domain(domain.id), Owner::Company);
        let mut entries = self.0.lock();
        if entries.len() >= NAMED_DOMAINS && !entries.contains_key(&owner) {
            entries.clear();
        }
        let is_new = !entries.contains_key(&owner);
        let new = || Entry { names: watch::Sender::new(None), read_at: Instant::now() };
        let entry = entries.entry(owner).or_insert_with(new);
        let known = entry.names.borrow().clone();
        let must_retry = matches!(known, Some(Err(_))) && !directory.is_cut_off();
        let earlier = known.and_then(Result::ok);
        let accounts = earlier.as_ref().map_or(0, |names| names.accounts.len() as u32);
        let has_joined = earlier.as_ref().is_some_and(|names| !names.has_host(domain.name.as_str()));
        let is_due = must_retry
            || has_joined
            || entry.read_at.elapsed() >= NAMES_LIFETIME + LIFETIME_PER_ACCOUNT * accounts;
        // A read in progress holds a second sender.
        if is_new || is_due && entry.names.sender_count() == 1 {
            entry.read_at = Instant::now();
            if must_retry {
                entry.names.send_replace(None);
            }
            let names = entry.names.clone();
            spawn_detached(in_background(refresh(directory.clone(), domain.clone(), earlier, names)));
        }
        entry.names.subscribe()
    }
}

async fn refresh(
    directory: Directory,
    domain: Arc<Domain>,
    earlier: Option<Arc<OwnNames>>,
    names: watch::Sender<Known>,
) {
    match read(&directory, &domain, earlier.as_deref()).await {
        Ok(read) => drop(names.send_replace(Some(Ok(Arc::new(read))))),
        Err(error) => {
            // Meaning: mail to `domain` is checked with the names that were read earlier, or without names.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, domain = %domain.name, "cannot read the names for the phishing checks");
            if earlier.is_none() {
                // A damaged record must not keep all mail from the domain.
                let known = if error.is_temporary() { Err(error) } else { Ok(OwnNames::least(&domain)) };
                names.send_replace(Some(known));
            }
        }
    }
}

/// Reads the names. If few accounts have changed since `earlier` was read, reads only those.
async fn read(directory: &Directory, domain: &Domain, earlier: Option<&OwnNames>) -> Result<OwnNames> {
    let position = Some(directory.log_position().await?);
    let mut company = directory.company_domains(domain.id).await?;
    company.compact_sort_by_key(|one| one.id);
    let mut aliases = Vec::new();
    for one in &company {
        aliases.extend(directory.alias_domains_of(one.id).await?);
    }
    let all = company.iter().map(|one| &one.name).chain(aliases.iter().take(COMPARED_ALIASES));
    let domains = all.map(|name| ComparedName::new(name.as_str())).collect();
    let mut names = OwnNames { domains, position, ..OwnNames::default() };
    if let Some(earlier) = earlier
        && let Some(changed) = earlier.changed(directory, &names.domains).await?
    {
        names.accounts.clone_from(&earlier.accounts);
        for ids in changed.chunks(DIRECTORY_PAGE_ITEMS) {
            for id in ids {
                names.accounts.remove(id);
            }
            for (account, _) in directory.accounts_with_roles(ids).await?.into_iter().flatten() {
                if company.iter().any(|one| one.id == account.domain) {
                    names.add(&account);
                }
            }
            tokio::task::yield_now().await;
        }
    } else {
        for one in &company {
            add_all(directory, one, &mut names).await?;
        }
    }
    names.people = names.accounts.values().flatten().copied().collect();
    Ok(names)
}

async fn add_all(directory: &Directory, domain: &Domain, names: &mut OwnNames) -> Result<()> {
    let mut after = None;
    loop {
        let page = directory.accounts(&domain.name, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
        page.items.iter().for_each(|account| names.add(account));
        after = page.next;
        if after.is_none() || names.accounts.len() >= COLLEAGUES {
            return Ok(());
        }
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use sterna_storage_directory::{NewAccount, NewDomain};
    use sterna_storage_kv::testing::counting::CountingEngine;
    use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::Error;

    use super::*;

    async fn open(database: Database) -> (Directory, Arc<Domain>) {
        let directory = Directory::open(database).await.unwrap();
        let domain = directory.create_domain(NewDomain::named("a.example".parse().unwrap())).await.unwrap();
        (directory, domain)
    }

    async fn create(directory: &Directory, local_part: &str, name: &str) -> AccountId {
        let address = format!("{local_part}@a.example").parse().unwrap();
        let new = NewAccount { name: name.into(), ..NewAccount::at(address) };
        directory.create_account(new, |_, _| async { Ok(()) }).await.unwrap().id
    }

    #[tokio::test]
    async fn second_read_takes_only_changed_accounts() {
        let engine = CountingEngine::new();
        let (directory, domain) = open(Database::new(engine.clone())).await;
        for number in 0..FOLLOWED_ACCOUNTS {
            create(&directory, &format!("user{number}"), "Uma Ulm").await;
        }
        let ann = create(&directory, "ann", "Ann Miller").await;
        let first = read(&directory, &domain, None).await.unwrap();
        directory.delete_account(ann).await.unwrap();
        create(&directory, "bob", "Bob Baker").await;
        let latest = directory.latest_version().await.unwrap();
        directory.subscribe().wait_for(|version| *version >= latest).await.unwrap();
        engine.take();
        let second = read(&directory, &domain, Some(&first)).await.unwrap();
        let keys = engine.take().keys_read;
        assert!(keys < 20, "{keys} keys");
        assert_ne!(second.people, first.people);
        assert_eq!(second.people, read(&directory, &domain, None).await.unwrap().people);
    }

    #[tokio::test]
    async fn failed_read_is_reported_and_repeated() {
        let is_failing = Arc::new(AtomicBool::new(false));
        let hook = is_failing.clone();
        let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| {
            match call == EngineCall::Range && hook.load(Ordering::Relaxed) {
                true => Err(Error::Overloaded("busy".into())),
                false => Ok(()),
            }
        });
        let (directory, domain) = open(Database::new(engine)).await;
        create(&directory, "ann", "Ann Miller").await;
        let cache = OwnNamesCache::default();
        is_failing.store(true, Ordering::Relaxed);
        assert!(cache.of(&directory, &domain).await.unwrap_err().is_temporary());
        is_failing.store(false, Ordering::Relaxed);
        assert!(!cache.of(&directory, &domain).await.unwrap().people.is_empty());
    }
}
