//! `\Recent` (RFC 3501 §2.3.2): each mailbox has a mark, which is the first UID that has not yet been reported
//! as recent to any session.
//!
//! A single server decides in memory, and stores the marks of many mailboxes together a little later. A node of a
//! cluster does so only for sessions that wait for new mail. If a mark is lost, or another node has not seen it
//! yet, its messages are recent once more: the RFC asks for that where a server cannot be sure.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{Error, MailboxKey, Result, boxed};

use crate::mailstore::fates::OF_SESSIONS;
use crate::mailstore::records::mailbox::{MAILBOXES, MailboxRecord};
use crate::mailstore::{MailStore, varint};

/// Interval at which a node stores the marks that it has raised in memory.
const MARK_STORE_INTERVAL: Duration = Duration::from_secs(5);
/// How long the shutdown waits for the remaining marks to be stored.
const MARK_LAST_STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of marks that are stored in one transaction.
const MARK_BATCH: usize = 200;

tables! {
    /// The mark of a mailbox, as a big-endian `u32`.
    pub(in crate::mailstore) FIRST_RECENT_UIDS: Bytes {
        key: [b"G", mailbox: MailboxKey, b"\x02"],
        database: Mail, stripe: Offset(8), owner: Account,
        ..OF_SESSIONS
    }
}

#[boxed]
impl MailStore {
    /// Returns the first UID that was not reported as recent to any session, or `uid_next` if that is lower.
    pub async fn first_recent(&self, mailbox: MailboxKey, uid_next: u32) -> Result<u32> {
        let marks = &self.inner.recent;
        let first = match marks.get(mailbox) {
            Some(known) if known >= uid_next || self.inner.config.single_node => known,
            _ => {
                let stored = self.inner.db.begin().get_snapshot(&FIRST_RECENT_UIDS.key(mailbox)).await?;
                marks.learn(mailbox, decode(stored.as_deref())?)
            }
        };
        Ok(first.min(uid_next))
    }

    /// Marks all messages below `uid_next` as reported. Returns the value that [`Self::first_recent`] had
    /// before the call. If several sessions call this, on the same node or on different nodes, each message
    /// is recent for only one of them. May fail with `NotFound` if the mailbox does not exist.
    pub async fn claim_recent(&self, mailbox: MailboxKey, uid_next: u32) -> Result<u32> {
        let known = self.first_recent(mailbox, uid_next).await?;
        if known == uid_next {
            return Ok(known);
        }
        if self.inner.config.single_node {
            return Ok(self.inner.recent.claim(mailbox, uid_next).clamp(known, uid_next));
        }
        let marks = [(mailbox, uid_next)];
        let claim = async |tx: &mut Transaction| {
            let former = raise_marks(tx, &marks).await?;
            former[0].ok_or_else(|| Error::NotFound("mailbox".into()))
        };
        let stored = self.run_exactly_once(claim).await?;
        self.inner.recent.learn(mailbox, stored.max(uid_next));
        Ok(stored.clamp(known, uid_next))
    }

    /// Like [`Self::claim_recent`], for a session that has waited for the messages in `arrived`. It needs no commit.
    /// On each node of a cluster, a message can be recent for one such session.
    pub async fn claim_arrived(&self, mailbox: MailboxKey, arrived: Range<u32>) -> Result<u32> {
        if self.inner.config.single_node {
            return self.claim_recent(mailbox, arrived.end).await;
        }
        Ok(self.inner.recent.claim(mailbox, arrived.end).max(arrived.start).min(arrived.end))
    }

    /// Returns whether [`Self::claim_recent`] may have to wait for a commit.
    pub fn recent_claim_commits(&self, mailbox: MailboxKey, uid_next: u32) -> bool {
        !self.inner.config.single_node && self.inner.recent.get(mailbox).is_none_or(|known| known < uid_next)
    }
}

impl MailStore {
    /// Returns the worker that stores the marks.
    pub(in crate::mailstore) fn recent_marks_worker(&self) -> Worker {
        Worker::new("recent_marks", MARK_STORE_INTERVAL, Box::new(MarkWriter(self.clone())))
            .waiting_first()
            .on_failure(FailureLog::Debug("cannot store which messages are recent, will retry"))
            .with_shutdown_timeout(MARK_LAST_STORE_TIMEOUT)
    }

    /// Stores the marks that were raised in memory. A batch that fails for good is dropped, so that it does not
    /// hold up the others.
    pub(in crate::mailstore) async fn store_recent_marks(&self) -> Result<()> {
        let unstored = self.inner.recent.unstored();
        for batch in unstored.chunks(self.inner.db.batch_limit(MARK_BATCH)) {
            let stored = self.store_mark_batch(batch).await;
            if !matches!(&stored, Err(error) if error.is_temporary()) {
                self.inner.recent.finish(batch);
            }
            stored?;
        }
        Ok(())
    }

    async fn store_mark_batch(&self, batch: &[(MailboxKey, u32)]) -> Result<()> {
        let raise = async |tx: &mut Transaction| {
            raise_marks(tx, batch).await?;
            Ok(())
        };
        self.inner.db.run_idempotent(raise).await
    }
}

struct MarkWriter(MailStore);

#[boxed]
impl Work for MarkWriter {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        self.0.store_recent_marks().await?;
        Ok(Outcome::CAUGHT_UP)
    }

    async fn last_round(&mut self) -> Result<()> {
        self.0.store_recent_marks().await
    }
}

/// Raises stored marks. Returns their former values, with `None` for each mailbox that does not exist.
pub(super) async fn raise_marks(
    tx: &mut Transaction,
    marks: &[(MailboxKey, u32)],
) -> Result<Vec<Option<u32>>> {
    let mut keys = Vec::with_capacity(2 * marks.len());
    for (mailbox, _) in marks {
        // The conflict range of the record ensures that no mark is written into a deleted mailbox.
        keys.extend([MAILBOXES.key(*mailbox), FIRST_RECENT_UIDS.key(*mailbox)]);
    }
    let values = tx.get_many(&keys, false).await?;
    let mut former = Vec::with_capacity(marks.len());
    for ((mailbox, mark), values) in marks.iter().zip(values.chunks(2)) {
        let record = values[0].as_deref().map(MailboxRecord::decode).transpose()?;
        let exists = record.is_some_and(|record| record.deleted.is_none());
        let stored = decode(values[1].as_deref())?;
        if exists && stored < *mark {
            tx.set(FIRST_RECENT_UIDS.key(*mailbox), mark.to_be_bytes().to_vec());
        }
        former.push(exists.then_some(stored));
    }
    Ok(former)
}

/// Decodes the mark. If there is none, no message has been reported to any session.
fn decode(value: Option<&[u8]>) -> Result<u32> {
    let Some(value) = value else { return Ok(1) };
    value.try_into().map(u32::from_be_bytes).map_err(|_| varint::corrupt())
}
