//! Describes the held mail that no user's digest shows, for the digest of the administrators.

use std::collections::BTreeMap;

use sterna_storage_directory::Directory;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::DueDigest;
use sterna_storage_mail::queue::Queue;
use sterna_storage_types::{DomainId, Error, QueueId, Result};

use super::restored::RESTORED;
use crate::deliver::envelope::Envelope;
use crate::deliver::forwarding;
use crate::deliver::rule_actions::{REFUSED, is_in_company};

/// Maximum messages on hold in the queue that one digest announces. Another digest soon has the others.
pub(super) const DIGEST_HOLDS: usize = 10_000;
/// Number of waiting recipients of a message that are examined for their domains.
const EXAMINED_RECIPIENTS: usize = 100;

/// Held mail that concerns one domain.
pub(super) struct UnseenMail {
    /// The domain. With `None`, only administrators of the server are told.
    pub(super) domain: Option<DomainId>,
    /// An address of that domain for which the mail waits; empty if the mail is on its way out.
    pub(super) to: String,
    pub(super) held: Held,
}

/// Where mail is held.
pub(super) enum Held {
    /// One message is on hold in the queue.
    InQueue { id: QueueId, sender: String, cause: Cause },
    /// These messages are in the quarantine of an account.
    InQuarantine { due: DueDigest, ids: Vec<QueueId> },
}

/// Why a message is on hold.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    /// It is junk, and is not passed on.
    Junk,
    /// Its delivery has failed, and the sender gets no DSN.
    Failure,
    /// A restore has brought it back.
    Restored,
    /// Any other reason, such as a command or crashes.
    Other,
}

/// Describes queue entries, each once for each domain that it concerns. The targets of forwards are left out, and so
/// are replies, which may quote the message.
pub(super) async fn on_hold(
    directory: &Directory,
    queue: &Queue,
    ids: &[QueueId],
) -> Result<Vec<UnseenMail>> {
    let mut found = Vec::new();
    for id in ids.iter().copied() {
        let payload = match queue.entry(id).await {
            Err(Error::NotFound(_)) => continue,
            listed => listed?.entry.payload,
        };
        let Ok(envelope) = Envelope::decode(&payload) else {
            let held = Held::InQueue { id, sender: String::new(), cause: Cause::Other };
            found.push(UnseenMail { domain: None, to: String::new(), held });
            continue;
        };
        let forwarders = envelope.forwarders();
        let mut domains = BTreeMap::new();
        let mut cause = Cause::Other;
        let waiting = envelope.recipients.iter().enumerate().filter(|(_, one)| !one.is_final());
        for (at, recipient) in waiting.take(EXAMINED_RECIPIENTS) {
            let is_restored = recipient.last_failure.as_ref().is_some_and(|last| last.text == RESTORED);
            let failure = recipient.last_failure.as_ref().filter(|_| !is_restored);
            if is_restored || matches!(cause, Cause::Restored) {
                cause = Cause::Restored;
            } else if forwarding::was_held(recipient) {
                cause = Cause::Junk;
            } else if envelope.holds_on_failure && failure.is_some() {
                cause = if envelope.is_junk(envelope.body_domain) { Cause::Junk } else { Cause::Failure };
            }
            let forwarder = forwarders.get(&at).copied();
            let group = envelope.groups.as_ref().and_then(|groups| groups.passed.last());
            let named = forwarder.unwrap_or(&recipient.address);
            // Another company must not learn of mail that a rule has kept from it, or that waits with its sender.
            let named = match (failure, envelope.submitter_domain) {
                (Some(failure), _) if failure.text == REFUSED && forwarder.is_none() && group.is_some() => {
                    group.cloned()
                }
                (None, Some(own)) if group.is_none() && !is_in_company(directory, named, own).await? => None,
                _ => named.address(),
            };
            if let Some(named) = named
                && let Some(domain) = directory.receiving_domain(named.domain()).await?
            {
                domains.entry(domain.id).or_insert_with(|| named.to_string());
            }
        }
        if domains.is_empty() {
            domains.insert(envelope.submitter_domain.unwrap_or(envelope.body_domain), String::new());
        }
        for (domain, to) in domains {
            let held = Held::InQueue { id, sender: envelope.logged_sender(), cause };
            found.push(UnseenMail { domain: Some(domain), to, held });
        }
    }
    Ok(found)
}
