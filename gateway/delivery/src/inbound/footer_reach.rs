//! Finds out whether a submitted message leaves a domain's company: directly, or through aliases, groups, forwards and
//! scripts. The footer must be added before the message is signed, and so before any of them takes effect.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_sieve::Facts;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_gateway_smtp::session::Transaction;
use sterna_storage_directory::{Account, AddressGroup, DIRECTORY_PAGE_ITEMS, Directory, Resolution};
use sterna_storage_types::{AccountId, Address, DomainId, Result};

use super::acceptor::Acceptor;
use super::receive::PendingMessage;
use super::recipients::{Admission, RecipientResolver};
use crate::scripts::MailFilter;

/// Maximum members, forwards and accounts that are looked up to decide whether a message leaves its domain.
///
/// Past the limit: the message counts as leaving, and gets the footer.
const FOOTER_LOOKUPS: usize = 20_000;
/// Time for the lookups and scripts that decide whether a message leaves its domain.
///
/// Past the limit: the message counts as leaving, and gets the footer.
const FOOTER_SEARCH_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether the message reaches an address outside the domain's company. If that cannot be found out, it may.
pub(super) async fn leaves(
    resolver: &RecipientResolver,
    acceptor: &Acceptor,
    domain: DomainId,
    message: &mut PendingMessage,
) -> bool {
    let transaction = &message.transaction;
    let sender = transaction.sender.as_ref().map(ToString::to_string).unwrap_or_default();
    let mut search = Search {
        directory: resolver.directory(),
        filter: resolver.mail_filter(acceptor),
        facts: Facts {
            added_header: &[],
            message: &message.octets,
            sender: &sender,
            recipient: "",
            now: message.received,
            is_junk: false,
            spam_percent: None,
            virus_score: None,
            host: resolver.host().as_str(),
            remote_ip: "",
        },
        domain,
        waiting: Vec::new(),
        accounts: HashSet::new(),
        groups: HashSet::new(),
        lookups: 0,
    };
    let found = tokio::time::timeout(FOOTER_SEARCH_TIMEOUT, Box::pin(search.run(transaction))).await;
    !matches!(found, Ok(Ok(false)))
}

struct Search<'d> {
    directory: &'d Directory,
    /// `None` in a backup region.
    filter: Option<MailFilter>,
    /// What the scripts see, except for the recipient.
    facts: Facts<'d>,
    domain: DomainId,
    /// Members and targets of scripts that are not resolved yet.
    waiting: Vec<Address>,
    /// The accounts and groups that have been read.
    accounts: HashSet<AccountId>,
    groups: HashSet<u64>,
    lookups: usize,
}

impl Search<'_> {
    /// Returns whether a recipient leads to an address outside the domain.
    async fn run(&mut self, transaction: &Transaction<Admission>) -> Result<bool> {
        for recipient in &transaction.recipients {
            let Admission { wanted, domain } = &recipient.admission;
            if self.is_outside(*domain).await? {
                return Ok(true);
            }
            let address = wanted.address.to_string();
            let forwards: Vec<Address> =
                wanted.remote_addresses.iter().filter_map(SmtpAddress::address).collect();
            if self.finds_outside(&address, &wanted.accounts, &forwards, &wanted.groups).await? {
                return Ok(true);
            }
        }
        while let Some(address) = self.waiting.pop() {
            let resolution = self.directory.resolve(&address).await?;
            let is_outside = match resolution {
                Resolution::NotLocal { .. } => true,
                Resolution::Unknown => false,
                Resolution::Deliver { accounts, forwards, groups, .. } => {
                    self.finds_outside(&address.to_string(), &accounts, &forwards, &groups).await?
                }
            };
            if is_outside {
                return Ok(true);
            }
            tokio::task::consume_budget().await;
        }
        Ok(false)
    }

    /// Returns whether a domain is foreign (`None`), or belongs to another company.
    async fn is_outside(&self, domain: Option<DomainId>) -> Result<bool> {
        let Some(domain) = domain else { return Ok(true) };
        Ok(!self.directory.are_colleagues(self.domain, domain).await?)
    }

    /// Counts lookups, and returns whether they exceed the limit.
    fn exceeds_limit(&mut self, lookups: usize) -> bool {
        self.lookups += lookups;
        self.lookups > FOOTER_LOOKUPS
    }

    /// Returns whether one of the destinations of an address is outside. Adds those to which they lead to `waiting`.
    async fn finds_outside(
        &mut self,
        address: &str,
        accounts: &[Arc<Account>],
        forwards: &[Address],
        groups: &[Arc<AddressGroup>],
    ) -> Result<bool> {
        if self.exceeds_limit(forwards.len() + accounts.len()) {
            return Ok(true);
        }
        // The groups and the mailboxes of a relay domain are among the forwards.
        for forward in forwards {
            let domain = self.directory.receiving_domain(forward.domain()).await?;
            if self.is_outside(domain.map(|domain| domain.id)).await? {
                return Ok(true);
            }
        }
        for account in accounts {
            if self.is_outside(Some(account.domain)).await? || self.add_redirects(account, address).await? {
                return Ok(true);
            }
        }
        for group in groups {
            if self.add_members(group).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Adds the targets to which an account's scripts redirect the message. Returns whether one cannot be followed.
    async fn add_redirects(&mut self, account: &Account, recipient: &str) -> Result<bool> {
        if !self.accounts.insert(account.id) {
            return Ok(false);
        }
        let Some(filter) = &self.filter else { return Ok(false) };
        let facts = Facts { recipient, ..self.facts.clone() };
        let targets = filter.redirect_targets(account, &facts).await?;
        let count = targets.len();
        for target in targets {
            let Some(address) = target.address() else { return Ok(true) };
            self.waiting.push(address);
        }
        Ok(self.exceeds_limit(count))
    }

    /// Adds the members of a group. Returns whether they are too many.
    async fn add_members(&mut self, group: &AddressGroup) -> Result<bool> {
        if !self.groups.insert(group.id) {
            return Ok(false);
        }
        if self.exceeds_limit(group.members as usize) {
            return Ok(true);
        }
        let mut after: Option<String> = None;
        loop {
            let page = self.directory.group_members(group, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
            self.waiting
                .extend(page.items.into_iter().filter(|one| !one.is_suspended).map(|one| one.address));
            after = page.next;
            if after.is_none() {
                return Ok(false);
            }
        }
    }
}
