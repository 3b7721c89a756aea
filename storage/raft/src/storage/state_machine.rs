//! openraft's state machine on the LSM tree. Each member applies committed entries in order, once they are
//! durable in its own log. The tree is flushed later, and no acknowledgement waits for the flush.

use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use bytes::Bytes;
use futures::{Stream, TryStreamExt};
use openraft::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, SnapshotMeta};
use parking_lot::Mutex;
use sterna_storage_kv::engine::Version;
use sterna_storage_kv::lsm::commit_queue::CommitQueue;
use sterna_storage_kv::lsm::store::{EntryToApply, LsmStore};
use sterna_storage_kv::lsm::workers::TreeWorkers;
use sterna_storage_kv::replica_observer::ReplicaObserver;
use sterna_storage_kv::wal::Position;
use sterna_storage_kv::watches::WatchRegistry;
use sterna_storage_types::{Error, Result, spawn_blocking};
use tokio::sync::watch;

use super::confirmed_tree;
use super::difference::Difference;
use super::event::Event;
use super::log_store::{LogStore, RAFT_REQUEST_OCTETS, io_error, missing_entry};
use super::member_history::{self, MemberHistory};
use super::snapshot::message::SnapshotTrailer;
use super::snapshot::payload::{ReceivedSnapshot, SnapshotPayload, SnapshotReader};
use super::trees::{RetiredTrees, TreeOpener};
use crate::recent_changes::{ChangedKeys, RecentChanges};
use crate::type_config::{ApplyOutcome, LogEntry, LogId, Proposal, StoredMembers, Types, log_id, wal_index};

/// Entries of this size or more are applied on the blocking pool.
const LONG_OCTETS: usize = 128 * 1024;
/// How often a stalled tree is checked.
const STALL: Duration = Duration::from_millis(5);

/// Progress of this member. `next` is one more than the last applied index, and `version` is the latest
/// version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct AppliedProgress {
    pub(crate) next: u64,
    pub(crate) version: u64,
}

/// State of a member, shared with readers.
pub(crate) struct ReplicaState {
    pub(crate) trees: TreeOpener,
    pub(crate) inbox: Arc<CommitQueue<Event>>,
    pub(crate) watches: Arc<WatchRegistry>,
    /// Updated before `progress`.
    pub(crate) changes: Mutex<RecentChanges>,
    pub(crate) observer: OnceLock<Arc<dyn ReplicaObserver>>,
    pub(crate) progress: watch::Sender<AppliedProgress>,
    /// Whether this member has permanently stopped applying entries.
    pub(crate) has_stopped: watch::Sender<bool>,
    pub(crate) replaced: RetiredTrees,
    /// The error that stopped this member from applying entries.
    pub(crate) apply_error: Mutex<Option<Error>>,
    /// Where this member differs from voters.
    pub(crate) difference: Mutex<Option<Difference>>,
    /// Number of the last tree that a comparison has confirmed.
    pub(crate) confirmed_tree: AtomicU64,
    workers: ArcSwap<TreeWorkers>,
    applied: Mutex<AppliedState>,
}

#[derive(Default)]
struct AppliedState {
    last: Option<LogId>,
    roster: MemberHistory,
    /// Whether the membership history has changed since it was written to the tree.
    is_unsaved: bool,
}

impl ReplicaState {
    /// Opens the current tree. Removes replaced trees, so the folder must have passed its check.
    pub(crate) fn open(trees: TreeOpener, log: &LogStore) -> Result<Arc<Self>> {
        let held = log.held();
        trees.remove_others(held.tree)?;
        let difference = Difference::load(&trees.folder);
        log.log().health().set_difference(difference.as_ref().map(|it| it.is_outvoted));
        let inbox = Arc::<CommitQueue<Event>>::default();
        let workers = trees.open(held.tree, log, &inbox)?;
        let applied = workers.store.applied();
        let roster = match workers.store.get_internal(member_history::KEY)? {
            Some(octets) => MemberHistory::decode(&octets)?,
            None => MemberHistory::default(),
        };
        let last = applied.index.checked_sub(1).map(|index| log_id(applied.term, index));
        let progress = AppliedProgress { next: applied.index, version: applied.version };
        Ok(Arc::new(Self {
            apply_error: Mutex::default(),
            difference: Mutex::new(difference),
            confirmed_tree: AtomicU64::new(confirmed_tree::load(&trees.folder)),
            trees,
            inbox,
            watches: Arc::default(),
            changes: Mutex::new(RecentChanges::new(Version(applied.version))),
            observer: OnceLock::new(),
            progress: watch::Sender::new(progress),
            has_stopped: watch::Sender::new(false),
            replaced: RetiredTrees::default(),
            workers: ArcSwap::from_pointee(workers),
            applied: Mutex::new(AppliedState { last, roster, is_unsaved: false }),
        }))
    }

    /// Returns the current tree. Installing a snapshot replaces it.
    pub(crate) fn store(&self) -> Arc<LsmStore> {
        self.workers.load().store.clone()
    }

    /// Starts flushing the memtable.
    pub(crate) fn seal(&self) {
        let workers = self.workers.load();
        workers.store.rotate_now();
        workers.signal.wake_flush();
    }

    pub(crate) fn roster(&self) -> MemberHistory {
        self.applied.lock().roster.clone()
    }

    /// Ends all watches, since nothing more is applied here. The watchers then read again, from other voters.
    pub(crate) fn end_watches(&self) {
        self.has_stopped.send_replace(true);
    }

    /// Stops the tree's threads. This call blocks.
    pub(crate) fn stop(&self) {
        self.workers.load().stop();
        self.end_watches();
    }

    /// Publishes an applied entry. This happens before the entry's transactions return to their callers, so
    /// that the callers can read their own writes.
    fn publish_progress(&self, id: LogId) {
        self.applied.lock().last = Some(id);
        let version = self.store().latest_version();
        self.progress.send_replace(AppliedProgress { next: id.index + 1, version });
    }

    /// Returns the trailer for a snapshot taken now. Must not be called while an entry is being applied.
    fn snapshot_trailer(&self) -> Option<SnapshotTrailer> {
        let applied = self.applied.lock();
        applied.last.map(|last| SnapshotTrailer { last, roster: applied.roster.clone() })
    }

    /// Replaces the tree by an installed snapshot. This call blocks.
    fn replace(&self, complete: ReceivedSnapshot, log: &LogStore) -> Result<()> {
        let _pass = log.enter()?;
        self.workers.load().stop();
        let workers = Arc::new(self.trees.open(complete.tree, log, &self.inbox)?);
        let version = workers.store.latest_version();
        if Version(version) != complete.version {
            return Err(Error::Corrupt("the received snapshot has an unexpected version".into()));
        }
        let old = self.workers.swap(workers);
        *self.changes.lock() = RecentChanges::new(complete.version);
        *self.applied.lock() =
            AppliedState { last: Some(complete.last), roster: complete.roster, is_unsaved: false };
        self.progress.send_replace(AppliedProgress { next: complete.last.index + 1, version });
        self.watches.wake_all();
        if let Some(observer) = self.observer.get() {
            observer.replaced();
        }
        // The old folder is removed once it has no readers.
        self.replaced.push(&old.store);
        Ok(())
    }
}

/// Implements openraft's traits for [`ReplicaState`].
pub(crate) struct StateMachine {
    state: Arc<ReplicaState>,
    log: LogStore,
}

impl StateMachine {
    pub(crate) fn new(state: Arc<ReplicaState>, log: LogStore) -> Self {
        Self { state, log }
    }

    /// Reads the entries from the log in small batches, because `entries_stream` has left out their write batches.
    async fn apply_all(self, committed: Vec<EntryResponder<Types>>) -> io::Result<()> {
        let end = committed.last().map_or(0, |(last, _)| last.log_id.index + 1);
        let mut read = Vec::new().into_iter();
        for (LogEntry { log_id, .. }, responder) in committed {
            if read.as_slice().is_empty() {
                read = self.log.read(log_id.index, end, RAFT_REQUEST_OCTETS).map_err(io_error)?.into_iter();
            }
            let entry = read.next().filter(|entry| entry.log_id == log_id).ok_or_else(missing_entry)?;
            let outcome = self.apply_one(entry).await.map_err(io_error)?;
            if let Some(responder) = responder {
                responder.send(outcome);
            }
        }
        Ok(())
    }

    pub(crate) async fn apply_one(&self, entry: LogEntry) -> Result<ApplyOutcome> {
        let id = entry.log_id;
        let outcome = match entry.payload {
            EntryPayload::Blank => ApplyOutcome::Applied,
            EntryPayload::Membership(members) => {
                let mut applied = self.state.applied.lock();
                applied.roster.apply(id, members);
                applied.is_unsaved = true;
                ApplyOutcome::Applied
            }
            EntryPayload::Normal(proposal) => {
                let (term, batch) = proposal.parts()?;
                // Skip an entry that was checked for conflicts in one term but appended in another.
                // Conflicting writes may have been committed in between. Every member sees the same two
                // terms and makes the same decision.
                if term == id.leader_id.term {
                    self.apply_batch(id, batch).await?;
                    ApplyOutcome::Applied
                } else {
                    ApplyOutcome::Skipped
                }
            }
        };
        self.state.publish_progress(id);
        Ok(outcome)
    }

    async fn apply_batch(&self, id: LogId, batch: Bytes) -> Result<()> {
        let place = self.log.position(&id).await?;
        let position = Position { offset: place.offset + Proposal::HEAD_OCTETS as u64, ..place };
        let store = self.state.store();
        while let Some(chore) = store.write_stall() {
            if let Some(trouble) = self.state.inbox.trouble(chore) {
                *self.state.apply_error.lock() = Some(trouble.clone());
                return Err(trouble);
            }
            if self.log.is_closed() {
                return Err(Error::Closed);
            }
            tokio::time::sleep(STALL).await;
        }
        let beside = {
            let applied = self.state.applied.lock();
            applied.is_unsaved.then(|| (member_history::KEY, applied.roster.encode()))
        };
        let sealed = store.applied().sealed;
        let is_long = batch.len() >= LONG_OCTETS;
        let tree = store.clone();
        let apply = move || {
            let index = wal_index(&id);
            let term = id.leader_id.term;
            tree.apply(EntryToApply { index, term, batch: &batch, position, internal_pair: beside })
        };
        let batch = if is_long { spawn_blocking(apply).await.map_err(|_| Error::Closed)?? } else { apply()? };
        self.state.applied.lock().is_unsaved = false;
        if store.applied().sealed != sealed {
            self.state.workers.load().signal.wake_flush();
        }
        self.state.changes.lock().push(ChangedKeys::of(&batch), Instant::now());
        self.state.watches.batch_applied(&batch);
        if let Some(observer) = self.state.observer.get() {
            observer.applied(&batch);
        }
        Ok(())
    }

    fn meta(ending: &SnapshotTrailer) -> SnapshotMetaOf<Types> {
        SnapshotMeta { last_log_id: Some(ending.last), last_membership: ending.roster.members.clone() }
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotPayload;
    type SnapshotBuilder = NoopSnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembers), io::Error> {
        let applied = self.state.applied.lock();
        Ok((applied.last, applied.roster.members.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        let committed: Vec<_> = entries.try_collect().await?;
        // The tree may wait for the disk, so this runs outside the group's loop.
        let machine = Self::new(self.state.clone(), self.log.clone());
        tokio::spawn(machine.apply_all(committed)).await.map_err(io::Error::other)?
    }

    async fn try_create_snapshot_builder(&mut self, _: bool) -> Option<NoopSnapshotBuilder> {
        self.state.snapshot_trailer().map(|ending| NoopSnapshotBuilder(Self::meta(&ending)))
    }

    async fn get_snapshot_builder(&mut self) -> NoopSnapshotBuilder {
        let meta = self.state.snapshot_trailer().map(|ending| Self::meta(&ending));
        NoopSnapshotBuilder(meta.unwrap_or_default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        snapshot: SnapshotPayload,
    ) -> Result<(), io::Error> {
        let SnapshotPayload::Incoming(complete) = snapshot else {
            return Err(io::Error::other("not a received snapshot"));
        };
        let tree = complete.tree;
        let last = meta.last_log_id;
        // Once this change of the hard state is durable, a restart opens the new tree.
        let held = self.log.change(move |held| (held.tree, held.received) = (tree, last)).await;
        held.map_err(io_error)?;
        let state = self.state.clone();
        let log = self.log.clone();
        let replaced = spawn_blocking(move || state.replace(complete, &log)).await;
        replaced.unwrap_or(Err(Error::Closed)).map_err(io_error)
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<Types, SnapshotPayload>>, io::Error> {
        let Some(ending) = self.state.snapshot_trailer() else { return Ok(None) };
        let meta = Self::meta(&ending);
        let store = self.state.store();
        let whole =
            spawn_blocking(move || store.full_scan()).await.map_err(io::Error::other)?.map_err(io_error)?;
        let reserve = self.state.trees.reserve_octets;
        let reader = SnapshotReader::new(whole, self.log.log().health().clone(), reserve, ending);
        let snapshot = SnapshotPayload::Outgoing(Box::new(reader));
        Ok(Some(SnapshotOf::<Types, SnapshotPayload> { meta, snapshot }))
    }
}

/// Snapshot builder that only returns the metadata of the current state, because the tree itself serves as
/// the snapshot.
pub(crate) struct NoopSnapshotBuilder(SnapshotMetaOf<Types>);

impl RaftSnapshotBuilder<Types> for NoopSnapshotBuilder {
    type SnapshotData = SnapshotPayload;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, SnapshotPayload>, io::Error> {
        Ok(SnapshotOf::<Types, SnapshotPayload> { meta: self.0.clone(), snapshot: SnapshotPayload::Nothing })
    }
}

/// Hashes all key-value pairs except the engine's own. Members with the same state return the same value.
pub(crate) fn hash(store: &Arc<LsmStore>) -> Result<(Version, [u8; 32])> {
    let whole = store.full_scan()?;
    let version = whole.version;
    let mut hasher = blake3::Hasher::new();
    for pair in whole {
        let (key, value) = pair?;
        for part in [key, value] {
            hasher.update(&(part.len() as u64).to_le_bytes());
            hasher.update(&part);
        }
    }
    Ok((version, *hasher.finalize().as_bytes()))
}
