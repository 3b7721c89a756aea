//! Records UIDNEXT of each mailbox during recovery from a data loss. A lost node may have stored messages
//! with UIDs at or above that value. Such messages exist only on that node.
//! `sterna_storage_transfer::standby::AccountMerge` can later merge them into this store. The other
//! values tell that merge what else the lost node has changed.
//!
//! | key | value |
//! | --- | --- |
//! | `l u loss` | empty: all mailboxes are recorded |
//! | `l u loss account mailbox` | [`MailboxAtLoss`] |
//! | `l u loss account 0` | the revision of the account's identities, if it has one |
//! | `l t loss` | the time of the store clock when the recovery began |
//! | `l r domain queue-id since` | empty: this recall was listed at a loss, or a merge has taken it over |
//!
//! The records stay when a mailbox is deleted, so that a merge does not restore that mailbox's old messages.
//!
//! If another loss interrupts a recovery, the records of the first loss stay incomplete. For the mailboxes
//! that have no record of the first loss, the records of the later loss are used. They are valid because no
//! client is served until a recovery finishes, so UIDNEXT cannot have advanced in between.

use std::collections::HashMap;

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, MailboxId, MailboxKey, QueueId, Result, Timestamp, Uid};

use crate::mailstore::keys::WHOLE_ACCOUNT;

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

/// The state of a mailbox at a loss, stored as big-endian numbers. Earlier releases write and read only the first;
/// the others are then 0, so that everything counts as changed since.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::mailstore) struct MailboxAtLoss {
    pub(in crate::mailstore) uid_next: u32,
    /// HIGHESTMODSEQ.
    pub(in crate::mailstore) modseq: u64,
    /// The [`digest`] of the mailbox's record.
    pub(in crate::mailstore) digest: u64,
}

impl MailboxAtLoss {
    fn decode(value: &[u8]) -> Self {
        let number = |at: usize| value.get(at..)?.first_chunk().copied().map(u64::from_be_bytes);
        let uid_next = value.first_chunk().copied().map_or(0, u32::from_be_bytes);
        Self { uid_next, modseq: number(4).unwrap_or(0), digest: number(12).unwrap_or(0) }
    }
}

/// Hashes the stored record of a mailbox. Its name must not outlast its account.
pub(in crate::mailstore) fn digest(record: &[u8]) -> u64 {
    u64::from_be_bytes(*blake3::hash(record).as_bytes().first_chunk().expect("a hash has 32 octets"))
}

/// Records the state of a mailbox.
pub(in crate::mailstore) fn record(
    tx: &mut Transaction,
    loss: u64,
    mailbox: MailboxKey,
    state: MailboxAtLoss,
) {
    let mut value = state.uid_next.to_be_bytes().to_vec();
    value.extend(state.modseq.to_be_bytes());
    value.extend(state.digest.to_be_bytes());
    tx.set(key(loss, mailbox), value);
}

/// Records the revision of an account's identities.
pub(in crate::mailstore) fn record_identities(
    tx: &mut Transaction,
    loss: u64,
    account: AccountId,
    revision: Bytes,
) {
    tx.set(key(loss, MailboxKey { account, mailbox: WHOLE_ACCOUNT }), revision);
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
    loss: u64,
    mailbox: MailboxKey,
) -> Result<Uid> {
    let state = read(tx, loss, mailbox).await?.map(|value| MailboxAtLoss::decode(&value));
    Ok(state.and_then(|state| Uid::new(state.uid_next)).unwrap_or(Uid::MIN))
}

/// Returns the states of those of an account's mailboxes that existed at the loss.
pub(in crate::mailstore) async fn mailboxes(
    tx: &mut Transaction,
    loss: u64,
    account: AccountId,
    ids: &[MailboxId],
) -> Result<HashMap<MailboxId, MailboxAtLoss>> {
    let stored: Vec<_> = ids.iter().map(|id| key(loss, MailboxKey { account, mailbox: *id })).collect();
    let mut states = HashMap::new();
    for (mailbox, value) in ids.iter().zip(tx.get_many(&stored, true).await?) {
        let value = match value {
            None => read(tx, loss, MailboxKey { account, mailbox: *mailbox }).await?,
            value => value,
        };
        states.extend(value.map(|value| (*mailbox, MailboxAtLoss::decode(&value))));
    }
    Ok(states)
}

/// Returns the revision that an account's identities had at the loss.
pub(in crate::mailstore) async fn identities(
    tx: &mut Transaction,
    loss: u64,
    account: AccountId,
) -> Result<Option<Bytes>> {
    read(tx, loss, MailboxKey { account, mailbox: WHOLE_ACCOUNT }).await
}

async fn read(tx: &mut Transaction, mut loss: u64, mailbox: MailboxKey) -> Result<Option<Bytes>> {
    // Use the mailbox's earliest record. UIDNEXT in later records is too high, because the interrupted
    // recovery has already skipped UIDs.
    let mut value = tx.get_snapshot(&key(loss, mailbox)).await?;
    while value.is_none() && tx.get_snapshot(&of_loss(loss).finish()).await?.is_none() {
        let Some((next, _)) = next_started(tx, loss).await? else { break };
        loss = next;
        value = tx.get_snapshot(&key(loss, mailbox)).await?;
    }
    Ok(value)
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
