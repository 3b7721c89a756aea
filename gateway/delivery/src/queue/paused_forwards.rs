//! Keeps queued mail from following the forward or redirect of an account that was suspended since. The account
//! gets the message instead.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Account, DIRECTORY_PAGE_ITEMS, Directory, Resolution};
use sterna_storage_types::{DomainId, Error, Result, Timestamp};

use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::paths::DeliveryPath;
use crate::scripts::{filter_targets, may_redirect};

/// Where each address leads now; `None` if it no longer exists.
pub(super) type Destinations = HashMap<SmtpAddress, Option<ResolvedRecipient>>;

/// Returns the suspended accounts that have forwarded the message to the recipient at this position. Returns none if
/// the message still has another way to that recipient.
pub(super) async fn suspended_forwarders(
    directory: &Directory,
    envelope: &Envelope,
    at: usize,
    destinations: &mut Destinations,
) -> Result<Vec<Arc<Account>>> {
    let recipient = &envelope.recipients[at];
    let target = &recipient.address;
    let (Some(routes), DeliveryTarget::Remote) = (&envelope.routes, &recipient.target) else {
        return Ok(Vec::new());
    };
    let route = routes.of(at);
    let sources = match route.path {
        DeliveryPath::Members => forwarding_members(envelope, at),
        _ => sources(envelope, at),
    };
    look_up(directory, &sources, destinations).await?;
    let mut suspended = Vec::new();
    for source in &sources {
        let Some(current) = &destinations[source] else { continue };
        if current.remote_addresses.contains(target) {
            return Ok(Vec::new());
        }
        suspended.extend(
            current
                .accounts
                .iter()
                .filter(|account| has_stopped(directory, account, source, target))
                .cloned(),
        );
    }
    let is_paused_redirect = match (route.path, route.account) {
        (DeliveryPath::Redirect, Some(id)) => {
            directory.account(id).await?.is_some_and(|account| directory.pauses_filter(&account))
        }
        _ => false,
    };
    if suspended.is_empty() && !is_paused_redirect {
        return Ok(suspended);
    }
    for account in redirecting_accounts(directory, envelope, target).await? {
        if may_redirect(directory, &account, target.address().as_ref()).await? {
            return Ok(Vec::new());
        }
        if directory.pauses_filter(&account) {
            suspended.push(account);
        }
    }
    if let Some(group) = routes.usual.group
        && group_reaches(directory, group, target).await?
    {
        return Ok(Vec::new());
    }
    Ok(suspended)
}

/// Returns whether a suspension of `account` is why `source` no longer leads to `target`.
fn has_stopped(directory: &Directory, account: &Account, source: &SmtpAddress, target: &SmtpAddress) -> bool {
    if account.forward.iter().any(|address| SmtpAddress::from(address) == *target) {
        return directory.pauses_forward(account);
    }
    // An administrator may also have removed the forward.
    directory.pauses_filter(account)
        && source.address().is_some_and(|source| source.lookup_key() == account.address.lookup_key())
}

/// Returns the local recipients whose own filters name `target`. A route does not tell these from the domain's scripts.
async fn redirecting_accounts(
    directory: &Directory,
    envelope: &Envelope,
    target: &SmtpAddress,
) -> Result<Vec<Arc<Account>>> {
    let target = target.to_string();
    let mut found = Vec::new();
    for recipient in &envelope.recipients {
        let DeliveryTarget::Local { account, .. } = recipient.target else { continue };
        let Some(account) = directory.account(account).await? else { continue };
        let named = filter_targets(directory, &account).await?;
        if named.iter().any(|one| one.eq_ignore_ascii_case(&target)) {
            found.push(account);
        }
    }
    Ok(found)
}

/// Returns whether a member of the group, or of a group within it, is `target` or forwards to it.
async fn group_reaches(directory: &Directory, group: (u64, DomainId), target: &SmtpAddress) -> Result<bool> {
    let mut seen = HashSet::from([group]);
    let mut work = vec![(group, None::<String>)];
    while let Some(((id, domain), after)) = work.pop() {
        let Some(group) = directory.group_by_id(domain, id).await? else { continue };
        let page = directory.group_members(&group, after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
        if page.next.is_some() {
            work.push(((id, domain), page.next));
        }
        for member in page.items {
            let resolution = directory.resolve(&member.address).await?;
            let (reached, groups) = match resolution {
                Resolution::Deliver { forwards, groups, .. } => (forwards, groups),
                Resolution::NotLocal { .. } | Resolution::Unknown => (vec![member.address], Vec::new()),
            };
            if reached.iter().any(|address| SmtpAddress::from(address) == *target) {
                return Ok(true);
            }
            let inner = groups.iter().map(|inner| (inner.id, inner.domain));
            work.extend(inner.filter(|inner| seen.insert(*inner)).map(|inner| (inner, None)));
        }
    }
    Ok(false)
}

/// Puts `accounts` in the place of the recipient at this position, for the next attempt. An account that has kept a
/// copy gets no second one, because both deliveries have the same operation id.
pub(super) fn keep_instead(envelope: &mut Envelope, at: usize, accounts: &[Arc<Account>], now: Timestamp) {
    let address = envelope.forwarded_by(at).unwrap_or(&envelope.recipients[at].address).clone();
    let before =
        Recipient { address, last_failure: None, next_attempt: now, ..envelope.recipients[at].clone() };
    for (number, account) in accounts.iter().enumerate() {
        let target = DeliveryTarget::Local { account: account.id, domain: account.domain };
        let position = if number == 0 { at } else { envelope.recipients.len() };
        if envelope.recipients.iter().all(|known| known.target != target) {
            envelope.unfiltered.push(position as u32);
        }
        // A script that only redirects has filed nothing.
        envelope.filings.retain(|filing| filing.account != account.id || !filing.copies.is_empty());
        let recipient = Recipient { target, ..before.clone() };
        match number {
            0 => envelope.recipients[at] = recipient,
            _ => envelope.recipients.push(recipient),
        }
    }
}

/// Returns the members of a group that forward to a recipient.
fn forwarding_members(envelope: &Envelope, at: usize) -> Vec<SmtpAddress> {
    let forwards = match envelope.list_copy(at) {
        Some(_) => envelope.forwards.as_slice(),
        None => envelope.shared_targets.as_deref().unwrap_or_default(),
    };
    forwards
        .iter()
        .filter(|one| one.recipients.contains(&(at as u32)))
        .map(|one| one.address.clone())
        .collect()
}

/// Returns the addresses in RCPT that have led to a recipient, if it is the remote target of a forward.
pub(super) fn sources(envelope: &Envelope, at: usize) -> Vec<SmtpAddress> {
    let path = envelope.routes.as_ref().map(|routes| routes.of(at).path);
    if envelope.recipients[at].target != DeliveryTarget::Remote
        || !matches!(path, Some(DeliveryPath::Forward | DeliveryPath::GroupOwners))
    {
        return Vec::new();
    }
    let further =
        envelope.shared_targets.iter().flatten().filter(|one| one.recipients.contains(&(at as u32)));
    envelope.forwarded_by(at).into_iter().chain(further.map(|one| &one.address)).cloned().collect()
}

/// Adds the addresses that `destinations` lacks.
pub(super) async fn look_up(
    directory: &Directory,
    sources: &[SmtpAddress],
    destinations: &mut Destinations,
) -> Result<()> {
    for source in sources {
        if destinations.contains_key(source) {
            continue;
        }
        let resolution = match source.address() {
            Some(address) => directory.resolve(&address).await?,
            None => Resolution::NotLocal { is_current: true },
        };
        let destination = match resolution {
            Resolution::NotLocal { is_current: true } => Some(ResolvedRecipient::remote(source.clone())),
            Resolution::NotLocal { is_current: false } => {
                return Err(Error::Unavailable(
                    "the local replica of the directory may be out of date".into(),
                ));
            }
            Resolution::Unknown => None,
            Resolution::Deliver { accounts, forwards, .. } => {
                Some(ResolvedRecipient::local(source.clone(), accounts, &forwards))
            }
        };
        destinations.insert(source.clone(), destination);
    }
    Ok(())
}
