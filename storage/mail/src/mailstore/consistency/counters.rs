//! Compares the counters of a mailbox with its messages. UIDNEXT and HIGHESTMODSEQ only ever rise (invariant I2).

use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Subject};
use sterna_storage_kv::table::Counter;
use sterna_storage_types::{Error, ModSeq, Result};

use super::contents::Contents;
use crate::mailstore::Counters;
use crate::mailstore::checkpoint::CHECKPOINT_HEADERS;
use crate::mailstore::email_records::keys::IndexId;
use crate::mailstore::email_records::tables::{EMAIL_COPIES, EMAILS, INDEX_CURSORS};
use crate::mailstore::records::change_log::{CHANGE_LOG, TRIMMED_THROUGH};
use crate::mailstore::records::deferred_task::{BULK_INSERT_TASKS, CHECKPOINT_TASKS};

use crate::mailstore::records::mailbox::{CountersRecord, MAILBOX_COUNTERS, UidReservation};
use crate::mailstore::records::own_seen::OWN_SEEN_STATES;
use crate::mailstore::views::load::from_checkpoint;
use crate::mailstore::write::mailbox_edit::CHECKPOINT_MESSAGES;

/// Inspects the counters of a mailbox that is not deleted, and returns the right ones.
pub(super) async fn inspect(
    mail: &mut Inspection<'_>,
    contents: &Contents,
    uid_validity: u32,
) -> Result<Counters> {
    let mailbox = contents.mailbox;
    let stored = mail.get(MAILBOX_COUNTERS.at(mailbox)).await?;
    let reserved = stored.as_ref().and_then(|stored| stored.reservation);
    let task = mail.get(BULK_INSERT_TASKS.at(mailbox)).await?;
    // A reservation in doubt ends, which publishes its messages: the bulk insert may have been acknowledged.
    let is_sure = task == reserved
        && !mail.has_gap_at(&MAILBOX_COUNTERS.key(mailbox))
        && !mail.has_gap_at(&BULK_INSERT_TASKS.key(mailbox));
    let reservation = reserved.filter(|reserved| is_sure && is_unpublished(contents, reserved));
    if task.is_some() && reservation.is_none() {
        mail.remove(BULK_INSERT_TASKS.key(mailbox), None);
    }
    let mut counters =
        count(mail, contents, reservation.map_or(u32::MAX, |reserved| reserved.first_uid)).await?;
    counters.uid_validity = uid_validity;
    if let Some(stored) = &stored {
        counters.uid_next = counters.uid_next.max(stored.counters.uid_next);
        counters.highest_modseq = counters.highest_modseq.max(stored.counters.highest_modseq);
    }
    match stored {
        Some(stored) if stored.counters == counters && stored.reservation == reservation => {}
        Some(stored) => {
            let has_unknown =
                stored.counters.messages as usize > counters.messages as usize + contents.lost_messages();
            let loss = Lost::UnknownMessages.of(Subject::Mailbox(mailbox)).filter(|_| has_unknown);
            mail.note(MAILBOX_COUNTERS.key(mailbox), Fault::Wrong, loss);
        }
        None => {
            let loss = Lost::UnknownMessages.of(Subject::Mailbox(mailbox));
            mail.note(MAILBOX_COUNTERS.key(mailbox), Fault::Missing, loss);
        }
    }
    if !mail.repairs() {
        check_caches(mail, contents, counters).await?;
        return Ok(counters);
    }
    if mail.findings() > contents.earlier_findings {
        // The log does not show the repair, so it begins anew.
        counters.highest_modseq.0 += 1;
        mail.set(MAILBOX_COUNTERS.at(mailbox), &CountersRecord { counters, reservation });
        mail.set(TRIMMED_THROUGH.at(mailbox), &Counter(counters.highest_modseq.0));
        mail.flush().await?;
        mail.clear_range(CHANGE_LOG.of(mailbox).range()).await?;
    }
    // The repair drops all checkpoints.
    if counters.messages >= CHECKPOINT_MESSAGES {
        mail.set(CHECKPOINT_TASKS.at(mailbox), &());
    }
    Ok(counters)
}

/// Returns whether nothing in the mailbox is from after a bulk insert.
fn is_unpublished(contents: &Contents, reserved: &UidReservation) -> bool {
    let end = reserved.first_uid.saturating_add(reserved.count);
    contents.last_modseq < reserved.modseq
        && contents.last_other_uid < reserved.first_uid
        && contents.present.keys().next_back().is_none_or(|last| last.get() < end)
}

/// Returns the least counters that agree with the messages below the UID `end`.
async fn count(mail: &mut Inspection<'_>, contents: &Contents, end: u32) -> Result<Counters> {
    let mailbox = contents.mailbox;
    let mut counters = Counters::new(0);
    let mut last_uid = contents.last_other_uid;
    let mut modseq =
        contents.last_modseq.max(mail.get(TRIMMED_THROUGH.at(mailbox)).await?.unwrap_or_default().0);
    for (uid, message) in contents.present.iter().take_while(|(uid, _)| uid.get() < end) {
        counters.add(message.flags.system, message.size_octets);
        last_uid = last_uid.max(uid.get());
        modseq = modseq.max(message.modseq);
    }
    let mut users = OWN_SEEN_STATES.rows_in(OWN_SEEN_STATES.of(mailbox).range());
    while let Some((_, _, state)) = users.next(mail).await? {
        modseq = modseq.max(state.modseq);
    }
    counters.uid_next = last_uid.saturating_add(1);
    counters.highest_modseq = counters.highest_modseq.max(ModSeq(modseq));
    Ok(counters)
}

/// Compares the checkpoint with the counters, and each index of Emails that has caught up with the messages.
async fn check_caches(mail: &mut Inspection<'_>, contents: &Contents, counters: Counters) -> Result<()> {
    let mailbox = contents.mailbox;
    match from_checkpoint(&mut mail.begin().await?, mailbox, counters).await {
        Err(Error::Corrupt(_)) => mail.note(CHECKPOINT_HEADERS.key(mailbox), Fault::Wrong, None),
        loaded => drop(loaded?),
    }
    for index in [IndexId::owners(mailbox.account), IndexId::shared(mailbox.account)] {
        let cursor = mail.get(INDEX_CURSORS.at(index, mailbox.mailbox)).await?;
        if !cursor.is_some_and(|cursor| cursor.is_at_end(&counters)) {
            continue;
        }
        let mut uids = contents.present.keys().map(|uid| uid.get());
        let mut copies = EMAIL_COPIES.rows_in(EMAIL_COPIES.of(index).and(mailbox.mailbox).range());
        let mut is_same = true;
        while let Some((_, (_, _, uid), email)) = copies.next(mail).await? {
            is_same &= uids.next() == Some(uid) && mail.has(&EMAILS.key(index, email)).await?;
        }
        if !is_same || uids.next().is_some_and(|uid| uid < counters.uid_next) {
            mail.note(INDEX_CURSORS.key(index, mailbox.mailbox), Fault::Wrong, None);
        }
    }
    Ok(())
}
