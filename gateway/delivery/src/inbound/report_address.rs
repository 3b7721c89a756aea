//! The address at which each domain receives reports from other mail systems. Mail to this address is parsed
//! on arrival and is not delivered to a mailbox.

use bytes::Bytes;
use sterna_gateway_checks::signatures::Service;
use sterna_gateway_smtp::codec::{EnhancedCode, ForwardPath, Reply};
use sterna_gateway_smtp::driver::MEMORY_TIMEOUT;
use sterna_gateway_smtp::session::{AcceptedRcpt, RcptCommand, Transaction};
use sterna_storage_directory::Directory;
use sterna_storage_types::QueueId;

use super::acceptor::Acceptor;
use super::receive::PendingMessage;
use super::recipients::{Admission, RecipientResolver};
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::storage_reply::{self, TRY_AGAIN};
use crate::reports::attachment::REPORT_UNPACKED_OCTETS;
use crate::reports::{self, ReceiveError};

/// Memory for parsing a report, in addition to the memory of the message that contains it.
pub const REPORT_MEMORY_OCTETS: usize = 8 * REPORT_UNPACKED_OCTETS;

const NO_REPORT: Reply = Reply::new(
    554,
    EnhancedCode(5, 6, 0),
    "This address only accepts DMARC and TLS reports of up to 4 MiB, and found none",
);
/// Reply to a report if the domain in From is not authenticated. The error is temporary, because a failed DNS
/// lookup may be the cause.
const UNCONFIRMED: Reply =
    Reply::new(450, EnhancedCode(4, 7, 1), "Reports need a domain in From that SPF or DKIM confirms");
const SEPARATELY: Reply =
    Reply::new(452, EnhancedCode(4, 5, 3), "The address for reports must be the only recipient");

/// Accepts a domain's report address as a recipient, unless an account or alias uses that address. The report
/// address must be the only recipient. Otherwise the message would be both parsed as a report and delivered
/// to the other recipients, and a single SMTP reply cannot give both results.
pub(super) async fn admit(
    recipients: &RecipientResolver,
    acceptor: &Acceptor,
    accepted: &[AcceptedRcpt<Admission>],
    candidate: &RcptCommand,
) -> Result<Option<Admission>, Reply> {
    if accepted.iter().any(is_report) {
        return Err(SEPARATELY);
    }
    let ForwardPath::Mailbox(path) = &candidate.path else { return Ok(None) };
    let Some(address) = path.address().filter(|_| reports::is_report_address(path.local_part())) else {
        return Ok(None);
    };
    let directory = recipients.directory();
    let failed = |error| storage_reply::reply_for(&error);
    let domain = directory.domain(address.domain()).await.map_err(failed)?;
    let Some(domain) = domain.filter(|domain| domain.enabled && domain.relay.is_none()) else {
        return Ok(None);
    };
    if directory.is_assigned(&address).await.map_err(failed)? {
        return Ok(None);
    }
    if !accepted.is_empty() {
        return Err(SEPARATELY);
    }
    // A backup region has no store for reports.
    if acceptor.database().is_none() {
        return Err(TRY_AGAIN);
    }
    let wanted =
        ResolvedRecipient { remote_addresses: Vec::new(), ..ResolvedRecipient::remote(path.clone()) };
    Ok(Some(Admission { wanted, domain: Some(domain.id) }))
}

/// Returns whether a message is sent to the report address.
pub(super) fn receives(transaction: &Transaction<Admission>) -> bool {
    transaction.recipients.iter().any(is_report)
}

/// Returns the service for which the keys of the message's signatures must be meant.
pub(super) fn service(transaction: &Transaction<Admission>) -> Service {
    if receives(transaction) { Service::Report } else { Service::Mail }
}

/// Returns whether the recipient is a report address that [`admit`] has accepted. Such an address is the only
/// kind of recipient that resolves to neither an account nor a remote address.
fn is_report(recipient: &AcceptedRcpt<Admission>) -> bool {
    let wanted = &recipient.admission.wanted;
    wanted.accounts.is_empty() && wanted.remote_addresses.is_empty()
}

/// Stores the report that a message contains.
pub(super) async fn store(
    acceptor: &Acceptor,
    directory: &Directory,
    mut message: PendingMessage,
) -> Result<QueueId, Reply> {
    let domain = message.transaction.recipients.first().and_then(|one| one.admission.domain);
    let (Some(database), Some(domain)) = (acceptor.database(), domain) else { return Err(TRY_AGAIN) };
    if message.judged.as_ref().is_some_and(|judged| !judged.is_author_confirmed) {
        return Err(UNCONFIRMED);
    }
    let needed_octets = message.octets.len() + REPORT_MEMORY_OCTETS;
    message.memory.grow_to(needed_octets, MEMORY_TIMEOUT).await.map_err(storage_reply::without_memory)?;
    let octets = Bytes::from(std::mem::take(&mut message.octets));
    match reports::receive(database, directory, domain, octets).await {
        Ok(()) => Ok(message.id),
        Err(error) => {
            tracing::info!(id = %message.id, %domain, ?error, "report not stored");
            Err(match error {
                ReceiveError::NoReport => NO_REPORT,
                ReceiveError::TooMany => TRY_AGAIN,
                ReceiveError::Storage(error) => storage_reply::reply_for(&error),
            })
        }
    }
}
