//! Expands resolved addresses into a list of distinct recipients. This module does no I/O.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_gateway_smtp::codec::parameter::Notify;
use sterna_storage_directory::{Account, AddressGroup, Addressee, ExternalForwards};
use sterna_storage_types::{AccountId, Address, DomainId, Timestamp};

use super::envelope::{DeliveryTarget, Envelope, Forward, Recipient};

/// An address accepted at RCPT and what it resolves to.
#[derive(Debug, Clone)]
pub struct ResolvedRecipient {
    /// The address in RCPT; `<postmaster>` without a domain is replaced by the full address.
    pub address: SmtpAddress,
    /// The ORCPT parameter of RCPT.
    pub original: Option<String>,
    /// The NOTIFY parameter of RCPT.
    pub notify: Option<Notify>,
    /// Local accounts that receive the message.
    pub accounts: Vec<Arc<Account>>,
    /// Remote addresses that receive the message: `address` itself, or its forwarding targets.
    pub remote_addresses: Vec<SmtpAddress>,
    /// The entries of `remote_addresses` that are groups. The queue sends the message to their members.
    pub groups: Vec<Arc<AddressGroup>>,
    /// The entries of `remote_addresses` that are forwards to other systems.
    pub external: ExternalForwards,
    /// The addressees of the entries of `remote_addresses` in local domains.
    pub addressees: BTreeMap<Address, Addressee>,
    /// Set to the domain of the address if the sender must not learn where it forwards to. Its external targets
    /// then stay apart from equal addresses that the sender has named, whose status would otherwise confirm a guess.
    pub private_to: Option<DomainId>,
}

/// Identifies a remote recipient: its address, and [`ResolvedRecipient::private_to`] if it is a private target.
pub type RemoteKey<'a> = (&'a SmtpAddress, Option<DomainId>);

impl ResolvedRecipient {
    /// Creates the resolved recipient for a remote address.
    pub fn remote(address: SmtpAddress) -> Self {
        Self {
            remote_addresses: vec![address.clone()],
            address,
            original: None,
            notify: None,
            accounts: Vec::new(),
            groups: Vec::new(),
            external: ExternalForwards::default(),
            addressees: BTreeMap::new(),
            private_to: None,
        }
    }

    /// Returns the key of each of `remote_addresses`.
    pub fn remote_keys(&self) -> impl Iterator<Item = RemoteKey<'_>> {
        let private = self.external.addresses.iter().filter(|_| self.private_to.is_some());
        let private: HashSet<SmtpAddress> = private.map(SmtpAddress::from).collect();
        self.remote_addresses
            .iter()
            .map(move |address| (address, self.private_to.filter(|_| private.contains(address))))
    }

    /// Returns whether the address forwards mail, to other systems or to the members of a group.
    pub fn is_forwarded(&self) -> bool {
        !self.groups.is_empty() || self.remote_addresses.iter().any(|address| *address != self.address)
    }

    /// Returns whether the address is that of the only account that gets the message.
    pub fn is_plain_account(&self) -> bool {
        self.remote_addresses.is_empty()
            && self.accounts.iter().all(|account| SmtpAddress::from(&account.address) == self.address)
    }

    /// Returns whether the address only forwards to other systems, and its mail passes through no local
    /// account.
    pub fn has_no_mailbox(&self) -> bool {
        let ExternalForwards { addresses, accounts } = &self.external;
        self.accounts.is_empty() && accounts.is_empty() && addresses.len() == self.remote_addresses.len()
    }

    /// Returns whether the address leads only to one recipient on the server of a relay domain.
    pub fn is_only_relayed(&self) -> bool {
        self.remote_addresses.len() == 1
            && self.accounts.is_empty()
            && self.groups.is_empty()
            && self.external.addresses.is_empty()
    }

    /// Returns how many octets this recipient's addresses and ORCPT values add to a queue entry.
    pub fn queued_octets(&self) -> usize {
        let original = self.original.as_ref().map_or(0, String::len);
        let remote: usize = self.remote_addresses.iter().map(|address| address.to_string().len()).sum();
        let local = self.accounts.len() * self.address.to_string().len();
        remote + local + original * (self.accounts.len() + self.remote_addresses.len())
    }

    /// Creates the resolved recipient for an address that the directory resolved.
    pub fn local(
        address: SmtpAddress,
        accounts: Vec<Arc<Account>>,
        forwards: &[Address],
        addressees: BTreeMap<Address, Addressee>,
    ) -> Self {
        let remote_addresses = forwards.iter().map(SmtpAddress::from).collect();
        Self { accounts, remote_addresses, addressees, ..Self::remote(address) }
    }
}

/// Returns each account and each remote key once, in order. Each recipient takes its ORCPT and NOTIFY
/// from the first RCPT that resolves to that recipient.
pub fn expand(wanted: &[ResolvedRecipient], now: Timestamp) -> Vec<Recipient> {
    let mut accounts = HashSet::new();
    let mut elsewhere = HashSet::new();
    let mut recipients = Vec::with_capacity(wanted.len());
    for one in wanted {
        let with_dsn_options = |recipient: Recipient| Recipient {
            original: one.original.clone(),
            notify: one.notify,
            ..recipient
        };
        for account in one.accounts.iter().filter(|account| accounts.insert(account.id)) {
            let target = DeliveryTarget::Local { account: account.id, domain: account.domain };
            recipients.push(with_dsn_options(Recipient::new(one.address.clone(), target, now)));
        }
        for (address, _) in one.remote_keys().filter(|key| elsewhere.insert(*key)) {
            let addressee = address.address().and_then(|address| one.addressees.get(&address).copied());
            let recipient = Recipient::new(address.clone(), DeliveryTarget::Remote, now);
            recipients.push(with_dsn_options(Recipient { addressee, ..recipient }));
        }
    }
    recipients
}

/// Returns the position of each remote recipient in `recipients`, which [`expand`] has made of `wanted`.
pub fn remote_positions<'a>(
    wanted: &'a [ResolvedRecipient],
    recipients: &[Recipient],
) -> HashMap<RemoteKey<'a>, u32> {
    let mut seen = HashSet::new();
    let keys = wanted.iter().flat_map(ResolvedRecipient::remote_keys).filter(|key| seen.insert(*key));
    let remote =
        recipients.iter().zip(0..).filter(|(recipient, _)| recipient.target == DeliveryTarget::Remote);
    keys.zip(remote.map(|(_, position)| position)).collect()
}

/// Returns, for each RCPT address that forwards mail, the positions of its remote targets in `recipients`.
pub fn forwards<'a>(wanted: &'a [ResolvedRecipient], recipients: &[Recipient]) -> Vec<Forward> {
    let mut positions = remote_positions(wanted, recipients);
    let forward = |one: &'a ResolvedRecipient| {
        // As in `expand`, a remote address is attributed to the first RCPT that resolves to it.
        let own = one.remote_keys().filter_map(|key| Some((key.0, positions.remove(&key)?)));
        let recipients: Vec<u32> =
            own.filter(|(address, _)| **address != one.address).map(|(_, position)| position).collect();
        (!recipients.is_empty()).then(|| Forward { address: one.address.clone(), recipients })
    };
    wanted.iter().filter_map(forward).collect()
}

/// Returns [`Envelope::shared_targets`], which [`forwards`] leaves out.
pub fn shared_targets(wanted: &[ResolvedRecipient], recipients: &[Recipient]) -> Vec<Forward> {
    let positions = remote_positions(wanted, recipients);
    let foreign = foreign_positions(wanted, recipients);
    let mut seen = HashSet::new();
    let mut shared = Vec::new();
    for one in wanted {
        let own = one.remote_keys().filter_map(|key| positions.get(&key).copied());
        let local = one.accounts.iter().filter_map(|account| foreign.get(&account.id).copied());
        let recipients: Vec<u32> = own.filter(|position| !seen.insert(*position)).chain(local).collect();
        if !recipients.is_empty() {
            shared.push(Forward { address: one.address.clone(), recipients });
        }
    }
    shared
}

/// Returns the positions in `recipients` of the accounts that an address with another domain name leads to.
fn foreign_positions(wanted: &[ResolvedRecipient], recipients: &[Recipient]) -> HashMap<AccountId, u32> {
    let mut foreign = HashSet::new();
    for one in wanted {
        let Some(address) = one.address.address() else { continue };
        let accounts = one.accounts.iter().filter(|account| account.address.domain() != address.domain());
        foreign.extend(accounts.map(|account| account.id));
    }
    let positions = recipients.iter().zip(0..).filter_map(|(recipient, at)| match recipient.target {
        DeliveryTarget::Local { account, .. } => foreign.contains(&account).then_some((account, at)),
        DeliveryTarget::Remote => None,
    });
    positions.collect()
}

/// Returns the domain that provides the body's encryption key. This is the domain of the first local
/// recipient, so that this recipient's copy can share the stored body. Returns `None` if there are no local
/// recipients; the caller then uses the sender's domain.
pub fn body_key_domain(recipients: &[Recipient]) -> Option<DomainId> {
    recipients.iter().find_map(|recipient| match recipient.target {
        DeliveryTarget::Local { domain, .. } => Some(domain),
        DeliveryTarget::Remote => None,
    })
}

/// Returns whether the message can skip the queue. This requires a single local recipient that gets at most
/// one copy and needs no DSN.
pub fn can_skip_queue(envelope: &Envelope) -> bool {
    match envelope.recipients.as_slice() {
        [only] => {
            let tell = envelope.sender.is_some() && only.notify.is_some_and(|notify| notify.success);
            let has_one_copy = envelope.filings.iter().all(|filing| filing.copies.len() <= 1);
            matches!(only.target, DeliveryTarget::Local { .. })
                && has_one_copy
                && !tell
                && !only.is_final()
                && envelope.unfiltered.is_empty()
                && envelope.rule_copies.is_empty()
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(id: u64) -> Arc<Account> {
        let address = format!("u{id}@x.example").parse().expect("valid");
        Arc::new(Account::new(AccountId(id), DomainId(id / 10), address, Timestamp::from_secs(0)))
    }

    fn mailbox(text: &str) -> SmtpAddress {
        text.parse().expect("valid")
    }

    #[test]
    fn each_recipient_receives_one_copy() {
        let forward: Address = "far@away.example".parse().expect("valid");
        let wanted = [
            ResolvedRecipient::local(
                mailbox("list@x.example"),
                vec![account(11), account(12)],
                &[forward],
                BTreeMap::new(),
            ),
            ResolvedRecipient::local(mailbox("u12@x.example"), vec![account(12)], &[], BTreeMap::new()),
            ResolvedRecipient {
                notify: Some(Notify::NEVER),
                ..ResolvedRecipient::remote(mailbox("far@away.example"))
            },
            ResolvedRecipient {
                notify: Some(Notify::NEVER),
                ..ResolvedRecipient::remote(mailbox("b@away.example"))
            },
        ];
        let planned = expand(&wanted, Timestamp::from_secs(1));
        let labels: Vec<String> =
            planned.iter().map(|one| format!("{} {:?}", one.address, one.notify)).collect();
        let never = format!("{:?}", Some(Notify::NEVER));
        assert_eq!(
            labels,
            [
                "list@x.example None".to_owned(),
                "list@x.example None".to_owned(),
                "far@away.example None".to_owned(),
                format!("b@away.example {never}"),
            ]
        );
        let forward = Forward { address: mailbox("list@x.example"), recipients: vec![2] };
        assert_eq!(forwards(&wanted, &planned), [forward]);
        assert_eq!(body_key_domain(&planned), Some(DomainId(1)));
        assert_eq!(body_key_domain(&planned[2..]), None);
    }
}
