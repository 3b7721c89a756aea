//! An optimistic transaction: it reads at one version, sees its own writes, and either commits or fails with
//! a conflict. Limits are checked here for all engines; conflicts are detected by the engine.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures::future::try_join_all;
use sterna_storage_types::spans::span;
use sterna_storage_types::{Error, Result};
use tracing::Instrument;

use super::clock::reading::LazyClock;
use super::commit_activity::CommitActivity;
use super::data_format::{CommonFormat, DataFormat};
use super::engine::{Chunk, ChunkLimit, CommitRequest, Committed, Engine, Mutation, Version, Watch};
use super::overlay::{Entry, Overlay};
use super::range::KeyRange;
use super::validation::{self, OVERHEAD_OCTETS};
use crate::metrics;

/// Maximum concurrent reads of one transaction. Each may be a round trip to another node.
pub const CONCURRENT_READS: usize = 64;

/// A transaction. Writes stay in memory until [`Transaction::commit`]; dropping it discards them.
pub struct Transaction {
    engine: Arc<dyn Engine>,
    pub(super) clock: LazyClock,
    commits: Arc<CommitActivity>,
    formats: CommonFormat,
    pub(super) overlay: Overlay,
    commit: CommitRequest,
    started: Option<Instant>,
    octets: usize,
    // Error of the first invalid write. `commit` returns this error.
    first_error: Option<Error>,
}

impl Transaction {
    pub(super) fn new(
        engine: Arc<dyn Engine>,
        clock: LazyClock,
        commits: Arc<CommitActivity>,
        formats: CommonFormat,
    ) -> Self {
        let overlay = Overlay::default();
        let commit = CommitRequest::default();
        Self { engine, clock, commits, formats, overlay, commit, started: None, octets: 0, first_error: None }
    }

    /// Returns whether data may be written in `format`. That is the case if every node of the cluster can
    /// read the format. Stopped nodes count, but nodes that were removed from the cluster do not. During an
    /// upgrade this function may return `false`. The caller then writes the earlier format, which all
    /// releases can read. Once this function has returned true, no node can be downgraded to a release that
    /// cannot read the format.
    ///
    /// Each node reports the format that it can read, both in the node list and in its heartbeats. With
    /// FoundationDB, which has no node list, only running nodes count.
    pub fn may_write(&self, format: DataFormat) -> bool {
        self.formats.includes(format)
    }

    /// Returns the version at which this transaction reads. The first read determines the version.
    pub async fn read_version(&mut self) -> Result<Version> {
        if let Some(version) = self.commit.read_version {
            self.check_age()?;
            return Ok(version);
        }
        self.started = Some(Instant::now());
        let version = self.engine.read_version().await?;
        self.commit.read_version = Some(version);
        Ok(version)
    }

    /// Returns the key's value. The commit fails with `Conflict` if another transaction writes the key after
    /// this transaction's read version.
    pub async fn get(&mut self, key: &[u8]) -> Result<Option<Bytes>> {
        self.read(key, false).await
    }

    /// Returns the key's value without adding a read conflict.
    pub async fn get_snapshot(&mut self, key: &[u8]) -> Result<Option<Bytes>> {
        self.read(key, true).await
    }

    /// Returns the values of several keys in the order of `keys`. The keys are read concurrently, because
    /// each read may be a round trip to another node. If `snapshot` is true, no read conflicts are added.
    pub async fn get_many(&mut self, keys: &[Bytes], snapshot: bool) -> Result<Vec<Option<Bytes>>> {
        for key in keys {
            validation::check_key(key)?;
            if !snapshot {
                self.add_read_conflict(KeyRange::key(key));
            }
        }
        let at = self.read_version().await?;
        self.update_overlay();
        let mut values = Vec::with_capacity(keys.len());
        for keys in keys.chunks(CONCURRENT_READS) {
            let stored = try_join_all(keys.iter().map(|key| self.engine.get(at, key))).await?;
            for (key, stored) in keys.iter().zip(stored) {
                values.push(match self.overlay.entry(key) {
                    Some(own) => own.apply_to(stored)?,
                    None if self.overlay.is_cleared(key) => None,
                    None => stored,
                });
            }
        }
        Ok(values)
    }

    /// Sets a key.
    pub fn set(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.write(Mutation::Set(key.into(), value.into()));
    }

    /// Deletes a key.
    pub fn clear(&mut self, key: impl Into<Bytes>) {
        self.write(Mutation::Clear(key.into()));
    }

    /// Deletes all keys of a range.
    pub fn clear_range(&mut self, range: KeyRange) {
        if range.is_empty() {
            // An empty range writes nothing, but an invalid one must still fail the commit.
            return self.charge(&Mutation::ClearRange(range));
        }
        self.write(Mutation::ClearRange(range));
    }

    /// Adds to the 64-bit little-endian number stored under the key; an absent key counts as 0. Additions do
    /// not conflict with each other.
    pub fn add(&mut self, key: impl Into<Bytes>, delta: i64) {
        self.write(Mutation::Add(key.into(), delta));
    }

    /// Raises the unsigned 64-bit little-endian number stored under the key to at least `value`.
    pub fn max(&mut self, key: impl Into<Bytes>, value: u64) {
        self.write(Mutation::Max(key.into(), value));
    }

    /// Lowers the unsigned 64-bit little-endian number stored under the key to at most `value`; an absent key
    /// is set to `value`.
    pub fn min(&mut self, key: impl Into<Bytes>, value: u64) {
        self.write(Mutation::Min(key.into(), value));
    }

    /// Sets a versionstamped key: the commit replaces the key's ten octets at `offset` by the versionstamp.
    /// This transaction does not see the key.
    pub fn set_versionstamped_key(&mut self, key: impl Into<Bytes>, offset: usize, value: impl Into<Bytes>) {
        let key = key.into();
        let value = value.into();
        self.write(Mutation::SetVersionstampedKey { key, offset, value });
    }

    /// Sets a versionstamped value: the commit replaces the value's ten octets at `offset` by the
    /// versionstamp. This transaction cannot read the key afterwards.
    pub fn set_versionstamped_value(
        &mut self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        offset: usize,
    ) {
        let key = key.into();
        let value = value.into();
        self.write(Mutation::SetVersionstampedValue { key, value, offset });
    }

    /// Adds a read conflict: the commit fails with `Conflict` if another transaction writes to the range
    /// after this transaction's read version.
    pub fn add_read_conflict(&mut self, range: KeyRange) {
        if !range.is_empty() {
            self.octets += range.octets() + OVERHEAD_OCTETS;
            self.commit.read_conflicts.push(range);
        }
    }

    /// Adds a write conflict: concurrent transactions that read the range fail, as if it had been written.
    pub fn add_write_conflict(&mut self, range: KeyRange) {
        if !range.is_empty() {
            self.octets += range.octets() + OVERHEAD_OCTETS;
            self.commit.write_conflicts.push(range);
        }
    }

    /// Returns a watch that completes once the key may have changed since this transaction's read version.
    /// A change made by this transaction's own commit also completes the watch.
    pub async fn watch(&mut self, key: &[u8]) -> Result<Watch> {
        validation::check_key(key)?;
        let at = self.read_version().await?;
        Ok(self.engine.watch(Bytes::copy_from_slice(key), at))
    }

    /// Returns the size of the pending commit in octets, including conflict ranges, for callers that write in
    /// batches. The limit is `TRANSACTION_OCTETS`.
    pub fn written_octets(&self) -> usize {
        self.octets
    }

    /// Commits the transaction. If the call fails with `TooLarge`, `Invalid`, `TooOld`, `Conflict`,
    /// `Overloaded`, `DiskFull` or `Unavailable`, nothing was changed. A read-only transaction always
    /// succeeds, since all its reads were made at the same version.
    pub async fn commit(mut self) -> Result<Committed> {
        if let Some(error) = self.first_error.take() {
            return Err(error);
        }
        if self.commit.mutations.is_empty() && self.commit.write_conflicts.is_empty() {
            let version = self.commit.read_version.unwrap_or_default();
            return Ok(Committed { version, versionstamp: Default::default() });
        }
        self.check_age()?;
        validation::check_total(self.octets)?;
        let began = Instant::now();
        let outcome = self.engine.commit(self.commit).instrument(span("metadata", "commit")).await;
        self.commits.record(&outcome);
        metrics::commit_ended(&outcome, began.elapsed());
        outcome
    }

    pub(super) async fn read_chunk(&mut self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        validation::check_read(&range)?;
        let at = self.read_version().await?;
        self.engine.range(at, range, limit).await
    }

    async fn read(&mut self, key: &[u8], snapshot: bool) -> Result<Option<Bytes>> {
        validation::check_key(key)?;
        self.update_overlay();
        match self.overlay.entry(key) {
            None if self.overlay.is_cleared(key) => return Ok(None),
            None | Some(Entry::Atomic(_)) => {}
            Some(own) => return own.apply_to(None),
        }
        if !snapshot {
            self.add_read_conflict(KeyRange::key(key));
        }
        let at = self.read_version().await?;
        let beneath = self.engine.get(at, key).await?;
        match self.overlay.entry(key) {
            Some(own) => own.apply_to(beneath),
            None => Ok(beneath),
        }
    }

    /// Makes the writes so far visible to the next read.
    pub(super) fn update_overlay(&mut self) {
        self.overlay.catch_up(&self.commit.mutations);
    }

    fn write(&mut self, mutation: Mutation) {
        self.charge(&mutation);
        self.commit.mutations.push(mutation);
    }

    fn charge(&mut self, mutation: &Mutation) {
        self.octets += mutation.octets();
        if let Err(error) = mutation.check() {
            self.first_error.get_or_insert(error);
        }
    }

    fn check_age(&self) -> Result<()> {
        let old = self.started.is_some_and(|started| started.elapsed() > self.engine.transaction_lifetime());
        if old { Err(Error::TooOld) } else { Ok(()) }
    }
}
