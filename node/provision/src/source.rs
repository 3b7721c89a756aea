//! A source of accounts and groups, what it wants, and how much it may change at once.

use std::collections::BTreeSet;

use sterna_storage_directory::{DetailsChange, GroupSenders, LinkKind};
use sterna_storage_types::{Address, DomainName};

use crate::problem::Problem;

/// Accounts that a sync may always change without approval, so that small companies are not asked for each.
///
/// Past the limit: a sync that also changes more than its share waits for approval.
const UNGUARDED_ACCOUNTS: u64 = 5;

/// An LDAP directory or a SCIM client.
#[derive(Debug, Clone)]
pub struct SyncSource {
    /// Its unique name, under which its links are stored.
    pub name: String,
    /// The only domains in which it changes anything.
    pub domains: Vec<DomainName>,
    /// Whether a user that is disabled from the start gets an account.
    pub creates_inactive: bool,
    /// The setting for the senders of its groups, if the configuration has one.
    pub group_senders: Option<GroupSenders>,
    /// Local parts that it gives to no entry.
    pub reserved_names: Vec<String>,
    /// Whether a suspension deletes credentials and pauses forwarding. Otherwise it only disables the account.
    pub revokes: bool,
}

impl SyncSource {
    pub(crate) fn has(&self, address: &Address) -> bool {
        self.domains.contains(address.domain())
    }

    /// Returns whether an entry that has no account or group gets one.
    pub(crate) fn creates(&self, entry: &Entry) -> bool {
        !entry.is_disabled || entry.is_shared || self.creates_inactive
    }
}

/// A sender that the entry of a group names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedSender {
    /// The id of its entry, if it is a user.
    pub id: Option<String>,
    /// The address in its entry.
    pub address: Address,
}

/// What the entry of a group says about its senders.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SenderRules {
    /// Which senders may write; `None` leaves that to the source's setting.
    pub class: Option<GroupSenders>,
    /// Further senders that may write.
    pub allowed: Vec<ListedSender>,
    /// Senders that may not write.
    pub refused: Vec<ListedSender>,
    /// Whether `allowed` is empty because it, or a list that restricts it, would be too long.
    pub allows_too_many: bool,
    /// Whether `refused` is empty because it would be too long.
    pub refuses_too_many: bool,
}

/// A user or group, as a source describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its id in the source, which never changes.
    pub id: String,
    /// Names it in problems.
    pub label: String,
    /// Its address.
    pub address: Option<Address>,
    /// Its name; `None` leaves the name as it is.
    pub name: Option<String>,
    /// What it has for the company's address book; `None` leaves that as it is. `room` counts only for a new account.
    pub details: Option<DetailsChange>,
    /// Its further addresses. Those outside the source's domains are ignored.
    pub aliases: Vec<Address>,
    /// Whether its aliases stay as they are. `aliases` must then be empty.
    pub keeps_aliases: bool,
    /// Whether the user must not log in.
    pub is_disabled: bool,
    /// Whether the source cannot tell if the user is disabled. Such a user is not resumed.
    pub hides_state: bool,
    /// Whether it is a mailbox without a user. Its account is created as a shared mailbox.
    pub is_shared: bool,
    /// Where the source sends the user's mail. That is reported until the account has a forwarding.
    pub forwards_to: Option<String>,
    /// Which senders may write to the group.
    pub senders: SenderRules,
    /// Whether the group's senders stay as they are.
    pub keeps_senders: bool,
    /// The ids of the users in the group; `None` leaves the members as they are.
    pub members: Option<BTreeSet<String>>,
    /// The addresses of the group's members that are contacts; `None` leaves those as they are.
    pub contacts: Option<BTreeSet<Address>>,
    /// What the source wants to store in the link of a user.
    pub data: Vec<u8>,
}

/// The state that a source wants, or a part of it.
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    /// Users that the source has.
    pub users: Vec<Entry>,
    /// Groups that the source has.
    pub groups: Vec<Entry>,
    /// Ids of entries that the source no longer has.
    pub gone: Vec<(LinkKind, String)>,
    /// Whether all users that are not listed are gone.
    pub is_complete: bool,
    /// Whether all groups that are not listed are gone.
    pub has_all_groups: bool,
    /// Problems that were found while the source was read.
    pub problems: Vec<Problem>,
    /// What the source has, and is not followed.
    pub left_out: Vec<Problem>,
}

impl Wanted {
    pub(crate) fn entries(&self) -> impl Iterator<Item = (LinkKind, &Entry)> {
        let users = self.users.iter().map(|entry| (LinkKind::Account, entry));
        users.chain(self.groups.iter().map(|entry| (LinkKind::Group, entry)))
    }

    /// Returns whether all entries of this kind are listed.
    pub(crate) fn has_all(&self, kind: LinkKind) -> bool {
        match kind {
            LinkKind::Account => self.is_complete,
            LinkKind::Group => self.has_all_groups,
        }
    }
}

/// The limit above which changes need an administrator's approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Guard {
    /// Share of the source's accounts that may change; 100 allows any change.
    pub percent: u8,
}

impl Guard {
    /// Returns whether `changed` accounts may change without approval if the source manages `managed`.
    pub fn allows(self, changed: u64, managed: u64) -> bool {
        self.percent >= 100
            || changed <= UNGUARDED_ACCOUNTS
            || changed * 100 <= managed * u64::from(self.percent)
    }
}
