//! Scans the database at one version, although FoundationDB keeps a version for only five seconds.
//!
//! A task follows the journal. When a key is first written after the scan has begun, the task reads its former
//! value, which is still there. The scan reads a recent version, and replaces what has changed by those values.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::try_join_all;
use sterna_storage_types::{Error, Result, spawn_detached};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::commit_journal::{CommitJournal, JournalPosition};
use crate::engine::{ChunkLimit, Engine, PairScan, READ_BATCH, Scan, Version, WrittenRanges};
use crate::key::subspace;
use crate::range::{KeyRange, key_after};

/// Interval at which the journal is read during a scan.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);
/// Memory for the former values of one scan, in octets: those of about 100,000 deliveries.
const FORMER_OCTETS: usize = 256 << 20;
/// Memory for one former value, besides its key and content.
const ENTRY_OCTETS: usize = 100;
/// How long a scan waits for an unavailable database.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

type Pair = (Bytes, Bytes);
/// `None` once a former value was missed, or there were too many.
type SharedValues = parking_lot::Mutex<Option<FormerValues>>;

#[derive(Default)]
struct FormerValues {
    values: BTreeMap<Bytes, Option<Bytes>>,
    octets: usize,
}

/// The scans of one engine.
#[derive(Clone, Default)]
pub(super) struct LongScans(Arc<tokio::sync::Mutex<Option<Follower>>>);

/// Follows the journal while a scan needs former values.
struct Follower {
    engine: Arc<dyn Engine>,
    /// All writes up to this version are recorded.
    version: Version,
    scans: Vec<Weak<SharedValues>>,
}

impl LongScans {
    /// Begins a scan of `engine`, which must keep a journal.
    pub(super) async fn begin(&self, engine: Arc<dyn Engine>) -> Result<PairScan> {
        let mut slot = self.0.lock().await;
        let follower = match &mut *slot {
            Some(follower) => follower,
            None => {
                let version = engine.read_version().await?;
                spawn_detached(self.clone().follow());
                slot.insert(Follower { engine: engine.clone(), version, scans: Vec::new() })
            }
        };
        follower.advance().await?;
        let former = Arc::new(SharedValues::new(Some(FormerValues::default())));
        follower.scans.push(Arc::downgrade(&former));
        Ok(Box::new(LongScan {
            engine,
            scans: self.clone(),
            former,
            version: follower.version,
            unread: KeyRange::new("", vec![subspace::ENGINE]),
            pairs: VecDeque::new(),
            runtime: Handle::current(),
        }))
    }

    async fn follow(self) {
        loop {
            tokio::time::sleep(FOLLOW_INTERVAL).await;
            let mut slot = self.0.lock().await;
            let Some(follower) = &mut *slot else { return };
            // After other errors, the next run reads the same entries again.
            if follower.scans.is_empty() || matches!(follower.advance().await, Err(Error::Closed)) {
                *slot = None;
                return;
            }
        }
    }
}

impl Follower {
    /// Records the writes up to now.
    async fn advance(&mut self) -> Result<()> {
        let journal = CommitJournal::of_engine(self.engine.clone());
        let now = self.engine.read_version().await?;
        let end = JournalPosition::after(now);
        let mut position = JournalPosition::after(self.version);
        self.scans.retain(|scan| scan.upgrade().is_some_and(|former| former.lock().is_some()));
        let scans: Vec<_> = self.scans.iter().filter_map(Weak::upgrade).collect();
        while position != end {
            let Some(page) = journal.read(&position, &end).await? else {
                scans.iter().for_each(|former| *former.lock() = None);
                break;
            };
            for former in &scans {
                for ranges in page.written.chunks(READ_BATCH) {
                    let saves: Vec<_> = ranges.iter().map(|range| self.save(range.clone(), former)).collect();
                    if let Err(error) = try_join_all(saves).await {
                        tracing::info!(%error, "a scan has lost its version, and continues with newer data");
                        *former.lock() = None;
                    }
                }
            }
            position = page.next;
        }
        self.version = now;
        Ok(())
    }

    /// Saves the values that a written range had at `self.version`, unless older ones are saved.
    async fn save(&self, mut range: KeyRange, former: &SharedValues) -> Result<()> {
        if let Some(key) = range.as_key() {
            if former.lock().as_ref().is_none_or(|former| former.values.contains_key(key)) {
                return Ok(());
            }
            return remember(former, key.clone(), self.engine.get(self.version, key).await?);
        }
        while !range.is_empty() && former.lock().is_some() {
            for (key, value) in step(&*self.engine, self.version, &mut range).await? {
                remember(former, key, Some(value))?;
            }
        }
        Ok(())
    }
}

fn remember(former: &SharedValues, key: Bytes, value: Option<Bytes>) -> Result<()> {
    let Some(former) = &mut *former.lock() else { return Ok(()) };
    former.octets += ENTRY_OCTETS + key.len() + value.as_ref().map_or(0, Bytes::len);
    former.values.entry(key).or_insert(value);
    if former.octets > FORMER_OCTETS {
        return Err(Error::TooLarge("the changes during the scan".into()));
    }
    Ok(())
}

/// Reads the first pairs of a range, and removes their part from the range.
async fn step(engine: &dyn Engine, at: Version, range: &mut KeyRange) -> Result<Vec<Pair>> {
    let limit = ChunkLimit { pairs: 4096, octets: 1 << 20, reverse: false };
    let chunk = engine.range(at, range.clone(), limit).await?;
    let last = chunk.pairs.last().filter(|_| chunk.more);
    range.begin = last.map_or_else(|| range.end.clone(), |(key, _)| key_after(key));
    Ok(chunk.pairs)
}

struct LongScan {
    engine: Arc<dyn Engine>,
    scans: LongScans,
    former: Arc<SharedValues>,
    version: Version,
    unread: KeyRange,
    pairs: VecDeque<Pair>,
    runtime: Handle,
}

impl LongScan {
    /// Returns a version that can be read, and up to which the former values are saved.
    async fn readable_version(&self) -> Result<Version> {
        let followed = self.scans.0.lock().await.as_ref().map(|follower| follower.version);
        if self.is_exact() { followed.ok_or(Error::Closed) } else { self.engine.read_version().await }
    }

    async fn fetch_values(&self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        let at = self.readable_version().await?;
        let reads: Vec<_> = keys.iter().map(|key| self.engine.get(at, key)).collect();
        let mut values = try_join_all(reads).await?;
        if let Some(former) = &*self.former.lock() {
            for (key, value) in keys.iter().zip(&mut values) {
                if let Some(saved) = former.values.get(key) {
                    value.clone_from(saved);
                }
            }
        }
        Ok(values)
    }

    async fn fetch(&mut self) -> Result<()> {
        let at = self.readable_version().await?;
        let begin = self.unread.begin.clone();
        let mut pairs = BTreeMap::from_iter(step(&*self.engine, at, &mut self.unread).await?);
        if let Some(former) = &*self.former.lock() {
            for (key, value) in former.values.range(begin..self.unread.begin.clone()) {
                match value {
                    Some(value) => pairs.insert(key.clone(), value.clone()),
                    None => pairs.remove(key),
                };
            }
        }
        self.pairs.extend(pairs);
        Ok(())
    }
}

/// Repeats a read while the database is unavailable. Blocks the thread.
fn with_retries<T>(runtime: &Handle, mut read: impl FnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + RETRY_TIMEOUT;
    loop {
        match read() {
            Err(Error::TooOld | Error::Unavailable(_) | Error::Overloaded(_))
                if Instant::now() < deadline =>
            {
                runtime.block_on(async { tokio::time::sleep(FOLLOW_INTERVAL).await });
            }
            outcome => return outcome,
        }
    }
}

impl Iterator for LongScan {
    type Item = Result<Pair>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.pairs.is_empty() && !self.unread.is_empty() {
            let runtime = self.runtime.clone();
            if let Err(error) = with_retries(&runtime, || runtime.block_on(self.fetch())) {
                return Some(Err(error));
            }
        }
        self.pairs.pop_front().map(Ok)
    }
}

impl Scan for LongScan {
    fn seek(&mut self, range: &KeyRange) {
        self.unread = range.clone();
        self.pairs.clear();
    }

    fn values(&mut self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        with_retries(&self.runtime, || self.runtime.block_on(self.fetch_values(keys)))
    }

    fn version(&self) -> Version {
        self.version
    }

    fn written_since(&self, since: Version) -> WrittenRanges {
        let journal = CommitJournal::of_engine(self.engine.clone());
        let runtime = self.runtime.clone();
        let end = JournalPosition::after(self.version);
        let mut position = JournalPosition::after(since);
        Box::new(std::iter::from_fn(move || {
            if position == end {
                return None;
            }
            let page = with_retries(&runtime, || runtime.block_on(journal.read(&position, &end)));
            Some(page.and_then(|page| page.ok_or(Error::TooOld)).map(|page| {
                position = page.next;
                page.written
            }))
        }))
    }

    fn is_exact(&self) -> bool {
        self.former.lock().is_some()
    }
}
