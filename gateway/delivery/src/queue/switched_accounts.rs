//! Lets queued mail follow an account that is switched back to its domain's old server. `reresolve` follows the
//! other direction.

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Account, Directory};
use sterna_storage_types::{QueueId, Result};

use super::reresolve::replace_recipient;
use super::worker::Worker;
use crate::deliver::RecipientFailure;
use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::deliver::expand::ResolvedRecipient;

impl Worker {
    /// Makes those local recipients in `due` remote that are on the old server by now. Returns the recipients
    /// that are still due.
    pub(super) async fn follow_to_old_server(
        &self,
        id: QueueId,
        envelope: &mut Envelope,
        due: Vec<usize>,
    ) -> Vec<usize> {
        let mut left = Vec::with_capacity(due.len());
        let mut failures = Vec::new();
        for at in due {
            match relayed_address(&self.inner.parts.directory, envelope, at).await {
                Ok(None) => left.push(at),
                Ok(Some(address)) => {
                    envelope.unfiltered.retain(|position| *position as usize != at);
                    left.extend(replace_recipient(envelope, at, &[ResolvedRecipient::remote(address)]));
                }
                Err(error) => failures.push((at, RecipientFailure::from(&error).into_temporary())),
            }
        }
        if !failures.is_empty() {
            let servers = self.mailbox_servers(id, envelope).await;
            self.record_failures(id, envelope, &servers, failures);
        }
        left
    }
}

/// Returns the address under which the old server gets the copy of a local recipient, if the account is there.
async fn relayed_address(
    directory: &Directory,
    envelope: &Envelope,
    at: usize,
) -> Result<Option<SmtpAddress>> {
    let recipient = &envelope.recipients[at];
    let DeliveryTarget::Local { account, domain } = recipient.target else { return Ok(None) };
    // The old server would take a copy for the folder Sent for new mail.
    if envelope.sent_copy.is_some_and(|(owner, _)| owner == account)
        || directory.domain_by_id(domain).await?.is_none_or(|domain| domain.relay.is_none())
    {
        return Ok(None);
    }
    let account = directory.account(account).await?.filter(|account| account.on_old_server);
    Ok(account.map(|account| with_detail(&account, recipient)))
}

/// Returns the account's address, with the detail after `+` if the recipient has that address.
fn with_detail(account: &Account, recipient: &Recipient) -> SmtpAddress {
    let is_own = recipient.address.address().is_some_and(|address| {
        let base = address.local_part().split('+').next().unwrap_or_default();
        address.domain() == account.address.domain()
            && base.eq_ignore_ascii_case(account.address.local_part())
    });
    if is_own { recipient.address.clone() } else { SmtpAddress::from(&account.address) }
}
