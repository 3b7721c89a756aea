//! Gives a copy that leaves the quarantine the recipients of a fresh delivery. Junk is not forwarded to other systems
//! on arrival, and an account may have got its forwarding later. Each target gets the message once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Resolution};
use sterna_storage_kv::Transaction;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Address, QueueId, Result};

use crate::deliver::envelope::{DeliveryTarget, Envelope, Forward, Recipient};
use crate::deliver::expand::{self, ResolvedRecipient};
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::Route;
use crate::deliver::served_targets;

/// Where a fresh delivery would take a copy.
struct Targets {
    /// Whether the account would keep it.
    keeps_copy: bool,
    /// The other recipients.
    others: Vec<Recipient>,
    /// The restricted groups among them. The release no longer knows the confirmed authors that these ask for.
    restricted: Vec<SmtpAddress>,
}

/// The forwards of one message's copies.
pub(super) struct Forwards<'a> {
    directory: &'a Directory,
    mail: &'a MailStore,
    /// The message's queue id.
    original: QueueId,
    /// The accounts that have a copy of their own. They are read when they are first needed.
    holders: OnceLock<BTreeSet<AccountId>>,
}

impl<'a> Forwards<'a> {
    pub(super) fn new(directory: &'a Directory, mail: &'a MailStore, original: QueueId) -> Self {
        Self { directory, mail, original, holders: OnceLock::new() }
    }

    /// Adds the targets that lack the message to an envelope with one local recipient, and removes that recipient if
    /// it keeps no copy. No recipient is left if all its targets have the message. Returns whether anything changed.
    pub(super) async fn apply(&self, tx: &mut Transaction, envelope: &mut Envelope) -> Result<bool> {
        let own = envelope.recipients[0].clone();
        let Targets { mut keeps_copy, others, restricted } =
            self.targets(&own, envelope.fails_dmarc_elsewhere).await?;
        let mut new = Vec::new();
        let mut is_passed_on = false;
        for recipient in others {
            if served_targets::is_served(tx, self.original, &recipient).await? {
                is_passed_on = true;
            } else if recipient.target == DeliveryTarget::Remote && restricted.contains(&recipient.address) {
                keeps_copy = true;
            } else if !self.has_own_copy(&recipient).await? {
                served_targets::serve(tx, self.original, &recipient).await?;
                is_passed_on = true;
                new.push(recipient);
            }
        }
        keeps_copy |= !is_passed_on;
        if keeps_copy && new.is_empty() {
            return Ok(false);
        }
        envelope.recipients.truncate(usize::from(keeps_copy));
        envelope.ruled = u32::from(keeps_copy);
        add(envelope, own.address, new);
        Ok(true)
    }

    async fn targets(&self, own: &Recipient, fails_dmarc_elsewhere: bool) -> Result<Targets> {
        let mut targets = Targets { keeps_copy: true, others: Vec::new(), restricted: Vec::new() };
        let DeliveryTarget::Local { account, .. } = own.target else { return Ok(targets) };
        let Some(account) = self.directory.account(account).await? else { return Ok(targets) };
        let mut local = Vec::new();
        let mut relayed = BTreeMap::new();
        let mut remote = self.outside_targets_of_alias(own, account.id).await?;
        if !account.forward.is_empty() {
            let resolution = self.directory.resolve(&account.address).await?;
            if let Resolution::Deliver { accounts, forwards, groups, external, addressees } = resolution {
                targets.keeps_copy = accounts.iter().any(|one| one.id == account.id)
                    || (fails_dmarc_elsewhere && !external.addresses.is_empty());
                local.extend(accounts.into_iter().filter(|one| one.id != account.id));
                remote.extend(forwards);
                relayed = addressees;
                let restricted = groups.iter().filter(|group| group.is_restricted());
                targets.restricted = restricted.map(|group| SmtpAddress::from(&group.address)).collect();
            }
        }
        let resolved = ResolvedRecipient::local(own.address.clone(), local, &remote, relayed);
        let resolved = ResolvedRecipient { notify: own.notify, ..resolved };
        targets.others = expand::expand(&[resolved], own.next_attempt);
        Ok(targets)
    }

    /// Returns the targets at other systems of the alias by which the copy has come, if it still leads to the account.
    async fn outside_targets_of_alias(&self, own: &Recipient, account: AccountId) -> Result<Vec<Address>> {
        let mut outside = Vec::new();
        let Some(address) = own.directory_address() else { return Ok(outside) };
        let Some(alias) = self.directory.alias(&address).await? else { return Ok(outside) };
        if self.directory.is_address_of(account, &address).await? {
            for target in alias.targets {
                if self.directory.receiving_domain(target.domain()).await?.is_none() {
                    outside.push(target);
                }
            }
        }
        Ok(outside)
    }

    /// Returns whether the recipient is an account that has got a copy on arrival, which is released by itself.
    async fn has_own_copy(&self, recipient: &Recipient) -> Result<bool> {
        let DeliveryTarget::Local { account, .. } = recipient.target else { return Ok(false) };
        if let Some(holders) = self.holders.get() {
            return Ok(holders.contains(&account));
        }
        let holders: BTreeSet<AccountId> =
            self.mail.accounts_with_copy(self.original).await?.into_keys().collect();
        let has_copy = holders.contains(&account);
        // Another copy's release may have read them meanwhile.
        let _ = self.holders.set(holders);
        Ok(has_copy)
    }
}

/// Adds the recipients to which `address` forwards the message.
fn add(envelope: &mut Envelope, address: SmtpAddress, new: Vec<Recipient>) {
    let mut positions = Vec::new();
    let mut remote = Vec::new();
    for recipient in new {
        let position = envelope.recipients.len() as u32;
        positions.push(position);
        if recipient.target == DeliveryTarget::Remote {
            remote.push(position);
            envelope.smtp_utf8 |= !recipient.address.is_ascii();
        }
        envelope.recipients.push(recipient);
    }
    if !remote.is_empty() {
        envelope.forwards.push(Forward { address, recipients: remote });
    }
    envelope.set_route(Route::new(DeliveryPath::Forward), &positions);
    envelope.postpone_scripts();
}
