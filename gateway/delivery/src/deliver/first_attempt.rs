//! First delivery attempt for a message that this node has just queued. It delivers to the local recipients
//! while the SMTP reply is being sent. Everything else is left to the queue worker.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_net::budget::Reservation;
use sterna_storage_kv::Database;
use sterna_storage_mail::queue::{Claim, Queue};
use sterna_storage_types::Timestamp;

use super::claim_end::EndBackoff;
use super::envelope::Envelope;
use super::local::{DueCopies, LocalDelivery, LocalMessage};
use super::parties::count_failures;
use super::{metrics, submission_status};

/// Delay before the queue retries a local delivery that failed when the message was accepted.
const LOCAL_RETRY_FIRST: Duration = Duration::from_secs(60);
/// First backoff after the result of a local delivery could not be saved.
const QUEUE_WRITE_BACKOFF: Duration = Duration::from_millis(200);

/// A message that was just queued, still in memory.
pub(super) struct QueuedMessage {
    /// This node's claim on the queue entry.
    pub(super) claim: Claim,
    pub(super) envelope: Envelope,
    pub(super) octets: Bytes,
    /// The memory reservation for `octets`.
    pub(super) memory: Option<Reservation>,
}

/// Delivers to the local recipients, then ends the claim.
pub(super) async fn attempt(
    local: &LocalDelivery,
    queue: &Queue,
    database: &Database,
    message: QueuedMessage,
) {
    let QueuedMessage { claim, mut envelope, octets, memory } = message;
    let id = claim.entry.id;
    let all = DueCopies { positions: (0..envelope.recipients.len()).collect(), quotas: HashMap::new() };
    let loaded = LocalMessage::new(octets, Some(&claim.entry), memory);
    let failures = local.deliver(id, &mut envelope, all, loaded).await;
    let retry_at = queue.now().plus(LOCAL_RETRY_FIRST);
    count_failures(local.tally(), &envelope, &failures);
    for (recipient, failure) in failures {
        metrics::not_delivered(&envelope.recipients[recipient].target, failure.is_temporary);
        envelope.record_failure(recipient, failure, retry_at);
    }
    end_claim(queue, database, &claim, &envelope).await;
}

/// Removes the entry if it is done, else reschedules it for the queue worker.
async fn end_claim(queue: &Queue, database: &Database, claim: &Claim, envelope: &Envelope) {
    let payload = envelope.payload();
    let mut tries = EndBackoff::new(claim.entry.id, QUEUE_WRITE_BACKOFF);
    loop {
        let ended = database.run(async |tx| {
            match envelope.is_done() {
                true => queue.remove_in(tx, claim).await?,
                false => {
                    queue.reschedule_in(tx, claim, next_due(envelope, claim.entry.created), &payload).await?
                }
            }
            submission_status::update(tx, claim.entry.id, envelope).await
        });
        if tries.wait_unless_done(ended.await).await {
            return;
        }
    }
}

/// Returns when the queue worker should process the entry: the earliest time at which a recipient is due. A
/// pending recipient is due at its next attempt. A recipient that only needs a DSN is due at `at_once`.
fn next_due(envelope: &Envelope, at_once: Timestamp) -> Timestamp {
    let unfinished = envelope.recipients.iter().filter(|one| !one.is_final() || !one.reported);
    let due = unfinished.map(|one| if one.is_final() { at_once } else { one.next_attempt });
    due.min().unwrap_or(at_once)
}
