//! The log on a disk without faults: reading, truncating, purging.

#[cfg(test)]
pub(in crate::wal) mod faults;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc;

use bytes::Bytes;

use super::*;
use crate::simulation::disk::SimulatedDisk;
use sterna_storage_types::{Error, Result};

pub(super) const SEGMENT_OCTETS: u64 = 8 * 1024;

pub(super) fn open(disk: &SimulatedDisk) -> Result<Log> {
    open_from(disk, 1, Arc::new(|_| {}))
}

pub(super) fn open_from(disk: &SimulatedDisk, first_needed: u64, on_fatal: OnFatal) -> Result<Log> {
    let folder = PathBuf::from("/log");
    let files = Arc::new(disk.clone());
    Log::open(Config {
        folder,
        segment_octets: SEGMENT_OCTETS,
        first_required: first_needed,
        files,
        on_fatal,
        tolerates_lost_end: false,
    })
}

pub(super) fn payload(index: u64, octets: usize) -> Bytes {
    (0..octets).map(|at| (at as u64 ^ index) as u8).collect::<Vec<_>>().into()
}

pub(super) fn entry(index: u64, octets: usize) -> Entry {
    Entry { index, term: 1 + index / 100, payload: payload(index, octets) }
}

/// Appends entries and waits for the result.
pub(super) fn append(log: &Log, entries: Vec<Entry>) -> Result<Vec<Position>> {
    let (done, outcome) = mpsc::channel();
    log.append(entries, move |result| drop(done.send(result)))?;
    outcome.recv().expect("the writer responds")
}

/// A function that appends entries and waits for the result.
pub(super) type Append = fn(&Log, Vec<Entry>) -> Result<Vec<Position>>;

/// Appending by the log's thread, and by the calling thread.
pub(super) const BOTH_APPENDS: [Append; 2] = [append, |log, entries| log.append_now(&entries)];

pub(super) fn truncate(log: &Log, index: u64) -> Result<()> {
    let (done, outcome) = mpsc::channel();
    log.truncate_after(index, move |result| drop(done.send(result)))?;
    outcome.recv().expect("the writer responds")
}

/// Moves the end of the log forward to `index`, with term 7.
pub(super) fn skip(log: &Log, index: u64) -> Result<()> {
    let (done, outcome) = mpsc::channel();
    log.reset_after(index, 7, move |result| drop(done.send(result)))?;
    outcome.recv().expect("the writer responds")
}

pub(super) fn read_all(log: &Log) -> Vec<Entry> {
    let last = log.last_index();
    if last < log.first_index() {
        Vec::new()
    } else {
        log.read(log.first_index()..=last, usize::MAX).expect("reads")
    }
}

#[test]
fn entries_survive_file_change_and_reopening() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    let entries: Vec<Entry> = (1..=60).map(|index| entry(index, index as usize * 37)).collect();
    for chunk in entries.chunks(7) {
        let positions = append(&log, chunk.to_vec()).expect("appends");
        for (position, entry) in positions.iter().zip(chunk) {
            assert_eq!(log.read_at(*position, entry.payload.len()).expect("reads"), entry.payload);
            assert_eq!(log.position(entry.index).expect("is there"), *position);
        }
    }
    assert!(log.segments().len() > 3);
    assert_eq!(read_all(&log), entries);
    drop(log);
    let log = open(&disk).expect("opens");
    assert_eq!((log.first_index(), log.last_index(), log.last_term()), (1, 60, 1));
    assert_eq!(read_all(&log), entries);
    assert!(matches!(log.read(61..=61, 1), Err(Error::NotFound(_))));
    assert!(append(&log, vec![entry(63, 1)]).is_err(), "an append that leaves a gap must fail");
}

#[test]
fn opening_reads_only_tail_of_log() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    let entries: Vec<Entry> = (1..=99).map(|index| entry(index, 1000)).collect();
    entries.iter().for_each(|entry| drop(append(&log, vec![entry.clone()]).expect("appends")));
    let files = log.segments().len();
    assert!(files > 12);
    drop(log);
    disk.take_read_octets();
    let log = open(&disk).expect("opens");
    assert_eq!(disk.take_read_octets(), SEGMENT_OCTETS as usize + 512 * (files - 1) + synced_end::END_OCTETS);
    assert_eq!(log.read(1..=1, 1).expect("reads"), entries[..1]);
    assert!(disk.take_read_octets() < 1100, "the first entry of a file needs no scan");
    truncate(&log, 40).expect("truncates in a file that was not scanned");
    append(&log, vec![entries[40].clone()]).expect("appends");
    assert_eq!(read_all(&log), entries[..41]);
}

#[test]
fn oversized_entry_gets_its_own_file() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    for index in 1..=3 {
        append(&log, vec![entry(index, 20_000)]).expect("appends");
    }
    drop(log);
    assert_eq!(read_all(&open(&disk).expect("opens")).len(), 3);
}

#[test]
fn truncated_entries_never_return() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    (1..=40).for_each(|index| drop(append(&log, vec![entry(index, 500)]).expect("appends")));
    truncate(&log, 12).expect("truncates");
    assert_eq!(log.last_index(), 12);
    // Append entries of a different length, which only partly overwrite the old ones.
    (13..=20).for_each(|index| drop(append(&log, vec![entry(index, 100)]).expect("appends")));
    let before = read_all(&log);
    drop(log);
    let log = open(&disk.lose_power(1)).expect("opens");
    assert_eq!(read_all(&log), before);
    truncate(&log, 0).expect("truncates to nothing");
    assert!(read_all(&log).is_empty());
    append(&log, vec![entry(1, 9)]).expect("appends");
}

#[test]
fn log_truncated_to_purged_position_reopens() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    (1..=60).for_each(|index| drop(append(&log, vec![entry(index, 1000)]).expect("appends")));
    let files = log.segments().iter().map(|segment| segment.first_index).collect();
    log.purge(40, &files).expect("purges");
    let first = log.first_index();
    truncate(&log, first - 1).expect("truncates");
    drop(log);
    let log = open_from(&disk, first, Arc::new(|_| {})).expect("opens");
    assert_eq!((log.first_index(), log.last_index()), (first, first - 1));
    append(&log, vec![entry(first, 9)]).expect("appends");
    assert_eq!(read_all(&log).len(), 1);
}

#[test]
fn log_continues_after_skip_and_reopening() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    let place = append(&log, vec![entry(1, 100)]).expect("appends")[0];
    assert!(skip(&log, 1).is_err(), "existing entries cannot be skipped");
    skip(&log, 50).expect("skips");
    assert_eq!((log.first_index(), log.last_index(), log.last_term()), (51, 50, 7));
    let disk = disk.lose_power(3);
    drop(log);
    let log = open_from(&disk, 51, Arc::new(|_| {})).expect("opens");
    assert_eq!((log.first_index(), log.last_index()), (51, 50));
    assert_eq!(log.read_at(place, 100).expect("is kept"), payload(1, 100));
    append(&log, vec![Entry { term: 7, ..entry(51, 100) }]).expect("appends");
    assert_eq!(read_all(&log).len(), 1);
}

#[test]
fn purge_keeps_referenced_files() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    let places: Vec<Position> =
        (1..=60).map(|index| append(&log, vec![entry(index, 1000)]).expect("appends")[0]).collect();
    let firsts: Vec<u64> = log.segments().iter().map(|segment| segment.first_index).collect();
    log.purge(40, &firsts[1..].iter().copied().collect()).expect("purges");
    assert!(log.first_index() > 30 && log.first_index() <= 41);
    assert!(matches!(log.read(1..=1, 1), Err(Error::NotFound(_))));
    drop(log);
    let log = open_from(&disk, 41, Arc::new(|_| {})).expect("opens");
    assert_eq!(log.read_at(places[0], 1000).expect("is kept"), payload(1, 1000));
    assert!(log.segments()[0].is_value_only);
    assert_eq!(log.last_index(), 60);
    log.purge(40, &BTreeSet::from([1])).expect("purges");
    assert!(matches!(log.read_at(places[0], 1000), Err(Error::Corrupt(_))));
    assert!(open_from(&disk, 1, Arc::new(|_| {})).is_err(), "required entries were purged");
}

#[test]
fn purge_keeps_unexamined_files() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    let places: Vec<Position> =
        (1..=10).map(|index| append(&log, vec![entry(index, 1000)]).expect("appends")[0]).collect();
    let looked_at = log.segments();
    // This append starts a new file. The file that was active in `looked_at` can now be purged, but it must
    // not be deleted.
    append(&log, vec![entry(11, SEGMENT_OCTETS as usize)]).expect("appends");
    let finished = looked_at.iter().zip(looked_at.iter().skip(1)).map(|(segment, _)| segment.first_index);
    log.purge(10, &finished.collect()).expect("purges");
    assert_eq!(log.read_at(places[9], 1000).expect("is kept"), payload(10, 1000));
    assert!(matches!(log.read_at(places[0], 1000), Err(Error::Corrupt(_))));
}

#[test]
fn log_of_newer_release_is_not_cut_off() {
    let disk = SimulatedDisk::default();
    let log = open(&disk).expect("opens");
    append(&log, vec![entry(1, 100)]).expect("durable");
    drop(log);
    disk.damage(|files| {
        // Raise the format version, and write records that only a newer release could read.
        files[0][7] += 1;
        files[0][segment::SEGMENT_HEADER_OCTETS..][..200].fill(b'x');
    });
    let Err(Error::Corrupt(told)) = open(&disk).map(drop) else {
        panic!("a log of another release was opened")
    };
    assert!(told.contains("another release"), "{told}");
}
