//! Reads the users and groups of an LDAP directory, and turns them into entries.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt as _;
use sterna_gateway_login::{LdapEntry, LdapSearcher, ldap_id_text};
use sterna_node_api::TypedAddress;
use sterna_node_config::{LdapSource, LdapSyncSection};
use sterna_storage_directory::DetailsChange;
use sterna_storage_types::{Address, DomainName};

use crate::exchange::{self, Restrictions};
use crate::ldap_members::{MEMBER_ATTRIBUTES, Membership, PRIMARY_GROUP, SID, normalized};
use crate::problem::{Omission, Problem, Reason};
use crate::source::{Entry, Wanted};

/// Time limit for reading one LDAP directory.
///
/// Past the limit: the [sync](docs/admin/directories.md#directory-sync) fails, and changes nothing.
const SYNC_READ_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Maximum contacts that an LDAP sync makes members of one group. They are listed in one stored record.
///
/// Past the limit: further contacts are left out, and counted.
const SYNCED_CONTACTS: usize = 2_000;

/// The results of the searches.
struct Found {
    users: Vec<LdapEntry>,
    groups: Vec<LdapEntry>,
    /// Contacts, public folders and dynamic groups. They get no account, so the sync goes on if this search fails.
    others: Result<Vec<LdapEntry>, String>,
}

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
    let of_users = attributes(&sync, &["uid", SID, PRIMARY_GROUP]);
    let of_groups = attributes(&sync, &["cn", SID, "memberUid", MEMBER_ATTRIBUTES[0], MEMBER_ATTRIBUTES[1]]);
    let mut searcher = LdapSearcher::connect(&source.connection, source.reader.as_ref()).await?;
    let users = searcher.search(&sync.user_base, &sync.user_filter, &of_users).await?;
    let groups = match sync.groups {
        true => searcher.search(&sync.group_base, &sync.group_filter, &of_groups).await?,
        false => Vec::new(),
    };
    let of_others = [sync.address_attribute.as_str()];
    let others = searcher.search(&sync.user_base, exchange::OTHER_RECIPIENTS, &of_others).await;
    searcher.close().await;
    if users.is_empty() {
        return Err(
            "the search finds no users: check user_base, user_filter and the rights of search_login".into()
        );
    }
    let found = Found { users, groups, others };
    let convert = tokio::task::spawn_blocking(move || wanted(&sync, &domains, &found));
    convert.await.map_err(|error| error.to_string())?
}

fn attributes<'a>(sync: &'a LdapSyncSection, more: &[&'a str]) -> Vec<&'a str> {
    let details = [
        &sync.phone_attributes,
        &sync.mobile_attributes,
        &sync.title_attributes,
        &sync.department_attributes,
    ];
    let lists = [&sync.id_attributes, &sync.name_attributes, &sync.alias_attributes]
        .into_iter()
        .chain(details)
        .flatten();
    let names = lists.chain([&sync.address_attribute]).map(String::as_str).chain(more.iter().copied());
    let mut names: BTreeSet<&'a str> = names.collect();
    for name in exchange::attributes() {
        names.insert(name);
    }
    Vec::from_iter(names)
}

fn wanted(sync: &LdapSyncSection, domains: &[DomainName], found: &Found) -> Result<Wanted, String> {
    let mut problems = Vec::new();
    let mut left_out = Vec::new();
    let mut entries: Vec<Entry> = found.users.iter().map(|user| entry(sync, user, &mut problems)).collect();
    for (user, entry) in found.users.iter().zip(&mut entries) {
        entry.forwards_to = exchange::forwarding(user, entry, domains);
    }
    let is_own =
        |entry: &Entry| entry.address.as_ref().is_some_and(|address| domains.contains(address.domain()));
    let hidden: Vec<&Entry> = entries.iter().filter(|entry| entry.hides_state && is_own(entry)).collect();
    if let Some(first) = hidden.first() {
        problems.insert(0, Reason::HiddenState.of(&first.label, hidden.len()));
    }
    let contacts = other_recipients(sync, domains, found, &mut left_out);
    let mut membership = Membership::new(&found.users, &entries, &found.groups);
    let mut listed = Vec::new();
    for group in &found.groups {
        let mut entry = entry(sync, group, &mut problems);
        if group.values(&sync.address_attribute).is_empty() && entry.address.is_none() {
            // Without an address, it only lends its members to the groups that contain it.
            let Some(name) = group.texts("cn").first().copied().filter(|_| !sync.group_address.is_empty())
            else {
                left_out.push(Omission::NoAddress.of(&group.dn, ""));
                continue;
            };
            let local_part = name.split_whitespace().collect::<Vec<_>>().join("-").to_lowercase();
            entry.address = parse(&sync.group_address.replace("{cn}", &local_part), &group.dn, &mut problems);
        }
        // The group of an entry that has lost its address keeps its restrictions.
        entry.keeps_senders = !is_own(&entry);
        if is_own(&entry) {
            let members = membership.of(group)?;
            let foreign = members.users.values().filter(|user| !is_own(user)).count();
            let named = members.others.iter().filter_map(|dn| contacts.get(dn));
            let outside = named.filter(|address| !domains.contains(address.domain()));
            let outside: Vec<Address> = outside.take(SYNCED_CONTACTS).cloned().collect();
            let others = members.others.len() - outside.len() + foreign;
            entry.contacts = found.others.is_ok().then(|| outside.into_iter().collect());
            left_out.extend((others > 0).then(|| Omission::OtherMembers.of(&group.dn, others)));
            entry.members = Some(members.users.into_keys().map(str::to_owned).collect());
            let restrictions = Restrictions {
                group,
                membership: &mut membership,
                contacts: &contacts,
                left_out: &mut left_out,
            };
            entry.senders = restrictions.rules()?;
        }
        let details = Some(DetailsChange { hidden: exchange::is_hidden(group), ..DetailsChange::default() });
        listed.push(Entry { details, is_disabled: false, hides_state: false, is_shared: false, ..entry });
    }
    for (user, entry) in found.users.iter().zip(&entries) {
        let restricted =
            entry.address.as_ref().filter(|_| is_own(entry) && exchange::restricts_senders(user));
        left_out.extend(restricted.map(|address| Omission::AccountSenders.of(&user.dn, address)));
    }
    left_out.extend(unusable_addresses(domains, &entries, &listed));
    Ok(Wanted {
        users: entries,
        has_all_groups: !listed.is_empty(),
        groups: listed,
        gone: Vec::new(),
        is_complete: true,
        problems,
        left_out,
    })
}

/// Returns the addresses of the recipients that are neither users nor groups, by normalized DN. Notes those in the
/// source's domains, because mail to them is refused.
fn other_recipients(
    sync: &LdapSyncSection,
    domains: &[DomainName],
    found: &Found,
    left_out: &mut Vec<Problem>,
) -> HashMap<String, Address> {
    if let Err(reason) = &found.others {
        left_out.push(Omission::UnreadRecipients.of(&sync.user_base, reason));
    }
    let mut addresses: HashMap<String, (&String, Address)> = HashMap::new();
    for other in found.others.iter().flatten() {
        let text = other.texts(&sync.address_attribute).first().copied();
        addresses.extend(text.and_then(address).map(|address| (normalized(&other.dn), (&other.dn, address))));
    }
    // The filters of the source may include such entries.
    if !addresses.is_empty() {
        for synced in found.users.iter().chain(&found.groups) {
            addresses.remove(&normalized(&synced.dn));
        }
    }
    let own: BTreeSet<&(&String, Address)> =
        addresses.values().filter(|(_, address)| domains.contains(address.domain())).collect();
    left_out.extend(own.into_iter().map(|(dn, address)| Omission::OtherRecipient.of(dn, address)));
    addresses.into_iter().map(|(dn, (_, address))| (dn, address)).collect()
}

/// Returns a note for each entry without an address in these domains, and one for each other domain in which the
/// remaining entries have aliases.
fn unusable_addresses(domains: &[DomainName], users: &[Entry], groups: &[Entry]) -> Vec<Problem> {
    let mut left_out = Vec::new();
    let mut alias_domains: BTreeMap<&DomainName, &str> = BTreeMap::new();
    for entry in users.iter().chain(groups) {
        match &entry.address {
            None => left_out.push(Omission::NoAddress.of(&entry.label, "")),
            Some(address) if !domains.contains(address.domain()) => {
                left_out.push(Reason::ForeignDomain.of(&entry.label, address));
            }
            Some(_) => {
                for alias in entry.aliases.iter().filter(|alias| !domains.contains(alias.domain())) {
                    alias_domains.entry(alias.domain()).or_insert(entry.label.as_str());
                }
            }
        }
    }
    left_out
        .extend(alias_domains.into_iter().map(|(domain, label)| Omission::ForeignAliases.of(label, domain)));
    left_out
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
        details: Some(details(sync, found)),
        aliases: aliases.into_iter().filter_map(|text| parse(text, &found.dn, problems)).collect(),
        is_disabled: found.is_disabled,
        hides_state: found.hides_state && sync.needs_account_control,
        is_shared: exchange::is_shared(found),
        ..Entry::default()
    }
}

fn details(sync: &LdapSyncSection, user: &LdapEntry) -> DetailsChange {
    let first =
        |names: &[String]| names.iter().find_map(|name| Some((*user.texts(name).first()?).to_owned()));
    DetailsChange {
        phone: first(&sync.phone_attributes),
        mobile: first(&sync.mobile_attributes),
        title: first(&sync.title_attributes),
        department: first(&sync.department_attributes),
        hidden: exchange::is_hidden(user),
        room: Some(exchange::is_room(user)),
    }
}

fn address(text: &str) -> Option<Address> {
    text.trim().parse::<TypedAddress>().ok().map(TypedAddress::into_inner)
}

fn parse(text: &str, dn: &str, problems: &mut Vec<Problem>) -> Option<Address> {
    let address = address(text);
    if address.is_none() {
        problems.push(Reason::InvalidAddress.of(dn, text));
    }
    address
}
