//! Lets queued mail follow an account that is switched back to its domain's old server. `reresolve` follows the
//! other direction.

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Addressee, Directory};
use sterna_storage_types::{QueueId, Result};

use super::reresolve::replace_recipient;
use super::worker::Worker;
use crate::deliver::RecipientFailure;
use crate::deliver::envelope::{DeliveryTarget, Envelope};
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
                Ok(Some(relayed)) => {
                    envelope.unfiltered.retain(|position| *position as usize != at);
                    left.extend(replace_recipient(envelope, at, &[relayed]));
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

/// Returns where the copy of a local recipient goes if its account is on the old server.
async fn relayed_address(
    directory: &Directory,
    envelope: &Envelope,
    at: usize,
) -> Result<Option<ResolvedRecipient>> {
    let recipient = &envelope.recipients[at];
    let DeliveryTarget::Local { account, domain } = recipient.target else { return Ok(None) };
    // The old server would take a copy for the folder Sent for new mail.
    if envelope.sent_copy.is_some_and(|(owner, _)| owner == account)
        || directory.domain_by_id(domain).await?.is_none_or(|domain| domain.relay.is_none())
    {
        return Ok(None);
    }
    let account = directory.account(account).await?.filter(|account| account.on_old_server);
    let Some(account) = account else { return Ok(None) };
    // The detail after `+` stays, unless that address has become another's.
    let address = match recipient.address.address().filter(|given| given.domain() == account.address.domain())
    {
        Some(given) if !directory.is_reassigned(&given, account.id).await? => recipient.address.clone(),
        _ => SmtpAddress::from(&account.address),
    };
    let addressees = address.address().map(|key| (key, Addressee::Account(account.id))).into_iter().collect();
    Ok(Some(ResolvedRecipient { addressees, ..ResolvedRecipient::remote(address) }))
}
