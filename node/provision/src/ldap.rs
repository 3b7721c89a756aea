//! Reads the users and groups of an LDAP directory, and turns them into entries.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt as _;
use sterna_gateway_login::{LdapEntry, LdapSearcher, ldap_id_text};
use sterna_node_api::TypedAddress;
use sterna_node_config::{LdapSource, LdapSyncSection};
use sterna_storage_types::{Address, DomainName};

use crate::problem::{Problem, Reason};
use crate::source::{Entry, Wanted};

/// Maximum members of all groups of an LDAP source together. A nested group counts for each group that has it.
const SYNC_MEMBERSHIPS: usize = 2_000_000;
/// Time limit for reading one LDAP directory.
const SYNC_READ_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Attributes of groups with the DNs of their members.
const MEMBER_ATTRIBUTES: [&str; 2] = ["member", "uniqueMember"];

/// Returns all that the directory wants. Fails if a search is incomplete, or finds no users.
pub(crate) async fn read(source: &LdapSource) -> Result<Wanted, String> {
    // The LDAP library panics on a malformed reply.
    let reading = AssertUnwindSafe(Box::pin(search(source))).catch_unwind();
    match tokio::time::timeout(SYNC_READ_TIMEOUT, reading).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err("the LDAP server has sent a malformed reply".into()),
        Err(_) => Err(format!("the searches take more than {} seconds", SYNC_READ_TIMEOUT.as_secs())),
    }
}

async fn search(source: &LdapSource) -> Result<Wanted, String> {
    let sync = source.sync.clone();
    let domains = source.connection.domains.clone();
    let of_users = attributes(&sync, &["uid"]);
    let of_groups = attributes(&sync, &["cn", "memberUid", MEMBER_ATTRIBUTES[0], MEMBER_ATTRIBUTES[1]]);
    let mut searcher = LdapSearcher::connect(&source.connection, source.reader.as_ref()).await?;
    let users = searcher.search(&sync.user_base, &sync.user_filter, &of_users).await?;
    let groups = match sync.groups {
        true => searcher.search(&sync.group_base, &sync.group_filter, &of_groups).await?,
        false => Vec::new(),
    };
    searcher.close().await;
    if users.is_empty() {
        return Err(
            "the search finds no users: check user_base, user_filter and the rights of search_login".into()
        );
    }
    let convert = tokio::task::spawn_blocking(move || wanted(&sync, &domains, &users, &groups));
    convert.await.map_err(|error| error.to_string())?
}

fn attributes<'a>(sync: &'a LdapSyncSection, more: &[&'a str]) -> Vec<&'a str> {
    let lists = sync.id_attributes.iter().chain(&sync.name_attributes).chain(&sync.alias_attributes);
    let names = lists.chain([&sync.address_attribute]).map(String::as_str).chain(more.iter().copied());
    Vec::from_iter(names.collect::<BTreeSet<_>>())
}

fn wanted(
    sync: &LdapSyncSection,
    domains: &[DomainName],
    users: &[LdapEntry],
    groups: &[LdapEntry],
) -> Result<Wanted, String> {
    let mut problems = Vec::new();
    let entries: Vec<Entry> = users.iter().map(|user| entry(sync, user, &mut problems)).collect();
    let is_own =
        |entry: &Entry| entry.address.as_ref().is_some_and(|address| domains.contains(address.domain()));
    let hidden: Vec<&Entry> = entries.iter().filter(|entry| entry.hides_state && is_own(entry)).collect();
    if let Some(first) = hidden.first() {
        problems.insert(0, Reason::HiddenState.of(&first.label, hidden.len()));
    }
    let mut membership = Membership::default();
    for (user, entry) in users.iter().zip(&entries) {
        membership.users.insert(normalized(&user.dn), &entry.id);
        membership.logins.extend(user.texts("uid").into_iter().map(|uid| (uid, entry.id.as_str())));
    }
    membership.groups = groups.iter().map(|group| (normalized(&group.dn), group)).collect();
    let mut listed = Vec::new();
    for group in groups {
        let mut entry = entry(sync, group, &mut problems);
        if group.values(&sync.address_attribute).is_empty() && entry.address.is_none() {
            // Without an address, it only lends its members to the groups that contain it.
            let Some(name) = group.texts("cn").first().copied().filter(|_| !sync.group_address.is_empty())
            else {
                continue;
            };
            let local_part = name.split_whitespace().collect::<Vec<_>>().join("-").to_lowercase();
            entry.address = parse(&sync.group_address.replace("{cn}", &local_part), &group.dn, &mut problems);
        }
        let members = if is_own(&entry) { Some(membership.of(group)?) } else { None };
        listed.push(Entry { members, is_disabled: false, hides_state: false, ..entry });
    }
    Ok(Wanted {
        users: entries,
        has_all_groups: !listed.is_empty(),
        groups: listed,
        gone: Vec::new(),
        is_complete: true,
        problems,
    })
}

fn entry(sync: &LdapSyncSection, found: &LdapEntry, problems: &mut Vec<Problem>) -> Entry {
    let id = sync.id_attributes.iter().find_map(|attribute| found.values(attribute).first());
    let name = sync.name_attributes.iter().find_map(|attribute| found.texts(attribute).first().copied());
    let mut own = found.texts(&sync.address_attribute).into_iter();
    let mut primary = own.next();
    let mut aliases: Vec<&str> = own.collect();
    for value in sync.alias_attributes.iter().flat_map(|attribute| found.texts(attribute)) {
        // In proxyAddresses, `SMTP:` marks the primary address and `smtp:` an alias. `X500:` and `SIP:` are not mail.
        match value.split_once(':') {
            Some(("SMTP", address)) if primary.is_none() => primary = Some(address),
            Some((kind, address)) if kind.eq_ignore_ascii_case("smtp") => aliases.push(address),
            Some(_) => {}
            None => aliases.push(value),
        }
    }
    Entry {
        id: id.map(|id| ldap_id_text(id)).unwrap_or_default(),
        label: found.dn.clone(),
        address: primary.and_then(|text| parse(text, &found.dn, problems)),
        name: name.map(|name| name.trim().to_owned()),
        aliases: aliases.into_iter().filter_map(|text| parse(text, &found.dn, problems)).collect(),
        is_disabled: found.is_disabled,
        hides_state: found.hides_state && sync.needs_account_control,
        ..Entry::default()
    }
}

fn parse(text: &str, dn: &str, problems: &mut Vec<Problem>) -> Option<Address> {
    let address = text.trim().parse::<TypedAddress>().ok().map(TypedAddress::into_inner);
    if address.is_none() {
        problems.push(Reason::InvalidAddress.of(dn, text));
    }
    address
}

/// Returns the form in which two spellings of a DN are equal. It has no optional UID (RFC 4517 §3.3.21).
fn normalized(dn: &str) -> String {
    let dn = dn.rsplit_once("#'").filter(|(_, uid)| uid.ends_with("'B")).map_or(dn, |(dn, _)| dn);
    let dn = dn.to_lowercase().replace("\\,", "\\2c");
    dn.split(',').map(str::trim).collect::<Vec<_>>().join(",")
}

/// Resolves the members of groups to the ids of users.
#[derive(Default)]
struct Membership<'a> {
    /// By normalized DN.
    users: HashMap<String, &'a str>,
    /// By `uid`, which `posixGroup` lists.
    logins: HashMap<&'a str, &'a str>,
    /// By normalized DN.
    groups: HashMap<String, &'a LdapEntry>,
    /// Members that were looked at so far.
    visited: usize,
}

impl<'a> Membership<'a> {
    /// Returns the users in a group, and in the groups that it contains.
    fn of(&mut self, group: &'a LdapEntry) -> Result<BTreeSet<String>, String> {
        let mut ids = BTreeSet::new();
        let mut seen = HashSet::from([normalized(&group.dn)]);
        let mut work = vec![group];
        while let Some(group) = work.pop() {
            let lists = MEMBER_ATTRIBUTES.into_iter().chain(["memberUid"]);
            self.visited += lists.map(|attribute| group.values(attribute).len()).sum::<usize>();
            if self.visited > SYNC_MEMBERSHIPS {
                return Err(format!(
                    "the groups have more than {SYNC_MEMBERSHIPS} members: narrow group_filter"
                ));
            }
            ids.extend(group.texts("memberUid").into_iter().filter_map(|uid| self.logins.get(uid).copied()));
            for dn in
                MEMBER_ATTRIBUTES.into_iter().flat_map(|attribute| group.texts(attribute)).map(normalized)
            {
                ids.extend(self.users.get(&dn).copied());
                work.extend(self.groups.get(&dn).copied().filter(|_| seen.insert(dn.clone())));
            }
        }
        Ok(ids.into_iter().map(str::to_owned).collect())
    }
}
