//! What transactions of the mail store write for the index.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, Transaction};
use sterna_storage_types::{AccountId, MailboxKey, ModSeq};

use super::keys::{self, IndexId};
use super::records::{Head, SeenChange};

/// Number of commits or changed messages of a mailbox that make its account due for indexing. A reader applies
/// this many changes in some milliseconds.
pub(in crate::mailstore) const EMAIL_INDEX_DUE_CHANGES: u32 = 256;

/// Lists the account as due for indexing.
pub(in crate::mailstore) fn schedule(tx: &mut Transaction, account: AccountId) {
    // An earlier release would leave the key behind when it deletes the account.
    if tx.may_write(DataFormat::EMAIL_INDEX) {
        tx.set(keys::due(account), Bytes::new());
    }
}

/// Removes the account from the list of due accounts.
pub(in crate::mailstore) fn unschedule(tx: &mut Transaction, account: AccountId) {
    tx.clear(keys::due(account));
}

/// Creates the index of a new account, unless an earlier release can still report ids of its Threads.
pub(in crate::mailstore) fn create(tx: &mut Transaction, account: AccountId) {
    if tx.may_write(DataFormat::EMAIL_INDEX) {
        let head = Head { is_built: true, joins_threads: true, ..Head::default() };
        tx.set(keys::head(IndexId::owners(account)), head.encode());
    }
}

/// Records that a user has changed its own `\Seen` flag of these messages.
pub(in crate::mailstore) fn seen_changed(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    modseq: ModSeq,
    user: AccountId,
    uids: Vec<u32>,
) {
    let Some(first) = uids.first().copied() else { return };
    if uids.len() >= EMAIL_INDEX_DUE_CHANGES as usize {
        schedule(tx, mailbox.account);
    }
    let change = SeenChange { mailbox: mailbox.mailbox, user, uids };
    tx.set(keys::seen_change(mailbox, modseq.0, user, first), change.encode());
}
