//! Merges the queue of a former primary region into this installation's queue. The merge adds the undelivered
//! messages that only the former region had accepted, with their holds and schedules.

use std::collections::HashSet;

use sterna_storage_bodies::Owner;
use sterna_storage_directory::Addressee;
use sterna_storage_kv::idempotency::OPERATION_RESULTS;
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_kv::merge::former_pairs::next_missing;
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_mail::queue::{Entry, FormerEntry, entry_ids};
use sterna_storage_transfer::standby::FormerPrimary;
use sterna_storage_types::{BodyId, Error, OperationId, QueueId, Result, Timestamp};

use super::former_progress::former_envelope;
use super::primary::{HAND_OVER_RETENTION, PrimaryStores};
use crate::deliver::{Envelope, queue_id_reservation, reserve_queue_id};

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

/// What the merge does with one entry.
enum Outcome {
    /// It is known here, or the former region had finished it.
    Known,
    /// It is added. `hold` is the line of the report if the merge puts it on hold.
    New { hold: Option<&'static str> },
}

/// Adds the messages that are queued only in `former` to the queue of `here`. The call is idempotent. With
/// `is_dry_run` it only counts the messages.
pub(super) async fn merge_queue(
    former: &FormerPrimary,
    here: &PrimaryStores,
    is_dry_run: bool,
    unmerged: &mut Vec<Unmerged>,
) -> Result<MergedQueue> {
    let mut merged = MergedQueue::default();
    let mut queued = HashSet::new();
    let mut after = None;
    loop {
        let ids = entry_ids(former.database(), after).await?;
        let Some(last) = ids.last() else { break };
        after = Some(*last);
        for id in ids {
            queued.insert(queue_id_reservation(id));
            match Box::pin(merge_entry(former, here, id, is_dry_run)).await {
                Ok(Outcome::New { hold }) => {
                    merged.new += 1;
                    unmerged.extend(hold.map(|hold| Unmerged::change(format!("queued message {id}"), hold)));
                }
                Ok(Outcome::Known) => merged.known += 1,
                Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => {
                    tracing::error!(%id, %error, "queued message of the former primary region cannot be read");
                    merged.failed += 1;
                }
                Err(error) => return Err(error),
            }
        }
    }
    if !is_dry_run {
        record_finished(former, here, &queued).await?;
    }
    Ok(merged)
}

/// Returns the id of the marker which says that a merged node has finished a message.
fn finished(reservation: OperationId) -> OperationId {
    OperationId::derived(&[b"finished by a former primary region", &reservation.0])
}

/// Records the messages that `former` has finished: those with a reservation that is not among the `queued` ones. A
/// node that has stopped earlier may still have their entries.
async fn record_finished(
    former: &FormerPrimary,
    here: &PrimaryStores,
    queued: &HashSet<OperationId>,
) -> Result<()> {
    let mut left = OPERATION_RESULTS.all();
    while !left.is_empty() {
        let mut markers = Vec::new();
        for (key, _) in next_missing(former.database(), &here.database, &mut left).await? {
            let Ok(operation) = OPERATION_RESULTS.parse(&key) else { continue };
            // The result of a reservation is a body id. A marker for any other operation does no harm.
            let result = idempotency::load_result::<BodyId>(&mut former.database().begin(), operation).await;
            match result {
                Ok(Some(_)) if !queued.contains(&operation) => markers.push(finished(operation)),
                Ok(_) | Err(Error::Corrupt(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let record = async |tx: &mut Transaction| {
            tx.read_ahead(|| markers.iter().map(|marker| idempotency::key(*marker)));
            let until = tx.now().await?.plus(HAND_OVER_RETENTION);
            for marker in &markers {
                idempotency::renew_marker(tx, *marker, until).await?;
            }
            Ok(())
        };
        here.database.run_idempotent(record).await?;
    }
    Ok(())
}

/// Returns whether this installation has the entry, or knows a later state in which it was finished.
async fn is_known(former: &FormerPrimary, here: &PrimaryStores, id: QueueId) -> Result<bool> {
    let reservation = queue_id_reservation(id);
    let mut tx = here.database.begin();
    Ok(idempotency::is_done(&mut tx, reservation).await?
        || idempotency::is_done(&mut tx, finished(reservation)).await?
        || here.queue.is_known_id(id).await?
        || FormerEntry::read(&here.database, id).await?.is_some()
        // The records of delivered copies outlast the reservation.
        || (former.mail().delivered_bodies(id).await?.is_empty()
            && !here.mail.delivered_bodies(id).await?.is_empty()))
}

/// Returns whether the address of a pending recipient does not lead to its addressee in both regions. This region may
/// know neither the new user of the address nor the change.
async fn has_reassigned_address(
    former: &FormerPrimary,
    here: &PrimaryStores,
    envelope: &Envelope,
) -> Result<bool> {
    for recipient in &envelope.recipients {
        let Some(address) = recipient.remote_address() else { continue };
        let addressee = match recipient.relayed_account() {
            None => former.directory.addressee(&address).await?.and_then(Addressee::account),
            recorded => recorded,
        };
        if let Some(id) = addressee
            && (former.directory.is_reassigned(&address, id).await?
                || here.directory.is_reassigned(&address, id).await?)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Merges one queue entry.
async fn merge_entry(
    former: &FormerPrimary,
    here: &PrimaryStores,
    id: QueueId,
    is_dry_run: bool,
) -> Result<Outcome> {
    if is_known(former, here, id).await? {
        return Ok(Outcome::Known);
    }
    let Some(mut theirs) = FormerEntry::read(former.database(), id).await? else { return Ok(Outcome::Known) };
    let mut envelope = former_envelope(former, &theirs).await?;
    if envelope.is_done() {
        return Ok(Outcome::Known);
    }
    let hold = if former.is_stale() {
        Some("is put on hold: a node that had stopped earlier has it, so it may have been sent")
    } else {
        match has_reassigned_address(former, here, &envelope).await {
            Ok(false) => None,
            Ok(true) => {
                Some("is put on hold: the address of a recipient has got another user in one of the regions")
            }
            Err(Error::Corrupt(_)) => {
                Some("is put on hold: the directory's entry of a recipient cannot be read")
            }
            Err(error) => return Err(error),
        }
    };
    if is_dry_run {
        return Ok(Outcome::New { hold });
    }
    let PrimaryStores { database, bodies, queue, mail, .. } = here;
    if let Some(account) = theirs.submitter()
        && mail.retained_domain(account).await?.is_none()
    {
        theirs.forget_submitter();
    }
    // An account of the gap gets another id when it is created here.
    if let Some(account) = envelope.sender_account
        && mail.retained_domain(account).await?.is_none()
    {
        envelope.sender_account = None;
    }
    let staged = former.copy_body(theirs.entry.body, bodies, envelope.body_domain).await?;
    let now = queue.now();
    let due = reschedule(&mut envelope, now);
    // `holds_on_failure` suppresses failure DSNs. The message may have waited long for this merge, so
    // external senders get no DSN (invariant I7 in docs/develop/architecture.md). Local users still get one.
    envelope.holds_on_failure |= envelope.origin.account.is_none();
    let held = theirs.entry.held || hold.is_some();
    let entry = Entry { due, held, ..Entry::new(id, now, staged.id, staged.size, envelope.payload()) };
    let shift = now.since(former.now());
    let add = async |tx: &mut Transaction| {
        reserve_queue_id(tx, &entry).await?;
        staged.commit_into(tx, Owner::Queue(id)).await?;
        queue.put_former(tx, &theirs, &entry, shift).await
    };
    match database.run_once(OperationId::random(), add).await {
        // Another node of the former region is merging the same entry.
        Err(Error::Exists(_)) => Ok(Outcome::Known),
        added => added.map(|()| Outcome::New { hold }),
    }
}

/// Converts the envelope's times to this installation's store clock, which shows `now`. Returns when it is due.
fn reschedule(envelope: &mut Envelope, now: Timestamp) -> Timestamp {
    envelope.recipients.iter_mut().for_each(|recipient| recipient.next_attempt = now);
    match envelope.future_release.as_mut().filter(|release| !release.is_released) {
        Some(release) => {
            release.due = now.plus(release.at.since(Timestamp::now()));
            release.due
        }
        None => now,
    }
}
