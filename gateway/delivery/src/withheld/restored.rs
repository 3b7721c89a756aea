//! Holds the outgoing mail of an installation that was restored to an earlier state, because it may have been sent or
//! cancelled since. The administrators' digest names it.

use bytes::Bytes;
use sterna_storage_kv::Database;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::{Queue, hold_restored};
use sterna_storage_types::{Error, QueueId, Result, Timestamp, boxed};

use crate::deliver::envelope::{DeliveryTarget, Envelope, LastFailure, Recipient};

/// The reason that the queue shows. `sterna queue release --error restored` selects by it.
pub(super) const RESTORED: &str = "restored from a backup, so it may have been sent already";
/// The reason until the hold begins. It marks recipients in stored entries, so it must not change.
const AWAITS_HOLD: &str = "restored from a backup, to be held after the local deliveries";

/// Holds each entry that waits for recipients elsewhere, unless its scheduled time has not come. If it also waits for
/// local ones, the queue worker holds it after those. Returns their number. `mail` is the mail store in `database`.
#[boxed]
pub async fn hold_outgoing(database: &Database, mail: &MailStore) -> Result<u64> {
    let held = hold_restored(database, &with_reason).await?;
    if held > 0 {
        mail.resume_administrators_digest().await?;
    }
    Ok(held)
}

/// Like [`Queue::release`]. If the entry still awaits its hold, that is waived. This fails with `Invalid` during an attempt.
#[boxed]
pub async fn release_queued(queue: &Queue, id: QueueId) -> Result<()> {
    let is_marked =
        |payload: &Bytes| Envelope::decode(payload).is_ok_and(|one| one.recipients.iter().any(awaits_hold));
    let waits = match queue.entry(id).await {
        Err(Error::Corrupt(_)) => false,
        listed => listed.map(|one| !one.entry.held && is_marked(&one.entry.payload))?,
    };
    if !waits {
        return queue.release(id).await;
    }
    let rewritten = queue.rewrite(id, queue.now(), |payload| {
        let mut envelope = Envelope::decode(payload)?;
        remove_marks(&mut envelope);
        Ok(envelope.payload())
    });
    rewritten.await
}

/// Returns the payload with the reason for its hold, and whether that can begin. Returns `None` if the entry needs none.
fn with_reason(payload: &Bytes) -> Option<(Bytes, bool)> {
    let mut envelope = Envelope::decode(payload).ok()?;
    let at = Timestamp::now();
    if envelope.future_release.as_ref().is_some_and(|release| !release.is_released && release.at > at) {
        return None;
    }
    let outside = envelope.recipients.iter_mut().filter(|one| one.target == DeliveryTarget::Remote);
    for recipient in outside.filter(|one| !one.is_final()) {
        let text = AWAITS_HOLD.into();
        recipient.last_failure = Some(LastFailure { at, status: "4.3.0".into(), text, host: None });
    }
    if !envelope.recipients.iter().any(awaits_hold) {
        return None;
    }
    let is_held = begin_hold(&mut envelope);
    Some((envelope.payload(), is_held))
}

/// Returns whether the recipient gets no attempt, because its entry is to be put on hold.
pub(crate) fn awaits_hold(recipient: &Recipient) -> bool {
    !recipient.is_final() && recipient.last_failure.as_ref().is_some_and(|last| last.text == AWAITS_HOLD)
}

/// Returns whether the entry must be put on hold now, and if so lets its recipients be tried after the release.
/// Mail for a mailbox here must neither wait, nor be cancelled with the rest, so it comes first.
pub(crate) fn begin_hold(envelope: &mut Envelope) -> bool {
    let mut pending = envelope.recipients.iter().filter(|one| !one.is_final()).peekable();
    if pending.peek().is_none() || !pending.all(awaits_hold) {
        return false;
    }
    remove_marks(envelope);
    true
}

fn remove_marks(envelope: &mut Envelope) {
    let marked = envelope.recipients.iter_mut().filter(|one| awaits_hold(one));
    for last in marked.filter_map(|one| one.last_failure.as_mut()) {
        last.text = RESTORED.into();
    }
}
