//! Records the routes of a received message's recipients, and counts those that its sender pays for.

use std::collections::HashSet;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{AddressGroup, Directory};
use sterna_storage_types::{Address, DomainId, Result};

use crate::deliver::envelope::{DeliveryTarget, Envelope};
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::{Route, Routes};

/// Returns the routes for a message that has arrived by `path`.
pub(super) async fn routes(
    directory: &Directory,
    path: DeliveryPath,
    envelope: &Envelope,
) -> Result<Box<Routes>> {
    let mut routes = Routes::new(Route::from_client(path, envelope.origin.account));
    let forwarded = Route::from_client(DeliveryPath::Forward, envelope.origin.account);
    let all: Vec<u32> = envelope.forwards.iter().flat_map(|forward| &forward.recipients).copied().collect();
    routes.assign(forwarded.clone(), &all);
    for forward in &envelope.forwards {
        if let Some(group) = group_of_owners(directory, &forward.address).await? {
            routes.assign(forwarded.through(DeliveryPath::GroupOwners, &group), &forward.recipients);
        }
    }
    Ok(routes)
}

/// Returns the group whose owners get the mail to this address.
async fn group_of_owners(directory: &Directory, address: &SmtpAddress) -> Result<Option<AddressGroup>> {
    let Some(address) = address.address() else { return Ok(None) };
    let local_part = address.local_part().to_lowercase();
    let name = local_part.split('+').next().and_then(|base| base.strip_suffix(AddressGroup::OWNERS));
    match name.and_then(|name| Address::new(name, address.domain().clone()).ok()) {
        Some(group) => directory.group(&group).await,
        None => Ok(None),
    }
}

/// Returns how many recipients of a submitted message count against its sender's limit at acceptance: those
/// at other systems that the sender has named, and those to which addresses in `sender_domain` forward.
/// Forwards in other domains do not count, or another customer could use up the sender's limit. Returns
/// `None` if the limit does not concern the message. A group counts as 0: the queue worker counts its
/// members. `domains` has the domain of each of `wanted`, unless it is foreign: as in the queue, recipients on the
/// server of a relay domain do not count.
pub(super) async fn counted_recipients(
    directory: &Directory,
    wanted: &[ResolvedRecipient],
    domains: &[Option<DomainId>],
    envelope: &Envelope,
    sender_domain: DomainId,
) -> Result<Option<u32>> {
    let groups: HashSet<SmtpAddress> =
        wanted.iter().flat_map(|one| &one.groups).map(|group| SmtpAddress::from(&group.address)).collect();
    let mut counted: HashSet<SmtpAddress> = HashSet::new();
    for (one, domain) in wanted.iter().zip(domains) {
        counted.extend(domain.is_none().then(|| one.address.clone()));
        if let Some(address) = one.address.address().filter(|_| !one.external.addresses.is_empty())
            && directory
                .receiving_domain(address.domain())
                .await?
                .is_some_and(|domain| domain.id == sender_domain)
        {
            counted.extend(one.external.addresses.iter().map(SmtpAddress::from));
        }
    }
    let remote = envelope.recipients.iter().filter(|one| one.target == DeliveryTarget::Remote);
    // An address counts once, although it may also be the private target of a forward.
    let count = remote.filter(|one| counted.remove(&one.address) && !groups.contains(&one.address)).count();
    Ok((count > 0 || !groups.is_empty()).then_some(count as u32))
}

/// Returns how many of the named addresses are in the sender's company, and how many in other companies of this system.
/// A group or an alias counts as one.
pub(super) async fn local_recipients(
    directory: &Directory,
    domains: &[Option<DomainId>],
    sender_domain: DomainId,
) -> Result<(u32, u32)> {
    let mut colleagues = 0;
    let mut others = 0;
    for domain in domains.iter().flatten() {
        match directory.are_colleagues(sender_domain, *domain).await? {
            true => colleagues += 1,
            false => others += 1,
        }
    }
    Ok((colleagues, others))
}
