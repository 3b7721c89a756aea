//! Implements the Raft log on the write-ahead log. All waiting appends share one sync. Entries are readable
//! as soon as they are appended. A vote is saved only after all entries that were appended before it are
//! durable. Indexes in the write-ahead log are one higher than openraft's indexes.

use std::io;
use std::sync::Arc;

use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use sterna_storage_kv::small_files::Checked;
use sterna_storage_kv::wal::{self, Entry, Log, OnFatal, Position};
use sterna_storage_types::{Error, Result, spawn_blocking};
use tokio::sync::{oneshot, watch};

use super::entry_cache::{EntryCache, octets_of};
use super::gate::{Gate, GateGuard};
use super::hard_state::{self, HardState, HardStateFile};
use super::{confirmed_tree, small_file};
use crate::config::RAFT_REQUEST_ENTRIES;
use crate::type_config::{LogEntry, LogId, Types, decode_payload, encode_payload, log_id, wal_index};

/// Size at which no more entries are added to an AppendEntries request, in octets of entries.
pub(super) const RAFT_REQUEST_OCTETS: usize = 2 << 20;

/// A group's log with its hard state. Clones share both.
#[derive(Clone)]
pub(crate) struct LogStore(Arc<Shared>);

struct Shared {
    log: Arc<Log>,
    anchor: Mutex<HardStateFile>,
    held: Mutex<HardState>,
    tail: Mutex<EntryCache>,
    durable: Arc<watch::Sender<Durable>>,
    on_fatal: OnFatal,
    gate: Arc<Gate>,
}

/// The last durable log index, and the error that has stopped all further writes, if there was one.
#[derive(Debug, Clone, Default)]
struct Durable {
    index: u64,
    failed: Option<Error>,
}

/// Returns the first index that the write-ahead log must contain. Entries up to `gone` may be missing.
fn first_required(gone: Option<LogId>) -> u64 {
    gone.map_or(0, |id| wal_index(&id)) + 1
}

pub(crate) fn io_error(error: Error) -> io::Error {
    io::Error::other(error)
}

pub(super) fn missing_entry() -> io::Error {
    io::Error::other("a committed entry is missing from the log")
}

impl LogStore {
    /// Opens the log, if it passes `check`. Fails with `Corrupt` if durable data is lost.
    pub(crate) fn open(
        mut anchor: HardStateFile,
        log: wal::Config,
        check: &dyn Fn(&Log) -> Result<()>,
    ) -> Result<Self> {
        let files = log.files.clone();
        let on_fatal = log.on_fatal.clone();
        let held = anchor.held().clone();
        let open = |gone| {
            let on_fatal = on_fatal.clone();
            let folder = log.folder.clone();
            let files = files.clone();
            let first_needed = first_required(gone);
            let segment_octets = log.segment_octets;
            let config = wal::Config {
                folder,
                segment_octets,
                first_required: first_needed,
                files,
                on_fatal,
                tolerates_lost_end: log.tolerates_lost_end,
            };
            Log::open_checked(config, check)
        };
        let mut behind_received = None;
        if let Some(received) = held.received
            && let Ok(log) = open(Some(received))
            && goes_on(&log)
        {
            // The log has already been reset so that it continues after the received snapshot, but the
            // process crashed before the hard state recorded the reset.
            anchor.change(|held| held.forget(received))?;
            behind_received = Some(log);
        }
        let log = match behind_received {
            Some(log) => log,
            // If a snapshot is pending, openraft resets the log at startup, so that the log continues after
            // the snapshot.
            None => open(held.purged)?,
        };
        let index = log.last_index();
        Ok(Self(Arc::new(Shared {
            log: Arc::new(log),
            held: Mutex::new(anchor.held().clone()),
            anchor: Mutex::new(anchor),
            tail: Mutex::default(),
            durable: Arc::new(watch::Sender::new(Durable { index, failed: None })),
            on_fatal,
            gate: Arc::default(),
        })))
    }

    /// Must be called before changing the group's folder. Fails with `Closed` once closing has begun.
    pub(crate) fn enter(&self) -> Result<GateGuard> {
        self.0.gate.enter()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.0.gate.is_closed()
    }

    /// Stops admitting tasks that change the folder, and waits for the admitted ones to finish. Callers that
    /// are still waiting for the log then get an error. This call blocks.
    pub(crate) fn close(&self) {
        self.0.gate.close();
        self.0.durable.send_modify(|durable| {
            durable.failed.get_or_insert(Error::Closed);
        });
    }

    pub(crate) fn log(&self) -> &Arc<Log> {
        &self.0.log
    }

    /// Returns the handler to call when the state on disk is unknown.
    pub(crate) fn on_fatal(&self) -> OnFatal {
        self.0.on_fatal.clone()
    }

    pub(crate) fn held(&self) -> HardState {
        self.0.held.lock().clone()
    }

    /// Changes the hard state durably.
    pub(crate) async fn change(&self, change: impl FnOnce(&mut HardState) + Send + 'static) -> Result<()> {
        let shared = self.0.clone();
        let pass = self.enter()?;
        let changed = spawn_blocking(move || {
            let _pass = pass;
            let mut anchor = shared.anchor.lock();
            let changed = anchor.change(change);
            *shared.held.lock() = anchor.held().clone();
            changed
        });
        changed.await.unwrap_or(Err(Error::Closed))
    }

    /// Returns the scrub of the small files in the group's folder. It blocks, and does not keep the log open.
    pub(crate) fn small_file_scrub(&self) -> impl Fn() -> Checked + Send + Sync + use<> {
        let shared = Arc::downgrade(&self.0);
        move || {
            let Some(shared) = shared.upgrade() else { return Checked::new() };
            let Ok(_pass) = shared.gate.enter() else { return Checked::new() };
            let folder = shared.log.health().folder();
            confirmed_tree::scrub(folder);
            let mut checked = small_file::scrub(folder);
            checked.insert(hard_state::path(folder), shared.anchor.lock().scrub(folder));
            checked
        }
    }

    /// Waits until the entry is durable here, and returns the position of its payload in the log's files.
    pub(crate) async fn position(&self, id: &LogId) -> Result<Position> {
        self.wait_durable(wal_index(id)).await?;
        self.0.log.position(wal_index(id))
    }

    async fn wait_durable(&self, index: u64) -> Result<()> {
        let mut durable = self.0.durable.subscribe();
        let reached = durable.wait_for(|durable| durable.failed.is_some() || durable.index >= index).await;
        let reached = reached.map_err(|_| Error::Closed)?;
        reached.failed.clone().map_or(Ok(()), Err)
    }

    /// Returns the last entry of the log. If the log is empty, returns the last purged entry.
    pub(crate) fn last(&self) -> Option<LogId> {
        if let Some(last) = self.0.tail.lock().last() {
            return Some(last);
        }
        let log = &self.0.log;
        let purged = self.held().purged;
        let last = log.last_index().checked_sub(1).map(|index| log_id(log.last_term(), index));
        if last.map(|last| last.index) > purged.map(|purged| purged.index) { last } else { purged }
    }

    /// Reads entries of the range until their total size reaches `octets`. Returns at least one entry, if
    /// there is any. The read stops at the first missing entry.
    pub(crate) fn read(&self, begin: u64, end: u64, octets: usize) -> Result<Vec<LogEntry>> {
        let begin = begin.max(first_required(self.held().purged) - 1);
        let end = end.min(self.last().map_or(0, |last| last.index + 1));
        let mut entries = Vec::new();
        let mut total = 0;
        let mut index = begin;
        while index < end && (entries.is_empty() || total < octets) {
            if let Some(entry) = self.0.tail.lock().get(index + 1) {
                total += octets_of(entry);
                entries.push(entry.clone());
                index += 1;
                continue;
            }
            // Read several entries at once, since they are stored consecutively in the files.
            let step = (octets - total).min(RAFT_REQUEST_OCTETS);
            let in_memory = self.0.tail.lock().first().map_or(u64::MAX, |first| first.index);
            let last = end.min(index + RAFT_REQUEST_ENTRIES).min(in_memory);
            let read = match self.0.log.read(index + 1..=last, step) {
                // The entries were truncated or purged after `end` was computed above.
                Err(Error::NotFound(_)) => break,
                read => read?,
            };
            if read.is_empty() {
                // The log was truncated meanwhile, and the new entries are only in memory.
                break;
            }
            for entry in read {
                let payload = decode_payload(entry.payload)?;
                let entry = LogEntry { log_id: log_id(entry.term, entry.index - 1), payload };
                total += octets_of(&entry);
                entries.push(entry);
                index += 1;
            }
        }
        Ok(entries)
    }

    /// Like [`Self::read`], but on the blocking pool unless the entries are in memory.
    pub(crate) async fn read_async(&self, begin: u64, end: u64, octets: usize) -> Result<Vec<LogEntry>> {
        let is_cached = self.0.tail.lock().first().is_some_and(|first| first.index <= begin);
        if is_cached {
            return self.read(begin, end, octets);
        }
        let store = self.clone();
        spawn_blocking(move || store.read(begin, end, octets)).await.unwrap_or(Err(Error::Closed))
    }

    /// Appends entries. They are readable when this returns, and durable when `callback` is called.
    pub(crate) async fn add(&self, entries: Vec<LogEntry>, callback: IOFlushed<Types>) -> Result<()> {
        let record = |entry: &LogEntry| Entry {
            index: wal_index(&entry.log_id),
            term: entry.log_id.leader_id.term,
            payload: encode_payload(&entry.payload),
        };
        let records: Vec<Entry> = entries.iter().map(record).collect();
        let durable = self.0.durable.borrow().index;
        self.0.tail.lock().push(&entries, durable);
        self.hand_over(records, callback).await
    }

    /// Returns the last durable index and the last appended one.
    pub(crate) fn durable_and_last(&self) -> (u64, u64) {
        let last = self.0.tail.lock().last().map_or(0, |last| wal_index(&last));
        (self.0.durable.borrow().index, last)
    }

    /// Returns the error, if any, that has stopped all further writes.
    pub(crate) fn failure(&self) -> Option<Error> {
        self.0.durable.borrow().failed.clone()
    }

    /// Waits until all appended entries are durable.
    pub(crate) async fn wait_durable_all(&self) -> Result<()> {
        let last = self.0.tail.lock().last().map_or(0, |last| wal_index(&last));
        self.wait_durable(last).await
    }

    /// Submits entries to the write-ahead log; waits while its queue is full.
    async fn hand_over(&self, records: Vec<Entry>, callback: IOFlushed<Types>) -> Result<()> {
        let callback = Arc::new(Mutex::new(Some(callback)));
        let last = records.last().map_or(0, |entry| entry.index);
        loop {
            let mut durable = self.0.durable.subscribe();
            // The callback runs on the log's thread, which must not drop the last reference to the log. So
            // the callback captures only `durable`, not the whole store.
            let told = self.0.durable.clone();
            let callback = callback.clone();
            let done = move |outcome: Result<Vec<Position>>| {
                let Some(callback) = callback.lock().take() else { return };
                told.send_modify(|durable| match &outcome {
                    Ok(_) => durable.index = durable.index.max(last),
                    Err(error) => durable.failed = durable.failed.take().or(Some(error.clone())),
                });
                callback.io_completed(outcome.map(|_| ()).map_err(io_error));
            };
            match self.0.log.append(records.clone(), done) {
                Err(Error::Overloaded(_)) => {
                    let changed = durable.changed().await;
                    changed.map_err(|_| Error::Closed)?;
                }
                outcome => return outcome,
            }
        }
    }

    /// Submits a job to the write-ahead log and waits for it. If the job fails, records the error in
    /// `durable`.
    async fn finish(&self, job: impl FnOnce(oneshot::Sender<Result<()>>) -> Result<()>) -> Result<()> {
        let (done, outcome) = oneshot::channel();
        job(done)?;
        let outcome = outcome.await.unwrap_or(Err(Error::Closed));
        if let Err(error) = &outcome {
            self.0
                .durable
                .send_modify(|durable| durable.failed = durable.failed.take().or(Some(error.clone())));
        }
        outcome
    }

    pub(crate) async fn truncate(&self, after: u64) -> Result<()> {
        let log = &self.0.log;
        self.finish(|done| log.truncate_after(after, move |outcome| drop(done.send(outcome)))).await?;
        self.0.tail.lock().retain(|index| index <= after);
        self.0.durable.send_modify(|durable| durable.index = durable.index.min(after));
        Ok(())
    }

    pub(crate) async fn purge_to(&self, upto: LogId) -> Result<()> {
        let log = &self.0.log;
        let index = wal_index(&upto);
        if log.last_index() < index {
            let term = upto.leader_id.term;
            self.finish(|done| log.reset_after(index, term, move |outcome| drop(done.send(outcome)))).await?;
            self.0.durable.send_modify(|durable| durable.index = index);
        }
        self.0.tail.lock().retain(|kept| kept > index);
        self.change(move |held| held.forget(upto)).await
    }
}

/// Returns whether entries can be appended to the last segment.
fn goes_on(log: &Log) -> bool {
    log.segments().last().is_some_and(|last| !last.is_value_only)
}
