//! Asks the domains of a message's local recipients for their marks.

use std::collections::{BTreeSet, HashSet};

use sterna_storage_directory::Directory;
use sterna_storage_types::{AccountId, DomainId, Result};

use super::envelope::{DeliveryTarget, Envelope};
use super::filing::{HeaderChange, RedirectEdits};
use super::marks::{DomainMarks, EXTERNAL_FIELD};
use super::paths::DeliveryPath;

/// Adds the marks of the domains that have none yet. Call it before scripts run and before local delivery,
/// because scripts and groups add recipients in further domains.
pub(crate) async fn mark(directory: &Directory, envelope: &mut Envelope) -> Result<()> {
    // Reports that this server writes have neither a client nor an account.
    if envelope.origin.peer.is_none() && envelope.sending_account().is_none() {
        return Ok(());
    }
    let local = (0..envelope.recipients.len()).filter_map(|at| local_domain(envelope, at));
    let domains: BTreeSet<DomainId> = local.collect();
    for id in domains {
        let Some(domain) = directory.domain_by_id(id).await? else { continue };
        if envelope.marks_in(id).is_none() {
            let is_outside = domain.mark_external && is_from_outside(directory, envelope, id).await?;
            let of_accounts = envelope.account_verdicts.iter().map(|one| &one.verdict);
            let verdicts = envelope.verdict_for(id).into_iter().chain(of_accounts);
            let marks = DomainMarks::new(&domain, is_outside, verdicts);
            envelope.marks.extend(marks);
        }
        if domain.mark_external {
            let redirected = redirected_from_outside(directory, envelope, id).await?;
            mark_redirected(envelope, id, redirected);
        }
    }
    Ok(())
}

/// Returns whether the header changes of a redirect give this recipient's copy the mark of outside mail.
pub(super) fn is_marked_redirect(envelope: &Envelope, recipient: usize) -> bool {
    envelope.edits_for(recipient).is_some_and(|one| one.edits.contains(&external_change()))
}

fn external_change() -> HeaderChange {
    HeaderChange::AddFirst(EXTERNAL_FIELD.to_owned(), "yes".to_owned())
}

fn local_domain(envelope: &Envelope, recipient: usize) -> Option<DomainId> {
    match envelope.recipients[recipient].target {
        DeliveryTarget::Local { domain, .. } => Some(domain),
        DeliveryTarget::Remote => None,
    }
}

async fn is_colleague(directory: &Directory, account: Option<AccountId>, domain: DomainId) -> Result<bool> {
    let Some(account) = account else { return Ok(false) };
    let Some(account) = directory.account(account).await? else { return Ok(false) };
    directory.are_colleagues(account.domain, domain).await
}

/// Returns whether the message's client, or the account for which a script has sent it, is outside the domain's company.
async fn is_from_outside(directory: &Directory, envelope: &Envelope, domain: DomainId) -> Result<bool> {
    if envelope.origin.peer.is_some() && !is_colleague(directory, envelope.origin.account, domain).await? {
        return Ok(true);
    }
    Ok(!is_colleague(directory, envelope.sending_account(), domain).await?)
}

/// Returns the positions of the domain's recipients to which accounts of other companies redirect the message.
async fn redirected_from_outside(
    directory: &Directory,
    envelope: &Envelope,
    domain: DomainId,
) -> Result<HashSet<u32>> {
    let mut found = HashSet::new();
    let Some(routes) = &envelope.routes else { return Ok(found) };
    let own = (0..envelope.recipients.len()).filter(|at| local_domain(envelope, *at) == Some(domain));
    let split = routes.split(own);
    for (route, positions) in split {
        if route.path == DeliveryPath::Redirect && !is_colleague(directory, route.account, domain).await? {
            found.extend(positions.into_iter().map(|at| at as u32));
        }
    }
    Ok(found)
}

/// Makes the mark the last header change of these recipients. So the redirecting script cannot remove it, the
/// recipients' scripts see it, and the domain's other copies stay as they are.
fn mark_redirected(envelope: &mut Envelope, domain: DomainId, mut left: HashSet<u32>) {
    if left.is_empty() {
        return;
    }
    let change = external_change();
    let mut added = Vec::new();
    for known in &mut envelope.redirect_edits {
        let (own, others): (Vec<u32>, Vec<u32>) = known.recipients.iter().partition(|at| left.remove(*at));
        if !own.is_empty() && known.edits.last() != Some(&change) {
            known.recipients = others;
            let edits = known.edits.iter().chain([&change]).cloned().collect();
            added.push(RedirectEdits { recipients: own, domain: known.domain, edits });
        }
    }
    if !left.is_empty() && !envelope.marks_in(domain).is_some_and(|marks| marks.is_external) {
        added.push(RedirectEdits { recipients: left.into_iter().collect(), domain, edits: vec![change] });
    }
    envelope.redirect_edits.retain(|known| !known.recipients.is_empty());
    envelope.redirect_edits.extend(added);
}
