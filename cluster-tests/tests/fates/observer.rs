//! Follows all writes of an installation while it runs: in the write-ahead logs of its data folder, or in FoundationDB's
//! double. So it also sees the pairs that exist only for a moment, and a look at the current pairs costs little.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use bytes::Bytes;
use sterna_fdb_server::TestDatabase;
use sterna_storage_kv::atomic;
use sterna_storage_kv::lsm::write_batch::{WriteBatch, WriteOp};
use sterna_storage_kv::table::{DatabaseKind, Schema};
use sterna_storage_kv::wal::record::{HEADER_OCTETS, Header, SYNC_MARKER};
use sterna_storage_kv::wal::segment::{SEGMENT_HEADER_OCTETS, first_index_of};
use sterna_storage_transfer::ALL_TABLES;

pub(super) type Pairs = BTreeMap<Bytes, Bytes>;

/// The pairs of an installation at one moment. Of a table that each database has, these are the mail database's.
#[derive(Clone, Default)]
pub(super) struct Contents(BTreeMap<&'static str, Rc<Pairs>>);

impl Contents {
    /// Returns the pairs of a table. Comparing two results is quick if nothing was written in between.
    pub(super) fn of(&self, table: &str) -> Rc<Pairs> {
        self.0.get(table).cloned().unwrap_or_default()
    }
}

/// What the writes of an installation have shown so far.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) contents: Contents,
    /// The tables that have had a pair.
    pub(super) filled: BTreeSet<&'static str>,
    /// Writes that contradict the declarations.
    pub(super) problems: BTreeSet<String>,
}

/// The database that a write goes to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// One engine has the mail and the config database.
    Shared,
    /// A Raft group.
    Group(DatabaseKind),
    /// A node's own database, such as that of the mail that a backup region holds.
    Private,
}

impl Place {
    fn of_log(below_data: &Path) -> Self {
        match below_data.to_str() {
            Some("metadata/log") => Self::Shared,
            Some("groups/mail/log") => Self::Group(DatabaseKind::Mail),
            Some("groups/config/log") => Self::Group(DatabaseKind::Config),
            _ => Self::Private,
        }
    }

    fn may_have(self, table: &Schema) -> bool {
        match self {
            Self::Shared => table.database != DatabaseKind::Node,
            Self::Group(kind) => [kind, DatabaseKind::Each].contains(&table.database),
            Self::Private => true,
        }
    }

    /// Returns whether [`Contents`] has this database's pairs of a table.
    fn is_home_of(self, table: &Schema) -> bool {
        match self {
            Self::Shared => true,
            Self::Group(kind) => (kind == DatabaseKind::Config) == (table.database == DatabaseKind::Config),
            Self::Private => false,
        }
    }
}

impl Seen {
    fn apply(&mut self, place: Place, write: WriteOp) {
        match write {
            WriteOp::Set(key, value, _) | WriteOp::SetInline(key, value) => self.set(place, key, value),
            WriteOp::Add(key, delta) => {
                let sum = self.number(&key).unwrap_or(0).wrapping_add_signed(delta);
                self.set_number(place, key, sum);
            }
            WriteOp::Max(key, operand) => {
                let greatest = self.number(&key).unwrap_or(0).max(operand);
                self.set_number(place, key, greatest);
            }
            WriteOp::Min(key, operand) => {
                let least = self.number(&key).unwrap_or(u64::MAX).min(operand);
                self.set_number(place, key, least);
            }
            WriteOp::Clear(key) => self.clear(place, &key),
            WriteOp::ClearRange(range) if !range.is_empty() => {
                let within = self.contents.0.values().flat_map(|pairs| {
                    pairs.range(range.begin.clone()..range.end.clone()).map(|(key, _)| key.clone())
                });
                for key in within.collect::<Vec<Bytes>>() {
                    self.clear(place, &key);
                }
            }
            WriteOp::ClearRange(_) => {}
        }
    }

    fn number(&self, key: &[u8]) -> Option<u64> {
        self.contents.0.get(ALL_TABLES.find(key)?.name)?.get(key).map(|value| atomic::number(value))
    }

    fn set_number(&mut self, place: Place, key: Bytes, number: u64) {
        self.set(place, key, Bytes::copy_from_slice(&number.to_le_bytes()));
    }

    fn set(&mut self, place: Place, key: Bytes, value: Bytes) {
        let Some(table) = ALL_TABLES.find(&key) else {
            let start = key[..key.len().min(2)].escape_ascii();
            self.problems
                .insert(format!("a key of {} octets that begins with `{start}` has no table", key.len()));
            return;
        };
        if !place.may_have(table) {
            self.problems.insert(format!("{}: written to another database than declared", table.name));
        }
        if table.recode.is_some_and(|recode| recode(&value).is_err()) {
            self.problems.insert(format!("{}: a value is not of the declared type", table.name));
        }
        if place != Place::Private || table.database == DatabaseKind::Node {
            self.filled.insert(table.name);
        }
        if place.is_home_of(table) {
            Rc::make_mut(self.contents.0.entry(table.name).or_default()).insert(key, value);
        }
    }

    fn clear(&mut self, place: Place, key: &[u8]) {
        let table = ALL_TABLES.find(key).filter(|table| place.is_home_of(table));
        if let Some(pairs) = table.and_then(|table| self.contents.0.get_mut(table.name)) {
            Rc::make_mut(pairs).remove(key);
        }
    }
}

/// How far a write-ahead log has been read.
#[derive(Default)]
struct LogReader {
    last_index: u64,
    /// For each segment, the end of its last entry.
    offsets: BTreeMap<PathBuf, u64>,
}

impl LogReader {
    fn read(&mut self, folder: &Path, place: Place, seen: &mut Seen) {
        let is_segment =
            |path: &PathBuf| path.file_name().and_then(|name| first_index_of(name.to_str()?)).is_some();
        for path in entries(folder).into_iter().filter(is_segment) {
            let Ok(file) = File::open(&path) else { continue };
            let offset = self.offsets.entry(path).or_insert(SEGMENT_HEADER_OCTETS as u64);
            let mut at = *offset;
            while let Some((header, payload)) = record_at(&file, at) {
                at += (HEADER_OCTETS + header.length) as u64;
                if header.index == SYNC_MARKER {
                    continue;
                }
                let is_next = header.index == self.last_index + 1;
                assert!(
                    is_next || place == Place::Private,
                    "{} was cut before it was read",
                    folder.display()
                );
                self.last_index = header.index;
                *offset = at;
                let Some(batch) = write_batch(place, header.term, payload) else { continue };
                let batch = WriteBatch::decode(&batch).expect("a write batch");
                batch.transactions.into_iter().flatten().for_each(|write| seen.apply(place, write));
            }
        }
    }
}

/// Returns the record at an offset, if it is complete.
fn record_at(file: &File, offset: u64) -> Option<(Header, Bytes)> {
    let mut octets = vec![0; HEADER_OCTETS];
    file.read_exact_at(&mut octets, offset).ok()?;
    let header = Header::read(&octets).filter(|header| header.header_is_valid(&octets))?;
    octets.resize(HEADER_OCTETS + header.length, 0);
    file.read_exact_at(&mut octets, offset).ok()?;
    header.checks(&octets).then(|| (header, Bytes::from(octets).slice(HEADER_OCTETS..)))
}

/// Returns the write batch in a log entry. In a Raft group, a tag and the term of the proposal precede it.
fn write_batch(place: Place, term: u64, payload: Bytes) -> Option<Bytes> {
    let Place::Group(_) = place else { return Some(payload) };
    let head = [&b"P"[..], &term.to_le_bytes()[..]].concat();
    payload.starts_with(&head).then(|| payload.slice(head.len()..))
}

/// Returns the sorted entries of a folder, or none if it is no folder.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

enum Source {
    Folder { data: PathBuf, logs: BTreeMap<PathBuf, LogReader> },
    Double { database: Rc<TestDatabase>, prefix: Vec<u8>, writes: usize },
}

/// Follows one installation, or one node of it.
pub(super) struct Observer {
    source: Source,
    pub(super) seen: Seen,
}

impl Observer {
    /// Follows the local engine and the Raft groups in a data folder.
    pub(super) fn of_folder(data: PathBuf) -> Self {
        Self { source: Source::Folder { data, logs: BTreeMap::new() }, seen: Seen::default() }
    }

    /// Follows a prefix in a double that records its writes.
    pub(super) fn of_double(database: Rc<TestDatabase>, prefix: &str) -> Self {
        let prefix = [&b"\x02"[..], prefix.as_bytes(), &b"\0\xff"[..]].concat();
        Self { source: Source::Double { database, prefix, writes: 0 }, seen: Seen::default() }
    }

    /// Reads the new writes, and returns the current pairs.
    pub(super) fn look(&mut self) -> Contents {
        match &mut self.source {
            Source::Folder { data, logs } => {
                let first = entries(data);
                let second: Vec<PathBuf> = first.iter().flat_map(|folder| entries(folder)).collect();
                for log in
                    first.iter().chain(&second).map(|folder| folder.join("log")).filter(|log| log.is_dir())
                {
                    let place =
                        Place::of_log(log.strip_prefix(data.as_path()).expect("below the data folder"));
                    logs.entry(log.clone()).or_default().read(&log, place, &mut self.seen);
                }
            }
            Source::Double { database, prefix, writes } => {
                for (key, value) in database.server().writes_after(*writes) {
                    *writes += 1;
                    // The stripe follows the prefix. Keys that begin with `FF` belong to the engine.
                    let Some([_, key @ ..]) = key.strip_prefix(prefix.as_slice()) else { continue };
                    match (key.first(), value) {
                        (None | Some(0xff), _) => {}
                        (_, Some(value)) => {
                            self.seen.set(Place::Shared, Bytes::copy_from_slice(key), value.into())
                        }
                        (_, None) => self.seen.clear(Place::Shared, key),
                    }
                }
            }
        }
        self.seen.contents.clone()
    }
}
