//! Resolves an address to its recipients. Detects loops, and limits both the number of addresses and the
//! nesting depth of aliases and forwards.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, boxed};

use crate::lookup::{Lookup, cut_off};
use crate::model::{Account, AddressGroup, Addressee, Alias, Domain};
use crate::records::AddressRecord;
use crate::store::Directory;
use crate::tables::folded;

/// Maximum addresses in the expansion of one address, including nested aliases and their targets.
///
/// Past the limit: mail to an address that expands to more recipients: `451 4.3.0`.
pub(crate) const EXPANSION_RECIPIENTS: usize = 2000;
/// Maximum nesting of aliases and forwards.
///
/// Past the limit: mail to an address whose expansion has more levels: `451 4.3.0`.
pub(crate) const EXPANSION_DEPTH: usize = 16;

/// Destinations of mail to an address.
#[derive(Debug, Clone)]
pub enum Resolution {
    /// The domain is not in this directory.
    NotLocal {
        /// Whether this result is known to be current. While the database is unavailable, this node cannot
        /// rule out that another node has created the domain.
        is_current: bool,
    },
    /// The domain is in this directory, but the address does not exist (`550 5.1.1`).
    Unknown,
    /// The recipients; at least one.
    Deliver {
        /// Accounts of this directory, each once, in the order in which they were found.
        accounts: Vec<Arc<Account>>,
        /// Addresses to which the queue sends the message, without duplicates. The list contains external
        /// addresses and the addresses of `groups`. It also contains recipients in relay domains, which have
        /// their mailboxes on another server, such as accounts with `on_old_server`. The queue expands each
        /// group to its members.
        forwards: Vec<Address>,
        /// Groups among `forwards`.
        groups: Vec<Arc<AddressGroup>>,
        /// The addresses in `forwards` that are outside this installation's domains.
        external: ExternalForwards,
        /// The addressees of the `forwards` in local domains.
        addressees: BTreeMap<Address, Addressee>,
    },
}

/// The forwards of an address to other systems.
#[derive(Debug, Clone, Default)]
pub struct ExternalForwards {
    /// The external addresses. Groups and recipients in relay domains are not included.
    pub addresses: Vec<Address>,
    /// Accounts that forward to these addresses without keeping a copy.
    pub accounts: Vec<Arc<Account>>,
}

/// A step by which mail passes from one local domain into another.
#[derive(Debug, Clone)]
pub struct Crossing {
    /// The domain that passes the mail on.
    pub from: DomainId,
    /// The domain that receives it.
    pub to: Arc<Domain>,
    /// The address at which it arrives there.
    pub address: Address,
}

/// Separates the user from the detail in a local part (RFC 5233 §1). The user may choose any detail.
/// `ann+lists@` resolves to `ann@`, unless an address `ann+lists@` exists.
pub(super) const DETAIL_SEPARATOR: char = '+';

/// Begins the local part that stands for a deleted account among targets. Such an address leads nowhere.
pub(crate) const PLACEHOLDER_PREFIX: &str = "deleted-account~";

/// An address in an expansion: a case-folded local part in a domain of the directory, or an external address.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum ExpansionNode {
    Here(DomainId, String),
    Elsewhere(Address),
}

/// What an address leads to.
pub(super) enum ExpansionStep {
    Nothing,
    Elsewhere,
    Account(Arc<Account>),
    Alias(Arc<AddressRecord>),
    Group(Arc<AddressGroup>),
    /// The address of a group's owners, which receives the group's delivery reports.
    Owners(Arc<AddressGroup>),
    /// `postmaster` or `abuse` without an account or alias of its own. Holds the address that receives mail
    /// to this role address.
    Role(Address),
    /// Such a role address, if nobody is named for it. Holds the addresses of the domain's administrators.
    Administrators(Vec<Address>),
    CatchAll(Address),
    /// A recipient with a mailbox on the server to which the domain relays.
    Relayed(Arc<Domain>),
}

/// Whether the local part is a role address that every domain must have: `postmaster` or `abuse` (RFC 2142 §4
/// and §5, RFC 5321 §4.5.1). Mail to these addresses must not be rejected for content or quota.
pub fn is_role(local_part: &str) -> bool {
    local_part.eq_ignore_ascii_case("postmaster") || local_part.eq_ignore_ascii_case("abuse")
}

#[boxed]
impl Directory {
    /// Resolves an address. Follows nested aliases, alias domains and forwards. Also handles subaddresses
    /// (`user+detail`), catch-alls, the owner addresses of groups, and the role addresses `postmaster` and
    /// `abuse` of every domain. Does not expand groups to their members.
    ///
    /// Fails with `Unavailable` if:
    /// - the expansion exceeds `EXPANSION_RECIPIENTS` or `EXPANSION_DEPTH`,
    /// - there is no account yet that can act as postmaster, or
    /// - the database is unavailable and the local replica has no such address.
    pub async fn resolve(&self, address: &Address) -> Result<Resolution> {
        let lookup = self.lookup();
        let found = lookup.resolve(address).await?;
        lookup.judge(found)
    }

    /// Like [`Self::resolve`], for an address that an author has named, or that gets an answer. A deleted domain may have
    /// moved to another provider, so it is not local here. What only leads to one of its former users must not follow.
    pub async fn resolve_addressed(&self, address: &Address) -> Result<Resolution> {
        let mut lookup = self.lookup();
        if lookup.domain(address.domain()).await?.is_some_and(|domain| domain.deletion.is_some()) {
            return Ok(Resolution::NotLocal { is_current: lookup.knows_all_addresses() });
        }
        lookup.is_for_delivery = true;
        let found = lookup.resolve(address).await?;
        lookup.judge(found)
    }

    /// Like [`Self::resolve`], but does not look into local domains other than `domains`. Also returns
    /// whether mail goes to such a domain.
    pub async fn resolve_within(
        &self,
        address: &Address,
        domains: &BTreeSet<DomainId>,
    ) -> Result<(Resolution, bool)> {
        let lookup = self.lookup();
        let (found, exits) = lookup.expand(address, Some(domains)).await?;
        if exits.is_empty() { Ok((lookup.judge(found)?, false)) } else { Ok((found, true)) }
    }

    /// Like [`Self::resolve_within`] for one domain, but returns the addresses at which mail leaves it for other local
    /// domains. One of the domain itself is a role address for which the server's postmaster stands in.
    pub async fn resolve_in_domain(
        &self,
        address: &Address,
        domain: DomainId,
    ) -> Result<(Resolution, Vec<Address>)> {
        let lookup = self.lookup();
        let within = BTreeSet::from([domain]);
        let (found, exits) = lookup.expand(address, Some(&within)).await?;
        if exits.is_empty() {
            return Ok((lookup.judge(found)?, Vec::new()));
        }
        let mut addresses = Vec::with_capacity(exits.len());
        for exit in exits {
            if let ExpansionNode::Here(id, local_part) = exit
                && let Some(other) = lookup.domain_by_id(id).await?
            {
                let address = Address::new(local_part.as_str(), other.name.clone());
                addresses.push(address.map_err(|error| Error::Corrupt(error.to_string().into()))?);
            }
        }
        Ok((found, addresses))
    }

    /// Returns the steps from one local domain into another that mail to an address takes, in no order. `from` is the
    /// domain that has passed the mail to this address, if any. Does not expand groups to their members. Unlike
    /// [`Self::resolve`], it does not fail at the limits of an expansion, but leaves out what is beyond them.
    pub async fn crossings(&self, from: Option<DomainId>, address: &Address) -> Result<Vec<Crossing>> {
        let lookup = self.lookup();
        let start = lookup.place(address).await?;
        let ExpansionNode::Here(first, _) = start else { return Ok(Vec::new()) };
        let work = VecDeque::from([(start.clone(), 0)]);
        let found = ExpansionResult::default();
        let mut expansion =
            Expansion { lookup: &lookup, address, within: None, exits: Vec::new(), work, found };
        while let Some((place, depth)) = expansion.work.pop_front() {
            if expansion.found.edges.len() >= EXPANSION_RECIPIENTS || depth > EXPANSION_DEPTH {
                continue;
            }
            // Groups are not cached, so an expansion would cost a read for each.
            if lookup.is_group(&place).await? {
                expansion.found.reached.insert(place.clone());
                expansion.found.edges.insert(place, Vec::new());
            } else {
                expansion.expand(place, depth).await?;
            }
        }
        let mut crossings = Vec::new();
        for (from, id, local_part) in expansion.found.crossings(from, first, &start) {
            if let Some(to) = lookup.domain_by_id(id).await? {
                let address = Address::new(local_part.as_str(), to.name.clone())
                    .map_err(|error| Error::Corrupt(error.to_string().into()))?;
                crossings.push(Crossing { from, to, address });
            }
        }
        Ok(crossings)
    }

    /// Returns whether an address that no account, alias or group has leads somewhere all the same: as a
    /// subaddress, a role address, the owner address of a group, or a recipient in a relay domain. A match by
    /// the catch-all does not count.
    pub async fn is_implied(&self, address: &Address) -> Result<bool> {
        let lookup = self.lookup();
        let ExpansionNode::Here(id, local_part) = lookup.place(address).await? else { return Ok(false) };
        if let Some(record) = lookup.address_record(id, local_part.clone()).await? {
            return Ok(matches!(*record, AddressRecord::Relayed));
        }
        // Unlike `step`, this also looks into a disabled domain, which may be enabled again.
        let Some(domain) = lookup.domain_by_id(id).await? else { return Ok(false) };
        let base = local_part.split_once(DETAIL_SEPARATOR).map_or(local_part.as_str(), |(base, _)| base);
        let owned = match base.strip_suffix(AddressGroup::OWNERS) {
            Some(name) => lookup.find_exact(&domain, name).await?,
            None => None,
        };
        Ok(is_role(&local_part)
            || matches!(owned, Some(ExpansionStep::Group(_)))
            || domain.relay.as_ref().is_some_and(|relay| relay.any_recipient)
            || lookup.find_local(&domain, &local_part).await?.is_some())
    }

    /// Returns whether this exact address is assigned, for example to an account or alias. A match by the
    /// catch-all does not count.
    pub async fn is_assigned(&self, address: &Address) -> Result<bool> {
        let lookup = self.lookup();
        match lookup.place(address).await? {
            ExpansionNode::Here(domain, local_part) => {
                Ok(lookup.address_record(domain, local_part).await?.is_some())
            }
            ExpansionNode::Elsewhere(_) => Ok(false),
        }
    }

    /// Returns the accounts on an old server that these addresses, the `forwards` of a [`Resolution`], stand for.
    pub async fn accounts_on_old_server(&self, forwards: &[Address]) -> Result<Vec<Arc<Account>>> {
        let lookup = self.lookup();
        let mut found = Vec::new();
        for place in lookup.places(forwards).await? {
            if let ExpansionStep::Account(account) = lookup.step(&place).await?
                && account.on_old_server
            {
                found.push(account);
            }
        }
        Ok(found)
    }

    /// Resolves `<postmaster>` without a domain (RFC 5321 §4.5.1).
    pub async fn resolve_postmaster(&self) -> Result<Resolution> {
        let lookup = self.lookup();
        let found = lookup.resolve_postmaster().await?;
        lookup.judge(found)
    }

    /// Returns whether the address is one of the account's: its own (also with a `+detail` or in an alias domain),
    /// or an alias that delivers to it. One that reaches it only through a catch-all, a subdomain or another
    /// account's forward is not.
    pub async fn is_address_of(&self, account: AccountId, address: &Address) -> Result<bool> {
        self.lookup().has_address(account, address, targets).await
    }

    /// Returns whether the account may use the address as sender: like [`Self::is_address_of`], but only the
    /// [senders](crate::Alias::senders) of an alias count.
    pub async fn may_send_as(&self, account: AccountId, address: &Address) -> Result<bool> {
        self.lookup().has_address(account, address, senders).await
    }
}

impl Lookup<'_> {
    /// Fails if the address was not found and the answer came from the local replica, which may be stale.
    /// Only the final result is checked, because it is normal for individual lookups during an expansion to
    /// find nothing.
    fn judge(&self, found: Resolution) -> Result<Resolution> {
        match found {
            Resolution::Unknown if !self.knows_all_addresses() => Err(cut_off()),
            found => Ok(found),
        }
    }

    async fn resolve(&self, address: &Address) -> Result<Resolution> {
        Ok(self.expand(address, None).await?.0)
    }

    /// See [`Directory::resolve_within`].
    async fn expand(
        &self,
        address: &Address,
        within: Option<&BTreeSet<DomainId>>,
    ) -> Result<(Resolution, Vec<ExpansionNode>)> {
        let place = self.place(address).await?;
        if let ExpansionNode::Elsewhere(_) = place {
            return Ok((Resolution::NotLocal { is_current: self.knows_all_addresses() }, Vec::new()));
        }
        let work = VecDeque::new();
        let found = ExpansionResult::default();
        let mut expansion = Expansion { lookup: self, address, within, exits: Vec::new(), work, found };
        expansion.work.push_back((place, 0));
        while let Some((place, depth)) = expansion.work.pop_front() {
            expansion.expand(place, depth).await?;
        }
        let mut addressees = BTreeMap::new();
        for forward in &expansion.found.forwards {
            addressees.extend(Box::pin(self.addressee(forward)).await?.map(|one| (forward.clone(), one)));
        }
        Ok((expansion.found.finish(addressees), expansion.exits))
    }

    async fn resolve_postmaster(&self) -> Result<Resolution> {
        let settings = self.settings().await?;
        if let Some(postmaster) = &settings.postmaster {
            match self.resolve(postmaster).await? {
                Resolution::Unknown => {}
                Resolution::NotLocal { .. } => {
                    let accounts = Vec::new();
                    let forwards = vec![postmaster.clone()];
                    // The configured postmaster is a direct recipient, not the target of a forward, so
                    // `external` stays empty.
                    let groups = Vec::new();
                    let external = ExternalForwards::default();
                    let addressees = BTreeMap::new();
                    return Ok(Resolution::Deliver { accounts, forwards, groups, external, addressees });
                }
                found @ Resolution::Deliver { .. } => return Ok(found),
            }
        }
        let domain = match settings.default_domain {
            Some(id) => self.domain_by_id(id).await?,
            None => None,
        };
        let domain = domain.ok_or_else(|| nobody("this server"))?;
        let address = Address::new("postmaster", domain.name.clone())
            .map_err(|error| Error::Corrupt(error.to_string().into()))?;
        self.resolve(&address).await
    }

    async fn has_address(&self, account: AccountId, address: &Address, next: Followed) -> Result<bool> {
        let is_local = self.domain_id(address.domain()).await?.is_some();
        let found = (is_local && self.delivers_to(account, address, next).await?).then_some(());
        Ok(self.reject_stale_absence(found)?.is_some())
    }

    /// Whether mail to the address reaches the account, directly or through aliases.
    async fn delivers_to(&self, account: AccountId, address: &Address, next: Followed) -> Result<bool> {
        let mut seen = HashSet::new();
        let mut work = vec![self.place(address).await?];
        while let Some(place) = work.pop() {
            if seen.len() > EXPANSION_RECIPIENTS || !seen.insert(place.clone()) {
                continue;
            }
            match self.step(&place).await? {
                ExpansionStep::Account(found) if found.id == account => return Ok(true),
                ExpansionStep::Alias(record) => work.extend(self.places(next(&record)).await?),
                ExpansionStep::Administrators(all) => work.extend(self.places(&all).await?),
                ExpansionStep::Role(target) => work.push(self.place(&target).await?),
                ExpansionStep::Nothing
                | ExpansionStep::Elsewhere
                | ExpansionStep::Account(_)
                | ExpansionStep::CatchAll(_)
                | ExpansionStep::Group(_)
                | ExpansionStep::Owners(_)
                | ExpansionStep::Relayed(_) => {}
            }
        }
        Ok(false)
    }

    async fn place(&self, address: &Address) -> Result<ExpansionNode> {
        Ok(match self.receiving_domain_id(address.domain()).await? {
            Some(domain) => ExpansionNode::Here(domain, folded(address.local_part())),
            // A placeholder outlasts its domain. No domain has this id.
            None if address.local_part().starts_with(PLACEHOLDER_PREFIX) => {
                ExpansionNode::Here(DomainId(0), folded(address.local_part()))
            }
            None => ExpansionNode::Elsewhere(address.clone()),
        })
    }

    async fn places(&self, addresses: &[Address]) -> Result<Vec<ExpansionNode>> {
        let mut places = Vec::with_capacity(addresses.len());
        for address in addresses {
            places.push(self.place(address).await?);
        }
        Ok(places)
    }

    pub(super) async fn step(&self, place: &ExpansionNode) -> Result<ExpansionStep> {
        let ExpansionNode::Here(id, local_part) = place else { return Ok(ExpansionStep::Elsewhere) };
        let domain = self.domain_by_id(*id).await?.filter(|domain| domain.enabled);
        let domain = domain.filter(|_| !local_part.starts_with(PLACEHOLDER_PREFIX));
        let Some(domain) = domain else { return Ok(ExpansionStep::Nothing) };
        if let Some(step) = self.find_local(&domain, local_part).await? {
            return Ok(step);
        }
        let base = local_part.split_once(DETAIL_SEPARATOR).map_or(local_part.as_str(), |(base, _)| base);
        if let Some(name) = base.strip_suffix(AddressGroup::OWNERS)
            && let Some(ExpansionStep::Group(group)) = self.find_exact(&domain, name).await?
        {
            return Ok(ExpansionStep::Owners(group));
        }
        // If a relay domain has no contact address, its role addresses are relayed even if they are not
        // listed as recipients. The server to which the domain relays must accept them (RFC 5321 §4.5.1).
        let is_role = is_role(local_part);
        if let Some(relay) = &domain.relay
            && (relay.any_recipient || (is_role && domain.contact.is_none()))
        {
            return Ok(ExpansionStep::Relayed(domain));
        }
        if is_role {
            return self.role(&domain).await;
        }
        Ok(domain.catch_all.clone().map_or(ExpansionStep::Nothing, ExpansionStep::CatchAll))
    }

    /// Returns whether an address is that of a group in an enabled domain, without reading the group.
    async fn is_group(&self, place: &ExpansionNode) -> Result<bool> {
        let ExpansionNode::Here(id, local_part) = place else { return Ok(false) };
        let mut record = self.address_record(*id, local_part.clone()).await?;
        if record.is_none()
            && let Some((base, _)) = local_part.split_once(DETAIL_SEPARATOR)
        {
            record = self.address_record(*id, base.to_owned()).await?;
        }
        let is_group = matches!(record.as_deref(), Some(AddressRecord::Group(_)));
        Ok(is_group && self.domain_by_id(*id).await?.is_some_and(|domain| domain.enabled))
    }

    /// Finds an account or alias. The local part may include a detail.
    async fn find_local(&self, domain: &Arc<Domain>, local_part: &str) -> Result<Option<ExpansionStep>> {
        match (self.find_exact(domain, local_part).await?, local_part.split_once(DETAIL_SEPARATOR)) {
            (None, Some((base, _))) => self.find_exact(domain, base).await,
            (found, _) => Ok(found),
        }
    }

    async fn find_exact(&self, domain: &Arc<Domain>, local_part: &str) -> Result<Option<ExpansionStep>> {
        let record = self.address_record(domain.id, local_part.to_owned()).await?;
        let Some(record) = record else { return Ok(None) };
        match record.as_ref() {
            AddressRecord::Relayed => {
                Ok(domain.relay.is_some().then(|| ExpansionStep::Relayed(domain.clone())))
            }
            AddressRecord::Alias(..) => Ok(Some(ExpansionStep::Alias(record))),
            AddressRecord::Account(id) => Ok(self.account(AccountId(*id)).await?.map(ExpansionStep::Account)),
            AddressRecord::Group(id) => {
                Ok(self.group(domain.id, *id).await?.map(|group| ExpansionStep::Group(Arc::new(group))))
            }
        }
    }

    /// Returns the recipient of a domain's role addresses. Tries, in this order: the domain's contact, the
    /// system's postmaster, and the domain's administrators. An installation without any must accept that mail too, so
    /// the oldest account of the domain, or of the default domain, comes last.
    async fn role(&self, domain: &Domain) -> Result<ExpansionStep> {
        let settings = self.settings().await?;
        for named in [&domain.contact, &settings.postmaster].into_iter().flatten() {
            if self.leads_somewhere(named).await? {
                return Ok(ExpansionStep::Role(named.clone()));
            }
        }
        let administrators = self.administrators_of(domain.id).await?;
        if !administrators.is_empty() {
            return Ok(ExpansionStep::Administrators(administrators));
        }
        for id in [Some(domain.id), settings.default_domain].into_iter().flatten() {
            if let Some(account) = self.oldest_account(id).await? {
                return Ok(ExpansionStep::Account(account));
            }
        }
        Err(nobody(domain.name.as_str()))
    }

    /// Returns whether mail to the address reaches any recipient. The check does not follow catch-alls or the
    /// fallback recipients of role addresses, because either may lead back to `address`.
    async fn leads_somewhere(&self, address: &Address) -> Result<bool> {
        let mut seen = HashSet::new();
        let mut work = vec![self.place(address).await?];
        while let Some(place) = work.pop() {
            if seen.len() > EXPANSION_RECIPIENTS || !seen.insert(place.clone()) {
                continue;
            }
            let ExpansionNode::Here(id, local_part) = &place else { return Ok(true) };
            let domain = self.domain_by_id(*id).await?.filter(|domain| domain.enabled);
            let Some(domain) = domain.filter(|_| !local_part.starts_with(PLACEHOLDER_PREFIX)) else {
                continue;
            };
            match self.find_local(&domain, local_part).await? {
                Some(ExpansionStep::Alias(record)) => {
                    work.extend(self.places(targets(&record)).await?);
                }
                Some(_) => return Ok(true),
                None if domain.relay.as_ref().is_some_and(|relay| relay.any_recipient) => return Ok(true),
                None => {}
            }
        }
        Ok(false)
    }
}

/// Selects the targets of an alias that a search follows.
type Followed = fn(&AddressRecord) -> &[Address];

fn senders(record: &AddressRecord) -> &[Address] {
    match record {
        AddressRecord::Alias(_, targets, named) => Alias::senders_among(targets, named.as_deref()),
        AddressRecord::Account(_) | AddressRecord::Relayed | AddressRecord::Group(_) => &[],
    }
}

fn targets(record: &AddressRecord) -> &[Address] {
    match record {
        AddressRecord::Alias(_, targets, _) => targets,
        AddressRecord::Account(_) | AddressRecord::Relayed | AddressRecord::Group(_) => &[],
    }
}

fn nobody(whose: &str) -> Error {
    Error::Unavailable(format!("{whose} has no postmaster: create an account or set a postmaster").into())
}

/// An expansion in progress.
struct Expansion<'l> {
    lookup: &'l Lookup<'l>,
    /// The address that is expanded.
    address: &'l Address,
    /// The local domains in which addresses are expanded; `None` for all.
    within: Option<&'l BTreeSet<DomainId>>,
    /// The addresses at which the expansion has reached a local domain that is not `within`.
    exits: Vec<ExpansionNode>,
    work: VecDeque<(ExpansionNode, usize)>,
    found: ExpansionResult,
}

/// Results of an expansion.
#[derive(Default)]
struct ExpansionResult {
    /// Every expanded address, and the addresses that it leads to.
    edges: HashMap<ExpansionNode, Vec<ExpansionNode>>,
    /// Expanded addresses that are final recipients.
    reached: HashSet<ExpansionNode>,
    accounts: Vec<Arc<Account>>,
    forwards: Vec<Address>,
    groups: Vec<Arc<AddressGroup>>,
    external: ExternalForwards,
    /// Accounts that only forward their mail.
    forward_only: Vec<(ExpansionNode, Arc<Account>)>,
}

impl Expansion<'_> {
    async fn expand(&mut self, place: ExpansionNode, depth: usize) -> Result<()> {
        if self.found.edges.contains_key(&place) {
            return Ok(());
        }
        let recipients = self.found.edges.len();
        if recipients >= EXPANSION_RECIPIENTS || depth > EXPANSION_DEPTH {
            let most = (EXPANSION_RECIPIENTS, EXPANSION_DEPTH);
            // Meaning: an alias leads to more than 2,000 addresses or 16 levels; its mail gets `451`.
            // Remedy: reduce the alias's targets or levels.
            tracing::warn!(?place, ?most, "address expansion exceeds the limits");
            return Err(Error::Unavailable(
                "an address expands to too many recipients, or its aliases are nested too deeply".into(),
            ));
        }
        let step = self.lookup.step(&place).await?;
        if self.is_outside(&place, &step).await? {
            self.exits.push(place.clone());
            self.found.reached.insert(place.clone());
            self.found.edges.insert(place, Vec::new());
            return Ok(());
        }
        let old_server = match &step {
            ExpansionStep::Account(account) if account.on_old_server => {
                self.lookup.domain_by_id(account.domain).await?.filter(|domain| domain.relay.is_some())
            }
            _ => None,
        };
        let next = match step {
            ExpansionStep::Nothing => Vec::new(),
            ExpansionStep::Elsewhere => {
                self.found.arrive_elsewhere(&place);
                Vec::new()
            }
            ExpansionStep::Relayed(domain) => {
                self.relay(&place, &domain, depth)?;
                Vec::new()
            }
            ExpansionStep::Account(account) if let Some(domain) = &old_server => {
                self.relay_account(&place, &account, domain, depth)?
            }
            ExpansionStep::Account(account) => {
                let mut next = self.lookup.places(&account.forward).await?;
                next.retain(|target| {
                    let domain = match target {
                        ExpansionNode::Here(domain, _) => Some(*domain),
                        ExpansionNode::Elsewhere(_) => None,
                    };
                    !self.lookup.directory.pauses_forward_to(&account, domain)
                });
                self.found.arrive(&place, &account, next.len() < account.forward.len());
                next
            }
            ExpansionStep::Alias(record) => self.lookup.places(targets(&record)).await?,
            ExpansionStep::Group(group) => {
                self.found.reached.insert(place.clone());
                self.found.forwards.push(group.address.clone());
                self.found.groups.push(group);
                Vec::new()
            }
            ExpansionStep::Administrators(all) => self.lookup.places(&all).await?,
            ExpansionStep::Owners(group) => self.lookup.places(&group.owners).await?,
            ExpansionStep::Role(target) | ExpansionStep::CatchAll(target) => {
                self.lookup.places(&[target]).await?
            }
        };
        self.work.extend(next.iter().cloned().map(|place| (place, depth + 1)));
        self.found.edges.insert(place, next);
        Ok(())
    }

    /// Returns whether an address, or the postmaster of the server that stands in for it, is outside the
    /// domains to expand.
    async fn is_outside(&self, place: &ExpansionNode, step: &ExpansionStep) -> Result<bool> {
        let (Some(within), ExpansionNode::Here(id, _)) = (self.within, place) else { return Ok(false) };
        Ok(match step {
            _ if !within.contains(id) => true,
            ExpansionStep::Account(account) => !within.contains(&account.domain),
            ExpansionStep::Administrators(all) => {
                let is_within =
                    |place: &_| matches!(place, ExpansionNode::Here(id, _) if within.contains(id));
                !self.lookup.places(all).await?.iter().any(is_within)
            }
            ExpansionStep::Role(target) => self
                .lookup
                .domain_by_id(*id)
                .await?
                .is_none_or(|domain| domain.contact.as_ref() != Some(target)),
            _ => false,
        })
    }

    /// Adds an account that is on the old server of `domain`, which also applies its forwarding. Returns the
    /// account's own address for expansion if the account only stands in for a role address.
    fn relay_account(
        &mut self,
        place: &ExpansionNode,
        account: &Account,
        domain: &Domain,
        depth: usize,
    ) -> Result<Vec<ExpansionNode>> {
        let own = folded(account.address.local_part());
        let is_own = |local_part: &str| {
            let detail = local_part.strip_prefix(own.as_str());
            detail.is_some_and(|detail| detail.is_empty() || detail.starts_with(DETAIL_SEPARATOR))
        };
        if matches!(place, ExpansionNode::Here(id, local_part) if *id == domain.id && is_own(local_part)) {
            self.relay(place, domain, depth)?;
            return Ok(Vec::new());
        }
        Ok(vec![ExpansionNode::Here(domain.id, own)])
    }

    /// Adds a recipient on the server to which the domain relays. The local part is passed on as the sender
    /// wrote it.
    fn relay(&mut self, place: &ExpansionNode, domain: &Domain, depth: usize) -> Result<()> {
        let ExpansionNode::Here(_, local_part) = place else { return Ok(()) };
        let local_part = if depth == 0 { self.address.local_part() } else { local_part };
        let address = Address::new(local_part, domain.name.clone());
        self.found.forwards.push(address.map_err(|error| Error::Corrupt(error.to_string().into()))?);
        self.found.reached.insert(place.clone());
        Ok(())
    }
}

impl ExpansionResult {
    fn arrive_elsewhere(&mut self, place: &ExpansionNode) {
        if let ExpansionNode::Elsewhere(address) = place {
            self.forwards.push(address.clone());
            self.external.addresses.push(address.clone());
            self.reached.insert(place.clone());
        }
    }

    /// Adds an account. It keeps the message in any case if one of its forwards is skipped.
    fn arrive(&mut self, place: &ExpansionNode, account: &Arc<Account>, skips_forward: bool) {
        if skips_forward || account.keep_copy || account.forward.is_empty() {
            self.keep(account);
            self.reached.insert(place.clone());
        } else {
            self.forward_only.push((place.clone(), account.clone()));
        }
    }

    fn keep(&mut self, account: &Arc<Account>) {
        if !self.accounts.iter().any(|known| known.id == account.id) {
            self.accounts.push(account.clone());
        }
    }

    /// Returns the domain that is left, the domain that is entered and the local part there, for each step of
    /// [`Directory::crossings`]. `start` is the expanded address, and `first` its domain.
    fn crossings(
        &self,
        from: Option<DomainId>,
        first: DomainId,
        start: &ExpansionNode,
    ) -> HashSet<(DomainId, DomainId, String)> {
        let mut found = HashSet::new();
        let mut add = |from: DomainId, target: &ExpansionNode| {
            if let ExpansionNode::Here(to, local_part) = target
                && *to != from
                && (self.reached.contains(target)
                    || self.edges.get(target).is_some_and(|next| !next.is_empty()))
            {
                found.insert((from, *to, local_part.clone()));
            }
        };
        if let Some(from) = from {
            add(from, start);
        }
        let mut visited = HashSet::new();
        for (place, targets) in &self.edges {
            let ExpansionNode::Here(domain, _) = place else { continue };
            visited.insert(*domain);
            for target in targets {
                add(*domain, target);
            }
        }
        // An account can stand in for the postmaster of another domain, without a step to its own address.
        for account in self.accounts.iter().filter(|account| !visited.contains(&account.domain)) {
            found.insert((first, account.domain, folded(account.address.local_part())));
        }
        found
    }

    /// Completes the expansion. If none of the forwards of a forward-only account reaches a recipient
    /// (because of loops or deleted addresses), the message is delivered to that account.
    fn finish(mut self, addressees: BTreeMap<Address, Addressee>) -> Resolution {
        let forward_only = std::mem::take(&mut self.forward_only);
        let forwarders: HashSet<_> = forward_only.iter().map(|(place, _)| place).collect();
        for (place, account) in &forward_only {
            let is_elsewhere = |next: &ExpansionNode| matches!(next, ExpansionNode::Elsewhere(_));
            // In a chain of forwarding accounts, only the last one counts as forwarding to the external
            // address.
            let is_passed = |next: &ExpansionNode| {
                next == place || !(self.reached.contains(next) || forwarders.contains(next))
            };
            if self.leads_to(place, is_elsewhere, is_passed) {
                self.external.accounts.push(account.clone());
            } else if !self.leads_to(place, |next| self.reached.contains(next), |_| true) {
                self.keep(account);
            }
        }
        if self.accounts.is_empty() && self.forwards.is_empty() {
            return Resolution::Unknown;
        }
        let Self { accounts, forwards, groups, external, .. } = self;
        Resolution::Deliver { accounts, forwards, groups, external, addressees }
    }

    /// Returns whether mail to `place` reaches an address that satisfies `is_goal`, passing only through
    /// addresses that satisfy `is_passed`.
    fn leads_to(
        &self,
        place: &ExpansionNode,
        is_goal: impl Fn(&ExpansionNode) -> bool,
        is_passed: impl Fn(&ExpansionNode) -> bool,
    ) -> bool {
        let mut seen = HashSet::new();
        let mut work = vec![place];
        while let Some(place) = work.pop() {
            if is_goal(place) {
                return true;
            }
            if is_passed(place) && seen.insert(place) {
                work.extend(self.edges.get(place).into_iter().flatten());
            }
        }
        false
    }
}
