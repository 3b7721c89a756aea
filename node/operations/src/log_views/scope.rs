//! The addresses and domains whose affairs a caller may see: the domains that it administers, and its own
//! account.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use sterna_storage_directory::{Account, Directory, Domain};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Result, Timestamp, boxed};

/// The scope of a caller that does not administer the whole server.
pub struct CallerScope<'a> {
    directory: &'a Directory,
    domains: &'a BTreeSet<DomainId>,
    account: Option<&'a Account>,
    /// Cached results of `since`.
    known: HashMap<String, Option<Timestamp>>,
}

#[boxed]
impl<'a> CallerScope<'a> {
    /// Returns the scope of a caller that administers `domains`, and is logged in as `account`.
    pub fn new(
        directory: &'a Directory,
        domains: &'a BTreeSet<DomainId>,
        account: Option<&'a Account>,
    ) -> Self {
        Self { directory, domains, account, known: HashMap::new() }
    }

    /// Returns what every administrator of these domains may see.
    pub fn of_domains(directory: &'a Directory, domains: &'a BTreeSet<DomainId>) -> Self {
        Self::new(directory, domains, None)
    }

    /// Returns all names of the caller's domains, and the caller's address with each name of its domain.
    pub async fn names(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for domain in self.domains {
            names.extend(self.names_of(*domain).await?.iter().map(ToString::to_string));
        }
        if let Some(account) = self.account
            && !self.domains.contains(&account.domain)
        {
            let local_part = account.address.local_part();
            let domains = self.names_of(account.domain).await?.into_iter();
            let addresses = domains.filter_map(|domain| Address::new(local_part, domain).ok());
            names.extend(addresses.map(|address| address.to_string()));
        }
        Ok(names)
    }

    async fn names_of(&self, domain: DomainId) -> Result<Vec<DomainName>> {
        let mut names = self.directory.alias_domains_of(domain).await?;
        names.extend(self.directory.domain_by_id(domain).await?.map(|domain| domain.name.clone()));
        Ok(names)
    }

    /// Returns whether an address or a domain name was in the scope at a time. What happened before its
    /// account or domain got the name concerns a former holder.
    pub async fn included(&mut self, name: &str, at: Timestamp) -> Result<bool> {
        Ok(self.since(name).await?.is_some_and(|since| since <= at))
    }

    /// Returns whether an address or a domain name is in the scope.
    pub async fn includes(&mut self, name: &str) -> Result<bool> {
        Ok(self.since(name).await?.is_some())
    }

    /// Returns whether an account is in the scope, or no longer exists.
    pub async fn includes_account(&self, id: AccountId) -> Result<bool> {
        let is_own = self.account.is_some_and(|own| own.id == id);
        Ok(is_own
            || self.directory.account(id).await?.is_none_or(|other| self.domains.contains(&other.domain)))
    }

    /// Returns whether an address is outside all domains of this server.
    pub async fn is_remote(&self, address: &str) -> Result<bool> {
        match address.rsplit_once('@').map(|(_, domain)| domain.parse::<DomainName>()) {
            Some(Ok(domain)) => Ok(self.directory.receiving_domain(&domain).await?.is_none()),
            // An address literal.
            Some(Err(_)) => Ok(true),
            None => Ok(false),
        }
    }

    /// Returns whether two addresses or domain names are in one company.
    pub async fn are_colleagues(&self, one: &str, other: &str) -> Result<bool> {
        match (self.domain_of(one).await?, self.domain_of(other).await?) {
            (Some(one), Some(other)) => self.directory.are_colleagues(one.id, other.id).await,
            _ => Ok(false),
        }
    }

    async fn domain_of(&self, name: &str) -> Result<Option<Arc<Domain>>> {
        match name.rsplit_once('@').map_or(name, |(_, domain)| domain).parse::<DomainName>() {
            Ok(domain) => self.directory.domain(&domain).await,
            Err(_) => Ok(None),
        }
    }

    async fn since(&mut self, name: &str) -> Result<Option<Timestamp>> {
        if let Some(known) = self.known.get(name) {
            return Ok(*known);
        }
        let found = self.look_up(name).await?;
        self.known.insert(name.to_owned(), found);
        Ok(found)
    }

    async fn look_up(&self, name: &str) -> Result<Option<Timestamp>> {
        let Some(domain) = self.domain_of(name).await? else { return Ok(None) };
        if self.domains.contains(&domain.id) {
            return Ok(Some(domain.created));
        }
        let (Ok(address), Some(own)) = (name.parse::<Address>(), self.account) else {
            return Ok(None);
        };
        let local_part = |address: &Address| address.local_part().to_lowercase();
        Ok((own.domain == domain.id && local_part(&own.address) == local_part(&address))
            .then_some(own.address_since.unwrap_or(own.created)))
    }
}
