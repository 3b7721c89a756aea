//! Follows the addresses of a meeting through aliases, forwards and groups, as mail would.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use sterna_gateway_calendar::itip::{Addresses, Delivery};
use sterna_gateway_delivery::deliver::group_senders::Poster;
use sterna_storage_directory::{Account, AddressGroup, DIRECTORY_PAGE_ITEMS, Directory, Resolution};
use sterna_storage_types::{AccountId, Address, DomainId, Result, boxed};

/// Addresses that the groups and aliases of one meeting are expanded to.
///
/// Past the limit: further members of a meeting's groups get only mail; a cancellation looks for former
/// members among this many accounts of the company.
pub(super) const MEETING_MEMBERS: usize = 4_000;

/// The domain and the id of a group.
pub(super) type GroupKey = (DomainId, u64);

/// Where one address leads.
#[derive(Default)]
pub(super) struct Reach {
    /// The accounts of the sender's company.
    pub(super) accounts: BTreeMap<AccountId, Arc<Account>>,
    /// All other ends, in lower case.
    others: BTreeSet<String>,
    pub(super) has_group: bool,
    /// The groups on the way, each with whether it is nested: the address leads to a group without it too.
    pub(super) groups: BTreeMap<GroupKey, bool>,
    /// Whether a group on the way refuses the sender.
    pub(super) is_barred: bool,
    /// Why it leads nowhere.
    pub(super) refusal: Option<Delivery>,
}

impl Reach {
    /// Returns the reach of an unknown user.
    pub(super) fn nobody() -> Self {
        Self { refusal: Some(Delivery::UnknownUser), ..Self::default() }
    }

    /// Returns whether mail to the address would be read by a person.
    pub(super) fn needs_mail(&self) -> bool {
        let has_person = self.accounts.values().any(|account| !account.room);
        self.refusal.is_none() && (has_person || self.has_group || !self.others.is_empty())
    }

    fn includes(&self, user: &Addresses) -> bool {
        self.accounts.values().any(|account| user.contains(&account.address.to_string().to_lowercase()))
            || self.others.iter().any(|address| user.contains(address))
    }
}

/// Expands the addresses of one meeting for its sender.
pub(super) struct Roster<'a> {
    directory: &'a Directory,
    sender: &'a Account,
    left: usize,
}

#[boxed]
impl<'a> Roster<'a> {
    pub(super) fn new(directory: &'a Directory, sender: &'a Account) -> Self {
        Self { directory, sender, left: MEETING_MEMBERS }
    }

    /// Returns whether members may have been left out.
    pub(super) fn is_exhausted(&self) -> bool {
        self.left == 0
    }

    /// Returns where a message to an attendee goes.
    pub(super) async fn attendee(&mut self, address: &str) -> Result<Reach> {
        let mut reach = Reach::default();
        let Ok(address) = address.parse::<Address>() else {
            return Ok(Reach::nobody());
        };
        let mut work = VecDeque::from([address]);
        let mut refusal = Delivery::UnknownUser;
        while let Some(address) = work.pop_front() {
            let groups = self.resolve(&address, &mut reach).await?;
            let is_nested = reach.has_group || groups.len() > 1;
            for group in groups {
                let poster = Poster { account: Some(self.sender), authors: &[] };
                if !poster.may_write_to(self.directory, &group).await? {
                    refusal = Delivery::NotAllowed;
                    reach.is_barred = true;
                } else if let Entry::Vacant(entry) = reach.groups.entry((group.domain, group.id)) {
                    entry.insert(is_nested);
                    reach.has_group = true;
                    self.add_members(&group, &mut work).await?;
                }
            }
        }
        reach.refusal =
            (reach.accounts.is_empty() && reach.others.is_empty() && !reach.has_group).then_some(refusal);
        Ok(reach)
    }

    /// Returns where a reply goes. An organizer has its copy even if it forwards all mail, unless it is on the
    /// old server.
    pub(super) async fn organizer(&mut self, address: &str) -> Result<Reach> {
        let mut reach = self.attendee(address).await?;
        if reach.has_group {
            reach.accounts.clear();
        }
        if let Ok(address) = address.parse()
            && reach.refusal.is_none()
            && let Some(account) = self.directory.account_by_address(&address).await?
            && !self.directory.is_on_old_server(&account).await?
            && self.directory.are_colleagues(self.sender.domain, account.domain).await?
        {
            reach.accounts = [(account.id, account)].into();
        }
        Ok(reach)
    }

    /// Returns the attendee through which the sender's invitation reaches a user.
    pub(super) async fn way_to(
        &mut self,
        user: &Addresses,
        attendees: BTreeSet<String>,
    ) -> Result<Option<String>> {
        for attendee in attendees {
            if self.attendee(&attendee).await?.includes(user) {
                return Ok(Some(attendee));
            }
        }
        Ok(None)
    }

    /// Adds the ends of an address, and returns the groups that it leads to.
    async fn resolve(&mut self, address: &Address, reach: &mut Reach) -> Result<Vec<Arc<AddressGroup>>> {
        let (accounts, mut others, groups) = match self.directory.resolve(address).await? {
            Resolution::Unknown => return Ok(Vec::new()),
            Resolution::NotLocal { .. } => (Vec::new(), vec![address.clone()], Vec::new()),
            Resolution::Deliver { accounts, forwards, groups, .. } => (accounts, forwards, groups),
        };
        others.retain(|other| groups.iter().all(|group| group.address.lookup_key() != other.lookup_key()));
        let allowed = 1 + self.left;
        self.left = self.left.saturating_sub((accounts.len() + others.len()).saturating_sub(1));
        for account in accounts.into_iter().take(allowed) {
            if self.directory.are_colleagues(self.sender.domain, account.domain).await? {
                reach.accounts.insert(account.id, account);
            } else {
                others.push(account.address.clone());
            }
        }
        reach.others.extend(others.iter().take(allowed).map(|other| other.to_string().to_lowercase()));
        Ok(groups)
    }

    async fn add_members(&mut self, group: &AddressGroup, work: &mut VecDeque<Address>) -> Result<()> {
        let mut after = None;
        while self.left > 0 {
            let limit = self.left.min(DIRECTORY_PAGE_ITEMS);
            let page = self.directory.group_members(group, after.as_deref(), limit).await?;
            self.left = self.left.saturating_sub(page.items.len().max(1));
            work.extend(
                page.items.into_iter().filter(|member| !member.is_suspended).map(|member| member.address),
            );
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(())
    }
}
