//! Reads a whole mailbox: from its checkpoint and the change log, or from the message records.

use std::ops::RangeInclusive;
use std::sync::Arc;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Read, Transaction};
use sterna_storage_types::{Error, MailboxKey, ModSeq, Result};

use crate::mailstore::Counters;
use crate::mailstore::checkpoint::{self, CHECKPOINT_HEADERS, CHECKPOINT_PARTS, CheckpointHeader};
use crate::mailstore::records::change_log::{self, CHANGE_LOG, TRIMMED_THROUGH};
use crate::mailstore::records::flag_ranges::{FlagRanges, KEYWORD_TABLES};
use crate::mailstore::records::keywords::KeywordTable;
use crate::mailstore::records::mailbox::MAILBOX_COUNTERS;
use crate::mailstore::records::message::{MESSAGES, StoredMessage, uid_of};
use crate::mailstore::snapshots::chunk::RunWriter;
use crate::mailstore::snapshots::flag_sets::FlagSetTable;
use crate::mailstore::snapshots::run::Run;
use crate::mailstore::snapshots::snapshot::Snapshot;
use crate::mailstore::snapshots::update::{Changes, replay};

/// Maximum commits in a mailbox's change log. If a client's state is older than the log, QRESYNC returns a
/// superset of the changes.
pub(crate) const CHANGE_LOG_COMMITS: usize = 16 * 1024;
/// A view that lags by more than this many commits reloads the whole mailbox.
pub(in crate::mailstore) const VIEW_CATCH_UP_COMMITS: usize = 4 * 1024;
/// Maximum octets of changes that a view replays. With more changes, the view reloads the whole mailbox.
const VIEW_CATCH_UP_OCTETS: usize = 4 << 20;
/// Maximum messages read in one transaction while loading a whole mailbox. A step takes a few milliseconds.
/// Fewer in unit tests, so that a test can change a mailbox between two steps.
const LOAD_STEP_MESSAGES: usize = if cfg!(test) { 64 } else { 8 * 1024 };

/// Reads the current state of a mailbox. Fails with `NotFound` if it does not exist, and with `Overloaded` if
/// it changes faster than it can be read.
pub(in crate::mailstore) async fn load(db: &Database, mailbox: MailboxKey) -> Result<Snapshot> {
    let mut tx = db.begin();
    tx.read_ahead(|| [CHECKPOINT_HEADERS.key(mailbox), KEYWORD_TABLES.key(mailbox)]);
    let counters = read_counters(&mut tx, mailbox).await?;
    match from_checkpoint(&mut tx, mailbox, counters).await {
        Ok(Some(snapshot)) => return Ok(snapshot),
        Ok(None) => {}
        Err(Error::Corrupt(reason)) => {
            // Meaning: opening the mailbox takes longer this one time.
            // Remedy: check the disk if it repeats.
            tracing::warn!(%reason, account = %mailbox.account, mailbox = %mailbox.mailbox, "ignoring unusable checkpoint");
        }
        Err(error) => return Err(error),
    }
    from_records(db, tx, mailbox, counters).await
}

/// Reads the checkpoint and replays the change log. Returns `None` if there is no checkpoint, or the change
/// log does not reach back to it. Fails with `Corrupt` if the result disagrees with the counters.
pub(in crate::mailstore) async fn from_checkpoint(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    counters: Counters,
) -> Result<Option<Snapshot>> {
    let Some(head) = tx.get_snapshot(&CHECKPOINT_HEADERS.key(mailbox)).await? else { return Ok(None) };
    let CheckpointHeader { modseq } = CheckpointHeader::decode(&head)?;
    let until = counters.highest_modseq;
    tx.read_ahead(|| [Read::range(CHECKPOINT_PARTS.of(mailbox).range())]);
    let Some(changes) = read_changes(tx, mailbox, modseq, until, VIEW_CATCH_UP_COMMITS).await? else {
        return Ok(None);
    };
    let keywords = read_keywords(tx, mailbox).await?;
    let mut reading = SnapshotLoader::new(mailbox);
    let mut values = Vec::new();
    let mut parts = tx.range(CHECKPOINT_PARTS.of(mailbox).range(), RangeOptions::SNAPSHOT);
    while let Some((key, value)) = parts.next().await? {
        values.push((CHECKPOINT_PARTS.parse(&key)?.1, value));
    }
    drop(parts);
    for (part, value) in values {
        if let Some(runs) = checkpoint::decode(&value, part, &mut reading.table, &keywords)? {
            runs.into_iter().for_each(|run| reading.chunks.push(run, &reading.table));
        } else {
            let (first, last) = checkpoint::block_uids(part).into_inner();
            reading.records(tx, first..=last.min(counters.uid_next - 1), None, &keywords).await?;
        }
    }
    let keywords = Arc::new(keywords);
    let base = reading.finish(counters, Arc::clone(&keywords), modseq);
    let snapshot =
        if modseq == until { base } else { replay(&base, &changes, keywords, counters.uid_next, until) };
    let counted = (snapshot.len(), snapshot.unseen(), snapshot.deleted());
    let is_whole = counted == (counters.messages, counters.unseen, counters.deleted)
        && snapshot.chunks.last().is_none_or(|chunk| chunk.last_uid() < counters.uid_next);
    if is_whole {
        Ok(Some(snapshot))
    } else {
        Err(Error::Corrupt("checkpoint disagrees with the mailbox counters".into()))
    }
}

// Reads in steps, each in a transaction of its own. Changes made between the steps are taken from the change
// log.
async fn from_records(
    db: &Database,
    mut tx: Transaction,
    mailbox: MailboxKey,
    counters: Counters,
) -> Result<Snapshot> {
    let mut reading = SnapshotLoader::new(mailbox);
    let mut first = 1;
    let last = counters.uid_next - 1;
    loop {
        // Read the keyword table again in each step, because new messages may have new keywords.
        let keywords = read_keywords(&mut tx, mailbox).await?;
        tx.read_ahead(|| [MAILBOX_COUNTERS.key(mailbox)]);
        let limit = Some(LOAD_STEP_MESSAGES);
        let next = reading.records(&mut tx, first..=last, limit, &keywords).await?;
        let Some(next) = next else {
            let now = read_counters(&mut tx, mailbox).await?;
            let keywords = Arc::new(keywords);
            let base = reading.finish(now, Arc::clone(&keywords), counters.highest_modseq);
            let until = now.highest_modseq;
            if until == counters.highest_modseq {
                return Ok(base);
            }
            let changes =
                read_changes(&mut tx, mailbox, counters.highest_modseq, until, CHANGE_LOG_COMMITS).await?;
            let changes = changes
                .ok_or_else(|| Error::Overloaded("a mailbox changes faster than it can be read".into()))?;
            return Ok(replay(&base, &changes, keywords, now.uid_next, until));
        };
        first = next;
        tx = db.begin();
        tokio::task::yield_now().await;
    }
}

// A partly loaded snapshot.
struct SnapshotLoader {
    mailbox: MailboxKey,
    table: FlagSetTable,
    chunks: RunWriter,
}

impl SnapshotLoader {
    fn new(mailbox: MailboxKey) -> Self {
        Self { mailbox, table: FlagSetTable::default(), chunks: RunWriter::default() }
    }

    // Appends up to `limit` messages of a range of UIDs. Returns the next UID to read if there may be more.
    async fn records(
        &mut self,
        tx: &mut Transaction,
        uids: RangeInclusive<u32>,
        limit: Option<usize>,
        keywords: &KeywordTable,
    ) -> Result<Option<u32>> {
        let mut count = 0;
        let mut uid = 0;
        let range = MESSAGES.of(self.mailbox).between(*uids.start(), *uids.end());
        tx.read_ahead(|| [Read::range(range.clone())]);
        let ranges = FlagRanges::read(tx, self.mailbox, true).await?;
        let mut messages = tx.range(range, RangeOptions { limit, ..RangeOptions::SNAPSHOT });
        while let Some((key, value)) = messages.next().await? {
            let (flags, modseq) = StoredMessage::decode_flags_and_modseq(&value)?;
            (count, uid) = (count + 1, uid_of(&key)?.get());
            let (flags, modseq) =
                ranges.newer(uid, modseq).map_or((&flags, modseq), |range| (&range.flags, range.modseq));
            let flags = self.table.intern(flags, keywords);
            self.chunks.push(Run::single(uid, modseq, flags), &self.table);
        }
        Ok((limit == Some(count)).then(|| uid + 1))
    }

    fn finish(self, counters: Counters, keywords: Arc<KeywordTable>, modseq: ModSeq) -> Snapshot {
        let mut snapshot = Snapshot::empty(counters.uid_validity);
        let chunks = self.chunks.finish(&self.table);
        snapshot.uid_next = counters.uid_next;
        snapshot.highest_modseq = modseq;
        snapshot.table = Arc::new(self.table);
        snapshot.keywords = keywords;
        snapshot.with_chunks(chunks)
    }
}

/// Announces the reads of [`read_changes`] and [`read_keywords`], so that they travel with that of the counters.
pub(super) fn read_changes_ahead(tx: &mut Transaction, mailbox: MailboxKey, known: ModSeq) {
    tx.read_ahead(|| [TRIMMED_THROUGH.key(mailbox), KEYWORD_TABLES.key(mailbox)]);
    tx.read_ahead(|| [Read::range(change_log::after(mailbox, known))]);
}

/// Returns the changes after `known`, up to and including `until`. Returns `None` if the log does not reach
/// back to `known`. Also `None` if the range is too large: more than `most` entries, or too many octets.
pub(in crate::mailstore) async fn read_changes(
    tx: &mut Transaction,
    mailbox: MailboxKey,
    known: ModSeq,
    until: ModSeq,
    most: usize,
) -> Result<Option<Changes>> {
    if known == until {
        return Ok(Some(Changes::new()));
    }
    // The range does not depend on `until`, so that it can be announced before the counters are known.
    let range = change_log::after(mailbox, known);
    let end = change_log::range(mailbox, known, until).end;
    tx.read_ahead(|| [Read::range(range.clone())]);
    if read_low_water(tx, mailbox).await? > known {
        return Ok(None);
    }
    let mut pairs = tx.range(range, RangeOptions { limit: Some(most + 1), ..RangeOptions::SNAPSHOT });
    let mut changes = Vec::new();
    let mut entries = 0;
    let mut octets = 0;
    while let Some((key, value)) = pairs.next().await? {
        if key >= end {
            break;
        }
        (entries, octets) = (entries + 1, octets + value.len());
        if entries > most || octets > VIEW_CATCH_UP_OCTETS {
            return Ok(None);
        }
        let modseq = CHANGE_LOG.parse(&key)?.1.0;
        changes.extend(change_log::decode(&value)?.into_iter().map(|change| (modseq, change)));
    }
    Ok(Some(changes))
}

/// Reads the counters of a mailbox. Fails with `NotFound` if there is no such mailbox.
pub(in crate::mailstore) async fn read_counters(
    tx: &mut Transaction,
    mailbox: MailboxKey,
) -> Result<Counters> {
    let record = MAILBOX_COUNTERS.at(mailbox).get_snapshot(tx).await?;
    Ok(record.ok_or(Error::NotFound("mailbox".into()))?.counters)
}

pub(in crate::mailstore) async fn read_keywords(
    tx: &mut Transaction,
    mailbox: MailboxKey,
) -> Result<KeywordTable> {
    Ok(KEYWORD_TABLES.at(mailbox).get_snapshot(tx).await?.unwrap_or_default())
}

/// Returns the MODSEQ up to which the change log was trimmed.
pub(in crate::mailstore) async fn read_low_water(
    tx: &mut Transaction,
    mailbox: MailboxKey,
) -> Result<ModSeq> {
    Ok(ModSeq(TRIMMED_THROUGH.at(mailbox).get_snapshot(tx).await?.unwrap_or_default().0))
}
