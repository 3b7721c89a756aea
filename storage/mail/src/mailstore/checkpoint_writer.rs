//! Rewrites checkpoints in the background: takes one snapshot, writes the blocks that differ from the stored
//! blocks, and writes the header last.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Error, MailboxKey, Result};

use super::checkpoint::{self, CHECKPOINT_HEADERS, CHECKPOINT_PARTS, CHECKPOINT_WRITERS, CheckpointHeader};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::mailbox::{MAILBOXES, read_account};
use crate::mailstore::views::load::{load, read_counters};
use crate::mailstore::write::mailbox_edit::CHECKPOINT_MESSAGES;
use crate::mailstore::{Counters, MailStore};

/// Maximum parts of a checkpoint written in one transaction: 1 MB if each part takes 16 KiB.
const CHECKPOINT_STEP_PARTS: usize = 64;
/// A checkpoint is renewed after at most this many commits, even in a very large mailbox. Replaying that
/// many commits takes some milliseconds. This limit is half of `VIEW_CATCH_UP_COMMITS`.
const CHECKPOINT_BEHIND_COMMITS: u64 = 2 * 1024;
/// A checkpoint of n messages is renewed after n / `CHECKPOINT_MESSAGES_A_COMMIT` commits. Averaged over
/// those commits, a renewal writes at most about 1,300 octets per commit.
const CHECKPOINT_MESSAGES_A_COMMIT: u64 = 256;

impl MailStore {
    /// Rewrites the checkpoint if it is old enough, and removes the deferred task. Returns false if the task
    /// must be retried later.
    pub(in crate::mailstore) async fn renew_checkpoint(
        &self,
        work: DeferredTask,
        mailbox: MailboxKey,
    ) -> Result<bool> {
        let mut tx = self.inner.db.begin();
        let known = tx.get_snapshot(&CHECKPOINT_HEADERS.key(mailbox)).await?;
        let counters = read_counters(&mut tx, mailbox).await;
        drop(tx);
        let renewed = match counters {
            Ok(counters) if is_due(known.as_deref(), counters) => self.write_checkpoint(mailbox, known).await,
            Ok(_) => Ok(()),
            Err(error) => Err(error),
        };
        match renewed {
            Ok(()) => {}
            // The mailbox was deleted meanwhile. Purging the mailbox removes the checkpoint too.
            Err(Error::NotFound(_)) => {}
            Err(Error::Exists(_)) => return Ok(false),
            Err(error) => return Err(error),
        }
        let done = async |tx: &mut Transaction| {
            tx.clear(work.key());
            Ok(())
        };
        self.inner.db.run(done).await.map(|()| true)
    }

    // Writes the checkpoint. `Exists` if another node writes it at the same time.
    pub(in crate::mailstore) async fn write_checkpoint(
        &self,
        mailbox: MailboxKey,
        known: Option<Bytes>,
    ) -> Result<()> {
        let snapshot = load(&self.inner.db, mailbox).await?;
        let stored = self.stored_parts(mailbox).await?;
        let mut stored: BTreeMap<_, _> = stored.into_iter().collect();
        let mut writes = Vec::new();
        for (part, value) in checkpoint::encode_blocks(&snapshot) {
            if stored.remove(&part).as_ref() != Some(&value) {
                writes.push((CHECKPOINT_PARTS.key(mailbox, part), Some(value)));
            }
            // Yield, because processing a mailbox with millions of messages would otherwise block the thread.
            tokio::task::coop::consume_budget().await;
        }
        // Blocks are written in ascending order, so that a partly written checkpoint can lack only the newest
        // messages. A reader adds those messages by replaying the change log.
        writes.extend(stored.into_keys().map(|part| (CHECKPOINT_PARTS.key(mailbox, part), None)));
        let head = CheckpointHeader { modseq: snapshot.highest_modseq }.encode();
        let writer = CHECKPOINT_WRITERS.key(mailbox);
        let mark = Bytes::copy_from_slice(&rand::random::<[u8; 8]>());
        let mut steps = writes.chunks(self.inner.db.batch_limit(CHECKPOINT_STEP_PARTS)).peekable();
        let mut is_first = true;
        loop {
            let step = steps.next().unwrap_or_default();
            let head = steps.peek().is_none().then_some(&head);
            let write = async |tx: &mut Transaction| {
                check_still_current(tx, mailbox, known.as_ref()).await?;
                // Fail if another writer has taken over. Otherwise the checkpoint could contain blocks from
                // two writers but the header of only one.
                match tx.get(&writer).await? {
                    found if !is_first && found.as_ref() != Some(&mark) => return Err(taken()),
                    _ if head.is_some() => tx.clear(writer.clone()),
                    _ => tx.set(writer.clone(), mark.clone()),
                }
                for (key, value) in step {
                    match value {
                        Some(value) => tx.set(key.clone(), value.clone()),
                        None => tx.clear(key.clone()),
                    }
                }
                if let Some(head) = head {
                    tx.set(CHECKPOINT_HEADERS.key(mailbox), head.clone());
                }
                Ok(())
            };
            self.inner.db.run(write).await?;
            if head.is_some() {
                return Ok(());
            }
            is_first = false;
        }
    }

    async fn stored_parts(&self, mailbox: MailboxKey) -> Result<Vec<(u32, Bytes)>> {
        let mut tx = self.inner.db.begin();
        let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
        let pairs = tx.range(CHECKPOINT_PARTS.of(mailbox).range(), options).collect().await?;
        pairs.into_iter().map(|(key, value)| Ok((CHECKPOINT_PARTS.parse(&key)?.1, value))).collect()
    }
}

// Whether the checkpoint is so old that replaying the change log costs more than rewriting it.
fn is_due(head: Option<&[u8]>, counters: Counters) -> bool {
    if counters.messages < CHECKPOINT_MESSAGES {
        return false;
    }
    let Some(Ok(CheckpointHeader { modseq })) = head.map(CheckpointHeader::decode) else { return true };
    let behind = counters.highest_modseq.0.saturating_sub(modseq.0);
    let wanted = u64::from(counters.messages) / CHECKPOINT_MESSAGES_A_COMMIT;
    behind >= wanted.clamp(1, CHECKPOINT_BEHIND_COMMITS)
}

// Fails if the mailbox or account was deleted, or another node wrote the checkpoint. The reads add conflict
// ranges, so that the result stays valid until the commit.
async fn check_still_current(tx: &mut Transaction, mailbox: MailboxKey, known: Option<&Bytes>) -> Result<()> {
    read_account(tx, mailbox.account).await?;
    if MAILBOXES.at(mailbox).get(tx).await?.is_none_or(|record| record.deleted.is_some()) {
        return Err(Error::NotFound("mailbox".into()));
    }
    if tx.get(&CHECKPOINT_HEADERS.key(mailbox)).await?.as_ref() != known {
        return Err(taken());
    }
    Ok(())
}

fn taken() -> Error {
    Error::Exists("checkpoint of another node".into())
}
