//! Checks the tables, the manifest and the log of an open store against their checksums.
//!
//! A check holds no file back. Compaction, a purge or a truncation may therefore remove what it reads, so a
//! failure counts as damage only if the store still uses the same file afterwards, and a second read fails too.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read};
use std::path::PathBuf;
use std::sync::Arc;

use lsm_tree::checksum::ChecksummedWriter;
use lsm_tree::{AbstractTree, Checksum};
use sterna_storage_types::{Error, Result};

use super::manifest;
use super::store::LsmStore;
use crate::disk_reader::{DiskReader, READ_OCTETS, finding_of};
use crate::small_files::Checked;
use crate::store_health::{Fault, FileCheck, StoreFile, StoreFiles, StoreHealth};
use crate::wal::SegmentCheck;

/// The files of a tree and its log.
#[derive(Clone)]
pub struct TreeFiles {
    health: Arc<StoreHealth>,
    current: Arc<dyn Fn() -> Option<Arc<LsmStore>> + Send + Sync>,
    scrub_own_files: Arc<dyn Fn() -> Checked + Send + Sync>,
}

impl TreeFiles {
    /// Creates the handle. `current` returns the store, whose tree a snapshot can replace, as long as it exists.
    /// `scrub_own_files` scrubs the small files that the engine adds.
    pub fn of(
        store: &LsmStore,
        current: impl Fn() -> Option<Arc<LsmStore>> + Send + Sync + 'static,
        scrub_own_files: impl Fn() -> Checked + Send + Sync + 'static,
    ) -> Arc<dyn StoreFiles> {
        Arc::new(Self {
            health: store.log.health().clone(),
            current: Arc::new(current),
            scrub_own_files: Arc::new(scrub_own_files),
        })
    }

    fn store(&self) -> Option<Arc<LsmStore>> {
        (self.current)().filter(|store| store.log.is_open())
    }

    fn begin(&self, file: StoreFile) -> Option<Check> {
        let (path, content) = match file {
            StoreFile::Log(first_index) => {
                let log = self.store()?.log.clone();
                (log.segment_path(first_index), Content::Log(log.segment_check(first_index)?))
            }
            StoreFile::Table(id) => {
                let (path, expected) = self.table(id)?;
                let hasher = Box::new(ChecksummedWriter::new(io::sink()));
                (path, Content::Table { id, expected, hasher })
            }
            StoreFile::Manifest(_) => (paths(&*self.store()?).remove(&file)?, Content::Manifest),
        };
        let reader = DiskReader::new(&path);
        Some(Check { files: self.clone(), file, path, reader, content, has_failed: false })
    }

    /// Returns the path and the checksum of a table that is in use.
    fn table(&self, id: u64) -> Option<(PathBuf, Checksum)> {
        let version = self.store()?.tree.current_version();
        let table = version.iter_tables().find(|table| table.id() == id)?;
        Some((table.path.to_path_buf(), table.checksum()))
    }
}

impl StoreFiles for TreeFiles {
    fn health(&self) -> &StoreHealth {
        &self.health
    }

    fn is_open(&self) -> bool {
        self.store().is_some()
    }

    fn list(&self) -> Vec<StoreFile> {
        self.store().map(|store| paths(&store).into_keys().collect()).unwrap_or_default()
    }

    fn check(&self, file: StoreFile) -> Option<Box<dyn FileCheck>> {
        Some(Box::new(self.begin(file)?))
    }

    fn list_damaged(&self) -> Vec<StoreFile> {
        let damaged = self.damaged();
        let all = self.store().map(|store| paths(&store)).unwrap_or_default();
        all.into_iter().filter(|(_, path)| damaged.contains_key(path)).map(|(file, _)| file).collect()
    }

    fn scrub_small_files(&self) -> Checked {
        let Some(store) = self.store() else { return Checked::new() };
        let mut checked = (self.scrub_own_files)();
        checked.extend(store.log.scrub_end_file());
        checked
    }

    fn damaged(&self) -> BTreeMap<PathBuf, String> {
        let Some(store) = self.store().filter(|_| self.health.is_damaged()) else { return BTreeMap::new() };
        self.health.damaged_among(&paths(&store).into_values().collect::<Vec<_>>())
    }
}

fn paths(store: &LsmStore) -> BTreeMap<StoreFile, PathBuf> {
    let mut paths = BTreeMap::new();
    for segment in store.log.segments() {
        paths.insert(StoreFile::Log(segment.first_index), store.log.segment_path(segment.first_index));
    }
    let version = store.tree.current_version();
    let manifest = store.tree.tree_config().path.join(format!("v{}", version.id()));
    paths.insert(StoreFile::Manifest(version.id()), manifest);
    for table in version.iter_tables() {
        paths.insert(StoreFile::Table(table.id()), table.path.to_path_buf());
    }
    paths
}

struct Check {
    files: TreeFiles,
    file: StoreFile,
    path: PathBuf,
    reader: DiskReader,
    content: Content,
    /// Whether this is the second read.
    has_failed: bool,
}

enum Content {
    Log(SegmentCheck),
    Manifest,
    /// The manifest has a checksum of the whole file.
    Table {
        id: u64,
        expected: Checksum,
        hasher: Box<ChecksummedWriter<io::Sink>>,
    },
}

impl Check {
    fn read(&mut self) -> io::Result<Option<u64>> {
        match &mut self.content {
            Content::Log(check) => check.step(&mut self.reader),
            // Only a start reads it otherwise. All voters could have lost theirs by then.
            Content::Manifest => self.path.parent().map_or(Ok(()), manifest::check).map(|()| None),
            Content::Table { expected, hasher, .. } => {
                match io::copy(&mut self.reader.by_ref().take(READ_OCTETS as u64), hasher)? {
                    0 if hasher.checksum() == *expected => Ok(None),
                    0 => Err(io::Error::new(ErrorKind::InvalidData, "the table's checksum is wrong")),
                    octets => Ok(Some(octets)),
                }
            }
        }
    }

    fn is_current(&self) -> bool {
        match &self.content {
            Content::Log(check) => self.files.store().is_some_and(|store| store.log.is_current(check)),
            Content::Manifest => self.files.list().contains(&self.file),
            Content::Table { id, expected, .. } => {
                self.files.table(*id) == Some((self.path.clone(), *expected))
            }
        }
    }
}

impl FileCheck for Check {
    fn step(&mut self) -> Result<Option<u64>> {
        match self.read() {
            Ok(Some(octets)) => return Ok(Some(octets)),
            Ok(None) => self.files.health.note(&self.path, None),
            Err(_) if !self.is_current() => {}
            Err(_) if !self.has_failed => {
                let Some(again) = self.files.begin(self.file) else { return Ok(None) };
                *self = Self { has_failed: true, ..again };
                return Ok(Some(0));
            }
            Err(error) => {
                let failure = || Error::device_error(&self.path.display().to_string(), &error);
                let text = finding_of(&error).ok_or_else(failure)?;
                let is_refusal = error.raw_os_error().is_some() && error.kind() != ErrorKind::NotFound;
                self.files.health.note(&self.path, Some(Fault { text, is_refusal }));
            }
        }
        Ok(None)
    }
}
