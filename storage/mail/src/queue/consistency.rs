//! Compares the entries of the queue with their payloads, bodies and indexes; see [`sterna_storage_kv::consistency`].

use bytes::Bytes;
use sterna_storage_bodies::Owner;
use sterna_storage_bodies::consistency::{drop_reference, require_reference, stored_body};
use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Scan, Subject};
use sterna_storage_types::{BodyId, QueueId, Result};

use super::entry::{
    CLAIMS, DESTINATION_ENTRIES, DUE_ENTRIES, Entry, EntryHeader, HELD_JUNK, LIMITED_ENTRIES, QUEUE_ENTRIES,
    QUEUE_PAYLOADS, SHARDS,
};
use crate::account_objects::ACCOUNT_REVISIONS;
use crate::submissions::scheduled::{SCHEDULED_ENTRIES, Scheduled};

/// Requires the reference of each entry.
pub(crate) async fn require_references(mail: &mut Inspection<'_>) -> Result<()> {
    let mut entries = QUEUE_ENTRIES.rows();
    while let Some((_, id, head)) = entries.next(mail).await? {
        require_reference(mail, head.body, Owner::Queue(id)).await?;
    }
    Ok(())
}

/// Makes sure that the entry of a reference exists. A lost header comes back on hold, since the message may have been
/// held, scheduled or delivered.
pub(crate) async fn follow_reference(mail: &mut Inspection<'_>, body: BodyId, id: QueueId) -> Result<()> {
    if let Some(head) = mail.get(QUEUE_ENTRIES.at(id)).await? {
        if head.body != body {
            drop_reference(mail, body, Owner::Queue(id));
        }
        return Ok(());
    }
    let stored = stored_body(mail, body).await?;
    let is_whole = stored.is_some() && has_payload(mail, id).await?;
    let entry =
        Entry::new(id, mail.now().await?, body, stored.map_or(0, |body| body.size_octets), Bytes::new());
    let loss = Lost::QueueState.of(Subject::QueueEntry(id)).filter(|_| is_whole);
    mail.replace(
        QUEUE_ENTRIES.at(id),
        &EntryHeader::of(&Entry { held: true, ..entry }),
        Fault::Missing,
        loss,
    );
    Ok(())
}

/// Returns whether the payload has a first piece, and none is missing between the others.
async fn has_payload(mail: &mut Inspection<'_>, id: QueueId) -> Result<bool> {
    let count = QUEUE_PAYLOADS.scan_in(QUEUE_PAYLOADS.of(id).range()).count(mail).await?;
    Ok(count > 0 && mail.first(QUEUE_PAYLOADS.of(id).since(count as u32)).await?.is_none())
}

/// Inspects the entries and their indexes.
pub(crate) async fn inspect(mail: &mut Inspection<'_>) -> Result<()> {
    let mut entries = QUEUE_ENTRIES.rows();
    while let Some((key, id, mut head)) = entries.next(mail).await? {
        if !has_payload(mail, id).await? || stored_body(mail, head.body).await?.is_none() {
            mail.remove(key, Lost::QueueEntry.of(Subject::QueueEntry(id)));
            mail.clear_range(QUEUE_PAYLOADS.of(id).since(0)).await?;
            head.index_keys(id).into_iter().for_each(|key| mail.write(key, None));
            drop_reference(mail, head.body, Owner::Queue(id));
            continue;
        }
        // A stale entry may have been delivered or cancelled since.
        if !head.held && mail.has_gap_at(&key) {
            head.held = true;
            mail.replace(
                QUEUE_ENTRIES.at(id),
                &head,
                Fault::Wrong,
                Lost::QueueState.of(Subject::QueueEntry(id)),
            );
        }
        for key in head.index_keys(id) {
            mail.require((key, Bytes::new())).await?;
        }
        // The purge of an account clears its revision before its other keys.
        if let Some(account) = head.submitter.filter(|_| head.is_scheduled)
            && mail.has(&ACCOUNT_REVISIONS.key(account)).await?
            && !mail.has(&SCHEDULED_ENTRIES.key(account, id)).await?
        {
            let scheduled = Scheduled { octets: head.body_size, recipients: 0 };
            mail.replace(SCHEDULED_ENTRIES.at(account, id), &scheduled, Fault::Missing, None);
        }
    }
    let mut pieces = QUEUE_PAYLOADS.rows();
    while let Some((key, (id, number), _)) = pieces.next(mail).await? {
        if !mail.has(&QUEUE_ENTRIES.key(id)).await? {
            mail.remove(key, Lost::QueueEntry.of(Subject::QueueEntry(id)).filter(|_| number == 0));
        }
    }
    let due = DUE_ENTRIES.scan_in(DUE_ENTRIES.prefix().before(SHARDS));
    for index in [due, LIMITED_ENTRIES.scan(), HELD_JUNK.scan(), CLAIMS.scan()] {
        prune(mail, index).await?;
    }
    prune_destinations(mail).await?;
    let mut scheduled = SCHEDULED_ENTRIES.rows();
    while let Some((key, (account, id), _)) = scheduled.next(mail).await? {
        let head = mail.get(QUEUE_ENTRIES.at(id)).await?;
        if !head.is_some_and(|head| head.is_scheduled && head.submitter == Some(account)) {
            mail.remove(key, None);
        }
    }
    Ok(())
}

/// A key without an entry is no sign of a loss here, since earlier releases do not delete these keys.
async fn prune_destinations(mail: &mut Inspection<'_>) -> Result<()> {
    let mut index = DESTINATION_ENTRIES.scan();
    while let Some((key, _)) = index.next(mail).await? {
        let Some(id) = key.last_chunk().copied().map(QueueId) else { continue };
        let head = mail.get(QUEUE_ENTRIES.at(id)).await?;
        if !head.is_some_and(|head| head.index_keys(id).contains(&key)) {
            mail.remove(key, None);
        }
    }
    Ok(())
}

async fn prune(mail: &mut Inspection<'_>, mut index: Scan) -> Result<()> {
    while let Some((key, _)) = index.next(mail).await? {
        // The keys of all indexes end with the id.
        let Some(id) = key.last_chunk().copied().map(QueueId) else { continue };
        match mail.get(QUEUE_ENTRIES.at(id)).await? {
            Some(head) if head.index_key(id).as_ref() == Some(&key) => {}
            Some(_) => mail.remove(key, None),
            None => mail.remove(key, Lost::QueueEntry.of(Subject::QueueEntry(id))),
        }
    }
    Ok(())
}
