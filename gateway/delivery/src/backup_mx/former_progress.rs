//! Keeps this installation from sending what a former primary region has sent, cancelled or put on hold. This
//! concerns the entries that were queued in both regions.
//!
//! An entry is removed here if the former region no longer has it. That needs proof that the former node has
//! ever had it: the reservation of its queue id, or a store clock well past its creation. A merge records the
//! reservations of the finished entries, so that the folder of a node that stopped earlier does not queue
//! them again.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::{FormerEntry, Queue, entry_ids};
use sterna_storage_transfer::standby::FormerPrimary;
use sterna_storage_types::{Error, QueueId, Result, Timestamp, boxed};

use super::primary::PrimaryStores;
use crate::deliver::envelope::{DeliveryTarget, RecipientState, local_operation};
use crate::deliver::{Envelope, queue_id_reservation};

/// Time after its creation by which an entry is certain to be committed.
const ENTRY_COMMIT_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Number of entries that are read at once to find the overdue ones.
const OVERDUE_BATCH: usize = 1_000;

/// When the progress of an entry is taken over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// At once, if the former region has put no copy into a mailbox.
    BeforeMailboxes,
    /// Once those copies are merged. They may need the entry's body.
    AfterMailboxes,
}

/// Puts the scheduled messages on hold whose time has come, after a promotion and before the queue worker starts.
/// The former primary region may have sent them. A merge of that region then removes or releases them.
#[boxed]
pub async fn hold_overdue(queue: &Queue) -> Result<()> {
    let now = Timestamp::now();
    let mut after = None;
    loop {
        let page = queue.list(after, OVERDUE_BATCH).await?;
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.entry.id);
        for listed in &page {
            let id = listed.entry.id;
            let release = Envelope::decode(&listed.entry.payload).ok().and_then(|one| one.future_release);
            if release.is_some_and(|release| !release.is_released && release.at <= now) {
                queue.hold_overdue(id).await?;
                // Meaning: its time had passed at a promotion.
                // Remedy: [merge the old region](docs/reference/rare-operations.md#merge-of-mail), or
                // release or cancel the message `id`.
                tracing::warn!(%id, "scheduled message put on hold, the former primary region may have sent it");
            }
        }
    }
}

/// Applies to the entries of `here` what `former` has done with them. Safe to repeat.
pub(super) async fn follow_queue(former: &FormerPrimary, here: &PrimaryStores, stage: Stage) -> Result<()> {
    let mut after = None;
    loop {
        let ids = entry_ids(&here.database, after).await?;
        let Some(last) = ids.last() else { return Ok(()) };
        after = Some(*last);
        for id in ids {
            let has_copies = !former.mail().delivered_bodies(id).await?.is_empty();
            if has_copies != (stage == Stage::AfterMailboxes) || !here.queue.is_known_id(id).await? {
                continue;
            }
            match follow_entry(former, &here.queue, id).await {
                // The entry has left this queue meanwhile.
                Err(Error::NotFound(_)) => {}
                Err(error @ Error::Corrupt(_)) => {
                    // Meaning: a merge leaves out the message `id`, or the state of its delivery.
                    // Remedy: see `error`, and the report of the merge.
                    tracing::error!(%id, %error, "queued message of the former primary region cannot be read");
                }
                followed => followed?,
            }
        }
    }
}

async fn follow_entry(former: &FormerPrimary, queue: &Queue, id: QueueId) -> Result<()> {
    let Some(entry) = FormerEntry::read(former.database(), id).await? else {
        if has_accepted(former, queue, id).await? {
            queue.remove_finished(former.database(), id).await?;
            // Meaning: a merge keeps the message `id` from being sent again.
            // Remedy: nothing.
            tracing::info!(%id, "queued message removed, the former primary region has sent or cancelled it");
        }
        return Ok(());
    };
    let theirs = former_envelope(former, &entry).await?;
    let merge = |payload: &Bytes| -> Result<Option<Bytes>> {
        Ok(with_progress(Envelope::decode(payload)?, &theirs).map(|envelope| envelope.payload()))
    };
    queue.follow_former(&entry, !former.is_stale(), &merge).await
}

/// Returns whether the former node is certain to have had the entry. It may have stopped before.
async fn has_accepted(former: &FormerPrimary, queue: &Queue, id: QueueId) -> Result<bool> {
    if former.has_done(queue_id_reservation(id)).await? {
        return Ok(true);
    }
    // The reservation expires after a day.
    let is_old = queue.entry(id).await?.entry.created.plus(ENTRY_COMMIT_TIMEOUT) < former.now();
    Ok(is_old && queue.was_queued_at(former.loss(), id).await?)
}

/// Returns the envelope of an entry of the former primary region, with all deliveries that it has made.
pub(super) async fn former_envelope(former: &FormerPrimary, entry: &FormerEntry) -> Result<Envelope> {
    let mut envelope = Envelope::decode(&entry.entry.payload)?;
    for position in 0..envelope.recipients.len() {
        let recipient = &envelope.recipients[position];
        let DeliveryTarget::Local { account, .. } = recipient.target else { continue };
        // The node may have stopped after it delivered the copy and before it updated the entry.
        if !recipient.is_final() && former.has_done(local_operation(entry.entry.id, account)).await? {
            envelope.finish_recipient(position, RecipientState::Delivered);
        }
    }
    Ok(envelope)
}

/// Returns `own` with the recipients finished that `theirs` has finished, or `None` if that changes nothing.
fn with_progress(mut own: Envelope, theirs: &Envelope) -> Option<Envelope> {
    if own.is_scheduled() {
        // The release has signed the message and queued its archive copies.
        return (!theirs.is_scheduled()).then(|| theirs.clone());
    }
    let mut has_changed = false;
    for (recipient, other) in own.recipients.iter_mut().zip(&theirs.recipients) {
        // An unreported failure may still become a hold, and an administrator may have ended that hold here.
        let is_finished = other.is_final() && (other.reported || other.state != RecipientState::Failed);
        if is_finished && !recipient.is_final() && recipient.address == other.address {
            *recipient = other.clone();
            has_changed = true;
        }
    }
    has_changed.then_some(own)
}
