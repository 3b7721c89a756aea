//! Finds the accounts of a search, and their addresses. Deleted accounts count until they are purged.

use std::collections::{BTreeSet, HashMap, HashSet};

use sterna_node_api::MailSearchRequest;
use sterna_storage_directory::{Domain, Resolution, RestorableAccount};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Result};

use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::state::ApiState;

/// Entries of the directory that are read at once.
const DIRECTORY_BATCH: usize = 1000;

/// Returns the accounts that a request names within the caller's domains, sorted. The error is about a name that is
/// unknown or in another domain: that refuses a new search, but may happen to a stored one.
pub(in crate::http::api) async fn select(
    state: &ApiState,
    caller: &Caller,
    request: &MailSearchRequest,
) -> Result<(Vec<AccountId>, ApiResult<()>)> {
    let mut finder = Finder { state, caller, accounts: BTreeSet::new(), deleted: Deleted::default() };
    let mut refusal = Ok(());
    for name in &request.domains {
        match state.directory.domain(name).await?.filter(|domain| caller.administers(domain.id)) {
            Some(domain) => finder.add_domain(&domain).await?,
            None => {
                refusal = unknown(state, caller, name, format!("domain {name}")).await.in_field("domains")
            }
        }
    }
    for address in &request.accounts {
        if !finder.add_named(address).await? {
            let what = format!("account or group {}", **address);
            refusal = unknown(state, caller, address.domain(), what).await.in_field("accounts");
        }
    }
    if request.domains.is_empty() && request.accounts.is_empty() {
        finder.add_all().await?;
    }
    Ok((Vec::from_iter(finder.accounts), refusal))
}

async fn unknown(state: &ApiState, caller: &Caller, domain: &DomainName, what: String) -> ApiResult<()> {
    caller.check_domain(state, domain).await?;
    Err(ApiError::not_found(what))
}

struct Finder<'a> {
    state: &'a ApiState,
    caller: &'a Caller,
    accounts: BTreeSet<AccountId>,
    deleted: Deleted,
}

impl Finder<'_> {
    async fn add_all(&mut self) -> Result<()> {
        let directory = &self.state.directory;
        if let Some(domains) = self.caller.domains() {
            for id in domains {
                if let Some(domain) = directory.domain_by_id(*id).await? {
                    self.add_domain(&domain).await?;
                }
            }
            return Ok(());
        }
        let mut after: Option<DomainName> = None;
        loop {
            let page = directory.list_domains(after.as_ref(), DIRECTORY_BATCH, true).await?;
            for domain in &page.items {
                self.add_domain(domain).await?;
            }
            after = page.next.and_then(|name| name.parse().ok());
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn add_domain(&mut self, domain: &Domain) -> Result<()> {
        let mut after = None;
        loop {
            let ids = self.state.directory.account_ids_of(&[domain.id], after, DIRECTORY_BATCH).await?;
            after = ids.last().copied().filter(|_| ids.len() == DIRECTORY_BATCH);
            self.accounts.extend(ids);
            if after.is_none() {
                break;
            }
        }
        self.accounts.extend(self.deleted.of(self.state, domain.id).await?.iter().map(|account| account.id));
        Ok(())
    }

    /// Adds the accounts that have or had an address of the caller's domains, or the members of its group. Returns
    /// whether the address is known.
    async fn add_named(&mut self, address: &Address) -> Result<bool> {
        let directory = &self.state.directory;
        let domain = directory.domain(address.domain()).await?;
        let Some(domain) = domain.filter(|domain| self.caller.administers(domain.id)) else {
            return Ok(false);
        };
        let key = Address::new(address.local_part(), domain.name.clone()).ok().map(|own| own.lookup_key());
        let deleted = self.deleted.of(self.state, domain.id).await?.iter();
        let mut found: Vec<AccountId> = deleted
            .filter(|account| Some(account.address.lookup_key()) == key)
            .map(|account| account.id)
            .collect();
        found.extend(directory.account_by_address(address).await?.map(|account| account.id));
        self.accounts.extend(&found);
        let is_group = directory.group(address).await?.is_some();
        if is_group {
            self.add_members(address).await?;
        }
        Ok(is_group || !found.is_empty())
    }

    /// Adds the members of a group, also those behind aliases and further groups.
    async fn add_members(&mut self, group: &Address) -> Result<()> {
        let Self { state, caller, .. } = *self;
        let mut seen = HashSet::new();
        let mut open = vec![group.clone()];
        while let Some(address) = open.pop() {
            let domain = state.directory.domain(address.domain()).await?;
            if !domain.is_some_and(|domain| caller.administers(domain.id))
                || !seen.insert(address.lookup_key())
            {
                continue;
            }
            if let Some(account) = state.directory.account_by_address(&address).await? {
                self.accounts.insert(account.id);
            } else if let Some(group) = state.directory.group(&address).await? {
                let mut after = None;
                loop {
                    let page =
                        state.directory.group_members(&group, after.as_deref(), DIRECTORY_BATCH).await?;
                    open.extend(page.items.into_iter().map(|member| member.address));
                    after = page.next;
                    if after.is_none() {
                        break;
                    }
                }
            } else if let Resolution::Deliver { accounts, groups, .. } =
                state.directory.resolve(&address).await?
            {
                open.extend(accounts.iter().map(|account| account.address.clone()));
                open.extend(groups.iter().map(|group| group.address.clone()));
            }
        }
        Ok(())
    }
}

/// The deleted accounts of the domain that was asked for last.
#[derive(Default)]
struct Deleted(Option<DomainId>, Vec<RestorableAccount>);

impl Deleted {
    async fn of(&mut self, state: &ApiState, id: DomainId) -> Result<&[RestorableAccount]> {
        if self.0 != Some(id) {
            let domain = state.directory.domain_by_id(id).await?;
            let mut accounts = Vec::new();
            let mut after = None;
            while let Some(domain) = &domain {
                let page = state
                    .directory
                    .restorable_accounts(&domain.name, after.as_deref(), DIRECTORY_BATCH)
                    .await?;
                accounts.extend(page.items);
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
            *self = Self(Some(id), accounts);
        }
        Ok(&self.1)
    }
}

/// What a caller may know of an account with results.
#[derive(Clone)]
pub(in crate::http::api) enum Holder {
    /// It is in the caller's domains, and has or had this address.
    Known(Address),
    /// Its mail is gone.
    Purged,
    /// It has left the caller's domains.
    Foreign,
}

/// Returns the holder of each of these accounts.
pub(in crate::http::api) async fn holders(
    state: &ApiState,
    caller: &Caller,
    accounts: BTreeSet<AccountId>,
) -> Result<HashMap<AccountId, Holder>> {
    let mut deleted = Deleted::default();
    let mut holders = HashMap::new();
    for id in accounts {
        let mut found =
            state.directory.account(id).await?.map(|account| (account.domain, account.address.clone()));
        if found.is_none()
            && let Some(domain) = state.mail.last_domain(id).await?
        {
            let account = deleted.of(state, domain).await?.iter().find(|account| account.id == id);
            found = account.map(|account| (domain, account.address.clone()));
        }
        let holder = match found {
            Some((domain, address)) if caller.administers(domain) => Holder::Known(address),
            Some(_) => Holder::Foreign,
            None => Holder::Purged,
        };
        holders.insert(id, holder);
    }
    Ok(holders)
}
