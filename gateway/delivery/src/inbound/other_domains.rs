//! Applies the rules and phishing checks of the recipients' domains to mail that an account of another domain submits.

use bytes::Bytes;
use sterna_gateway_checks::{Action, DomainChecks, Judged, PassedMessage, Verdict};
use sterna_gateway_smtp::codec::{EnhancedCode, Reply, SmtpAddress};
use sterna_storage_directory::{Directory, is_role};
use sterna_storage_types::{DomainId, DomainName};

use super::receive::PendingMessage;
use super::recipients::recipient_domains;
use crate::deliver::further_domains;
use crate::deliver::storage_reply::reply_for;

/// Adds the verdicts of the recipients' domains. As on port 25, the message is refused only if the rules of all
/// recipients refuse it. `author_domain` is the domain of the address that the sender's login confirms.
pub(super) async fn check(
    checks: &DomainChecks,
    directory: &Directory,
    author_domain: &DomainName,
    message: &mut PendingMessage,
) -> Result<(), Reply> {
    let own = message.submitter.map(|submitter| submitter.domain);
    let ids = recipient_domains(&message.transaction);
    let others = ids.iter().copied().filter(|id| Some(*id) != own).collect();
    let judged = message.judged.as_ref();
    let verdict_for = |id: DomainId| judged.map(|judged| judged.verdict_for(id).clone());
    let domains = further_domains::concerned(directory, others, &verdict_for).await;
    let domains = domains.map_err(|error| reply_for(&error))?;
    if domains.is_empty() {
        return Ok(());
    }
    let octets = Bytes::from(std::mem::take(&mut message.octets));
    let passed = PassedMessage {
        octets: octets.clone(),
        sender: message.transaction.sender.as_ref().and_then(SmtpAddress::address),
        is_sender_confirmed: true,
        author_domain: Some(author_domain.clone()),
    };
    let found = checks.judge(directory, passed, domains).await;
    // The checks have dropped their clones of `octets`, so this does not copy the message.
    message.octets = Vec::from(octets);
    let found = found.map_err(|error| reply_for(&error))?;
    let Some(first) = found.first() else { return Ok(()) };

    let admitted = || message.transaction.recipients.iter().map(|recipient| &recipient.admission);
    let refusals = found.iter().filter(|one| one.verdict.action == Action::Refuse).count();
    if refusals == ids.len()
        && admitted().all(|one| one.domain.is_some())
        && !admitted().all(|one| is_role(one.wanted.address.local_part()))
    {
        let text = format!("Message refused by policy ({}), id {}", first.verdict.reason, message.id);
        return Err(Reply::with_text(550, EnhancedCode(5, 7, 1), text));
    }
    let judged = message.judged.get_or_insert_with(|| Judged::unchecked(Verdict::of_submitted()));
    further_domains::record(&mut judged.domain_verdicts, found);
    Ok(())
}
