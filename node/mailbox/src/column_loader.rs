//! Loads the columns that a command needs. A `Column` stores one property, such as a sort key, for the
//! messages of a mailbox. Columns come from the node's cache. If a column lacks a message, the value is read
//! from that message's record and summary.

use std::sync::Arc;

use sterna_gateway_net::budget::Reservation;
use sterna_storage_mail::mailstore::Snapshot;
use sterna_storage_types::{Error, MailboxKey, Uid, UidSet};

use crate::columns::cache::COLUMN_OCTETS;
use crate::columns::{Column, ColumnKey, ColumnKind, ValueSource};
use crate::error::{MailboxError, MailboxResult};
use crate::memory::grow;
use crate::message_loader::{
    LoadedSummary, MessageLoader, MessageRecords, RequiredData, batches, read_references,
};
use crate::pacer::{Pacer, compute_if};
use crate::progress::Progress;

/// With at least this many messages, SORT and THREAD compute their result on a separate thread, so that they
/// do not delay other sessions. SORT compares precomputed ranks, which is faster, so it needs more messages
/// to reach this threshold.
pub(crate) const OFFLOAD_MESSAGES: usize = 2_000;

/// Adding messages to a cached column means copying the whole column. That is not worthwhile for a command
/// that needs few messages. So a command updates the cached column only if the command needs at least
/// 1/`MIN_SHARE` as many messages as the column contains.
const MIN_SHARE: u64 = 16;

/// How complete the columns must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// The columns contain every wanted message that still exists. Loading fails if memory is short.
    Whole,
    /// The columns contain as many messages as fit into the cache and into free memory.
    BestEffort,
}

/// Loads columns of one mailbox.
pub(crate) struct ColumnLoader<'c> {
    pub(crate) loader: MessageLoader<'c>,
    /// The messages that the client knows.
    pub(crate) known: &'c Snapshot,
    pub(crate) coverage: Coverage,
}

/// A column to which messages are being added.
struct Extension {
    key: ColumnKey,
    base: Arc<Column>,
    added: Column,
    /// Whether the result replaces the cached column.
    is_cached: bool,
}

impl ColumnLoader<'_> {
    /// Returns one column for each entry of `kinds`, and the memory reservation for newly built columns.
    pub(crate) async fn load(
        &self,
        progress: &mut Progress<'_>,
        kinds: &[ColumnKind],
        wanted: &UidSet,
    ) -> MailboxResult<(Vec<Arc<Column>>, Reservation)> {
        let mut held = self.loader.context.budget.empty_reservation();
        let mut columns: Vec<Extension> = kinds.iter().map(|kind| self.cached(*kind, wanted)).collect();
        let missing = self.missing(&columns, wanted);
        let summaries = kinds.iter().any(|kind| kind.needs_summary());
        progress.begin(missing.len());
        let mut pacer = Pacer::new();
        'reading: for batch in batches(self.known, &missing) {
            let (messages, _held) =
                self.loader.read(&batch, RequiredData { records: true, summaries }).await?;
            for message in &messages {
                pacer.step().await;
                self.add(&mut columns, message, summaries).await?;
                let octets = columns.iter().map(Extension::peak_octets).sum();
                if self.coverage == Coverage::Whole {
                    grow(&mut held, octets).await?;
                } else if held.try_grow_to(octets).is_err() {
                    return Ok((columns.into_iter().map(|column| column.base).collect(), held));
                } else if columns.iter().any(Extension::is_full) {
                    break 'reading;
                }
            }
            progress.advance(messages.len() as u64).await?;
        }
        let mut finished = Vec::with_capacity(columns.len());
        for column in columns {
            finished.push(self.finish(column).await);
        }
        Ok((finished, held))
    }

    fn cached(&self, kind: ColumnKind, wanted: &UidSet) -> Extension {
        let MessageLoader { context, account, mailbox } = self.loader;
        let mailbox = MailboxKey { account, mailbox };
        let key = ColumnKey { mailbox, uid_validity: self.known.uid_validity, kind };
        let mut base = context.columns.get(&key);
        let is_cached = wanted.len() * MIN_SHARE >= base.len() as u64;
        if !is_cached && self.coverage == Coverage::Whole && !base.covers(wanted) {
            base = Arc::default();
        }
        Extension { key, base, added: Column::default(), is_cached }
    }

    /// Returns the messages that must be read because a column lacks them.
    fn missing(&self, columns: &[Extension], wanted: &UidSet) -> UidSet {
        let is_useless = |column: &Extension| !column.is_cached || column.is_full();
        if columns.iter().all(|column| column.base.covers(wanted))
            || self.coverage == Coverage::BestEffort && columns.iter().any(is_useless)
        {
            return UidSet::new();
        }
        let covered = columns.iter().fold(wanted.clone(), |set, column| column.base.covered(&set));
        self.known
            .messages_in(wanted)
            .map(|message| message.uid)
            .filter(|uid| !covered.contains(*uid))
            .collect()
    }

    /// Adds a message to the columns that lack it, unless the message no longer exists.
    async fn add(
        &self,
        columns: &mut [Extension],
        message: &MessageRecords,
        summaries: bool,
    ) -> MailboxResult<()> {
        let Some(record) = &message.record else { return Ok(()) };
        let mut loaded = None;
        if summaries {
            match self.unless_damaged(columns, record.uid, self.loader.summary(message).await)? {
                Some(None) => return Ok(()),
                read => loaded = read.flatten(),
            }
        }
        let decoded = loaded.as_ref().map(LoadedSummary::get).transpose();
        let summary =
            self.unless_damaged(columns, record.uid, decoded.map_err(MailboxError::from))?.flatten();
        let summary = summary.as_ref();
        let mut from_header = None;
        if let Some(summary) = summary
            && columns.iter().any(|column| column.key.kind == ColumnKind::Thread)
        {
            let context = self.loader.context;
            let read = read_references(context.store, Some(context.budget), record, summary).await;
            from_header = self.unless_damaged(columns, record.uid, read)?.flatten();
        }
        let references = from_header.as_deref().or_else(|| summary?.references.as_deref());
        let hashes = &self.loader.context.columns.hashes;
        let from = ValueSource { record, summary, references: references.unwrap_or_default(), hashes };
        for column in columns.iter_mut().filter(|column| !column.base.contains(record.uid)) {
            column.added.push(record.uid, |out| column.key.kind.write(from, out));
        }
        Ok(())
    }

    /// Returns `None` if a read for whole columns has met damage. The message then counts as lacking those fields,
    /// and the columns are not cached, so that a repair takes effect.
    fn unless_damaged<T>(
        &self,
        columns: &mut [Extension],
        uid: Uid,
        read: MailboxResult<T>,
    ) -> MailboxResult<Option<T>> {
        match read {
            Err(MailboxError::Storage(error @ Error::Corrupt(_))) if self.coverage == Coverage::Whole => {
                let MessageLoader { account, mailbox, .. } = self.loader;
                // Meaning: SORT or THREAD has placed the message as if it lacked header fields.
                // Remedy: run `sterna bodies verify --read`.
                tracing::error!(%account, %mailbox, %uid, %error, "damaged message sorted without its header");
                columns.iter_mut().for_each(|column| column.is_cached = false);
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    /// Merges the new messages into the column, drops expunged ones, and caches the result.
    async fn finish(&self, column: Extension) -> Arc<Column> {
        let Extension { key, base, added, is_cached } = column;
        if added.len() == 0 {
            return base;
        }
        // Long values take as long to compare as many short ones.
        let work = (base.len() + added.len()).max((base.octets() + added.octets()) / 256);
        let known = self.known;
        let merged = compute_if(work >= OFFLOAD_MESSAGES, move || {
            // Keep the UIDs from `uid_next` on: another session may have added messages to the column that
            // this session's client does not know yet.
            let keep = |uid: Uid| uid.get() >= known.uid_next || known.by_uid(uid).is_some();
            Arc::new(base.merged(keep, &added, matches!(key.kind, ColumnKind::Sort(_))))
        });
        let merged = merged.await;
        if is_cached {
            self.loader.context.columns.insert(key, &merged);
        }
        merged
    }
}

impl Extension {
    /// Returns the memory that building the merged column needs in addition to the cached column.
    fn peak_octets(&self) -> usize {
        let sorting = (self.base.len() + self.added.len()) * 5 * size_of::<u32>();
        if self.added.len() == 0 { 0 } else { self.base.octets() + 2 * self.added.octets() + sorting }
    }

    /// Whether another message could make the merged column too large for the cache.
    fn is_full(&self) -> bool {
        self.base.octets() + self.added.octets() > COLUMN_OCTETS / 4 * 3
    }
}
