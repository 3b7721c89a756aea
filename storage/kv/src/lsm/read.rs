//! Reads the tree at a given version: single values and parts of ranges.

use std::ops::Bound;

use bytes::Bytes;
use lsm_tree::{AbstractTree, Guard};
use sterna_storage_types::{Error, Result};

use super::store::{LsmStore, snapshot_seqno};
use super::values::{self, StoredValue, ValuePointer};
use crate::damage::DAMAGED_RECORD;
use crate::engine::{Chunk, ChunkLimit, CommitRequest, Mutation, Version};
use crate::range::KeyRange;
use crate::wal::{Position, segment};

/// Maximum keys that one `clear_range` deletes. The keys are deleted while the commit is applied, which must
/// not delay other commits. The limit exceeds the number of pieces of the longest body, because all pieces of
/// a body are cleared at once. Callers clear larger ranges in several transactions.
pub const CLEAR_RANGE_KEYS: usize = 16_384;

/// Fills a chunk. It sets `more` at the first pair for which the chunk has no room.
struct ChunkReader<'s> {
    store: &'s LsmStore,
    at: u64,
    limit: ChunkLimit,
    chunk: Chunk,
    octets: usize,
}

impl ChunkReader<'_> {
    fn add_range(&mut self, range: &KeyRange) -> Result<()> {
        let mut pairs = self.store.pairs(self.at, range)?;
        loop {
            let next = if self.limit.reverse { pairs.next_back() } else { pairs.next() };
            let Some(pair) = next else { return Ok(()) };
            if self.is_full() {
                self.chunk.more = true;
                return Ok(());
            }
            let (key, stored) = pair.into_inner().map_err(|error| self.store.noted(error))?;
            self.push(Bytes::copy_from_slice(&key), values::decode(&stored)?)?;
        }
    }

    fn add_key(&mut self, key: Bytes) -> Result<()> {
        // As in `add_range`, damage after the end of the chunk fails only the next chunk.
        let Some(stored) = self.store.stored(self.at, &key).transpose() else { return Ok(()) };
        if self.is_full() {
            self.chunk.more = true;
            return Ok(());
        }
        self.push(key, stored?)
    }

    fn is_full(&self) -> bool {
        self.chunk.pairs.len() >= self.limit.pairs || (self.octets >= self.limit.octets && self.octets > 0)
    }

    fn push(&mut self, key: Bytes, stored: StoredValue) -> Result<()> {
        let value = match stored {
            StoredValue::Inline(value) => value,
            StoredValue::Place(place) => self.store.value_read_at(self.at, place)?,
        };
        self.octets += key.len() + value.len();
        self.chunk.pairs.push((key, value));
        Ok(())
    }
}

impl LsmStore {
    /// Returns the value of a key at a version.
    pub fn get(&self, Version(at): Version, key: &[u8]) -> Result<Option<Bytes>> {
        match self.stored(at, key)? {
            None => Ok(None),
            Some(StoredValue::Inline(value)) => Ok(Some(value)),
            Some(StoredValue::Place(place)) => {
                self.disk_waits.read(|| self.value_read_at(at, place)).map(Some)
            }
        }
    }

    /// Returns what the tree holds for a key at a version: the value, or a pointer to it.
    pub(crate) fn stored(&self, at: u64, key: &[u8]) -> Result<Option<StoredValue>> {
        let floor = self.oldest_version.read();
        if at < *floor {
            return Err(Error::TooOld);
        }
        // The cache relies on all writes up to `at` being applied.
        if at > self.latest_version() { self.load(at, key) } else { self.cached(at, key) }
    }

    fn cached(&self, at: u64, key: &[u8]) -> Result<Option<StoredValue>> {
        self.cache.get(at, key, || self.load(at, key))
    }

    fn load(&self, at: u64, key: &[u8]) -> Result<Option<StoredValue>> {
        let value = self.disk_waits.read(|| self.tree.get(key, snapshot_seqno(at)));
        value.map_err(|error| self.noted(error))?.map(|value| values::decode(&value)).transpose()
    }

    /// Returns the next pairs of a range at a version.
    pub fn range(&self, Version(at): Version, range: &KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.disk_waits.read(|| self.read_chunk(at, range, limit))
    }

    fn read_chunk(&self, at: u64, range: &KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        let mut reader = ChunkReader { store: self, at, limit, chunk: Chunk::default(), octets: 0 };
        let mut rest = range.clone();
        while let Some((before, key, after)) = self.hot_keys.split(&rest, limit.reverse) {
            reader.add_range(&before)?;
            if !reader.chunk.more {
                reader.add_key(key)?;
            }
            if reader.chunk.more {
                return Ok(reader.chunk);
            }
            rest = after;
        }
        reader.add_range(&rest)?;
        Ok(reader.chunk)
    }

    /// Counts the keys in a range, up to `most`.
    pub(crate) fn count(&self, range: &KeyRange, most: usize) -> Result<usize> {
        self.disk_waits
            .read(|| self.pairs(self.latest_version(), range).map(|pairs| pairs.take(most).count()))
    }

    /// Fails if a `clear_range` would delete more than `CLEAR_RANGE_KEYS` keys.
    pub fn check_clears(&self, commit: &CommitRequest) -> Result<()> {
        for mutation in &commit.mutations {
            let Mutation::ClearRange(range) = mutation else { continue };
            if self.count(range, CLEAR_RANGE_KEYS + 1)? > CLEAR_RANGE_KEYS {
                let text = format!("clear_range of more than {} keys", CLEAR_RANGE_KEYS);
                return Err(Error::TooLarge(text.into()));
            }
        }
        Ok(())
    }

    /// In a suspect store, reads what applying the commit will read. That turns damage into the error of one
    /// commit, whereas an entry that cannot be applied stops the store.
    pub(crate) fn check_applicable(&self, commit: &CommitRequest) -> Result<()> {
        if !self.log.health().is_suspect() {
            return Ok(());
        }
        let at = self.latest_version();
        for mutation in &commit.mutations {
            match mutation {
                Mutation::Add(key, _) | Mutation::Max(key, _) | Mutation::Min(key, _) => {
                    self.get(Version(at), key)?;
                }
                Mutation::ClearRange(range) => {
                    for pair in self.pairs(at, range)? {
                        pair.key().map_err(|error| self.noted(error))?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the value of an internal key.
    pub fn get_internal(&self, key: &[u8]) -> Result<Option<Bytes>> {
        // Not cached, because writes of most internal keys bypass the cache.
        self.value_of(self.load(self.latest_version(), key)?)
    }

    /// Iterates over a range, with values as the tree holds them.
    pub(crate) fn pairs(
        &self,
        at: u64,
        range: &KeyRange,
    ) -> Result<Box<dyn DoubleEndedIterator<Item = lsm_tree::IterGuardImpl> + Send>> {
        if range.is_empty() {
            return Ok(Box::new(std::iter::empty()));
        }
        let floor = self.oldest_version.read();
        if at < *floor {
            return Err(Error::TooOld);
        }
        let bounds = (Bound::Included(&range.begin[..]), Bound::Excluded(&range.end[..]));
        Ok(self.tree.range::<&[u8], _>(bounds, snapshot_seqno(at), None))
    }

    /// Reads a value from the log, following a pointer that the tree held at version `at`. Once that version
    /// has expired, the value's log segment may be gone, and the read then fails with `TooOld`.
    pub(crate) fn value_read_at(&self, at: u64, place: ValuePointer) -> Result<Bytes> {
        let failure = |error| if at < self.oldest_version() { Error::TooOld } else { self.log.noted(error) };
        self.checked_value(place).map_err(failure)
    }

    /// Reads a value from the log, following its pointer, and verifies its checksum.
    pub(crate) fn value_at(&self, place: ValuePointer) -> Result<Bytes> {
        self.checked_value(place).map_err(|error| self.log.noted(error))
    }

    fn checked_value(&self, place: ValuePointer) -> Result<Bytes> {
        let value = self.log.read_at(place.position, place.length as usize)?;
        if crc32c::crc32c(&value) != place.crc {
            let Position { segment: first_index, offset } = place.position;
            let text = format!("log file {}, offset {offset}: {DAMAGED_RECORD}", segment::name(first_index));
            return Err(Error::Corrupt(text.into()));
        }
        Ok(value)
    }

    pub(super) fn stored_unchecked(&self, version: u64, key: &[u8]) -> Result<Option<Bytes>> {
        self.value_of(self.cached(version, key)?)
    }

    fn value_of(&self, stored: Option<StoredValue>) -> Result<Option<Bytes>> {
        match stored {
            None => Ok(None),
            Some(StoredValue::Inline(value)) => Ok(Some(value)),
            Some(StoredValue::Place(place)) => self.value_at(place).map(Some),
        }
    }

    pub(super) fn pairs_unchecked(
        &self,
        version: u64,
        range: &KeyRange,
    ) -> Box<dyn DoubleEndedIterator<Item = lsm_tree::IterGuardImpl> + Send> {
        if range.is_empty() {
            return Box::new(std::iter::empty());
        }
        let bounds = (Bound::Included(&range.begin[..]), Bound::Excluded(&range.end[..]));
        self.tree.range::<&[u8], _>(bounds, snapshot_seqno(version), None)
    }
}
