//! Interface of a storage engine. Everything else (read-your-writes, limits, retries, operation ids) is
//! implemented on top of this interface and shared by all engines.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::try_join_all;
use sterna_storage_types::{Result, boxed};

use crate::range::KeyRange;
use crate::store_health::StoreFiles;

/// Maximum time from a transaction's read version to its commit. FoundationDB's own limit.
pub const TRANSACTION_LIFETIME: Duration = Duration::from_secs(5);
/// Maximum pairs fetched in one step of a range read. Keeps a step short enough to run inline, and wastes
/// little if the caller stops early.
pub const RANGE_CHUNK_PAIRS: usize = 512;
/// Size at which a step of a range read ends, in octets of keys and values.
pub const RANGE_CHUNK_OCTETS: usize = 128 * 1024;
/// Maximum reads in a batch. A node answers them in a few milliseconds.
pub const READ_BATCH: usize = 512;
/// Size of the answers at which a batch of reads ends, in octets.
pub const READ_BATCH_OCTETS: usize = 512 * 1024;
/// Maximum concurrent reads of one transaction, on an engine that sends each read by itself.
pub const CONCURRENT_READS: usize = 64;
/// Maximum watched keys of one engine, about 200 octets each. Beyond it watching fails with `Overloaded`, and
/// the caller polls instead.
pub const WATCHED_KEYS: usize = 100_000;

/// Position in the commit history. Our own engines give each commit its own version; FoundationDB may give
/// several commits the same version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Version(pub u64);

impl Version {
    /// Added to the versions of the database that an installation has moved to while this process ran.
    pub(crate) const MOVED: u64 = 1 << 62;

    /// Returns whether this is a version of the new database ([`crate::moving`]). Its versionstamps cannot be
    /// compared with those of the old one.
    pub fn is_after_move(self) -> bool {
        self.0 & Self::MOVED != 0
    }
}

/// Versionstamp of a commit: the version, then two octets that order the commits of one version. Ten octets,
/// big-endian, as in FoundationDB.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Versionstamp(pub [u8; 10]);

impl Versionstamp {
    /// Builds the versionstamp of the commit at position `order` within `version`.
    pub fn new(version: Version, order: u16) -> Self {
        let mut stamp = [0; 10];
        stamp[..8].copy_from_slice(&version.0.to_be_bytes());
        stamp[8..].copy_from_slice(&order.to_be_bytes());
        Self(stamp)
    }

    /// Returns the version.
    pub fn version(self) -> Version {
        let [a, b, c, d, e, f, g, h, ..] = self.0;
        Version(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    }

    /// Returns a copy of `octets` in which this versionstamp replaces the ten octets at `offset`. Those ten
    /// octets must exist.
    pub(crate) fn fill_placeholder(self, octets: &[u8], offset: usize) -> Bytes {
        let mut octets = octets.to_vec();
        octets[offset..offset + self.0.len()].copy_from_slice(&self.0);
        octets.into()
    }
}

/// A single write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mutation {
    /// Sets a key to a value.
    Set(Bytes, Bytes),
    /// Deletes a key.
    Clear(Bytes),
    /// Deletes all keys of a range.
    ClearRange(KeyRange),
    /// Little-endian 64-bit wrapping addition; an absent key counts as 0.
    Add(Bytes, i64),
    /// Unsigned little-endian 64-bit maximum; an absent key is set to the operand.
    Max(Bytes, u64),
    /// Unsigned little-endian 64-bit minimum; an absent key is set to the operand.
    Min(Bytes, u64),
    /// Sets a key that contains a placeholder, which the commit replaces by its versionstamp.
    SetVersionstampedKey {
        /// The key, with a placeholder of ten octets.
        key: Bytes,
        /// Offset of the placeholder in the key.
        offset: usize,
        /// The value.
        value: Bytes,
    },
    /// Sets a value that contains a placeholder, which the commit replaces by its versionstamp.
    SetVersionstampedValue {
        /// The key.
        key: Bytes,
        /// The value, with a placeholder of ten octets.
        value: Bytes,
        /// Offset of the placeholder in the value.
        offset: usize,
    },
}

impl Mutation {
    /// Returns the key range that the mutation writes, for conflict checks. Returns `None` for a
    /// versionstamped key: that key is not known until the commit.
    pub fn write_range(&self) -> Option<KeyRange> {
        match self {
            Self::Set(key, _) | Self::Clear(key) => Some(KeyRange::key(key)),
            Self::Add(key, _) | Self::Max(key, _) | Self::Min(key, _) => Some(KeyRange::key(key)),
            Self::SetVersionstampedValue { key, .. } => Some(KeyRange::key(key)),
            Self::ClearRange(range) => Some(range.clone()),
            Self::SetVersionstampedKey { .. } => None,
        }
    }
}

/// A transaction submitted for commit.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct CommitRequest {
    /// The transaction's read version. `None` if the transaction read nothing.
    pub read_version: Option<Version>,
    /// The commit fails with `Conflict` if any of these ranges was written after `read_version`.
    pub read_conflicts: Vec<KeyRange>,
    /// Additional ranges that count as written for later conflict checks.
    pub write_conflicts: Vec<KeyRange>,
    /// The writes, in order.
    pub mutations: Vec<Mutation>,
}

/// Position of a commit in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed {
    /// Reads at this version or a later one see the commit.
    pub version: Version,
    /// The versionstamp that replaced the placeholders in the commit's mutations.
    pub versionstamp: Versionstamp,
}

/// Result of one step of a range read.
#[derive(Debug, Clone, Default)]
pub struct Chunk {
    /// Keys and values in the requested order.
    pub pairs: Vec<(Bytes, Bytes)>,
    /// Whether the range may contain more after the last pair.
    pub more: bool,
}

/// Limits and direction of one step of a range read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ChunkLimit {
    /// Maximum number of pairs.
    pub pairs: usize,
    /// The step ends once it has read this many octets of keys and values, but it always returns at least one
    /// pair.
    pub octets: usize,
    /// Whether to read backwards from the end of the range.
    pub reverse: bool,
}

impl ChunkLimit {
    /// The largest step, in ascending order.
    pub const FULL: Self = Self { pairs: RANGE_CHUNK_PAIRS, octets: RANGE_CHUNK_OCTETS, reverse: false };

    /// Caps the limits at the values that this node uses for its own range reads. Used for requests from
    /// other nodes.
    pub fn bounded(self) -> Self {
        let pairs = self.pairs.clamp(1, RANGE_CHUNK_PAIRS);
        Self { pairs, octets: self.octets.min(RANGE_CHUNK_OCTETS), ..self }
    }
}

/// One read of a batch.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Read {
    /// Reads the value of a key.
    Key(Bytes),
    /// Reads one step of a range.
    Range(KeyRange, ChunkLimit),
}

impl Read {
    /// Returns the read of the first step of a range.
    pub fn range(range: KeyRange) -> Self {
        Self::first(range, RANGE_CHUNK_PAIRS)
    }

    /// Like [`Self::range`], for at most this many pairs.
    pub fn first(range: KeyRange, pairs: usize) -> Self {
        Self::Range(range, ChunkLimit { pairs, octets: RANGE_CHUNK_OCTETS, reverse: false }.bounded())
    }
}

impl From<Bytes> for Read {
    fn from(key: Bytes) -> Self {
        Self::Key(key)
    }
}

/// Result of a [`Read`].
#[derive(Debug, Clone)]
pub enum Answer {
    /// The value of a key.
    Value(Option<Bytes>),
    /// One step of a range.
    Chunk(Chunk),
}

impl Answer {
    /// Returns the size of the keys and values.
    pub fn octets(&self) -> usize {
        match self {
            Self::Value(value) => value.as_ref().map_or(0, Bytes::len),
            Self::Chunk(chunk) => chunk.pairs.iter().map(|(key, value)| key.len() + value.len()).sum(),
        }
    }
}

/// Result of a batch of reads.
#[derive(Debug, Clone)]
pub struct Answers {
    /// The version that was read.
    pub at: Version,
    /// Answers in the order of the reads. They end early once they have [`READ_BATCH_OCTETS`].
    pub answers: Vec<Answer>,
}

/// A request to a [`CallHandler`] on another node.
#[derive(Debug, Clone)]
pub struct Call {
    /// The encoded request.
    pub request: Bytes,
    /// Whether the handler may commit. Such a call goes only to the leader, and is not sent twice.
    pub commits: bool,
}

/// The reply to a [`Call`].
#[derive(Debug, Clone)]
pub struct CallReply {
    /// The encoded result.
    pub result: Bytes,
    /// `None` if no read version was available after the handler's commit.
    pub recorded: Option<RecordedReads>,
}

/// Reads with their answers.
#[derive(Debug, Clone, Default)]
pub struct RecordedReads {
    /// The version that was read. It includes the call's commit, and all that were acknowledged before the call.
    pub at: Version,
    /// At most [`READ_BATCH`] reads, with about [`crate::leader_call::REPLY_OCTETS`].
    pub reads: Vec<(Read, Answer)>,
}

/// Answers calls on a voter.
#[boxed]
pub trait CallHandler: Send + Sync {
    /// Fails with `Invalid` if it does not understand the request. Only `CommitUnknown` can follow a commit.
    async fn answer(&self, request: Bytes) -> Result<CallReply>;
}

/// Which calls to an engine wait for another machine, besides commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Distance {
    /// None.
    Local,
    /// Those for a read version.
    Replica,
    /// All.
    Remote,
}

/// All pairs of a store at one version, in key order. The iterator blocks the thread while it reads, and has
/// no time limit.
pub type PairScan = Box<dyn Scan>;

/// Keys and cleared ranges, in pages and in no order. A page may be empty. Fails with `TooOld` at a gap in the
/// list. The iterator blocks the thread while it reads.
pub type WrittenRanges = Box<dyn Iterator<Item = Result<Vec<KeyRange>>> + Send>;

/// See [`PairScan`].
pub trait Scan: Iterator<Item = Result<(Bytes, Bytes)>> + Send {
    /// Continues with the pairs of this range, at the same version. It must not include the engine's keys.
    fn seek(&mut self, range: &KeyRange);

    /// Returns the values of at most [`READ_BATCH`] keys. Afterwards, the scan needs a [`Self::seek`].
    fn values(&mut self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        let mut values = Vec::with_capacity(keys.len());
        for key in keys {
            self.seek(&KeyRange::key(key));
            values.push(self.next().transpose()?.map(|(_, value)| value));
        }
        Ok(values)
    }

    /// Returns the scan's version.
    fn version(&self) -> Version;

    /// Returns what was written after `since`, up to the scan's version. The engine keeps this list only since
    /// the database's [`crate::bookmark::Bookmark`], and not without limit.
    fn written_since(&self, since: Version) -> WrittenRanges;

    /// Returns whether all pairs so far were those of the scan's version. Otherwise some were newer.
    fn is_exact(&self) -> bool {
        true
    }
}

/// Completes once the key may have changed since the watch's version. This is only a hint, so callers must
/// read the key again. Dropping the future cancels the watch.
pub type Watch = futures::future::BoxFuture<'static, Result<()>>;

/// Read-only local replica of a store. It shows a state that the store had at some moment. That state may be
/// very old, but is never older than a state read from this replica before. Transactions cannot use the
/// replica, because commits based on stale reads would be wrong.
#[boxed]
pub trait LocalReplica: Send + Sync {
    /// Returns the value of a key. Fails with `Unavailable` or `Closed` if the replica can no longer be used.
    async fn get(&self, key: &[u8]) -> Result<Option<Bytes>>;

    /// Returns the next pairs of the range, all from one state. Fails like [`LocalReplica::get`].
    async fn range(&self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk>;
}

/// Transactional store. Every engine must pass the suite in `kv/conformance`.
#[boxed]
pub trait Engine: Send + Sync + 'static {
    /// Returns a version that includes every commit acknowledged before this call, on any node.
    async fn read_version(&self) -> Result<Version>;

    /// Returns the value at a version. Fails with `TooOld` if the engine no longer keeps that version.
    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>>;

    /// Returns the next pairs of the range at a version.
    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk>;

    /// Answers up to [`READ_BATCH`] reads at a version, or else at a new read version.
    async fn read(&self, at: Option<Version>, reads: &[Read]) -> Result<Answers> {
        read_each(self, at, reads).await
    }

    /// Returns which calls wait for another machine at present.
    fn distance(&self) -> Distance {
        Distance::Local
    }

    /// Returns the newest version that this node can read without asking another one, if it has a replica that
    /// completes its watches. The version may lack acknowledged commits.
    fn replica_version(&self) -> Option<Version> {
        None
    }

    /// Whether watches follow a feed of changes that reports its gaps. No watch is then lost, and callers
    /// need not poll.
    fn has_change_feed(&self) -> bool {
        false
    }

    /// Whether the engine is a database that the operator runs beside Sterna. It gets only
    /// small transactions and small bodies.
    fn is_external(&self) -> bool {
        false
    }

    /// Returns the engine that records all commits to this one in a journal ([`crate::commit_journal`]), if any.
    async fn journaled(&self) -> Result<Option<Arc<dyn Engine>>> {
        Ok(None)
    }

    /// Commits durably. When the call returns, the commit is visible to reads at the returned version. If the
    /// call fails with `Conflict`, `TooOld`, `Overloaded`, `DiskFull` or `Unavailable`, nothing was changed.
    /// If it fails with `CommitUnknown`, the commit may have been applied.
    async fn commit(&self, commit: CommitRequest) -> Result<Committed>;

    /// Whether [`Self::call_leader`] is worth trying at present.
    fn takes_calls(&self) -> bool {
        false
    }

    /// Has the leader's [`CallHandler`] answer a call. Returns `None` if it has not run. Fails like [`Self::commit`].
    async fn call_leader(&self, _call: Call) -> Result<Option<CallReply>> {
        Ok(None)
    }

    /// Sets the handler for the calls that reach this node. Engines without a leader ignore it.
    fn serve_calls(&self, _handler: Arc<dyn CallHandler>) {}

    /// Watches a key for changes after version `at`.
    fn watch(&self, key: Bytes, at: Version) -> Watch;

    /// Watches for writes of keys with this [`table_prefix`](crate::key::table_prefix), from the watch's first poll
    /// on. It needs no call to another node. Returns `None` if the engine cannot do that at present.
    fn watch_table(&self, _prefix: Bytes) -> Option<Watch> {
        None
    }

    /// How long a read version can be used for reads and commits.
    fn transaction_lifetime(&self) -> Duration {
        TRANSACTION_LIFETIME
    }

    /// Returns this node's local replica, for callers that accept stale data. Returns `None` if the node has
    /// no readable replica.
    fn local_replica(&self) -> Option<Arc<dyn LocalReplica>> {
        None
    }

    /// Gives an external engine a copy on this node's disk as its local replica. Other engines ignore it.
    fn set_replica(&self, _replica: Arc<dyn LocalReplica>) {}

    /// Scans all pairs at a version that includes every commit acknowledged before this call. Returns `None`
    /// if this engine or node cannot keep a version for the duration of a scan. The caller must then read the
    /// pairs with ordinary transactions.
    async fn full_scan(&self) -> Result<Option<PairScan>> {
        Ok(None)
    }

    /// Returns the files that the engine has on this node's disk, if any.
    fn files(&self) -> Option<Arc<dyn StoreFiles>> {
        None
    }

    /// Stops background work after finishing the commits in flight.
    async fn close(&self);
}

/// Implements [`Engine::read`] with concurrent single reads.
async fn read_each<E: Engine + ?Sized>(engine: &E, at: Option<Version>, reads: &[Read]) -> Result<Answers> {
    let at = match at {
        Some(at) => at,
        None => engine.read_version().await?,
    };
    let mut answers = Vec::with_capacity(reads.len());
    for reads in reads.chunks(CONCURRENT_READS) {
        answers.extend(try_join_all(reads.iter().map(|read| read_one(engine, at, read))).await?);
        if answers.iter().map(Answer::octets).sum::<usize>() >= READ_BATCH_OCTETS {
            break;
        }
    }
    Ok(Answers { at, answers })
}

async fn read_one<E: Engine + ?Sized>(engine: &E, at: Version, read: &Read) -> Result<Answer> {
    match read {
        Read::Key(key) => engine.get(at, key).await.map(Answer::Value),
        Read::Range(range, limit) => engine.range(at, range.clone(), *limit).await.map(Answer::Chunk),
    }
}

/// Reduces the size of a batch for an external engine. FoundationDB counts a short key about six times as high
/// as Sterna does, and its transactions should stay below 1 MB.
pub(crate) fn batch_limit(engine: &dyn Engine, usual: usize) -> usize {
    if engine.is_external() { usual.div_ceil(8) } else { usual }
}
