//! Fuzzes the log on a disk that loses power, is full, fails to sync, or is damaged. Every acknowledged
//! entry must be recovered, and every recovered entry must have been appended. Opening a damaged log must
//! either recover a prefix of it or return `Corrupt`. An entry must never be torn.
//!
//! The input has one of two forms. `Story` is a sequence of appends, truncations and crashes, followed by
//! damage to the files. `File` describes the octets of one log file.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};

use arbitrary::{Arbitrary, Unstructured};
use bytes::Bytes;
use sterna_storage_kv::simulation::disk::SimulatedDisk;
use sterna_storage_kv::wal::record::{self, HEADER_OCTETS, Header};
use sterna_storage_kv::wal::segment::{self, SEGMENT_HEADER_OCTETS};
use sterna_storage_kv::wal::{Config, Entry, Log};
use sterna_storage_types::{Error, Result};

/// Checks one input.
pub fn check(input: &[u8]) {
    match Input::arbitrary_take_rest(Unstructured::new(input)) {
        Ok(Input::Story { segment_octets, acts, damage }) => story(segment_octets, acts, &damage),
        Ok(Input::File { first_index, is_last, pieces }) => file(u64::from(first_index) + 1, is_last, pieces),
        Err(_) => {}
    }
}

#[derive(Debug, Arbitrary)]
enum Input {
    Story { segment_octets: u16, acts: Vec<Act>, damage: Vec<Damage> },
    File { first_index: u8, is_last: bool, pieces: Vec<Piece> },
}

#[derive(Debug, Arbitrary)]
enum Act {
    /// Appends entries of these lengths together.
    Append(Vec<u16>),
    /// Begins a new term.
    Elect,
    /// Removes this many entries from the end.
    Truncate(u8),
    /// Removes this many entries from the beginning.
    Purge(u8),
    Reopen,
    /// Kills the process or cuts the power while entries are being appended.
    Crash {
        on_their_way: Vec<u16>,
        power: Option<u64>,
    },
    /// Limits the free space of the disk to this many octets, or removes the limit.
    FreeSpace(Option<u16>),
    /// Appends entries with a write that stores only `at` octets and then fails.
    CutWrite {
        entries: Vec<u16>,
        at: u16,
    },
    /// An append with a failing sync, followed by a restart.
    FailedSync(Vec<u16>),
}

/// Damage to the files while the log is closed.
#[derive(Debug, Arbitrary)]
enum Damage {
    Flip { file: u8, at: u16, bit: u8 },
    Write { file: u8, at: u16, octets: Vec<u8> },
    Zeros { file: u8, at: u16, octets: u8 },
    Cut { file: u8, at: u16 },
    Remove { file: u8 },
}

/// The log and its expected content.
struct Story {
    disk: SimulatedDisk,
    segment_octets: u64,
    log: Option<Log>,
    /// All entries, including purged ones.
    entries: Vec<Entry>,
    term: u64,
    purged: u64,
    /// Entries that were being appended when the log stopped. Any prefix of them may have been stored.
    perhaps: Vec<Entry>,
}

fn story(segment_octets: u16, acts: Vec<Act>, damage: &[Damage]) {
    let segment_octets = 256 + u64::from(segment_octets % 8_192);
    let mut story = Story {
        disk: SimulatedDisk::default(),
        segment_octets,
        log: None,
        entries: Vec::new(),
        term: 1,
        purged: 0,
        perhaps: Vec::new(),
    };
    story.open();
    acts.into_iter().take(24).for_each(|act| story.act(act));
    story.reopen(None);
    story.log = None;
    if !damage.is_empty() {
        story.damaged(&damage[..damage.len().min(4)]);
    }
}

impl Story {
    fn config(&self) -> Config {
        Config {
            folder: PathBuf::from("/log"),
            segment_octets: self.segment_octets,
            first_required: self.purged + 1,
            files: Arc::new(self.disk.clone()),
            on_fatal: Arc::new(|_| {}),
            tolerates_lost_end: false,
        }
    }

    fn open(&mut self) {
        self.log = Some(Log::open(self.config()).expect("nothing is damaged"));
    }

    fn log(&self) -> &Log {
        self.log.as_ref().expect("open")
    }

    fn new_entries(&self, lengths: &[u16]) -> Vec<Entry> {
        let next = self.entries.len() as u64 + 1;
        let lengths = lengths.iter().take(5).map(|length| usize::from(length % 3_000));
        (next..).zip(lengths).map(|(index, length)| entry(index, self.term, length)).collect()
    }

    fn append(&self, entries: Vec<Entry>) -> Result<()> {
        let (done, outcome) = mpsc::channel();
        self.log().append(entries, move |result| drop(done.send(result.map(|_| ()))))?;
        outcome.recv().expect("the writer reports")
    }

    fn act(&mut self, act: Act) {
        match act {
            Act::Append(lengths) => {
                let entries = self.new_entries(&lengths);
                match self.append(entries.clone()) {
                    Ok(()) => self.entries.extend(entries),
                    Err(Error::DiskFull(_)) => {}
                    Err(error) => panic!("an append failed: {error}"),
                }
            }
            Act::CutWrite { entries, at } => {
                let entries = self.new_entries(&entries);
                self.disk.cut_next_write(Some(usize::from(at)));
                match self.append(entries.clone()) {
                    // The append can succeed: the write may have been shorter than `at` octets, or the write
                    // that failed may have been that of a sync marker.
                    Ok(()) => self.entries.extend(entries),
                    Err(Error::DiskFull(_) | Error::Unavailable(_)) => {}
                    Err(error) => panic!("an append failed: {error}"),
                }
                self.disk.cut_next_write(None);
            }
            Act::Elect => self.term += 1,
            Act::Truncate(count) => self.truncate(count),
            Act::Purge(count) => {
                self.purged = (self.purged + u64::from(count)).min(self.entries.len() as u64);
                let files: BTreeSet<u64> =
                    self.log().segments().iter().map(|segment| segment.first_index).collect();
                self.log().purge(self.purged, &files).expect("purging succeeds");
                assert!(self.log().first_index() <= self.purged + 1, "required entries were purged");
            }
            Act::Reopen => self.reopen(None),
            Act::Crash { on_their_way, power } => {
                self.perhaps = self.new_entries(&on_their_way);
                let on_their_way = self.perhaps.chunks(2).map(<[Entry]>::to_vec);
                for entries in on_their_way.filter(|entries| !entries.is_empty()) {
                    self.log().append(entries, |_| {}).expect("the queue is not full");
                }
                let disk = power.map_or_else(|| self.disk.kill_process(), |seed| self.disk.lose_power(seed));
                self.reopen(Some(disk));
            }
            Act::FreeSpace(octets) => self.disk.set_free_space(octets.map(u64::from)),
            Act::FailedSync(lengths) => {
                self.perhaps = self.new_entries(&lengths);
                if !self.perhaps.is_empty() {
                    self.disk.set_fails_to_sync();
                    let failed = self.append(self.perhaps.clone());
                    assert!(matches!(
                        failed,
                        Err(Error::Closed | Error::DiskFull(_) | Error::Unavailable(_))
                    ));
                    let later = self.append(self.perhaps.clone());
                    assert!(later.is_err(), "an append after a failed sync must fail");
                }
                let disk = self.disk.kill_process();
                self.reopen(Some(disk));
            }
        }
    }

    fn truncate(&mut self, count: u8) {
        let kept = self.entries.len().saturating_sub(usize::from(count)).max(self.purged as usize);
        let (done, outcome) = mpsc::channel();
        self.log().truncate_after(kept as u64, move |result| drop(done.send(result))).expect("open");
        outcome.recv().expect("the writer reports").expect("existing entries can be truncated");
        self.entries.truncate(kept);
        self.check();
    }

    /// Closes the log and opens it again. If `disk` is given, the log is opened on that disk, which holds
    /// the state after a crash.
    fn reopen(&mut self, disk: Option<SimulatedDisk>) {
        self.log = None;
        self.disk = disk.unwrap_or_else(|| self.disk.clone());
        self.open();
        let more = self.log().last_index().saturating_sub(self.entries.len() as u64) as usize;
        assert!(more <= self.perhaps.len(), "recovered entries that were never appended");
        let perhaps = std::mem::take(&mut self.perhaps);
        self.entries.extend(perhaps.into_iter().take(more));
        self.check();
    }

    /// Checks that the log contains exactly the expected entries.
    fn check(&self) {
        let log = self.log();
        assert_eq!(log.last_index(), self.entries.len() as u64);
        let first = log.first_index();
        assert!(first <= self.purged + 1);
        self.check_entries(log, first, self.entries.len() as u64);
        if let Some(last) = self.entries.last().filter(|last| last.index >= first) {
            assert_eq!(log.last_term(), last.term);
        }
    }

    fn check_entries(&self, log: &Log, first: u64, last: u64) {
        if first > last {
            return;
        }
        let read = log.read(first..=last, usize::MAX).expect("existing entries can be read");
        assert_eq!(read, self.entries[first as usize - 1..last as usize]);
    }

    /// Damages the files of a closed log, and checks what is recovered.
    fn damaged(&mut self, damage: &[Damage]) {
        // For each entry, find the file that contains its record and the offset at which the record ends.
        let log = Log::open(self.config()).expect("nothing is damaged yet");
        let files: Vec<u64> = log.segments().iter().map(|segment| segment.first_index).collect();
        let first = log.first_index();
        let ends: Vec<(usize, u64)> = (first..=self.entries.len() as u64)
            .map(|index| {
                let place = log.position(index).expect("the entry exists");
                let file = files.binary_search(&place.segment).expect("the entry's file exists");
                (file, place.offset + self.entries[index as usize - 1].payload.len() as u64)
            })
            .collect();
        drop(log);
        let mut first_hit = (usize::MAX, u64::MAX);
        let mut may_be_torn = false;
        self.disk.damage(|files| {
            may_be_torn = ends.last().is_some_and(|(file, end)| {
                let length = self.entries.last().map_or(0, |last| last.payload.len());
                begins_with_unwritten_sector(&files[*file], *end as usize - length - HEADER_OCTETS)
            });
            damage.iter().for_each(|one| {
                if let Some(hit) = inflict(one, files) {
                    first_hit = first_hit.min(hit);
                }
            });
        });
        let log = match Log::open(self.config()) {
            Err(error) => return assert!(matches!(error, Error::Corrupt(_)), "{error}"),
            Ok(log) => log,
        };
        let last = log.last_index();
        assert!(last <= self.entries.len() as u64, "recovered entries that were never appended");
        // Damage in a finished file is found when that file is read.
        if let Err(error) = log.read(log.first_index()..=last, usize::MAX) {
            return assert!(matches!(error, Error::Corrupt(_)), "{error}");
        }
        self.check_entries(&log, log.first_index(), last);
        let whole = ends.iter().take_while(|end| **end <= first_hit).count() as u64;
        assert!(last + 1 >= first + whole, "entries before the damage are gone: {last}, {first} + {whole}");
        if let [Damage::Flip { .. }] = damage
            && !may_be_torn
        {
            assert_eq!(last, self.entries.len() as u64, "a synced entry was lost without an error");
        }
    }
}

/// Returns an entry without zero octets in its payload, so that no sector of the payload looks unwritten.
fn entry(index: u64, term: u64, length: usize) -> Entry {
    let payload: Vec<u8> =
        (0..length as u64).map(|at| (at.wrapping_mul(7) ^ index ^ term) as u8 | 1).collect();
    Entry { index, term, payload: payload.into() }
}

/// Returns whether all octets from the record's start (`begin`) to the next sector boundary are zero. If so,
/// that sector looks unwritten, and damage later in the record can look like a torn write.
fn begins_with_unwritten_sector(file: &[u8], begin: usize) -> bool {
    let sector = begin.next_multiple_of(512).min(file.len());
    sector > begin && file[begin..sector].iter().all(|octet| *octet == 0)
}

/// Applies the damage. Returns the index of the damaged file and the offset of its first changed octet, or
/// `None` if the files are unchanged.
fn inflict(damage: &Damage, files: &mut [Vec<u8>]) -> Option<(usize, u64)> {
    let (Damage::Flip { file, .. }
    | Damage::Write { file, .. }
    | Damage::Zeros { file, .. }
    | Damage::Cut { file, .. }
    | Damage::Remove { file }) = damage;
    let number = usize::from(*file).checked_rem(files.len())?;
    let octets = &mut files[number];
    let before = octets.clone();
    match damage {
        Damage::Flip { at, bit, .. } => {
            let at = usize::from(*at).checked_rem(octets.len())?;
            octets[at] ^= 1 << (bit % 8);
        }
        Damage::Write { at, octets: written, .. } => {
            let at = usize::from(*at).checked_rem(octets.len())?;
            octets.iter_mut().skip(at).zip(written).for_each(|(octet, new)| *octet = *new);
        }
        Damage::Zeros { at, octets: count, .. } => {
            let at = usize::from(*at).checked_rem(octets.len())?;
            octets.iter_mut().skip(at).take(usize::from(*count)).for_each(|octet| *octet = 0);
        }
        Damage::Cut { at, .. } => octets.truncate(usize::from(*at)),
        // Empty the file instead of deleting it, because deletion is not always damage: `purge` deletes files
        // in normal operation. The log uses the neighbouring files to detect that a file is missing.
        Damage::Remove { .. } => octets.clear(),
    }
    let same = before.iter().zip(octets.iter()).take_while(|(one, other)| one == other).count();
    (same < before.len()).then_some((number, same as u64))
}

/// A part of a file.
#[derive(Debug, Arbitrary)]
enum Piece {
    /// A valid record with the next index in sequence.
    Next {
        term: u8,
        length: u8,
        synced: u16,
    },
    /// A record with a correct checksum, but with an arbitrary index and term.
    Stray {
        index: u8,
        term: u8,
        length: u8,
        synced: u16,
    },
    Mark {
        synced: u16,
    },
    Octets(Vec<u8>),
    Zeros(u8),
}

fn file(first_index: u64, is_last: bool, pieces: Vec<Piece>) {
    let mut octets = segment::header(first_index).to_vec();
    // These variables describe the log up to the first invalid piece.
    let mut next = first_index;
    let mut term = 0;
    let mut sound = true;
    let write = |octets: &mut Vec<u8>, index: u64, term: u64, length: u8, synced: u16| {
        let payload = Bytes::from(vec![length; usize::from(length)]);
        record::write(octets, &Entry { index, term, payload }, u64::from(synced));
    };
    for piece in pieces {
        match piece {
            Piece::Next { term: step, length, synced } => {
                let own_term = term + u64::from(step);
                write(&mut octets, next, own_term, length, synced);
                if sound {
                    (next, term) = (next + 1, own_term);
                }
            }
            Piece::Stray { index, term, length, synced } => {
                write(&mut octets, u64::from(index), u64::from(term), length, synced);
                sound = false;
            }
            Piece::Mark { synced } => record::encode_sync_marker(&mut octets, u64::from(synced)),
            Piece::Octets(any) => {
                octets.extend_from_slice(&any);
                sound = false;
            }
            Piece::Zeros(count) => {
                octets.resize(octets.len() + usize::from(count), 0);
                sound = false;
            }
        }
    }
    let recovered = match segment::recover(&octets, first_index, is_last) {
        Err(error) => return assert!(matches!(error, Error::Corrupt(_)), "{error}"),
        Ok(recovered) => recovered,
    };
    assert!(recovered.offsets.len() as u64 >= next - first_index, "valid records were lost");
    let mut end = SEGMENT_HEADER_OCTETS;
    let mut last_term = 0;
    for (index, offset) in (first_index..).zip(&recovered.offsets) {
        let offset = *offset as usize;
        assert!(offset >= end);
        let header = Header::read(&octets[offset..]).expect("a header");
        assert!(header.checks(&octets[offset..]) && header.index == index && header.term >= last_term);
        last_term = header.term;
        end = offset + HEADER_OCTETS + header.length;
    }
    assert!(end as u64 <= recovered.end && recovered.end <= octets.len() as u64);
    assert_eq!(recovered.last_term, last_term);
    assert_eq!(recovered.torn, octets[recovered.end as usize..].iter().any(|octet| *octet != 0));
    assert!(is_last || !recovered.torn);
}
