//! Makes a message junk for the recipients that a group or a script has added, if they have blocked its sender.

use sterna_gateway_checks::spam::Sender;
use sterna_gateway_checks::{BlockedSenders, Verdict};
use sterna_gateway_message::header;
use sterna_gateway_smtp::codec::{ReversePath, SmtpAddress};
use sterna_storage_types::{AccountId, DomainId, Result};

use super::envelope::{AuthorCheck, DeliveryTarget, Envelope};

/// A message as it has arrived, before a mailing list has changed its From and its envelope sender.
#[derive(Clone, Copy)]
pub(crate) struct Original<'a> {
    pub(crate) sender: &'a ReversePath,
    pub(crate) octets: &'a [u8],
}

/// Returns whether the lists apply. They do not to mail that this server writes, or for which the operator vouches.
fn is_covered(envelope: &Envelope) -> bool {
    match envelope.author_check {
        AuthorCheck::Unchecked => envelope.origin.account.is_some(),
        AuthorCheck::NotApplicable => envelope.verdict.is_some() || envelope.origin.account.is_some(),
        AuthorCheck::Confirmed | AuthorCheck::Failed | AuthorCheck::Calendar(_) => true,
    }
}

/// Checks the recipients from the position `first` on. Call it after their domains have given their verdicts.
pub(crate) async fn apply(
    lists: Option<&BlockedSenders>,
    original: Original<'_>,
    envelope: &mut Envelope,
    first: usize,
) -> Result<()> {
    let local = envelope.recipients[first..].iter().filter_map(|recipient| match recipient.target {
        DeliveryTarget::Local { account, domain } => Some((account, domain)),
        DeliveryTarget::Remote => None,
    });
    let local = local.collect();
    apply_to(lists, original, envelope, local).await
}

/// Like [`apply`], for these accounts.
pub(super) async fn apply_to(
    lists: Option<&BlockedSenders>,
    original: Original<'_>,
    envelope: &mut Envelope,
    mut accounts: Vec<(AccountId, DomainId)>,
) -> Result<()> {
    let Some(lists) = lists.filter(|_| is_covered(envelope)) else { return Ok(()) };
    // A user's list must not replace the verdict of a domain, which may put the message into quarantine.
    accounts
        .retain(|(id, domain)| envelope.origin.account != Some(*id) && !envelope.is_junk_for(*id, *domain));
    let accounts: Vec<AccountId> = accounts.into_iter().map(|(id, _)| id).collect();
    if accounts.is_empty() {
        return Ok(());
    }
    let sender = Sender {
        // An allowed author is only exempt from a wider block here, and keeps the verdict on arrival.
        is_authenticated: true,
        envelope: original.sender.as_ref().and_then(SmtpAddress::address),
        ..Sender::claimed(&original.octets[..header::length(original.octets)])
    };
    let earlier = envelope.verdict.clone().unwrap_or_else(Verdict::of_submitted);
    if let Some(verdict) = lists.verdict(&sender, &accounts, earlier).await? {
        // The first verdict that names an account counts.
        envelope.account_verdicts.insert(0, verdict);
    }
    Ok(())
}
