//! Keeps the stored submission of a queue entry current. Its statuses derive from the envelope, and are written in
//! the same transactions.

use std::collections::HashSet;

use sterna_storage_kv::Transaction;
use sterna_storage_mail::queue::{Queue, SentRecipients};
use sterna_storage_mail::submissions;
use sterna_storage_mail::submissions::{DeliveryOutcome, DeliveryStatus, NewSubmission, STATUS_TEXTS_OCTETS};
use sterna_storage_types::{QueueId, Result};

use super::envelope::{Envelope, Recipient, RecipientState};
use super::submission::TrackedSubmission;

/// What a new queue entry needs besides its envelope if an account has sent it.
pub(super) struct Submitted<'a> {
    pub(super) submission: Option<&'a NewSubmission>,
    pub(super) sent: Option<SentRecipients>,
}

/// Stores the submission of an entry that this transaction has added, and counts a scheduled entry against the limits
/// of its sender. Fails with `Denied` if they are reached.
pub(super) async fn begin(
    tx: &mut Transaction,
    queue: &Queue,
    id: QueueId,
    envelope: &Envelope,
    submitted: Submitted<'_>,
) -> Result<()> {
    if let Some(account) = envelope.origin.account.filter(|_| envelope.is_scheduled()) {
        queue.schedule(tx, id, account, submitted.sent).await?;
    }
    if let (Some(tracked), Some(new)) = (&envelope.submission, submitted.submission) {
        queue.set_submitter(tx, id, tracked.account).await?;
        submissions::add(tx, tracked.account, id, new, statuses(envelope, tracked)).await?;
    }
    Ok(())
}

/// Writes the state of the recipients to the entry's submission, if it has one.
pub(crate) async fn update(tx: &mut Transaction, id: QueueId, envelope: &Envelope) -> Result<()> {
    match &envelope.submission {
        Some(tracked) => {
            submissions::set_statuses(tx, tracked.account, id, statuses(envelope, tracked)).await
        }
        None => Ok(()),
    }
}

/// Returns the status of each address that the sender has named.
fn statuses(envelope: &Envelope, tracked: &TrackedSubmission) -> Vec<DeliveryStatus> {
    let forwarded: HashSet<&u32> = envelope.forwards.iter().flat_map(|forward| &forward.recipients).collect();
    let reply_octets = STATUS_TEXTS_OCTETS / tracked.recipients.len().max(1);
    let of_address = |positions: &Vec<u32>| {
        let recipients = positions.iter().filter_map(|at| Some((at, envelope.recipients.get(*at as usize)?)));
        let Some((at, recipient)) = recipients.min_by_key(|(_, recipient)| rank(outcome(recipient))) else {
            // A content filter has removed the address.
            return DeliveryStatus { outcome: DeliveryOutcome::Relayed, reply: String::new() };
        };
        // As in a DSN, the reply for the target of a forward is left out, because it may reveal the target.
        let mut reply = if forwarded.contains(at) { String::new() } else { reply(recipient) };
        reply.truncate(reply.floor_char_boundary(reply_octets));
        DeliveryStatus { outcome: outcome(recipient), reply }
    };
    tracked.recipients.iter().map(of_address).collect()
}

/// Orders the outcomes for an address with several recipients: it is queued until all are final, and has failed only if
/// all have.
fn rank(outcome: DeliveryOutcome) -> u8 {
    match outcome {
        DeliveryOutcome::Queued => 0,
        DeliveryOutcome::Delivered => 1,
        DeliveryOutcome::Relayed => 2,
        DeliveryOutcome::Failed | DeliveryOutcome::Canceled => 3,
    }
}

fn outcome(recipient: &Recipient) -> DeliveryOutcome {
    match recipient.state {
        RecipientState::Pending => DeliveryOutcome::Queued,
        RecipientState::Delivered => DeliveryOutcome::Delivered,
        RecipientState::Relayed { .. } => DeliveryOutcome::Relayed,
        RecipientState::Failed => DeliveryOutcome::Failed,
    }
}

/// Returns the last reply for a recipient in one line. A failure without a reply gets the form of one (RFC 8621 §7).
fn reply(recipient: &Recipient) -> String {
    let text = match (&recipient.state, &recipient.last_failure) {
        (RecipientState::Relayed { reply, .. }, _) => reply.clone(),
        (RecipientState::Delivered, _) | (_, None) => String::new(),
        (state, Some(failure)) => {
            let code = failure.text.split(' ').next().filter(|code| code.len() == 3);
            match (code.is_some_and(|code| code.parse::<u16>().is_ok()), state) {
                (true, _) => failure.text.clone(),
                (false, RecipientState::Pending) => format!("451 {} {}", failure.status, failure.text),
                (false, _) => format!("554 {} {}", failure.status, failure.text),
            }
        }
    };
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{AccountId, DomainId, Timestamp};

    use super::*;
    use crate::deliver::RecipientFailure;
    use crate::deliver::envelope::{DeliveryTarget, Forward, Origin};

    #[test]
    fn statuses_combine_targets_and_hide_forwards() {
        let now = Timestamp::from_secs(1);
        let address = || "a@x.example".parse().expect("valid");
        let recipients = vec![Recipient::new(address(), DeliveryTarget::Remote, now); 4];
        let mut envelope = Envelope::new(None, recipients, DomainId(1), Origin::here(now));
        envelope.forwards.push(Forward { address: address(), recipients: vec![1] });
        let refusal = || RecipientFailure::permanent("5.1.1", "550 5.1.1 no\nsecret@y.example", None);
        envelope.record_failure(0, refusal(), now);
        envelope.record_failure(1, refusal(), now);
        envelope.record_failure(2, RecipientFailure::temporary("4.4.1", "no connection", None), now);
        envelope.finish_recipient(3, RecipientState::Delivered);
        let recipients = vec![vec![0], vec![1], vec![3, 2], vec![0, 3]];
        let found = statuses(&envelope, &TrackedSubmission { account: AccountId(1), recipients });
        let found: Vec<_> = found.iter().map(|status| (status.outcome, status.reply.as_str())).collect();
        let expected = [
            (DeliveryOutcome::Failed, "550 5.1.1 no secret@y.example"),
            (DeliveryOutcome::Failed, ""),
            (DeliveryOutcome::Queued, "451 4.4.1 no connection"),
            (DeliveryOutcome::Delivered, ""),
        ];
        assert_eq!(found, expected);
    }
}
