//! Merges the queue of a former primary region into this installation's queue. The merge adds the undelivered
//! messages that only the former region had accepted. Afterwards they are ordinary queued mail.

use sterna_storage_kv::record::Record as _;
use sterna_storage_stores::queue::{Entry, Queue};
use sterna_storage_transfer::standby::FormerPrimary;
use sterna_storage_types::{Error, Result};

use super::hand_over::HAND_OVER_BATCH;
use super::primary::Primary;
use crate::deliver::Envelope;
use crate::deliver::envelope::{DeliveryTarget, RecipientState, local_operation};

/// Result of the merge: the number of queued messages for each outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MergedQueue {
    /// Messages that were added to the queue. In a dry run, the messages that would be added.
    pub new: u64,
    /// Messages that need no merge: either they are or were in this installation's queue, or the former
    /// primary region has delivered them.
    pub known: u64,
    /// Messages that cannot be read.
    pub failed: u64,
}

/// Adds the messages that are queued only in `former` to the queue of `here`. `queue` must be the queue of
/// `here`. The call is idempotent. With `is_dry_run` it only counts the messages.
pub async fn merge_queue(
    former: &FormerPrimary,
    here: &Primary,
    queue: &Queue,
    is_dry_run: bool,
) -> Result<MergedQueue> {
    let mut merged = MergedQueue::default();
    let mut after = None;
    loop {
        let entries = former.queued(after, HAND_OVER_BATCH).await?;
        let Some(last) = entries.last() else { return Ok(merged) };
        after = Some(last.id);
        for entry in &entries {
            if queue.is_known_id(entry.id).await? {
                merged.known += 1;
                continue;
            }
            match merge_entry(former, here, entry, is_dry_run).await {
                Ok(true) => merged.new += 1,
                Ok(false) => merged.known += 1,
                Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => {
                    tracing::error!(id = %entry.id, %error, "queued message of the former primary region cannot be read");
                    merged.failed += 1;
                    continue;
                }
                Err(error) => return Err(error),
            }
            if !is_dry_run {
                queue.add_known_ids(&[entry.id]).await?;
            }
        }
    }
}

/// Merges one queue entry. Returns `false` if the former region had already finished the entry.
async fn merge_entry(
    former: &FormerPrimary,
    here: &Primary,
    entry: &Entry,
    is_dry_run: bool,
) -> Result<bool> {
    let mut envelope = Envelope::decode(&entry.payload)?;
    for position in 0..envelope.recipients.len() {
        let recipient = &envelope.recipients[position];
        let DeliveryTarget::Local { account, .. } = recipient.target else { continue };
        // The node may have stopped after it delivered the copy and before it updated the entry.
        if !recipient.is_final() && former.has_done(local_operation(entry.id, account)).await? {
            envelope.finish_recipient(position, RecipientState::Delivered);
        }
    }
    if envelope.is_done() {
        return Ok(false);
    }
    // `holds_on_failure` suppresses failure DSNs. The message may have waited long for this merge, so
    // external senders get no DSN (invariant I7 in docs/develop/architecture.md). Local users still get one.
    envelope.holds_on_failure |= envelope.origin.account.is_none();
    if !is_dry_run {
        let message = former.queued_message(entry).await?;
        here.commit(entry, envelope, &message).await?;
    }
    Ok(true)
}
