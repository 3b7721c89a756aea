//! Records UIDNEXT of each mailbox during recovery from a data loss. A lost node may have stored messages
//! with UIDs at or above that value. Such messages exist only on that node.
//! `sterna_storage_transfer::standby::AccountMerge` can later merge them into this store.
//!
//! | key | value |
//! | --- | --- |
//! | `l u loss` | empty: all mailboxes are recorded |
//! | `l u loss account mailbox` | UIDNEXT |
//! | `l t loss` | the time of the store clock when the recovery began |
//! | `l r domain queue-id since` | empty: this recall was listed at a loss, or a merge has taken it over |
//!
//! The records stay when a mailbox is deleted, so that a merge does not restore that mailbox's old messages.
//!
//! If another loss interrupts a recovery, the records of the first loss stay incomplete. For the mailboxes
//! that have no record of the first loss, the records of the later loss are used. They are valid because no
//! client is served until a recovery finishes, so UIDNEXT cannot have advanced in between.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, QueueId, Result, Timestamp, Uid};

/// Second octet of these keys. It must differ from the second octet of the keys in
/// [`sterna_storage_kv::data_loss`], which use the same subspace. In those keys, the second octet identifies
/// an id allocator.
const UIDS: u8 = b'u';
const TIME: u8 = b't';
const RECALLS: u8 = b'r';

fn of_loss(loss: u64) -> KeyWriter {
    KeyWriter::new(subspace::DATA_LOSS).u8(UIDS).u64(loss)
}

fn key(loss: u64, mailbox: MailboxKey) -> Bytes {
    of_loss(loss).u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}

/// Records UIDNEXT of a mailbox.
pub(in crate::mailstore) fn record(tx: &mut Transaction, loss: u64, mailbox: MailboxKey, uid_next: u32) {
    tx.set(key(loss, mailbox), Bytes::copy_from_slice(&uid_next.to_be_bytes()));
}

/// Marks the records of this loss as complete: they cover all mailboxes.
pub(in crate::mailstore) fn finish(tx: &mut Transaction, loss: u64) {
    tx.set(of_loss(loss).finish(), Bytes::new());
}

/// Returns the number of the first loss after `loss` whose recovery has written any key, and whether that
/// recovery has recorded all mailboxes.
async fn next_started(tx: &mut Transaction, loss: u64) -> Result<Option<(u64, bool)>> {
    let all = KeyRange::prefix(&KeyWriter::new(subspace::DATA_LOSS).u8(UIDS).finish());
    let range = KeyRange::new(of_loss(loss + 1).finish(), all.end);
    let Some((key, _)) = tx.range(range, RangeOptions::SNAPSHOT).next().await? else { return Ok(None) };
    let mut key = KeyReader::new(&key, subspace::DATA_LOSS)?;
    key.u8()?;
    let loss = key.u64()?;
    Ok(Some((loss, key.rest().is_empty())))
}

/// Returns the number of the first recorded loss after `loss`, or `None` if no recovery from a later loss has
/// finished. If several losses happen without a server start between them, only the last one is recorded.
pub(in crate::mailstore) async fn next_recorded(tx: &mut Transaction, mut loss: u64) -> Result<Option<u64>> {
    let mut first = None;
    while let Some((next, is_complete)) = next_started(tx, loss).await? {
        first = first.or(Some(next));
        if is_complete {
            return Ok(first);
        }
        loss = next;
    }
    Ok(None)
}

/// Returns the first UID of the mailbox that may have been lost. Returns 1 if the mailbox was created after
/// the loss.
pub(in crate::mailstore) async fn first_lost_uid(
    tx: &mut Transaction,
    mut loss: u64,
    mailbox: MailboxKey,
) -> Result<Uid> {
    // Use the mailbox's earliest record. UIDNEXT in later records is too high, because the interrupted
    // recovery has already skipped UIDs.
    let mut value = tx.get_snapshot(&key(loss, mailbox)).await?;
    while value.is_none() && tx.get_snapshot(&of_loss(loss).finish()).await?.is_none() {
        let Some((next, _)) = next_started(tx, loss).await? else { break };
        loss = next;
        value = tx.get_snapshot(&key(loss, mailbox)).await?;
    }
    let uid = value.and_then(|value| value.first_chunk().map(|octets| u32::from_be_bytes(*octets)));
    Ok(uid.and_then(Uid::new).unwrap_or(Uid::MIN))
}

/// Returns whether the account had mailboxes after the loss.
pub(in crate::mailstore) async fn has_account(
    tx: &mut Transaction,
    mut loss: u64,
    account: AccountId,
) -> Result<bool> {
    let first = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
    loop {
        let mailboxes = KeyRange::prefix(&of_loss(loss).u64(account.0).finish());
        if tx.range(mailboxes, first).next().await?.is_some() {
            return Ok(true);
        }
        let is_complete = tx.get_snapshot(&of_loss(loss).finish()).await?.is_some();
        match next_started(tx, loss).await? {
            Some((next, _)) if !is_complete => loss = next,
            _ => return Ok(false),
        }
    }
}

/// Returns the key that holds the time of a loss, in milliseconds, big-endian.
pub(in crate::mailstore) fn time(loss: u64) -> Bytes {
    KeyWriter::new(subspace::DATA_LOSS).u8(TIME).u64(loss).finish()
}

/// Returns the key that keeps a merge from repeating a recall that began at `since`.
pub(in crate::mailstore) fn recall(domain: DomainId, id: QueueId, since: Timestamp) -> Bytes {
    let key = KeyWriter::new(subspace::DATA_LOSS).u8(RECALLS).u64(domain.0).fixed(&id.0);
    key.u64(since.as_millis().cast_unsigned()).finish()
}
