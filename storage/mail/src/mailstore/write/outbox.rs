//! The outbox is an optional log with one key per mailbox commit, for readers that follow all mailboxes. It
//! is written only after a reader has registered, which so far only a test does: the standby, push and the
//! search index learn of commits in other ways.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyWriter, Transaction};
use sterna_storage_types::{MailboxKey, ModSeq, Result};

use crate::mailstore::{MailStore, varint};

/// Number of shards of the outbox. The outbox is sharded so that its readers can share the work.
const OUTBOX_SHARDS: u8 = 16;

/// Returns an outbox key and the offset of its versionstamp.
pub(in crate::mailstore) fn outbox_key(mailbox: MailboxKey) -> (Bytes, usize) {
    let MailboxKey { account, mailbox } = mailbox;
    let shard = (account.0 % u64::from(OUTBOX_SHARDS)) as u8;
    let key = KeyWriter::new(subspace::OUTBOX).u8(shard).fixed(&[0; 10]).u64(account.0).u64(mailbox.0);
    (key.finish(), 2)
}

impl MailStore {
    /// Enables the outbox for the commits of this node. The caller is responsible for reading and deleting
    /// the entries. Every node must call this before its first commit; otherwise some commits will be missing
    /// from the outbox.
    pub fn register_outbox_reader(&self) {
        self.inner.has_outbox_reader.store(true, Ordering::Release);
    }

    fn has_outbox_reader(&self) -> bool {
        self.inner.has_outbox_reader.load(Ordering::Acquire)
    }

    /// Adds an outbox entry with the mailbox's MODSEQ before and after the commit, if there is a reader.
    pub(in crate::mailstore) fn write_outbox(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        from: ModSeq,
        to: ModSeq,
    ) {
        if self.has_outbox_reader() {
            let (key, offset) = outbox_key(mailbox);
            let mut value = vec![1];
            varint::put(&mut value, from.0);
            varint::put(&mut value, to.0);
            tx.set_versionstamped_key(key, offset, value);
        }
    }

    /// Deletes the entries that earlier releases wrote although there was no reader.
    pub(in crate::mailstore) async fn delete_unread_outbox(&self) -> Result<()> {
        if self.has_outbox_reader() {
            return Ok(());
        }
        self.inner.db.clear_range_in_batches(KeyRange::prefix(&[subspace::OUTBOX])).await
    }
}
