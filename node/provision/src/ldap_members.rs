//! Resolves the DNs that LDAP groups list to users, through nested groups.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use sterna_gateway_login::LdapEntry;

use crate::source::Entry;

/// Maximum members of all groups of an LDAP source together. A nested group counts for each group that has it.
///
/// Past the limit: the [sync](docs/admin/directories.md#directory-sync) fails, and changes nothing.
const SYNC_MEMBERSHIPS: usize = 2_000_000;

/// Attributes of groups with the DNs of their members.
pub(crate) const MEMBER_ATTRIBUTES: [&str; 2] = ["member", "uniqueMember"];

/// Active Directory's id of a user or group.
pub(crate) const SID: &str = "objectSid";
/// The last part of the [`SID`] of a user's primary group. That group does not list the user.
pub(crate) const PRIMARY_GROUP: &str = "primaryGroupID";

/// Returns the SID of a user's primary group, which is in the user's domain. The last part of a SID has four octets, the
/// lowest first.
fn primary_group(user: &LdapEntry) -> Option<Vec<u8>> {
    let (domain, _) = user.values(SID).first()?.split_last_chunk::<4>()?;
    let group: u32 = user.texts(PRIMARY_GROUP).first()?.parse().ok()?;
    Some([domain, &group.to_le_bytes()[..]].concat())
}

/// Returns the form in which two spellings of a DN are equal. It has no optional UID (RFC 4517 §3.3.21).
pub(crate) fn normalized(dn: &str) -> String {
    let dn = dn.rsplit_once("#'").filter(|(_, uid)| uid.ends_with("'B")).map_or(dn, |(dn, _)| dn);
    let dn = dn.to_lowercase().replace("\\,", "\\2c");
    dn.split(',').map(str::trim).collect::<Vec<_>>().join(",")
}

/// What a list of DNs leads to.
#[derive(Default)]
pub(crate) struct Members<'a> {
    /// By id.
    pub(crate) users: BTreeMap<&'a str, &'a Entry>,
    /// The normalized DNs that are neither users nor groups.
    pub(crate) others: BTreeSet<String>,
}

/// Which users count as members of a group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Counted {
    Listed,
    /// Also those that have it as their primary group.
    WithPrimary,
}

/// The users and groups of a directory.
pub(crate) struct Membership<'a> {
    /// By normalized DN.
    users: HashMap<String, &'a Entry>,
    /// By `uid`, which `posixGroup` lists.
    logins: HashMap<&'a str, &'a Entry>,
    /// By the SID of their primary group.
    primary: HashMap<Vec<u8>, Vec<&'a Entry>>,
    /// By normalized DN.
    groups: HashMap<String, &'a LdapEntry>,
    /// Members that were looked at so far.
    visited: usize,
}

impl<'a> Membership<'a> {
    /// Indexes a directory. `entries` has the entry of each of the `users`.
    pub(crate) fn new(users: &'a [LdapEntry], entries: &'a [Entry], groups: &'a [LdapEntry]) -> Self {
        let groups = groups.iter().map(|group| (normalized(&group.dn), group)).collect();
        let mut membership = Self {
            users: HashMap::new(),
            logins: HashMap::new(),
            primary: HashMap::new(),
            groups,
            visited: 0,
        };
        for (user, entry) in users.iter().zip(entries) {
            membership.users.insert(normalized(&user.dn), entry);
            membership.logins.extend(user.texts("uid").into_iter().map(|uid| (uid, entry)));
            if let Some(group) = primary_group(user) {
                membership.primary.entry(group).or_default().push(entry);
            }
        }
        membership
    }

    /// Returns the members of a group, and of the groups that it contains.
    pub(crate) fn of(&mut self, group: &'a LdapEntry) -> Result<Members<'a>, String> {
        Ok(self.walk(Vec::new(), vec![group], Counted::WithPrimary, usize::MAX)?.unwrap_or_default())
    }

    /// Returns the entries with these DNs, with members in place of groups, or `None` if there are more than `most`.
    pub(crate) fn listed(
        &mut self,
        dns: Vec<&'a str>,
        counted: Counted,
        most: usize,
    ) -> Result<Option<Members<'a>>, String> {
        self.walk(dns, Vec::new(), counted, most)
    }

    fn walk(
        &mut self,
        mut dns: Vec<&'a str>,
        mut groups: Vec<&'a LdapEntry>,
        counted: Counted,
        most: usize,
    ) -> Result<Option<Members<'a>>, String> {
        let mut members = Members::default();
        let mut seen: HashSet<String> = groups.iter().map(|group| normalized(&group.dn)).collect();
        loop {
            for dn in dns.into_iter().map(normalized) {
                let user = self.users.get(&dn).copied();
                members.users.extend(user.map(|user| (user.id.as_str(), user)));
                match self.groups.get(&dn).copied() {
                    Some(group) => groups.extend(seen.insert(dn).then_some(group)),
                    None => members.others.extend(user.is_none().then_some(dn)),
                }
            }
            if members.users.len() + members.others.len() > most {
                return Ok(None);
            }
            let Some(group) = groups.pop() else { return Ok(Some(members)) };
            let lists = MEMBER_ATTRIBUTES.into_iter().chain(["memberUid"]);
            let sid = group.values(SID).first().filter(|_| counted == Counted::WithPrimary);
            let primary = sid.and_then(|sid| self.primary.get(sid)).map_or(&[][..], Vec::as_slice);
            let size = primary.len() + lists.map(|attribute| group.values(attribute).len()).sum::<usize>();
            if size > most {
                return Ok(None);
            }
            self.visited += size;
            if self.visited > SYNC_MEMBERSHIPS {
                return Err(format!(
                    "the groups have more than {SYNC_MEMBERSHIPS} members: narrow group_filter"
                ));
            }
            let logins = group.texts("memberUid").into_iter().filter_map(|uid| self.logins.get(uid).copied());
            members.users.extend(logins.chain(primary.iter().copied()).map(|user| (user.id.as_str(), user)));
            dns = MEMBER_ATTRIBUTES.into_iter().flat_map(|attribute| group.texts(attribute)).collect();
        }
    }
}
