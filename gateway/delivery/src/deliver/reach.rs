//! Follows addresses through aliases, forwards and the members of groups to their final recipients. Scripts do
//! not run.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::sync::Arc;

use sterna_storage_directory::{AddressGroup, DIRECTORY_PAGE_ITEMS, Directory, Domain, Resolution};
use sterna_storage_types::{Address, Result};

use super::envelope::Envelope;
use super::group_senders;

/// Selects the local domains in which addresses are followed.
pub(crate) type IsInside<'a> = &'a (dyn Fn(&Domain) -> bool + Sync);

/// A group, and its member that leads to an address.
type Outer = Option<(Arc<AddressGroup>, Address)>;

/// Where some addresses lead.
#[derive(Default)]
pub(crate) struct Reach<'a> {
    /// The envelopes of a message. If there are any, only the groups that distribute it are followed.
    envelopes: &'a [&'a Envelope],
    /// The accounts and relayed recipients in the selected domains.
    pub(crate) inside: BTreeSet<Address>,
    /// The addresses in other domains, of this system or another.
    pub(crate) outside: BTreeSet<Address>,
    /// The groups on the way.
    pub(crate) groups: Vec<Arc<AddressGroup>>,
    /// The groups with more members than the limit has left.
    skipped: Vec<Address>,
    waiting: VecDeque<(Address, Outer)>,
    /// The lookup keys of all addresses that have been added, each with the id of its outer group.
    seen: HashSet<(String, Option<u64>)>,
    /// Number of members and targets by which the addresses have multiplied.
    spent: usize,
}

impl<'a> Reach<'a> {
    /// Begins to follow a message, which has one of these envelopes on each way.
    pub(crate) fn of_message(envelopes: &'a [&'a Envelope]) -> Self {
        Self { envelopes, ..Self::default() }
    }

    /// Adds an address to follow, unless it is known.
    pub(crate) fn add(&mut self, address: Address) {
        self.add_behind(address, None);
    }

    fn add_behind(&mut self, address: Address, outer: Outer) {
        // A group may accept the message from one outer group, and not from another.
        let outer = outer.filter(|_| !self.envelopes.is_empty());
        if self.seen.insert((address.lookup_key(), outer.as_ref().map(|(group, _)| group.id))) {
            self.waiting.push_back((address, outer));
        }
    }

    /// Returns the addresses that a limit or an error has kept from being followed.
    pub(crate) fn unexpanded(&self) -> impl Iterator<Item = &Address> {
        self.skipped.iter().chain(self.waiting.iter().map(|(address, _)| address))
    }

    /// Follows the added addresses through about `most` members and targets. The results stay valid after an error
    /// or a cancellation.
    pub(crate) async fn follow(
        &mut self,
        directory: &Directory,
        is_inside: IsInside<'_>,
        most: usize,
    ) -> Result<()> {
        while self.spent <= most
            && let Some(next) = self.waiting.front().cloned()
        {
            self.expand(directory, next, is_inside, most).await?;
            self.waiting.pop_front();
        }
        Ok(())
    }

    async fn expand(
        &mut self,
        directory: &Directory,
        next: (Address, Outer),
        is_inside: IsInside<'_>,
        most: usize,
    ) -> Result<()> {
        let (address, outer) = next;
        let domain = directory.receiving_domain(address.domain()).await?;
        let Some(domain) = domain.filter(|domain| is_inside(domain)) else {
            self.outside.insert(address);
            return Ok(());
        };
        let (resolution, exits) = directory.resolve_in_domain(&address, domain.id).await?;
        let mut found = exits.len();
        for exit in exits {
            // The postmaster of the server stands in for this address.
            if *exit.domain() == domain.name {
                self.outside.insert(exit);
            } else {
                self.add_behind(exit, outer.clone());
            }
        }
        if let Resolution::Deliver { accounts, forwards, groups, external, .. } = resolution {
            found += accounts.len() + forwards.len();
            self.inside.extend(accounts.iter().map(|account| account.address.clone()));
            let others: HashSet<Address> =
                external.addresses.iter().chain(groups.iter().map(|group| &group.address)).cloned().collect();
            self.inside.extend(forwards.into_iter().filter(|forward| !others.contains(forward)));
            self.outside.extend(external.addresses);
            for group in groups {
                if self.is_distributed(directory, &group, &outer).await? {
                    self.add_members(directory, group, most).await?;
                }
            }
        }
        self.spent += found.saturating_sub(1);
        Ok(())
    }

    /// Returns whether a group accepts the message by one of its routes.
    async fn is_distributed(
        &self,
        directory: &Directory,
        group: &AddressGroup,
        outer: &Outer,
    ) -> Result<bool> {
        let is_invited = match outer {
            Some((outer, member)) => group_senders::invites(directory, outer, member, group).await?,
            None => false,
        };
        for envelope in self.envelopes {
            let Some(routes) = &envelope.routes else { return Ok(true) };
            for route in routes.all() {
                if group_senders::failure(directory, envelope, route, group, is_invited).await?.is_none() {
                    return Ok(true);
                }
            }
        }
        Ok(self.envelopes.is_empty())
    }

    async fn add_members(
        &mut self,
        directory: &Directory,
        group: Arc<AddressGroup>,
        most: usize,
    ) -> Result<()> {
        if self.groups.iter().any(|known| known.id == group.id) {
            return Ok(());
        }
        self.groups.push(group.clone());
        if self.spent + group.members as usize > most {
            self.skipped.push(group.address.clone());
            return Ok(());
        }
        // An empty group costs a read too.
        self.spent += (group.members as usize).max(1);
        let mut after = None;
        loop {
            let page = directory.group_members(&group, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
            for member in page.items.into_iter().filter(|member| !member.is_suspended) {
                self.add_behind(member.address.clone(), Some((group.clone(), member.address)));
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
