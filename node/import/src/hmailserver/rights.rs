//! Translates the permissions of a public folder into an access control list. In hMailServer the permissions
//! of a folder do not add up: only one of them applies to each user. The order of precedence is: the user's
//! own permission, the permission of the user's first group, the permission for anyone on the server.

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_mail::mailstore::{ACL_ENTRIES, Rights};

use super::backup::{Folder, Group, Holder};

/// ACL entries, keyed by a user and a flag. The user is an address in lower case, or `anyone`. The flag is
/// `true` if the entry denies the rights instead of granting them.
pub type Entries = BTreeMap<(String, bool), Rights>;

/// Returns the access control list for a folder of a shared mailbox in `domain`. Also returns the
/// permissions that could not be translated. `accounts` contains the addresses of all accounts that came from
/// hMailServer, in lower case.
pub fn public_rights(
    folder: &Folder,
    groups: &[Group],
    accounts: &BTreeSet<String>,
    domain: &str,
) -> (Entries, Vec<String>) {
    let mut users = Vec::new();
    let mut members = Vec::new();
    let mut anyone = None;
    let mut left_out = Vec::new();
    for (holder, rights) in &folder.permissions {
        match holder {
            Holder::Account(address) => users.push((address, *rights)),
            Holder::Group(name) => {
                match groups.iter().find(|group| group.name.to_lowercase() == name.to_lowercase()) {
                    Some(group) => members.extend(group.members.iter().map(|member| (member, *rights))),
                    None => left_out.push(format!("rights of {name:?}: the backup has no such group")),
                }
            }
            Holder::Anyone => anyone = anyone.or(Some(*rights)),
        }
    }
    let mut named = BTreeMap::new();
    for (address, rights) in users.into_iter().chain(members) {
        named.entry(address.to_lowercase()).or_insert(rights);
    }
    let anyone = anyone.unwrap_or(Rights::NONE);
    let is_in_domain = |address: &str| address.rsplit_once('@').is_some_and(|(_, found)| found == domain);
    let mut entries = Entries::from([(("anyone".to_owned(), false), anyone)]);
    for (address, rights) in &named {
        if !accounts.contains(address) {
            left_out.push(format!("rights of {address:?}: no such account here"));
            continue;
        }
        entries.insert((address.clone(), false), *rights);
        if is_in_domain(address) {
            entries.insert((address.clone(), true), anyone.minus(*rights));
        }
    }
    entries.retain(|_, rights| !rights.is_empty());
    // In Sterna `anyone` covers only the domain of the mailbox's owner, so accounts of other domains need
    // entries of their own.
    let others: Vec<&String> = accounts
        .iter()
        .filter(|one| !anyone.is_empty() && !is_in_domain(one) && !named.contains_key(*one))
        .collect();
    match entries.len() + others.len() <= ACL_ENTRIES {
        true => entries.extend(others.into_iter().map(|address| ((address.clone(), false), anyone))),
        false => left_out
            .push(format!("rights of anyone outside {domain}: a folder has at most {ACL_ENTRIES} entries")),
    }
    (entries, left_out)
}
