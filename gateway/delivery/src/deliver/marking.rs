//! Asks the domains of a message's local recipients for their marks.

use std::collections::BTreeSet;

use sterna_storage_stores::directory::Directory;
use sterna_storage_types::{DomainId, Result};

use super::envelope::{DeliveryTarget, Envelope};
use super::marks::DomainMarks;

/// Adds the marks of the domains that have none yet. Call it before scripts run and before local delivery,
/// because scripts and groups add recipients in further domains.
pub(crate) async fn mark(directory: &Directory, envelope: &mut Envelope) -> Result<()> {
    // Reports and other mail that this server writes have no client.
    if envelope.origin.peer.is_none() {
        return Ok(());
    }
    let local = envelope.recipients.iter().filter_map(|recipient| match recipient.target {
        DeliveryTarget::Local { domain, .. } => Some(domain),
        DeliveryTarget::Remote => None,
    });
    let domains: BTreeSet<DomainId> = local.filter(|domain| envelope.marks_in(*domain).is_none()).collect();
    for id in domains {
        let Some(domain) = directory.domain_by_id(id).await? else { continue };
        let submitter = match envelope.origin.account.filter(|_| domain.mark_external) {
            Some(account) => directory.account(account).await?,
            None => None,
        };
        let is_outside = submitter.is_none_or(|submitter| submitter.domain != id);
        let of_accounts = envelope.account_verdicts.iter().map(|one| &one.verdict);
        let marks =
            DomainMarks::new(&domain, is_outside, envelope.verdict_for(id).into_iter().chain(of_accounts));
        envelope.marks.extend(marks);
    }
    Ok(())
}
