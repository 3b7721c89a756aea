//! Keeps mail for a group or a relayed account with its addressee when the address gets another user. Queued mail follows
//! a renamed or restored account. It waits if its address, here or on the old server, may lead to another user.

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::domain_moves::is_mailbox_of_another;
use sterna_storage_directory::Addressee;
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{AccountId, DomainId, Error, Result};

use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::deliver::{RecipientFailure, sent_only};

/// The mailbox accepts no messages (RFC 3463 §3.3).
const STATUS: &str = "4.2.1";
const TAKEN: &str = "the old server has this address for another user: rename or delete that user there too, then \
                     run `sterna domain delete-recipient` for the address";
const REPLACED: &str = "the message is for a deleted account or group, and its address may lead to another user: \
                        redirect or cancel the message";

impl Worker {
    /// Gives the pending recipients the present addresses of their addressees. Returns the recipients that are still
    /// due.
    pub(super) async fn follow_renames(
        &self,
        entry: &Entry,
        envelope: &mut Envelope,
        mut due: Vec<usize>,
    ) -> Vec<usize> {
        let mut failures = Vec::new();
        for at in 0..envelope.recipients.len() {
            let Err(error) = self.follow_addressee(envelope, at).await else { continue };
            if let Ok(index) = due.binary_search(&at) {
                due.remove(index);
                failures.extend(self.postpone_lookup(entry, envelope, at, &error));
            }
        }
        if !failures.is_empty() {
            let servers = self.mailbox_servers(entry.id, envelope).await;
            self.record_failures(entry.id, envelope, &servers, failures);
        }
        due
    }

    async fn follow_addressee(&self, envelope: &mut Envelope, at: usize) -> Result<()> {
        let directory = &self.inner.parts.directory;
        let recipient = &mut envelope.recipients[at];
        if let DeliveryTarget::Local { account, .. } = recipient.target
            && !recipient.is_final()
        {
            return self.follow_restore(envelope, at, account).await;
        }
        let Some(address) = recipient.remote_address() else { return Ok(()) };
        let Some(domain) = directory.domain(address.domain()).await? else { return Ok(()) };
        let left = directory.left_address(domain.id, &address).await?.unwrap_or_default();
        let meant = match recipient.addressee {
            Some(Addressee::Group) => return Ok(()),
            Some(Addressee::Account(id)) => Some(id),
            Some(Addressee::After(time)) => left.holder_at(time),
            None => left.holder_at(envelope.accepted.unwrap_or(envelope.origin.received)),
        };
        let Some(id) = meant else {
            recipient.addressee = directory.addressee(&address).await?.or(recipient.addressee);
            return Ok(());
        };
        let id = directory.restored_id(id).await?;
        if let Some(account) = directory.account(id).await?
            && directory.is_reassigned(&address, id).await?
        {
            recipient.address = SmtpAddress::from(&account.address);
            envelope.smtp_utf8 |= !recipient.address.is_ascii();
        }
        recipient.addressee = Some(Addressee::Account(id));
        Ok(())
    }

    /// Gives a local recipient the account that a restore has created in place of its own. The results of scripts do
    /// not follow, because they name the former account's mailboxes.
    async fn follow_restore(&self, envelope: &mut Envelope, at: usize, former: AccountId) -> Result<()> {
        let directory = &self.inner.parts.directory;
        let id = directory.restored_id(former).await?;
        // A copy for the folder Sent would arrive as new mail.
        if id != former
            && sent_only::position(envelope) != Some(at)
            && let Some(account) = directory.account(id).await?
        {
            envelope.recipients[at].target = DeliveryTarget::Local { account: id, domain: account.domain };
            let judged = envelope.account_verdicts.iter_mut().flat_map(|verdict| &mut verdict.accounts);
            judged.filter(|one| **one == former).for_each(|one| *one = id);
        }
        Ok(())
    }

    /// Returns the failure with which a recipient waits, if its mail could reach another user. `relay_domain` is set if
    /// the mail would go to that domain's old server. Must follow the resolution of the address, so that it notices a
    /// change that the resolution has seen.
    pub(super) async fn other_user(
        &self,
        recipient: &Recipient,
        relay_domain: Option<DomainId>,
    ) -> Result<Option<RecipientFailure>> {
        let parts = &self.inner.parts;
        let directory = &parts.directory;
        let Some(address) = recipient.remote_address() else { return Ok(None) };
        if recipient.addressee == Some(Addressee::Group) {
            let is_replaced = directory.domain(address.domain()).await?.is_some()
                && directory.addressee(&address).await? != recipient.addressee;
            return Ok(is_replaced.then(|| RecipientFailure::temporary(STATUS, REPLACED, None)));
        }
        let addressee = recipient.relayed_account();
        if let Some(id) = addressee
            && directory.is_reassigned(&address, id).await?
        {
            return match directory.account(id).await? {
                Some(_) => Err(Error::Unavailable("the recipient's account has just been renamed".into())),
                None => Ok(Some(RecipientFailure::temporary(STATUS, REPLACED, None))),
            };
        }
        let Some(domain) = relay_domain else { return Ok(None) };
        let mut is_taken = directory.is_left_by_another(domain, &address, addressee).await?;
        // A running move also knows the renames of release 1.1, which records no left addresses.
        if !is_taken
            && let Some(id) = addressee
            && let Some(account) = directory.account(id).await?
        {
            is_taken = is_mailbox_of_another(&parts.database, &account).await?;
        }
        Ok(is_taken.then(|| RecipientFailure::temporary(STATUS, TAKEN, None)))
    }
}
