//! Access control lists (RFC 4314 §2). The list of a mailbox also applies to its inferiors that have no list
//! of their own. The list of the whole account applies if neither the mailbox nor a superior has a list.

use std::collections::{BTreeSet, HashMap};

use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Maker, PauseScope};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, DomainId, Error, MailboxId, Result, Timestamp};

use super::rights::Rights;

/// Maximum entries of an access control list. The list is stored as a single value.
///
/// Past the limit: SETACL: `NO [LIMIT]`.
pub const ACL_ENTRIES: usize = 1_000;

/// The user or users to which an entry applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Grantee {
    /// One account, identified by its id. The address of a deleted account can be reused, but its id cannot.
    Account(AccountId),
    /// Every account in the domain of the mailbox's owner.
    Domain,
    /// The group with this id in the owner's domain: those of its members that are accounts of that domain.
    Group(u64),
}

/// A user, with the facts that decide which entries of an owner's lists apply to it.
#[derive(Debug, Clone)]
pub(in crate::mailstore) struct User {
    pub(in crate::mailstore) account: AccountId,
    /// Whether the user belongs to the owner's domain.
    pub(in crate::mailstore) is_in_domain: bool,
    /// The user's groups, as far as the owner's lists name them.
    pub(in crate::mailstore) groups: BTreeSet<u64>,
    /// The present domains, if no new share could be made between them.
    pub(in crate::mailstore) separated: Option<Domains>,
}

/// The domains of a list's owner and of a user. This type is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct Domains {
    pub(in crate::mailstore) owner: DomainId,
    pub(in crate::mailstore) user: DomainId,
}

/// How a positive entry has come about. This struct is stored inside a record, so its fields must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(in crate::mailstore) struct Origin {
    /// The domains between which the share was allowed. `None` stands for the present ones, so they are recorded
    /// before either account moves.
    pub(in crate::mailstore) domains: Option<Domains>,
    /// Whether an administrator has granted these rights, so that they do not depend on the owner's password.
    pub(in crate::mailstore) is_approved: bool,
}

/// An entry of an access control list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AclEntry {
    /// The user or users to which the entry applies.
    pub grantee: Grantee,
    /// Whether the entry is negative: it withdraws these rights even if other entries grant them.
    pub is_negative: bool,
    /// The rights.
    pub rights: Rights,
}

/// A change of one entry's rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RightsChange {
    /// Adds these rights.
    Add(Rights),
    /// Withdraws these rights.
    Remove(Rights),
    /// Grants exactly these rights, but [`Rights::ON_BEHALF`] stays if `p` does. If the set is empty, the entry is
    /// removed.
    Replace(Rights),
}

/// A change of the entry for one grantee.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AclChange {
    /// The user or users to which the entry applies.
    pub grantee: Grantee,
    /// Whether the negative entry is meant.
    pub is_negative: bool,
    /// How the entry's rights change.
    pub rights: RightsChange,
}

/// An access control list. If the list is empty, only the owner has rights.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Acl {
    entries: Vec<AclEntry>,
    /// The origins that differ from the default.
    origins: HashMap<Grantee, Origin>,
    /// The grantees whose positive entries are by [`Maker::GivenPassword`].
    given: Vec<Grantee>,
    /// Former positive entries that wait for the owner's confirmation. They grant nothing.
    unconfirmed: Vec<(Grantee, Rights)>,
}

impl Acl {
    /// The entries, oldest first.
    pub fn entries(&self) -> &[AclEntry] {
        &self.entries
    }

    /// Returns the grants that a pause has taken out of the entries.
    pub fn unconfirmed(&self) -> &[(Grantee, Rights)] {
        &self.unconfirmed
    }

    /// Whether an entry, which may be negative, names the account.
    pub fn names(&self, account: AccountId) -> bool {
        self.entries.iter().any(|entry| entry.grantee == Grantee::Account(account))
    }

    /// Returns the rights of the account's own positive entry.
    pub(in crate::mailstore) fn granted_to(&self, account: AccountId) -> Rights {
        self.listed(Grantee::Account(account), false)
    }

    /// Returns the rights in the grantee's positive or negative entry.
    pub(in crate::mailstore) fn listed(&self, grantee: Grantee, is_negative: bool) -> Rights {
        let own =
            self.entries.iter().find(|entry| (entry.grantee, entry.is_negative) == (grantee, is_negative));
        own.map_or(Rights::NONE, |entry| entry.rights)
    }

    /// Returns [`Origin::is_approved`] of the grantee's positive entry.
    pub(in crate::mailstore) fn is_approved(&self, grantee: Grantee) -> bool {
        self.origins.get(&grantee).is_some_and(|origin| origin.is_approved)
    }

    /// Changes the origin of the grantee's positive entry, if it has one.
    pub(in crate::mailstore) fn change_origin(&mut self, grantee: Grantee, change: impl FnOnce(&mut Origin)) {
        let mut origin = self.origins.remove(&grantee).unwrap_or_default();
        change(&mut origin);
        let exists = self.entries.iter().any(|entry| entry.grantee == grantee && !entry.is_negative);
        if exists && origin != Origin::default() {
            self.origins.insert(grantee, origin);
        }
    }

    /// Returns whether the account's own positive entry grants nothing, because a move has separated it from the
    /// owner. See [`User::separated`].
    pub(in crate::mailstore) fn is_paused(&self, account: AccountId, separated: Option<Domains>) -> bool {
        let allowed = self.origins.get(&Grantee::Account(account)).and_then(|origin| origin.domains);
        separated.zip(allowed).is_some_and(|(present, allowed)| present != allowed)
    }

    /// Returns the rights of an account: the rights that entries grant to it, minus the rights that negative
    /// entries withdraw.
    pub(in crate::mailstore) fn rights_of(&self, user: &User) -> Rights {
        let applies = |entry: &&AclEntry| match entry.grantee {
            Grantee::Account(id) => {
                id == user.account && (entry.is_negative || !self.is_paused(id, user.separated))
            }
            Grantee::Domain => user.is_in_domain,
            Grantee::Group(id) => user.groups.contains(&id),
        };
        let sum = |is_negative| {
            let entries =
                self.entries.iter().filter(applies).filter(|entry| entry.is_negative == is_negative);
            entries.fold(Rights::NONE, |rights, entry| rights.union(entry.rights))
        };
        sum(false).minus(sum(true))
    }

    /// Changes an entry, or adds it. Fails with `TooLarge` if there would be too many entries.
    pub(in crate::mailstore) fn change(&mut self, change: AclChange) -> Result<()> {
        let AclChange { grantee, is_negative, .. } = change;
        let at = self
            .entries
            .iter()
            .position(|entry| (entry.grantee, entry.is_negative) == (grantee, is_negative));
        let known = at.map_or(Rights::NONE, |at| self.entries[at].rights);
        let rights = match change.rights {
            RightsChange::Add(more) => known.union(more),
            RightsChange::Remove(less) => known.minus(less),
            RightsChange::Replace(rights) => rights.union(known.minus(Rights::ALL)),
        };
        let rights = if rights.contains(Rights::POST) { rights } else { rights.minus(Rights::ON_BEHALF) };
        if !is_negative && !matches!(change.rights, RightsChange::Remove(_)) {
            self.unconfirmed.retain(|(other, _)| *other != grantee);
        }
        match at {
            Some(at) if rights.is_empty() => drop(self.entries.remove(at)),
            Some(at) => self.entries[at].rights = rights,
            None if rights.is_empty() => {}
            None if self.entries.len() + self.unconfirmed.len() >= ACL_ENTRIES => {
                return Err(Error::TooLarge(format!("more than {ACL_ENTRIES} entries").into()));
            }
            None => self.entries.push(AclEntry { grantee, is_negative, rights }),
        }
        if !is_negative {
            self.change_origin(grantee, |origin| origin.is_approved &= known.contains(rights));
        }
        Ok(())
    }

    /// Records who has widened the grantee's positive entry.
    pub(in crate::mailstore) fn set_maker(&mut self, grantee: Grantee, maker: Maker) {
        self.given.retain(|other| *other != grantee);
        self.given.extend((maker == Maker::GivenPassword).then_some(grantee));
    }

    /// Removes the entries for everyone in the domain, and for its groups.
    pub(in crate::mailstore) fn forget_domain(&mut self) {
        self.entries.retain(|entry| matches!(entry.grantee, Grantee::Account(_)));
        self.origins.retain(|grantee, _| matches!(grantee, Grantee::Account(_)));
    }

    /// Removes the entry that grants rights to the account. One that denies it rights stays.
    pub(in crate::mailstore) fn end_grant(&mut self, account: AccountId) {
        self.entries.retain(|entry| entry.is_negative || entry.grantee != Grantee::Account(account));
        self.origins.remove(&Grantee::Account(account));
    }

    /// Moves the positive entries within the scope to [`Self::unconfirmed`].
    pub(in crate::mailstore) fn pause(&mut self, scope: PauseScope) {
        for entry in std::mem::take(&mut self.entries) {
            let maker = match self.is_approved(entry.grantee) {
                true => Maker::Administrator,
                false if self.given.contains(&entry.grantee) => Maker::GivenPassword,
                false => Maker::User,
            };
            if entry.is_negative || !scope.reaches(maker) {
                self.entries.push(entry);
            } else {
                self.origins.remove(&entry.grantee);
                self.unconfirmed.push((entry.grantee, entry.rights));
            }
        }
    }

    /// Removes all entries that name the account.
    pub(in crate::mailstore) fn forget(&mut self, account: AccountId) {
        self.entries.retain(|entry| entry.grantee != Grantee::Account(account));
        self.origins.remove(&Grantee::Account(account));
        self.unconfirmed.retain(|(grantee, _)| *grantee != Grantee::Account(account));
    }
}

/// An access control list.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::mailstore) struct AclRecord {
    /// For each entry: the grantee, whether the entry is negative, and the bits of its rights.
    entries: Vec<(Grantee, bool, u16)>,
    /// An older release drops the field when it changes the list. A paused share then works again, as it does on
    /// that release's nodes.
    #[serde(default)]
    origins: Vec<(Grantee, Origin)>,
    #[serde(default)]
    given: Vec<Grantee>,
    #[serde(default)]
    unconfirmed: Vec<(Grantee, u16)>,
}

impl Record for AclRecord {
    const VERSION: u8 = 1;
}

/// The list that applied to a mailbox or a collection when an account lost it by its deletion.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct LastAcl {
    /// That time, by the store clock.
    pub(in crate::mailstore) at: Timestamp,
    /// The domain of the list's owner.
    pub(in crate::mailstore) domain: DomainId,
    /// The mailbox that had the list. If that is another one, `entries` is empty, and its record has them.
    pub(in crate::mailstore) source: MailboxId,
    entries: Vec<(Grantee, bool, u16)>,
    origins: Vec<(Grantee, Origin)>,
}

impl Record for LastAcl {
    const VERSION: u8 = 1;
}

impl LastAcl {
    pub(in crate::mailstore) fn new(at: Timestamp, domain: DomainId, source: MailboxId, acl: &Acl) -> Self {
        let AclRecord { entries, origins, .. } = acl.into();
        Self { at, domain, source, entries, origins }
    }

    pub(in crate::mailstore) fn into_acl(self) -> Acl {
        AclRecord { entries: self.entries, origins: self.origins, ..AclRecord::default() }.into()
    }
}

impl From<&Acl> for AclRecord {
    fn from(acl: &Acl) -> Self {
        let entry = |entry: &AclEntry| (entry.grantee, entry.is_negative, entry.rights.bits());
        let positive = acl.entries.iter().filter(|entry| !entry.is_negative);
        let origins = positive.filter_map(|entry| Some((entry.grantee, *acl.origins.get(&entry.grantee)?)));
        Self {
            entries: acl.entries.iter().map(entry).collect(),
            origins: origins.collect(),
            given: acl
                .given
                .iter()
                .copied()
                .filter(|grantee| !acl.listed(*grantee, false).is_empty())
                .collect(),
            unconfirmed: acl.unconfirmed.iter().map(|(grantee, rights)| (*grantee, rights.bits())).collect(),
        }
    }
}

impl From<AclRecord> for Acl {
    fn from(record: AclRecord) -> Self {
        let entry =
            |(grantee, is_negative, bits)| AclEntry { grantee, is_negative, rights: Rights::from_bits(bits) };
        Self {
            entries: record.entries.into_iter().map(entry).collect(),
            origins: record.origins.into_iter().collect(),
            given: record.given,
            unconfirmed: record
                .unconfirmed
                .into_iter()
                .map(|(grantee, bits)| (grantee, Rights::from_bits(bits)))
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negative_rights_take_away_granted_ones() {
        let rights = |text: &str| text.parse::<Rights>().expect("valid");
        let ann = AccountId(1);
        let bob = AccountId(2);
        let user =
            |account, is_in_domain| User { account, is_in_domain, groups: BTreeSet::new(), separated: None };
        let mut acl = Acl::default();
        acl.change(AclChange {
            grantee: Grantee::Domain,
            is_negative: false,
            rights: RightsChange::Replace(rights("lrs")),
        })
        .expect("fits");
        acl.change(AclChange {
            grantee: Grantee::Account(ann),
            is_negative: false,
            rights: RightsChange::Add(rights("wi")),
        })
        .expect("fits");
        acl.change(AclChange {
            grantee: Grantee::Account(ann),
            is_negative: true,
            rights: RightsChange::Replace(rights("s")),
        })
        .expect("fits");
        assert_eq!(acl.rights_of(&user(ann, true)), rights("lrwi"));
        assert_eq!(acl.rights_of(&user(ann, false)), rights("wi"));
        assert_eq!(
            (acl.rights_of(&user(bob, true)), acl.rights_of(&user(bob, false))),
            (rights("lrs"), Rights::NONE)
        );
        acl.change(AclChange {
            grantee: Grantee::Account(ann),
            is_negative: false,
            rights: RightsChange::Remove(rights("iw")),
        })
        .expect("fits");
        assert_eq!(acl.entries().len(), 2, "an entry without rights is removed");
        let again = Acl::from(AclRecord::decode(&AclRecord::from(&acl).encode()).expect("decodes"));
        assert_eq!(again, acl);
        acl.forget(ann);
        assert_eq!(acl.entries().len(), 1);
    }

    #[test]
    fn right_on_behalf_lasts_as_long_as_its_letter() {
        let ann =
            User { account: AccountId(1), is_in_domain: true, groups: BTreeSet::new(), separated: None };
        let mut acl = Acl::default();
        for (is_negative, rights, may_send) in [
            (false, RightsChange::Replace(Rights::ALL), false),
            (false, RightsChange::Add(Rights::ON_BEHALF), true),
            (false, RightsChange::Replace(Rights::POST), true),
            (true, RightsChange::Add(Rights::POST), false),
            (true, RightsChange::Replace(Rights::NONE), true),
            (false, RightsChange::Replace(Rights::READ), false),
            (false, RightsChange::Add(Rights::POST), false),
        ] {
            acl.change(AclChange { grantee: Grantee::Account(ann.account), is_negative, rights })
                .expect("fits");
            acl = Acl::from(AclRecord::decode(&AclRecord::from(&acl).encode()).expect("decodes"));
            assert_eq!(acl.rights_of(&ann).sends_on_behalf(), may_send, "{rights:?}");
        }
    }

    #[test]
    fn entries_over_limit_are_rejected() {
        let mut acl = Acl::default();
        for id in 0..=ACL_ENTRIES as u64 {
            let grantee = Grantee::Account(AccountId(id));
            let changed = acl.change(AclChange {
                grantee,
                is_negative: false,
                rights: RightsChange::Add(Rights::READ),
            });
            assert_eq!(changed.is_ok(), id < ACL_ENTRIES as u64);
        }
    }
}
