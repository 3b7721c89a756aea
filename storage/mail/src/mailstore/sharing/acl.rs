//! Access control lists (RFC 4314 §2). The list of a mailbox also applies to its inferiors that have no list
//! of their own. The list of the whole account applies if neither the mailbox nor a superior has a list.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Error, Result};

use super::rights::Rights;

/// Maximum entries of an access control list. The list is stored as a single value.
///
/// Past the limit: SETACL: `NO [LIMIT]`.
/// Test: `entries_over_limit_are_rejected`.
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
pub struct Acl(Vec<AclEntry>);

impl Acl {
    /// The entries, oldest first.
    pub fn entries(&self) -> &[AclEntry] {
        &self.0
    }

    /// Whether an entry, which may be negative, names the account.
    pub fn names(&self, account: AccountId) -> bool {
        self.0.iter().any(|entry| entry.grantee == Grantee::Account(account))
    }

    /// Returns the rights of the account's own positive entry.
    pub(in crate::mailstore) fn granted_to(&self, account: AccountId) -> Rights {
        let own =
            self.0.iter().find(|entry| entry.grantee == Grantee::Account(account) && !entry.is_negative);
        own.map_or(Rights::NONE, |entry| entry.rights)
    }

    /// Returns the rights of an account: the rights that entries grant to it, minus the rights that negative
    /// entries withdraw.
    pub(in crate::mailstore) fn rights_of(&self, user: &User) -> Rights {
        let applies = |entry: &&AclEntry| match entry.grantee {
            Grantee::Account(id) => id == user.account,
            Grantee::Domain => user.is_in_domain,
            Grantee::Group(id) => user.groups.contains(&id),
        };
        let sum = |is_negative| {
            let entries = self.0.iter().filter(applies).filter(|entry| entry.is_negative == is_negative);
            entries.fold(Rights::NONE, |rights, entry| rights.union(entry.rights))
        };
        sum(false).minus(sum(true))
    }

    /// Changes an entry, or adds it. Fails with `TooLarge` if there would be too many entries.
    pub(in crate::mailstore) fn change(&mut self, change: AclChange) -> Result<()> {
        let AclChange { grantee, is_negative, .. } = change;
        let at = self.0.iter().position(|entry| (entry.grantee, entry.is_negative) == (grantee, is_negative));
        let known = at.map_or(Rights::NONE, |at| self.0[at].rights);
        let rights = match change.rights {
            RightsChange::Add(more) => known.union(more),
            RightsChange::Remove(less) => known.minus(less),
            RightsChange::Replace(rights) => rights.union(known.minus(Rights::ALL)),
        };
        let rights = if rights.contains(Rights::POST) { rights } else { rights.minus(Rights::ON_BEHALF) };
        match at {
            Some(at) if rights.is_empty() => drop(self.0.remove(at)),
            Some(at) => self.0[at].rights = rights,
            None if rights.is_empty() => {}
            None if self.0.len() >= ACL_ENTRIES => {
                return Err(Error::TooLarge(format!("more than {ACL_ENTRIES} entries").into()));
            }
            None => self.0.push(AclEntry { grantee, is_negative, rights }),
        }
        Ok(())
    }

    /// Removes the entries for everyone in the domain, and for its groups.
    pub(in crate::mailstore) fn forget_domain(&mut self) {
        self.0.retain(|entry| matches!(entry.grantee, Grantee::Account(_)));
    }

    /// Removes the entry that grants rights to the account. One that denies it rights stays.
    pub(in crate::mailstore) fn end_grant(&mut self, account: AccountId) {
        self.0.retain(|entry| entry.is_negative || entry.grantee != Grantee::Account(account));
    }

    /// Removes all entries that name the account.
    pub(in crate::mailstore) fn forget(&mut self, account: AccountId) {
        self.0.retain(|entry| entry.grantee != Grantee::Account(account));
    }
}

/// An access control list.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::mailstore) struct AclRecord {
    /// For each entry: the grantee, whether the entry is negative, and the bits of its rights.
    entries: Vec<(Grantee, bool, u16)>,
}

impl Record for AclRecord {
    const VERSION: u8 = 1;
}

impl From<&Acl> for AclRecord {
    fn from(acl: &Acl) -> Self {
        let entry = |entry: &AclEntry| (entry.grantee, entry.is_negative, entry.rights.bits());
        Self { entries: acl.0.iter().map(entry).collect() }
    }
}

impl From<AclRecord> for Acl {
    fn from(record: AclRecord) -> Self {
        let entry =
            |(grantee, is_negative, bits)| AclEntry { grantee, is_negative, rights: Rights::from_bits(bits) };
        Self(record.entries.into_iter().map(entry).collect())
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
        let user = |account, is_in_domain| User { account, is_in_domain, groups: BTreeSet::new() };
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
        let ann = User { account: AccountId(1), is_in_domain: true, groups: BTreeSet::new() };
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
