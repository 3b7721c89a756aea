//! Keeps mail from circling between this system and the server of a relay domain. If each expects the other to have
//! a mailbox, a relayed message comes back for the same recipient. It then waits in the queue, and is relayed again
//! only a few times. Each attempt resolves the recipient anew, so it arrives as soon as its account is here.

use std::time::Duration;

use sterna_gateway_message::header;
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::Result;

use super::remote::DueRecipients;
use super::worker::Worker;
use crate::deliver::RecipientFailure;
use crate::deliver::envelope::{Envelope, Recipient};
use crate::deliver::relay_marks::{FoundMarks, RelayMarks};
use crate::outbound::DeliveryRequest;

/// How long a message waits after its first, second and third return. After that only an administrator's retry
/// relays it. Each round adds Received fields, and servers bounce mail that has a few dozen.
const RETURN_WAITS: [Duration; 3] =
    [Duration::from_secs(5 * 60), Duration::from_secs(60 * 60), Duration::from_secs(8 * 60 * 60)];
/// How much of a header is searched for marks. Only the fields of the other server's rounds precede them.
const MARKED_OCTETS: u64 = 256 * 1024;

/// Routing loop detected (RFC 3463 §3.5).
const RETURNED_STATUS: &str = "4.4.6";
const RETURNED: &str =
    "the domain's other server has sent the message back: it expects the mailbox to be here";

impl Worker {
    async fn relay_marks(&self) -> Result<&RelayMarks> {
        if let Some(marks) = self.inner.relay_marks.get() {
            return Ok(marks);
        }
        let secret = self.inner.parts.directory.mail_secret().await?;
        Ok(self.inner.relay_marks.get_or_init(|| RelayMarks::new(secret.expose())))
    }

    /// Adds the mark to a request for the server of a relay domain. Without the key, the message goes unmarked, and
    /// makes one more round at worst.
    pub(super) async fn add_relay_mark(&self, request: &mut DeliveryRequest) {
        let Ok(marks) = self.relay_marks().await else { return };
        let recipients: Vec<_> = request.transaction.recipients.iter().map(|one| &one.address).collect();
        request.content = request.content.with_field(&marks.field(&recipients));
        request.transaction.size_octets = request.content.octets();
    }

    /// Defers the recipients for which the message has come back too recently, and removes them from `due`.
    pub(super) async fn defer_returned(
        &self,
        entry: &Entry,
        envelope: &mut Envelope,
        due: &mut DueRecipients,
    ) {
        let is_from_outside = envelope.origin.account.is_none() && envelope.origin.peer.is_some();
        if !is_from_outside || !due.servers.has_any() || due.retry_requested.is_some() {
            return;
        }
        let is_unchecked = |at: &usize| {
            let recipient = &envelope.recipients[*at];
            due.servers.destination(recipient).is_some() && !recipient.is_final() && may_wait(recipient)
        };
        let unchecked: Vec<usize> = due.positions.iter().copied().filter(is_unchecked).collect();
        if unchecked.is_empty() {
            return;
        }
        let (waiting, failure) = match self.returned(entry, envelope, &unchecked).await {
            Ok(waiting) => (waiting, RecipientFailure::temporary(RETURNED_STATUS, RETURNED, None)),
            Err(error) => (unchecked, RecipientFailure::from(&error).into_temporary()),
        };
        let is_first = waiting.iter().any(|at| envelope.recipients[*at].attempts == 0);
        if is_first && failure.status == RETURNED_STATUS {
            // Meaning: each of the two servers sends a recipient's mail to the other.
            // Remedy: see [mail that comes back](docs/reference/rare-moving.md#mail-that-comes-back).
            tracing::warn!(id = %entry.id, "relayed message has come back, waiting");
        }
        due.positions.retain(|at| !waiting.contains(at));
        self.record_failures(
            entry.id,
            envelope,
            &due.servers,
            waiting.into_iter().map(|at| (at, failure.clone())),
        );
    }

    /// Returns those recipients at `positions` that must wait.
    async fn returned(&self, entry: &Entry, envelope: &Envelope, positions: &[usize]) -> Result<Vec<usize>> {
        let length = entry.body_size.min(MARKED_OCTETS);
        let _memory = self.reserve_memory(2 * length).await?;
        let reader = self.open_message(entry.body).await?;
        let start = reader.read_all(0..length.min(reader.len())).await?;
        let found = FoundMarks::of(&start[..header::length(&start)]);
        if found.is_empty() {
            return Ok(Vec::new());
        }
        let marks = self.relay_marks().await?;
        let age = self.inner.parts.queue.now().since(entry.created);
        let waits = |at: &usize| must_wait(marks.count(&found, &envelope.recipients[*at].address), age);
        Ok(positions.iter().copied().filter(waits).collect())
    }
}

/// Returns whether the recipient has yet to pass the check. The message is not read again for each retry while the
/// other server is down.
fn may_wait(recipient: &Recipient) -> bool {
    recipient.last_failure.as_ref().is_none_or(|last| last.status == RETURNED_STATUS)
}

/// Returns whether a message still waits that has come back `returns` times, the last time `age` ago.
fn must_wait(returns: usize, age: Duration) -> bool {
    returns.checked_sub(1).is_some_and(|round| RETURN_WAITS.get(round).is_none_or(|wait| age < *wait))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_grow_longer_and_end() {
        let waiting = |minutes: u64| {
            [0, 1, 2, 3, 4].map(|returns| must_wait(returns, Duration::from_secs(minutes * 60)))
        };
        assert_eq!(waiting(0), [false, true, true, true, true]);
        assert_eq!(waiting(10), [false, false, true, true, true]);
        assert_eq!(waiting(10_000), [false, false, false, false, true]);
    }
}
