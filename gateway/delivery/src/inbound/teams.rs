//! Finds the accounts behind an address that several people share, so that the spam filter uses what each of them
//! knows. If the directory fails, the accounts that are found so far count.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_smtp::session::Transaction;
use sterna_storage_directory::{Account, AddressGroup, Directory, Resolution};
use sterna_storage_types::{AccountId, Address, DomainId, Result};

use super::recipients::Admission;

/// Maximum members of the groups of one message for which their own contacts, reputation and model count.
///
/// Past the limit: for further members only blocked senders count.
const JUDGED_MEMBERS: usize = 200;
/// Maximum accounts that recognize the answers to a message which is sent in the name of their group or alias, or
/// of which they get a copy.
///
/// Past the limit: further accounts do not recognize them.
const SHARING_MEMBERS: usize = 50;
/// How long a message waits for the members. They are not read from the node's replica, and the directory may have
/// no quorum.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the accounts among the first `limit` members of these groups, and of the groups in them.
async fn members(directory: &Directory, groups: Vec<Arc<AddressGroup>>, limit: usize) -> Vec<Arc<Account>> {
    let mut found = Vec::new();
    let read = Box::pin(add_members(directory, groups.into(), limit, &mut found));
    if let Ok(Err(error)) = tokio::time::timeout(MEMBERS_TIMEOUT, read).await {
        tracing::debug!(%error, "cannot read the members of a group for the spam filter");
    }
    found.truncate(limit);
    found
}

async fn add_members(
    directory: &Directory,
    mut groups: VecDeque<Arc<AddressGroup>>,
    limit: usize,
    found: &mut Vec<Arc<Account>>,
) -> Result<()> {
    let mut seen = HashSet::new();
    let mut left = limit;
    while left > 0
        && let Some(group) = groups.pop_front()
    {
        if !seen.insert(group.id) {
            continue;
        }
        let page = directory.group_members(&group, None, left).await?;
        left = left.saturating_sub(page.items.len().max(1));
        for member in page.items {
            if let Resolution::Deliver { accounts, groups: inner, .. } =
                directory.resolve(&member.address).await?
            {
                found.extend(accounts);
                groups.extend(inner);
            }
            if found.len() >= limit {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Returns the members of the groups among the recipients, in the domains whose groups are judged. Leaves out those
/// in `addressed`, which is ascending.
pub(super) async fn judged_members(
    directory: &Directory,
    transaction: &Transaction<Admission>,
    addressed: &[(DomainId, Option<AccountId>)],
) -> Vec<(DomainId, Option<AccountId>)> {
    let mut groups = Vec::new();
    for recipient in &transaction.recipients {
        groups.extend_from_slice(&recipient.admission.wanted.groups);
    }
    if groups.is_empty() {
        return Vec::new();
    }
    let mut found = Vec::new();
    for account in members(directory, groups, JUDGED_MEMBERS).await {
        let party = (account.domain, Some(account.id));
        if addressed.binary_search(&(account.domain, None)).is_ok()
            && addressed.binary_search(&party).is_err()
        {
            found.push(party);
        }
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// Returns the recipients in the sender's domain, if the message also leaves that domain.
pub(super) fn copied_addresses(transaction: &Transaction<Admission>, domain: DomainId) -> Vec<Address> {
    let all = || transaction.recipients.iter().map(|one| &one.admission);
    if all().all(|one| one.domain == Some(domain)) {
        return Vec::new();
    }
    let inside = all().filter(|one| one.domain == Some(domain));
    inside.filter_map(|one| one.wanted.address.address()).take(SHARING_MEMBERS).collect()
}

/// Returns the other accounts of the sender's domain behind [`copied_addresses`]. They get the replies to all.
pub(super) async fn copied(directory: &Directory, sender: &Account, addresses: &[Address]) -> Vec<AccountId> {
    let mut found: Vec<Arc<Account>> = Vec::new();
    let mut all_groups: Vec<Arc<AddressGroup>> = Vec::new();
    for address in addresses {
        if let Ok(Resolution::Deliver { accounts, groups, .. }) = directory.resolve(address).await {
            found.extend(accounts);
            all_groups.extend(groups);
        }
    }
    all_groups.retain(|group| group.domain == sender.domain);
    let in_groups = members(directory, all_groups, SHARING_MEMBERS).await;
    found.extend(in_groups);
    found.retain(|account| account.domain == sender.domain && account.id != sender.id);
    found.iter().take(SHARING_MEMBERS).map(|account| account.id).collect()
}

/// Returns the other accounts of the sender's domain that get the answers to `author`, because it is their group or
/// their alias too.
pub(super) async fn colleagues(directory: &Directory, sender: &Account, author: &Address) -> Vec<AccountId> {
    if author.lookup_key() == sender.address.lookup_key() {
        return Vec::new();
    }
    let Ok(Resolution::Deliver { accounts, mut groups, .. }) = directory.resolve(author).await else {
        return Vec::new();
    };
    // The target of a forward does not share the address, be it a group or an account.
    let own = directory.group(author).await.ok().flatten().map(|group| (group.domain, group.id));
    groups.retain(|group| own == Some((group.domain, group.id)));
    let mut found = members(directory, groups, SHARING_MEMBERS).await;
    for account in accounts.into_iter().take(SHARING_MEMBERS) {
        if matches!(directory.is_address_of(account.id, author).await, Ok(true)) {
            found.push(account);
        }
    }
    found.retain(|account| account.domain == sender.domain && account.id != sender.id);
    found.iter().take(SHARING_MEMBERS).map(|account| account.id).collect()
}
