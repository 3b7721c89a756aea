//! Tests recovery from a crash during the installation of a snapshot. The installation changes both the log
//! and the hard state, and the crash may happen between these changes. Also counts what a start reads of the log.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use sterna_storage_kv::simulation::disk::SimulatedDisk;
use sterna_storage_kv::wal;
use sterna_storage_types::Result;

use crate::storage::hard_state::HardStateFile;
use crate::storage::log_store::LogStore;
use crate::type_config::{LogEntry, LogId, log_id};

const TERM: u64 = 3;

fn open(disk: &SimulatedDisk) -> Result<LogStore> {
    let log = wal::Config {
        segment_octets: 64 * 1024,
        files: Arc::new(disk.clone()),
        on_fatal: Arc::new(|_| {}),
        ..wal::Config::new(PathBuf::from("/group/log"))
    };
    let anchor = HardStateFile::open(disk, Path::new("/group"), &log.folder, log.on_fatal.clone())?;
    LogStore::open(anchor, log, &|_| Ok(()))
}

async fn append(store: &mut LogStore, indices: std::ops::Range<u64>) {
    let entry = |index| LogEntry { log_id: log_id(TERM, index), payload: EntryPayload::Blank };
    store.blocking_append(indices.map(entry)).await.expect("appends");
}

async fn ends(store: &mut LogStore) -> (Option<LogId>, Option<LogId>) {
    let state = store.get_log_state().await.expect("returns the log's state");
    (state.last_purged_log_id, state.last_log_id)
}

/// Opens the disk after a power loss, then does what openraft does when it starts with a tree that includes
/// all entries up to `received`.
async fn start(disk: &SimulatedDisk, received: LogId) -> LogStore {
    let mut store = open(disk).expect("opens");
    let (purged, last) = ends(&mut store).await;
    assert!(purged <= last, "inverted: {purged:?} and {last:?}");
    if last < Some(received) {
        assert!(last.is_none_or(|last| last.index < received.index), "wrong term in {last:?}");
        store.purge(received).await.expect("continues after the snapshot");
    }
    store
}

/// Crashes after `steps` disk operations of the log reset. Returns whether the reset had finished before the
/// crash.
async fn crash_while_told(reached: u64, steps: usize) -> bool {
    let received = log_id(TERM, 20);
    let disk = SimulatedDisk::default();
    let mut store = open(&disk).expect("opens");
    if reached > 0 {
        append(&mut store, 0..reached).await;
    }
    store.change(move |held| held.received = Some(received)).await.expect("changes");
    disk.die_after(steps);
    let told = store.purge_to(received).await;
    let disk = disk.lose_power(steps as u64);
    drop(store);
    let mut store = start(&disk, received).await;
    let last = received.max(log_id(TERM, reached.saturating_sub(1)));
    assert_eq!(ends(&mut store).await, (Some(received), Some(last)), "log of {reached}, {steps} steps");
    append(&mut store, last.index + 1..last.index + 3).await;
    let disk = disk.lose_power(steps as u64);
    drop(store);
    let mut store = start(&disk, received).await;
    let last = log_id(TERM, last.index + 2);
    assert_eq!(ends(&mut store).await, (Some(received), Some(last)), "log of {reached}, {steps} steps");
    told.is_ok()
}

#[tokio::test]
async fn restart_completes_interrupted_snapshot_installation() {
    for reached in [0, 5, 20, 21, 25] {
        let mut steps = 0;
        while !crash_while_told(reached, steps).await {
            steps += 1;
            assert!(steps < 1000, "the log reset never finishes");
        }
        assert!(steps > 3, "log of {reached}: {steps} steps");
    }
}

#[tokio::test]
async fn start_scans_only_files_where_terms_end() {
    const ENTRIES: u64 = 40_000;
    let disk = SimulatedDisk::default();
    let mut store = open(&disk).expect("opens");
    let id = |index: u64| log_id(if index < 12_345 { TERM } else { TERM + 2 }, index);
    for begin in (0..ENTRIES).step_by(500) {
        let entry = |index| LogEntry { log_id: id(index), payload: EntryPayload::Blank };
        store.blocking_append((begin..begin + 500).map(entry)).await.expect("appends");
    }
    assert!(store.log().segments().len() > 20);
    let disk = disk.kill_process();
    drop(store);
    let mut store = open(&disk).expect("opens");
    assert_eq!(store.read(0, 1, 1).expect("reads")[0].log_id, id(0));
    let terms = store.get_key_log_ids(id(0)..=id(ENTRIES - 1)).await.expect("reads");
    assert_eq!(terms, [id(12_344), id(ENTRIES - 1)]);
    let octets = disk.take_read_octets();
    assert!(octets < 3 * 64 * 1024, "two files and the heads of the others, but read {octets}");
}
