//! Brings a client's cached state of a mailbox up to date (RFC 7162 §3.2.5 and §3.2.6): sends VANISHED
//! (EARLIER), then the messages that have changed.

use std::sync::Arc;

use sterna_storage_mail::mailstore::Snapshot;
use sterna_storage_types::{ModSeq, Uid, UidSet};

use super::context::CommandContext;
use crate::codec::resync::Resync;
use crate::codec::writer;
use crate::response::CommandResult;

/// Answers the QRESYNC parameter after the mailbox was opened.
pub(super) async fn run(context: &mut CommandContext<'_>, resync: &Resync) -> CommandResult<()> {
    let known = Arc::clone(&context.session.selected().client_view);
    if known.uid_validity != resync.uid_validity.get() {
        // The client sees that UIDVALIDITY has changed, and discards its cached state.
        return Ok(());
    }
    let uids = resync.known_uids.as_ref().map_or_else(UidSet::all, |set| set.resolve(0));
    let vanished = vanished(context, &known, &uids, resync).await?;
    write_vanished(context, &vanished).await?;
    let enabled = context.session.enabled;
    for message in known.changed_since(resync.modseq) {
        if uids.contains(message.uid) {
            context.session.selected().write_change(message, enabled, context.out.buffer);
            context.out.drain().await?;
        }
    }
    Ok(())
}

async fn vanished(
    context: &mut CommandContext<'_>,
    known: &Snapshot,
    uids: &UidSet,
    resync: &Resync,
) -> CommandResult<UidSet> {
    let matched = match &resync.matches {
        Some((sequences, uids)) => last_match(known, &sequences.resolve(0), &uids.resolve(0)),
        None => 0,
    };
    vanished_since(context, known, uids, resync.modseq, matched).await
}

/// Returns the UIDs of the set that were expunged after `since`. If the store's history does not reach back
/// that far, returns all UIDs of the set that are above `matched` and not in the mailbox.
pub(super) async fn vanished_since(
    context: &mut CommandContext<'_>,
    known: &Snapshot,
    uids: &UidSet,
    since: ModSeq,
    matched: u32,
) -> CommandResult<UidSet> {
    let account = context.account();
    let mailbox = context.mailbox();
    let (expunged, is_complete) = context.imap.store.vanished(account, mailbox, since).await?;
    if is_complete {
        // A message that was expunged after the snapshot is reported later, by VANISHED without EARLIER.
        return Ok(known.missing(&expunged.intersection(uids)));
    }
    let mut possible = UidSet::new();
    if let (Some(first), Some(last)) = (Uid::new(matched + 1), Uid::new(known.uid_next - 1))
        && first <= last
    {
        possible.insert_range(first..=last);
    }
    Ok(known.missing(&possible.intersection(uids)))
}

/// Compares the client's pairs of sequence number and UID with the mailbox. Returns the UID of the highest
/// pair that still matches, or 0 if no pair matches. The client knows of all expunged messages up to that UID
/// (RFC 7162 §3.2.5.2).
fn last_match(known: &Snapshot, sequences: &UidSet, uids: &UidSet) -> u32 {
    let pairs = sequences.iter().take_while(|sequence| sequence.get() <= known.len()).zip(uids.iter());
    let is_same = |(sequence, uid): &(Uid, Uid)| known.sequence_of(*uid) == Some(sequence.get());
    pairs.filter(is_same).last().map_or(0, |(_, uid)| uid.get())
}

/// Writes `* VANISHED (EARLIER) 1:5,7`, unless the set is empty.
pub(super) async fn write_vanished(context: &mut CommandContext<'_>, uids: &UidSet) -> CommandResult<()> {
    let mut separator = "* VANISHED (EARLIER) ";
    for range in uids.ranges() {
        let out = &mut *context.out.buffer;
        match range.start() == range.end() {
            true => writer::text(out, format_args!("{separator}{}", range.start())),
            false => writer::text(out, format_args!("{separator}{}:{}", range.start(), range.end())),
        }
        separator = ",";
        context.out.drain().await?;
    }
    if !uids.is_empty() {
        context.out.buffer.extend_from_slice(b"\r\n");
    }
    Ok(())
}
