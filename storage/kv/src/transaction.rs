//! An optimistic transaction: it reads at one version, sees its own writes, and either commits or fails with
//! a conflict. Limits are checked here for all engines; conflicts are detected by the engine.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures::future::BoxFuture;
use sterna_storage_types::spans::span;
use sterna_storage_types::{Error, Result, boxed};
use tracing::Instrument;

use super::clock::reading::LazyClock;
use super::command_version::{self, NewestVersion};
use super::commit_activity::CommitActivity;
use super::engine::{
    Answer, Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, Mutation, Read, Version, Watch,
    batch_limit,
};
use super::overlay::{Entry, Overlay};
use super::range::KeyRange;
use super::read_ahead::ReadAhead;
use super::validation::{self, OVERHEAD_OCTETS};
use crate::{leader_call, metrics};

/// A transaction. Writes stay in memory until [`Transaction::commit`]; dropping it discards them.
pub struct Transaction {
    engine: Arc<dyn Engine>,
    pub(super) clock: LazyClock,
    commits: Arc<CommitActivity>,
    /// `None` if a read version costs nothing.
    newest: Option<Arc<NewestVersion>>,
    /// `None` if reads take no round trips.
    ahead: Option<Box<ReadAhead>>,
    pub(super) overlay: Overlay,
    commit: CommitRequest,
    started: Option<Instant>,
    octets: usize,
    keys_read: metrics::KeysRead,
    // Error of the first invalid write. `commit` returns this error.
    first_error: Option<Error>,
}

#[boxed]
impl Transaction {
    pub(super) fn new(
        engine: Arc<dyn Engine>,
        clock: LazyClock,
        commits: Arc<CommitActivity>,
        newest: &Arc<NewestVersion>,
    ) -> Self {
        let distance = engine.distance();
        let newest = (distance != Distance::Local).then(|| newest.clone());
        let ahead = (distance == Distance::Remote).then(Box::default);
        let overlay = Overlay::default();
        let commit = CommitRequest::default();
        Self {
            engine,
            clock,
            commits,
            newest,
            ahead,
            overlay,
            commit,
            started: None,
            octets: 0,
            keys_read: metrics::KeysRead::default(),
            first_error: None,
        }
    }

    /// Returns the version at which this transaction reads. The first read determines the version.
    pub async fn read_version(&mut self) -> Result<Version> {
        if let Some(version) = self.known_version()? {
            return Ok(version);
        }
        let requested = Instant::now();
        let version = self.engine.read_version().await?;
        self.start_at(version, requested);
        Ok(version)
    }

    /// Announces reads that this transaction will probably make, best in their order. Where a read is a round
    /// trip, they travel together with the next one. Each announcement serves one read of the same key or
    /// range. It has no effect on results or conflicts.
    pub fn read_ahead<I: IntoIterator<Item: Into<Read>>>(&mut self, reads: impl FnOnce() -> I) {
        if let Some(ahead) = &mut self.ahead {
            let reads = reads().into_iter().map(Into::into);
            reads.filter(|read| read.check().is_ok()).for_each(|read| ahead.announce(read));
        }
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

    /// Returns the values of several keys in the order of `keys`. They are read in few round trips. If
    /// `snapshot` is true, no read conflicts are added.
    pub async fn get_many(&mut self, keys: &[Bytes], snapshot: bool) -> Result<Vec<Option<Bytes>>> {
        for key in keys {
            validation::check_key(key)?;
            if !snapshot {
                self.add_read_conflict(KeyRange::key(key));
            }
        }
        self.read_ahead(|| keys.iter().cloned());
        self.update_overlay();
        let mut values = Vec::with_capacity(keys.len());
        for key in keys {
            let stored = self.read_stored(key).await?;
            values.push(match self.overlay.entry(key) {
                Some(own) => own.apply_to(stored)?,
                None if self.overlay.is_cleared(key) => None,
                None => stored,
            });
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

    /// See [`Engine::is_external`].
    pub(crate) fn is_external(&self) -> bool {
        self.engine.is_external()
    }

    /// Adapts the limit of a batch, in octets or items, to the engine.
    pub fn batch_limit(&self, usual: usize) -> usize {
        batch_limit(&*self.engine, usual)
    }

    /// Commits the transaction. If the call fails with `TooLarge`, `Invalid`, `TooOld`, `Conflict`,
    /// `Overloaded`, `DiskFull` or `Unavailable`, nothing was changed. A read-only transaction always
    /// succeeds, since all its reads were made at the same version.
    pub async fn commit(mut self) -> Result<Committed> {
        if let Some(error) = self.first_error.take() {
            return Err(error);
        }
        if self.is_read_only() {
            let version = self.commit.read_version.unwrap_or_default();
            return Ok(Committed { version, versionstamp: Default::default() });
        }
        self.check_age()?;
        validation::check_total(self.octets)?;
        let began = Instant::now();
        let outcome = self.engine.commit(self.commit).instrument(span("metadata", "commit")).await;
        match (&outcome, &self.newest) {
            (Ok(committed), Some(newest)) => newest.record(committed.version, began),
            (Ok(_), None) => {}
            (Err(_), _) => command_version::renew(),
        }
        self.commits.record(&outcome);
        metrics::commit_ended(&outcome, began.elapsed());
        outcome
    }

    /// Returns whether a commit would have nothing to send to the engine.
    pub(super) fn is_read_only(&self) -> bool {
        self.commit.mutations.is_empty() && self.commit.write_conflicts.is_empty()
    }

    pub(super) async fn read_chunk(&mut self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        validation::check_read(&range)?;
        let chunk = if self.ahead.is_none() {
            let at = self.read_version().await?;
            let chunk = self.engine.range(at, range.clone(), limit).await?;
            self.note_read(|| (Read::Range(range, limit), Answer::Chunk(chunk.clone())))?;
            chunk
        } else {
            match self.read_with_announced(Read::Range(range, limit)).await? {
                Some(Answer::Chunk(chunk)) => chunk,
                _ => return Err(wrong_answer()),
            }
        };
        self.keys_read.0 += chunk.pairs.len().max(1);
        Ok(chunk)
    }

    /// Reads a key without regard to this transaction's writes.
    async fn read_stored(&mut self, key: &[u8]) -> Result<Option<Bytes>> {
        self.keys_read.0 += 1;
        if self.ahead.is_none() {
            let at = self.read_version().await?;
            let value = self.engine.get(at, key).await?;
            self.note_read(|| (Read::Key(Bytes::copy_from_slice(key)), Answer::Value(value.clone())))?;
            return Ok(value);
        }
        match self.read_with_announced(Read::Key(Bytes::copy_from_slice(key))).await? {
            Some(Answer::Value(value)) => Ok(value),
            _ => Err(wrong_answer()),
        }
    }

    fn note_read(&self, made: impl FnOnce() -> (Read, Answer)) -> Result<()> {
        self.newest.as_ref().map_or(Ok(()), |newest| leader_call::note_read(&newest.known, made))
    }

    // The future is boxed, so that it does not enlarge that of each read.
    fn read_with_announced(&mut self, read: Read) -> BoxFuture<'_, Result<Option<Answer>>> {
        Box::pin(async move {
            let at = self.known_version()?;
            if let (Some(at), Some(newest)) = (at, &self.newest)
                && let Some(answer) = newest.known.answer(at, &read)
            {
                return Ok(Some(answer));
            }
            let batch = match self.ahead.get_or_insert_default().take(read) {
                Ok(answer) => return Ok(Some(answer)),
                Err(batch) => batch,
            };
            let requested = Instant::now();
            let found = self.engine.read(at, &batch).await?;
            if at.is_none() {
                self.start_at(found.at, requested);
            }
            Ok(self.ahead.get_or_insert_default().answered(batch, found.answers))
        })
    }

    /// Returns the read version if the engine need not be asked for it.
    fn known_version(&mut self) -> Result<Option<Version>> {
        self.check_age()?;
        if self.commit.read_version.is_none() {
            self.commit.read_version =
                self.newest.as_ref().and_then(|newest| leader_call::recorded_version(&newest.known));
        }
        if self.commit.read_version.is_none()
            && let Some(seen) = self.newest.as_ref().and_then(NewestVersion::reusable)
        {
            self.started = Some(seen.requested);
            self.commit.read_version = Some(seen.version);
        }
        Ok(self.commit.read_version)
    }

    fn start_at(&mut self, version: Version, requested: Instant) {
        self.started = Some(requested);
        self.commit.read_version = Some(version);
        if let Some(newest) = &self.newest {
            newest.record(version, requested);
        }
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
        let beneath = self.read_stored(key).await?;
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

fn wrong_answer() -> Error {
    Error::Corrupt("the answer does not match the read".into())
}
