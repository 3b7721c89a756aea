//! Retains expunged messages for restore, and schedules their purge.

use bytes::Bytes;
use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{MailboxKey, Timestamp, Uid};

use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, StoredMessage};

/// Time and cause of an expunge.
#[derive(Debug, Clone, Copy)]
pub(in crate::mailstore) struct ExpungeInfo {
    pub(in crate::mailstore) at: Timestamp,
    /// Whether the message was moved to another mailbox of the account, or is a replaced draft.
    pub(in crate::mailstore) moved: bool,
}

impl ExpungeInfo {
    /// Returns the record that retains `message`.
    pub(in crate::mailstore) fn record(self, message: StoredMessage) -> ExpungedMessage {
        ExpungedMessage { at: self.at, moved: self.moved, withheld: None, message }
    }
}

/// Moves a message's record from [`MESSAGES`] to [`EXPUNGED_MESSAGES`]. The
/// reference to the body moves with the record. The summary stays where it is.
pub(in crate::mailstore) fn retain_expunged(
    tx: &mut Transaction,
    bodies: &BodyStore,
    mailbox: MailboxKey,
    uid: Uid,
    expunged: ExpungedMessage,
) {
    let from = Owner::Message { mailbox, uid };
    bodies.move_reference(tx, expunged.message.body, from, Owner::Expunged { mailbox, uid });
    tx.clear(MESSAGES.key(mailbox, uid.get()));
    EXPUNGED_MESSAGES.at(mailbox, uid.get()).set(tx, &expunged);
}

/// Schedules the purge of the messages that were expunged on the same day as `at`.
pub(in crate::mailstore) fn schedule_purge(tx: &mut Transaction, mailbox: MailboxKey, at: Timestamp) {
    tx.set(DeferredTask::Purge { day: at.day(), mailbox }.key(), Bytes::new());
}
