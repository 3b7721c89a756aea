//! Judges the recipients that a group or a script has added, and the aliases and forwarding accounts on their way. On
//! arrival, the domains and accounts of these have not seen the message (invariant I15).

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_checks::Leg;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Account, Directory, Resolution};
use sterna_storage_types::{DomainId, QueueId, Result, boxed};

use super::blocked_senders::{self, Original};
use super::envelope::{DeliveryTarget, Envelope, Recipient};
use super::forwarding;
use super::ruling::{Ruling, local_domain};

/// The recipients that a group or a script has added to a message.
pub(crate) struct Added<'a> {
    pub(crate) id: QueueId,
    /// The domain of the group or script.
    pub(crate) adder: DomainId,
    pub(crate) octets: &'a Bytes,
    pub(crate) original: Original<'a>,
    /// The position of each recipient, with the member or the target of the redirect that has led to it.
    pub(crate) recipients: Vec<(usize, SmtpAddress)>,
}

/// An address of this system that forwards to a recipient at another system.
struct Forwarder {
    /// The position of that recipient.
    at: usize,
    address: SmtpAddress,
    /// The domain of the account, or else that of the address.
    domain: DomainId,
    /// The account whose setting it is; `None` for the target of an alias, or of several accounts.
    account: Option<Arc<Account>>,
}

/// Judges the message for the forwarders, and then for the recipients.
#[boxed]
pub(crate) async fn judge(ruling: Ruling<'_>, added: Added<'_>, envelope: &mut Envelope) -> Result<()> {
    restrict(ruling, &added, envelope).await?;
    let octets = added.octets.clone();
    ruling.apply_to_added(added.id, envelope, &added.recipients, async move { Ok((octets, ())) }).await
}

/// Gives junk to an account in place of its targets, and puts it on hold for those of an alias.
async fn restrict(ruling: Ruling<'_>, added: &Added<'_>, envelope: &mut Envelope) -> Result<()> {
    let Added { id, adder, octets, original, .. } = *added;
    let mut forwarders = Vec::new();
    for same in added.recipients.chunk_by(|one, other| one.1 == other.1) {
        forwarders.extend(forwarders_of(ruling.directory, envelope, same).await?);
    }
    if forwarders.is_empty() {
        return Ok(());
    }
    let leg = |one: &Forwarder| Leg {
        addresses: one
            .address
            .address()
            .into_iter()
            .chain(one.account.iter().map(|own| own.address.clone()))
            .collect(),
        domain: Some(one.domain),
        account: one.account.as_ref().map(|account| account.id),
        passer: None,
        adder: Some(adder),
    };
    ruling.add_verdicts(envelope, octets, forwarders.iter().map(leg).collect()).await?;
    let accounts = forwarders.iter().filter_map(|one| Some((one.account.as_ref()?.id, one.domain))).collect();
    blocked_senders::apply_to(ruling.deliverer.blocked_senders().as_ref(), original, envelope, accounts)
        .await?;
    for Forwarder { at, address, domain, account } in forwarders {
        let recipient = envelope.recipients[at].clone();
        let step = forwarding::not_forwarded(&address, std::iter::once(recipient.address.to_string()));
        match account {
            Some(account) if envelope.is_junk_for(account.id, domain) => {
                let target = DeliveryTarget::Local { account: account.id, domain };
                match envelope.recipients.iter().any(|known| known.target == target) {
                    true => envelope.finish_duplicate(at),
                    false => envelope.recipients[at] = Recipient { address, target, ..recipient },
                }
            }
            None if envelope.is_junk(domain) => forwarding::hold_junk(envelope, at),
            _ => continue,
        }
        ruling.deliverer.trace().record(step.of(id));
    }
    Ok(())
}

/// Returns the forwarders of those recipients of one address that are at other systems.
async fn forwarders_of(
    directory: &Directory,
    envelope: &Envelope,
    recipients: &[(usize, SmtpAddress)],
) -> Result<Vec<Forwarder>> {
    let mut forwarded = recipients.iter().filter(|(at, address)| {
        let recipient = &envelope.recipients[*at];
        recipient.target == DeliveryTarget::Remote && !recipient.is_final() && recipient.address != *address
    });
    let Some(first) = forwarded.next() else { return Ok(Vec::new()) };
    let Some(named) = first.1.address() else { return Ok(Vec::new()) };
    let Resolution::Deliver { accounts, external, .. } = directory.resolve(&named).await? else {
        return Ok(Vec::new());
    };
    let own = local_domain(directory, Some(&named)).await?;
    let mut owners: HashMap<_, Vec<&Arc<Account>>> =
        external.addresses.iter().map(|one| (one.lookup_key(), Vec::new())).collect();
    for account in accounts.iter().chain(&external.accounts) {
        for target in &account.forward {
            owners.entry(target.lookup_key()).and_modify(|known| known.push(account));
        }
    }
    let forwarder = |(at, address): &(usize, SmtpAddress)| {
        let owners = owners.get(&envelope.recipients[*at].address.address()?.lookup_key())?;
        // One account's verdict must not take the message from another.
        let account = owners.first().filter(|_| owners.len() == 1).map(|account| Arc::clone(account));
        let domain = account.as_ref().map(|account| account.domain).or(own)?;
        Some(Forwarder { at: *at, address: address.clone(), domain, account })
    };
    Ok(std::iter::once(first).chain(forwarded).filter_map(forwarder).collect())
}
