//! Lists the keys that were written since the database's [`Bookmark`], so that a backup reads only those.
//!
//! Each replica keeps its own list, and the log does not contain it. Keys are collected in memory, and become an
//! entry of the tree when there are enough, or before the memtable is rotated. So the tree's files list all their
//! own writes, and the replay of the log lists the others again.
//!
//! ```text
//! key:   FF 'j'   last version u64
//! value: version before the first u64   batches                                       (big-endian)
//! per batch: last version u64   writes u32
//! per write: length u32   key   length u32   end of a cleared range, or nothing
//! ```

use bytes::{Buf, BufMut, Bytes};
use lsm_tree::{AbstractTree, AnyTree, Guard};
use sterna_storage_types::{Error, Result};

use super::write_batch::{WriteBatch, WriteOp};
use crate::bookmark::{Bookmark, JOURNAL_COMMITS};
use crate::key::subspace;
use crate::range::{KeyRange, key_after};

/// Size at which the keys in memory become an entry of the tree, in octets.
const JOURNAL_ENTRY_OCTETS: usize = 32 << 10;
/// Maximum entries that are deleted together with one batch, which waits for that.
const DELETED_AT_ONCE: usize = 4;

const PREFIX: [u8; 2] = [subspace::ENGINE, b'j'];

/// The journal of an open store.
pub(super) struct KeyJournal {
    bookmark_key: Bytes,
    /// Whether `bookmark` was read since the store was opened.
    has_started: bool,
    /// Version of the bookmark; `None` while no keys are listed.
    bookmark: Option<u64>,
    /// `batches` lists the writes after this version.
    after: u64,
    batches: Vec<u8>,
    /// No entry is before this key.
    first_key: Bytes,
    /// Whether there may be entries that are not needed any more.
    has_surplus: bool,
}

impl KeyJournal {
    /// Continues the journal of a tree that has all writes up to `version`.
    pub(super) fn new(version: u64) -> Self {
        Self {
            bookmark_key: Bookmark::key(),
            has_started: false,
            bookmark: None,
            after: version,
            batches: Vec::new(),
            first_key: entry_key(0),
            has_surplus: false,
        }
    }

    /// Returns the key of the bookmark if the caller must read it and call [`Self::follow`], before it adds the batch.
    pub(super) fn bookmark_to_read(&self, batch: &WriteBatch) -> Option<Bytes> {
        let key = &self.bookmark_key[..];
        let writes_it = |write: &WriteOp| match write.target() {
            (written, None) => written == key,
            (begin, Some(end)) => begin <= key && key < end,
        };
        let is_due = !self.has_started || batch.transactions.iter().flatten().any(writes_it);
        is_due.then(|| self.bookmark_key.clone())
    }

    /// Keeps the writes after this version from now on, or none.
    pub(super) fn follow(&mut self, bookmark: Option<u64>) {
        self.has_started = true;
        self.bookmark = bookmark;
        self.has_surplus = true;
    }

    /// Lists the writes of a batch. `seqno` is that of its last version.
    pub(super) fn add(&mut self, batch: &WriteBatch, tree: &AnyTree, seqno: u64) {
        let last = batch.last().0;
        if self.bookmark.is_some_and(|bookmark| last.saturating_sub(bookmark) > JOURNAL_COMMITS) {
            self.follow(None);
        }
        if self.has_surplus {
            self.delete_surplus(self.bookmark.unwrap_or(last).min(last), tree, seqno);
        }
        if self.bookmark.is_none() {
            self.batches.clear();
            self.after = last;
            return;
        }
        self.batches.put_u64(last);
        self.batches.put_u32(batch.transactions.iter().map(Vec::len).sum::<usize>() as u32);
        for (key, end) in batch.transactions.iter().flatten().map(WriteOp::target) {
            for part in [key, end.unwrap_or_default()] {
                self.batches.put_u32(part.len() as u32);
                self.batches.put_slice(part);
            }
        }
        if self.batches.len() >= JOURNAL_ENTRY_OCTETS {
            self.save(last, tree, seqno);
        }
    }

    /// Turns the keys in memory into an entry of the tree. `last` is the last version that was added.
    pub(super) fn save(&mut self, last: u64, tree: &AnyTree, seqno: u64) {
        if last > self.after {
            let (key, value) = self.unsaved(last);
            tree.insert(&key[..], &value[..], seqno);
            self.after = last;
            self.batches.clear();
            self.batches.shrink_to(2 * JOURNAL_ENTRY_OCTETS);
        }
    }

    /// Returns the entry that [`Self::save`] would write.
    pub(super) fn unsaved(&self, last: u64) -> (Bytes, Bytes) {
        (entry_key(last), [&self.after.to_be_bytes()[..], &self.batches[..]].concat().into())
    }

    /// Deletes the first entries that end at `version` or before. Entries that cannot be read stay.
    fn delete_surplus(&mut self, version: u64, tree: &AnyTree, seqno: u64) {
        let end = entry_key(version + 1);
        let mut keys = Vec::new();
        if self.first_key < end {
            let entries = tree.range::<&[u8], _>(&self.first_key[..]..&end[..], seqno + 1, None);
            keys.extend(entries.take(DELETED_AT_ONCE).map_while(|entry| entry.key().ok()));
        }
        self.has_surplus = keys.len() == DELETED_AT_ONCE;
        for key in keys {
            tree.remove(&key[..], seqno);
            self.first_key = key_after(&key);
        }
    }
}

fn entry_key(last: u64) -> Bytes {
    [&PREFIX[..], &last.to_be_bytes()].concat().into()
}

/// Returns the keys of the entries that have writes after a version.
pub(super) fn entries_after(version: u64) -> KeyRange {
    KeyRange::new(entry_key(version.saturating_add(1)), KeyRange::prefix(&PREFIX).end)
}

/// Returns what an entry lists after the version `covered`, and advances `covered` to the entry's end. Fails with
/// `TooOld` if writes before the entry are missing, or if the entry is malformed.
pub(super) fn read_entry(key: &[u8], value: &[u8], covered: &mut u64) -> Result<Vec<KeyRange>> {
    decode(key, value, covered).ok_or(Error::TooOld)
}

fn decode(key: &[u8], mut value: &[u8], covered: &mut u64) -> Option<Vec<KeyRange>> {
    let last = u64::from_be_bytes(*key.last_chunk::<8>()?);
    let after = value.try_get_u64().ok()?;
    if !(after..=last).contains(&*covered) {
        return None;
    }
    let mut written = Vec::new();
    while !value.is_empty() {
        let version = value.try_get_u64().ok()?;
        for _ in 0..value.try_get_u32().ok()? {
            let key = take_part(&mut value)?;
            let end = take_part(&mut value)?;
            if version > *covered {
                written.push(match end {
                    [] => KeyRange::key(key),
                    _ => KeyRange::new(key.to_vec(), end.to_vec()),
                });
            }
        }
    }
    *covered = last;
    Some(written)
}

fn take_part<'v>(value: &mut &'v [u8]) -> Option<&'v [u8]> {
    let length = value.try_get_u32().ok()? as usize;
    let whole: &'v [u8] = value;
    let (part, rest) = whole.split_at_checked(length)?;
    *value = rest;
    Some(part)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bookmark::BOOKMARK;
    use crate::local::{LocalConfig, LocalEngine};
    use crate::{Database, Version};

    /// Writes a key and sets or clears the bookmark. Returns the version of the commit.
    async fn write(db: &Database, key: &'static str, bookmark: Option<Version>) -> Version {
        let mut tx = db.begin();
        tx.set(key, "value");
        match bookmark {
            Some(Version(version)) => BOOKMARK.at().set(&mut tx, &Bookmark { id: [0; 16], version }),
            None => BOOKMARK.at().clear(&mut tx),
        }
        tx.commit().await.expect("commits");
        db.full_scan().await.expect("begins").expect("a scan").version()
    }

    /// Returns the keys of one octet that were written after a version, or `None` if the journal has a gap.
    async fn written(db: &Database, since: Version) -> Option<Vec<u8>> {
        let scan = db.full_scan().await.expect("begins").expect("a scan");
        let ranges = scan.written_since(since).collect::<Result<Vec<_>>>().ok()?.concat();
        Some(ranges.iter().filter(|range| range.begin.len() == 1).map(|range| range.begin[0]).collect())
    }

    #[tokio::test]
    async fn placed_bookmark_resumes_journal_that_was_given_up() {
        let folder = tempfile::tempdir().expect("a folder");
        let config = LocalConfig { path: folder.path().into(), ..LocalConfig::default() };
        let db = Database::new(LocalEngine::open(config).await.expect("opens"));
        let commit = async |key: &'static str| {
            let mut tx = db.begin();
            tx.set(key, "value");
            tx.commit().await.expect("commits");
        };
        let place = async || {
            db.run_idempotent(async |tx| Bookmark::place(tx).await).await.expect("places");
            BOOKMARK.at().get(&mut db.begin()).await.expect("reads").expect("exists")
        };
        let first = place().await;
        commit("1").await;
        assert_eq!(place().await, first);
        for _ in 0..=JOURNAL_COMMITS {
            commit("2").await;
        }
        assert_ne!(place().await.id, first.id);
        let begin = db.full_scan().await.expect("begins").expect("a scan").version();
        commit("3").await;
        assert_eq!(written(&db, begin).await, Some(b"3".to_vec()));
    }

    #[tokio::test]
    async fn journal_lists_writes_or_reports_its_gap() {
        let folder = tempfile::tempdir().expect("a folder");
        let config = LocalConfig { path: folder.path().into(), ..LocalConfig::default() };
        let engine = LocalEngine::open(config).await.expect("opens");
        let db = Database::new(engine.clone());
        let first = write(&db, "1", Some(Version(0))).await;
        let second = write(&db, "2", Some(first)).await;
        engine.store().rotate_now();
        write(&db, "3", Some(first)).await;
        assert_eq!(written(&db, first).await, Some(b"23".to_vec()));

        write(&db, "4", Some(second)).await;
        assert_eq!(written(&db, second).await, Some(b"34".to_vec()));
        assert_eq!(written(&db, first).await, None, "the entry before the bookmark is deleted");

        let unlisted = write(&db, "5", None).await;
        let last = write(&db, "6", Some(second)).await;
        assert_eq!(written(&db, second).await, None);
        assert_eq!(written(&db, unlisted).await, Some(b"6".to_vec()));
        assert_eq!(written(&db, Version(last.0 + 10)).await, None);
    }
}
