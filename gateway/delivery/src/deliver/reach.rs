//! Follows addresses through aliases, forwards and the members of groups to their final recipients. Scripts do
//! not run.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::sync::Arc;

use sterna_storage_directory::{AddressGroup, DIRECTORY_PAGE_ITEMS, Directory, Domain, Resolution};
use sterna_storage_types::{Address, Result};

/// Selects the local domains in which addresses are followed.
pub(crate) type IsInside<'a> = &'a (dyn Fn(&Domain) -> bool + Sync);

/// Where some addresses lead.
#[derive(Default)]
pub(crate) struct Reach {
    /// The accounts and relayed recipients in the selected domains.
    pub(crate) inside: BTreeSet<Address>,
    /// The addresses in other domains, of this system or another.
    pub(crate) outside: BTreeSet<Address>,
    /// The groups on the way.
    pub(crate) groups: Vec<Arc<AddressGroup>>,
    /// The groups with more members than the limit has left.
    skipped: Vec<Address>,
    waiting: VecDeque<Address>,
    /// The lookup keys of all addresses that have been added.
    seen: HashSet<String>,
    /// Number of members and targets by which the addresses have multiplied.
    spent: usize,
}

impl Reach {
    /// Adds an address to follow, unless it is known.
    pub(crate) fn add(&mut self, address: Address) {
        if self.seen.insert(address.lookup_key()) {
            self.waiting.push_back(address);
        }
    }

    /// Returns the addresses that a limit or an error has kept from being followed.
    pub(crate) fn unexpanded(&self) -> impl Iterator<Item = &Address> {
        self.skipped.iter().chain(&self.waiting)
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
            && let Some(address) = self.waiting.front().cloned()
        {
            self.expand(directory, address, is_inside, most).await?;
            self.waiting.pop_front();
        }
        Ok(())
    }

    async fn expand(
        &mut self,
        directory: &Directory,
        address: Address,
        is_inside: IsInside<'_>,
        most: usize,
    ) -> Result<()> {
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
                self.add(exit);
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
                self.add_members(directory, group, most).await?;
            }
        }
        self.spent += found.saturating_sub(1);
        Ok(())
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
                self.add(member.address);
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
