//! Applies the checks of the domains that a message reaches only after its arrival, by a script or a group of another
//! domain.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_checks::{Action, DomainChecks, DomainVerdict, PassedMessage, Verdict};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Domain};
use sterna_storage_types::{DomainId, Result};

use super::envelope::{DeliveryTarget, Envelope};

/// Gives each domain of a local recipient its verdict, unless it has checked the message before. Call it before the
/// domains are asked for their marks. Awaits `message` only if a domain needs it. Its second part is kept until the
/// message is dropped.
pub(crate) async fn check<Memory>(
    checks: Option<&DomainChecks>,
    directory: &Directory,
    envelope: &mut Envelope,
    message: impl Future<Output = Result<(Bytes, Memory)>>,
) -> Result<()> {
    let (Some(checks), Some(checked)) = (checks, &envelope.checked_domains) else { return Ok(()) };
    let mut further: BTreeSet<DomainId> = BTreeSet::new();
    for recipient in &envelope.recipients {
        if let DeliveryTarget::Local { domain, .. } = recipient.target {
            // The sender's company is no outsider.
            match envelope.submitter_domain {
                Some(own) if directory.are_colleagues(own, domain).await? => {}
                _ => _ = further.insert(domain),
            }
        }
    }
    for id in checked {
        further.remove(id);
    }
    let domains = concerned(directory, further, &|id| envelope.verdict_for(id).cloned()).await?;
    if domains.is_empty() {
        return Ok(());
    }
    let ids: Vec<DomainId> = domains.iter().map(|(domain, _)| domain.id).collect();
    let (octets, _memory) = message.await?;
    let found = Box::pin(checks.judge(directory, passed(envelope, octets), domains)).await?;
    record(&mut envelope.domain_verdicts, found);
    envelope.checked_domains.get_or_insert_default().extend(ids);
    Ok(())
}

/// Returns whether one of these domains finds something against the message that a script has changed. Awaits `changed`
/// only if a domain needs it.
pub(crate) async fn object_to(
    checks: Option<&DomainChecks>,
    directory: &Directory,
    envelope: &Envelope,
    ids: BTreeSet<DomainId>,
    changed: impl Future<Output = Bytes>,
) -> Result<bool> {
    let Some(checks) = checks else { return Ok(false) };
    let domains = concerned(directory, ids, &|id| envelope.verdict_for(id).cloned()).await?;
    if domains.is_empty() {
        return Ok(false);
    }
    let message = passed(envelope, changed.await);
    Ok(!Box::pin(checks.judge(directory, message, domains)).await?.is_empty())
}

/// Returns those of the domains that have asked for a check, each with its verdict so far.
async fn concerned(
    directory: &Directory,
    ids: BTreeSet<DomainId>,
    verdict_for: &(dyn Fn(DomainId) -> Option<Verdict> + Sync),
) -> Result<Vec<(Arc<Domain>, Verdict)>> {
    let mut domains = Vec::new();
    for id in ids {
        if let Some(domain) = directory.domain_by_id(id).await?.filter(|one| DomainChecks::concern(one)) {
            domains.push((domain, verdict_for(id).unwrap_or_else(Verdict::of_submitted)));
        }
    }
    Ok(domains)
}

fn passed(envelope: &Envelope, octets: Bytes) -> PassedMessage {
    PassedMessage {
        octets,
        sender: envelope.sender.as_ref().and_then(SmtpAddress::address),
        is_sender_confirmed: envelope.sending_account().is_some()
            || envelope.verdict.as_ref().is_some_and(|verdict| verdict.is_sender_confirmed),
    }
}

/// Replaces the verdicts of the domains in `found`. The message is accepted, so a refusal makes it junk.
fn record(verdicts: &mut Vec<DomainVerdict>, found: Vec<DomainVerdict>) {
    for mut own in found {
        if own.verdict.action == Action::Refuse {
            own.verdict.action = Action::Junk;
        }
        verdicts.retain(|known| known.domain != own.domain);
        verdicts.push(own);
    }
}
