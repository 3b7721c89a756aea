//! Applies the recipients' lists of blocked senders to submitted mail, which is not judged otherwise.

use sterna_gateway_checks::spam::{Advisor, Sender};
use sterna_gateway_checks::{Action, Judged, PolicyConfig};
use sterna_gateway_message::header;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_types::{AccountId, Result};

use super::receive::PendingMessage;

/// Makes the message junk for each recipient that has blocked its sender.
pub(super) async fn apply(
    advisor: &Advisor,
    policy: &PolicyConfig,
    is_author_confirmed: bool,
    message: &mut PendingMessage,
) -> Result<()> {
    let mut accounts: Vec<AccountId> = Vec::new();
    // A user's list must not replace the verdict of a domain, which may put the message into quarantine.
    let is_ruled = |domain| {
        let mut verdicts = message.judged.iter().flat_map(|judged| &judged.domain_verdicts);
        verdicts.any(|one| one.domain == domain && one.verdict.action == Action::Junk)
    };
    for recipient in &message.transaction.recipients {
        let wanted = &recipient.admission.wanted;
        let all = wanted.accounts.iter().chain(&wanted.external.accounts);
        accounts.extend(all.filter(|account| !is_ruled(account.domain)).map(|account| account.id));
    }
    // Users may block their own domain and still write to themselves.
    accounts.retain(|id| message.submitter.is_none_or(|submitter| submitter.account != *id));
    if accounts.is_empty() {
        return Ok(());
    }
    accounts.sort_unstable();
    accounts.dedup();
    let sender = Sender {
        is_authenticated: is_author_confirmed,
        envelope: message.transaction.sender.as_ref().and_then(SmtpAddress::address),
        ..Sender::claimed(&message.octets[..header::length(&message.octets)])
    };
    let blocking = advisor.blocking(&sender, accounts).await?;
    if !blocking.is_empty() {
        message.judged = Some(Judged::blocked(message.judged.take(), blocking, policy));
    }
    Ok(())
}
