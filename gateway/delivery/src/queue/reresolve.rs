//! Resolves remote recipients of queued mail again, in case their domain has become local.

use sterna_storage_directory::Resolution;
use sterna_storage_types::QueueId;

use super::mailbox_servers::MailboxServers;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, Forward, Recipient, RecipientState};
use crate::deliver::{RecipientFailure, expand, storage_reply};
use crate::outbound::{DeliveryResult, RecipientResult};

/// The status code for a domain that has no mail host other than this server (RFC 5321 §5.1).
const ROUTING_LOOP: &str = "5.4.6";

impl Worker {
    /// Resolves the due remote recipients again, and replaces those that are now local. Returns the
    /// recipients to try, and whether every answer came from a current directory replica. The replica is not
    /// current while this node is cut off from its cluster.
    pub(super) async fn reresolve_local(
        &self,
        id: QueueId,
        envelope: &mut Envelope,
        due: Vec<usize>,
        servers: &MailboxServers,
    ) -> (Vec<usize>, bool) {
        let mut positions = Vec::with_capacity(due.len());
        let mut all_current = true;
        let mut unknown = Vec::new();
        for index in due {
            let recipient = &envelope.recipients[index];
            let address =
                recipient.directory_address().filter(|_| recipient.target == DeliveryTarget::Remote);
            let Some(address) = address else {
                positions.push(index);
                continue;
            };
            match self.inner.parts.directory.resolve(&address).await {
                Ok(Resolution::NotLocal { is_current }) => {
                    all_current &= is_current;
                    positions.push(index);
                }
                // The recipient's domain has its mailboxes on another server. That server decides whether the
                // recipient exists.
                Ok(Resolution::Unknown) if servers.destination(recipient).is_some() => positions.push(index),
                Ok(Resolution::Deliver { accounts, forwards, .. })
                    if accounts.is_empty() && forwards.iter().eq([&address]) =>
                {
                    positions.push(index);
                }
                Ok(Resolution::Unknown) => unknown.push((index, no_such_user())),
                Ok(Resolution::Deliver { accounts, forwards, .. }) => {
                    let wanted =
                        expand::ResolvedRecipient::local(recipient.address.clone(), accounts, &forwards);
                    positions.extend(replace_recipient(envelope, index, &wanted));
                }
                Err(error) => {
                    tracing::warn!(%id, %error, "recipient lookup failed, treating the address as remote");
                    all_current = false;
                    positions.push(index);
                }
            }
        }
        self.record_failures(id, envelope, servers, unknown);
        (positions, all_current)
    }
}

/// Returns the failure for an unknown recipient. The failure is temporary, since the accounts of a new domain
/// may be created a moment after the domain.
fn no_such_user() -> RecipientFailure {
    let status = "4.1.1".to_owned();
    let text = storage_reply::NO_SUCH_USER.text().to_owned();
    RecipientFailure { is_temporary: true, status, text, host: None }
}

/// Replaces a recipient by its expansion, keeping DSN options and attempts. Leaves out addresses that are
/// already recipients of the message. Returns the positions of the new recipients.
fn replace_recipient(
    envelope: &mut Envelope,
    index: usize,
    resolved: &expand::ResolvedRecipient,
) -> Vec<usize> {
    let before = envelope.recipients[index].clone();
    let into = expand::expand(std::slice::from_ref(resolved), before.next_attempt);
    let goes_there = |new: &Recipient, known: &Recipient| match new.target {
        DeliveryTarget::Local { .. } => known.target == new.target,
        DeliveryTarget::Remote => known.address == new.address,
    };
    let served = || envelope.recipients.iter().filter(|known| known.state != RecipientState::Failed);
    let is_new = |new: &Recipient| !served().any(|known| goes_there(new, known));
    let heir = |new: Recipient| Recipient { address: new.address, target: new.target, ..before.clone() };
    let mut heirs: Vec<Recipient> = into.into_iter().filter(is_new).map(heir).collect();
    let Some(last) = heirs.pop() else {
        envelope.finish_recipient(index, RecipientState::Delivered);
        return Vec::new();
    };
    envelope.recipients[index] = last;
    let more = envelope.recipients.len()..envelope.recipients.len() + heirs.len();
    envelope.recipients.extend(heirs);
    let positions: Vec<usize> = std::iter::once(index).chain(more).collect();
    let recipients: Vec<u32> = positions.iter().filter_map(|at| u32::try_from(*at).ok()).collect();
    if let Some(route) = envelope.routes.as_ref().map(|routes| routes.of(index).clone()) {
        envelope.set_route(route, &recipients);
    }
    if resolved.is_forwarded() {
        let address = envelope.forwarded_by(index).unwrap_or(&before.address).clone();
        envelope.forwards.push(Forward { address, recipients });
    }
    positions
}

/// Turns a routing loop (the domain's only mail host is this server) into a temporary failure. The domain may
/// have become local a moment ago, and this node's replica of the directory may not show that yet.
pub(super) fn loop_as_temporary(delivery: DeliveryResult) -> DeliveryResult {
    let doubt = |outcome: RecipientResult| match outcome {
        RecipientResult::Refused(refusal) if refusal.status == ROUTING_LOOP && refusal.host.is_none() => {
            RecipientResult::Refused(RecipientFailure {
                is_temporary: true,
                status: "4.4.6".to_owned(),
                ..refusal
            })
        }
        other => other,
    };
    match delivery {
        DeliveryResult::Attempted(outcomes) => {
            DeliveryResult::Attempted(outcomes.into_iter().map(doubt).collect())
        }
        other => other,
    }
}
