//! Builds the newest state that the tables, the log and a backup of a damaged store allow. Its functions block.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use sterna_storage_types::{Error, Result, boxed};

use super::gaps::{Doubt, Gaps, all_keys};
use super::scratch::{Item, Scratch};
use super::tables::TableMerge;
use crate::atomic::number;
use crate::clock_sync::{CLOCK, ClockRecord};
use crate::data_loss::{self, DATA_LOSSES};
use crate::database::Database;
use crate::lsm::store::VALUE_SEPARATION_OCTETS;
use crate::lsm::values::{self, StoredValue, ValuePointer};
use crate::lsm::write_batch::{WriteBatch, WriteOp};
use crate::pager::Pager;
use crate::range::{KeyRange, PageOptions};
use crate::record::Record;
use crate::wal::Position;
use crate::wal::salvage::{DamagedLog, LogEnd};
use crate::{durable_fs, release};

/// Pairs that are read from a backup at a time.
const BACKUP_PAGE: PageOptions = PageOptions::pairs(1_000);

/// A pair that has survived.
#[derive(Debug)]
pub struct Found {
    /// Its key.
    pub key: Bytes,
    /// Its value; `None` for a large one that the log has lost.
    pub value: Option<Bytes>,
    /// A version at which the key had this value.
    pub version: u64,
    /// Why the key may have been changed or deleted since.
    pub doubt: Option<Doubt>,
}

/// What the first read has found in a segment of the log.
#[derive(Clone, Copy)]
struct Surveyed {
    segment: u64,
    entries: usize,
    first_version: u64,
    last_version: u64,
}

/// What is left of a store. Call [`Self::read`], perhaps [`Self::fill`], and then [`Self::finish`].
pub struct Remains {
    scratch: Scratch,
    log: DamagedLog,
    surveyed: Vec<Surveyed>,
    /// The log is applied up to this version.
    replayed: u64,
    gaps: Gaps,
    damaged: BTreeSet<PathBuf>,
}

#[boxed]
impl Remains {
    /// Keeps servers from opening the store in `folder`, without creating a file. Fails with `Unavailable` if one has
    /// it open, and with `Invalid` if a later release has written it.
    pub fn lock(folder: &Path) -> Result<Option<File>> {
        let lock = match File::open(folder.join("lock")) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            file => Some(durable_fs::lock(file?, folder)?),
        };
        match release::check_format_file(folder) {
            Ok(_) | Err(Error::Corrupt(_)) => Ok(lock),
            Err(error) => Err(error),
        }
    }

    /// Reads all files of the store in `folder`. `scratch` becomes a folder of about the size of the tables, which the
    /// caller deletes.
    pub fn read(folder: &Path, scratch: &Path) -> Result<Self> {
        let mut tables = TableMerge::open(&folder.join("tree"))?;
        let scratch = Scratch::create(scratch, &mut || tables.next())?;
        let gaps = Gaps {
            tables: tables.gaps()?,
            flushed: tables.version(),
            holes: Vec::new(),
            is_manifest_lost: !tables.is_listed,
            is_end_unverified: false,
        };
        let log = DamagedLog::open(&folder.join("log"))?;
        let damaged = tables.damaged()?;
        let mut remains = Self { scratch, log, surveyed: Vec::new(), replayed: 0, gaps, damaged };
        remains.survey_log(tables.applied_index).map(|()| remains)
    }

    /// Finds the versions that the log lacks. The tables have its entries up to the index `reached`.
    fn survey_log(&mut self, mut reached: u64) -> Result<()> {
        let mut next = 1;
        for segment in self.log.segments.clone() {
            let entries = self.log.entries(segment)?;
            let first_version = next;
            for (entry, _) in &entries {
                let batch = WriteBatch::decode(&entry.payload).ok().filter(|batch| batch.first.0 >= next);
                let Some(batch) = batch else { continue };
                self.gaps.holes.extend((batch.first.0 > next).then(|| next..=batch.first.0 - 1));
                next = batch.last().0 + 1;
                reached = reached.max(entry.index);
            }
            self.surveyed.push(Surveyed {
                segment,
                entries: entries.len(),
                first_version,
                last_version: next - 1,
            });
        }
        let end = self.log.end_after(reached)?;
        let last = if end == LogEnd::Lost { u64::MAX } else { self.gaps.flushed };
        self.gaps.holes.extend((next <= last).then_some(next..=last));
        self.gaps.is_end_unverified = end == LogEnd::Unverified;
        self.damaged.extend(self.log.damaged.iter().cloned());
        Ok(())
    }

    /// Returns what is lost.
    pub fn gaps(&self) -> &Gaps {
        &self.gaps
    }

    /// Returns whether tables have lost writes within `keys`.
    pub fn has_gap(&self, keys: &KeyRange) -> bool {
        !self.gaps.ranges_within(keys).is_empty()
    }

    /// Returns the files in which damage was seen. It need not have cost anything.
    pub fn damaged_files(&self) -> &BTreeSet<PathBuf> {
        &self.damaged
    }

    /// Returns whether a mail database is this store's state at `version`. A store that was restored or migrated
    /// counts its versions anew, so backups from before that do not fit.
    pub async fn had_state(&mut self, backup: &Database, version: u64) -> Result<bool> {
        self.replay(version)?;
        let mut tx = backup.begin();
        let losses = number(&self.get(&DATA_LOSSES.key())?.and_then(|found| found.value).unwrap_or_default());
        let may_be_higher = self.doubt(&DATA_LOSSES.key())? == Some(Doubt::LostBlock)
            || self.gaps.may_lack_tables()
            || self.gaps.first_lost_commit().is_some_and(|lost| lost <= version);
        let counted = data_loss::count(&mut tx).await?;
        if counted < losses || (counted > losses && !may_be_higher) {
            return Ok(false);
        }
        let Some(Found { value: Some(own), version: written, .. }) = self.get(&CLOCK.key())? else {
            return Ok(true);
        };
        let own = ClockRecord::decode(&own)?.at;
        let theirs = CLOCK.at().get(&mut tx).await?;
        Ok(theirs.is_none_or(|theirs| if written <= version { own <= theirs.at } else { own >= theirs.at }))
    }

    /// Takes what is lost from the store's state at `version`. `parts` has the ranges of that state, each with the
    /// database to read it from. Returns whether anything was needed.
    pub async fn fill(&mut self, parts: &[(KeyRange, Database)], version: u64) -> Result<bool> {
        self.replay(version)?;
        // A backup that is ahead of the log shows that the log has lost its end.
        let known = self.surveyed.last().map_or(0, |last| last.last_version).max(self.gaps.flushed);
        if version > known && self.gaps.holes.last().is_none_or(|hole| *hole.end() < u64::MAX) {
            self.gaps.holes.push(known + 1..=u64::MAX);
            self.gaps.is_end_unverified = false;
        }
        let mut is_needed = false;
        for (keys, backup) in parts {
            for range in self.gaps.wanted_from_backup(keys, version) {
                is_needed = true;
                let mut pager = Pager::new(range, BACKUP_PAGE);
                while !pager.rest.is_empty() {
                    let KeyRange { begin, end } = pager.rest.clone();
                    let pairs = pager.next(backup).await?.unwrap_or_default();
                    let end = if pager.rest.is_empty() { end } else { pager.rest.begin.clone() };
                    self.fill_page(KeyRange { begin, end }, &pairs, version)?;
                }
            }
        }
        self.gaps.close_through(version);
        Ok(is_needed)
    }

    /// Makes the keys of a range what they were at `version`, when the range had `pairs`.
    fn fill_page(&self, mut keys: KeyRange, pairs: &[(Bytes, Bytes)], version: u64) -> Result<()> {
        let replace = |key: &[u8], item: Item, stored: Option<Bytes>| {
            if item.version > version || item.stored == stored || !self.gaps.needs_backup(key, version) {
                return Ok(());
            }
            self.scratch.set(key, &Item { stored, version, exact_at: version, rank: Item::REPLAYED })
        };
        while !keys.is_empty() {
            for (key, item) in self.scratch.page(&mut keys)? {
                if pairs.binary_search_by(|(other, _)| other.cmp(&key)).is_err() {
                    replace(&key, item, None)?;
                }
            }
        }
        pairs.iter().try_for_each(|(key, value)| replace(key, self.scratch.get(key)?, Some(inline(value))))
    }

    /// Applies the rest of the log.
    pub fn finish(&mut self) -> Result<()> {
        self.replay(u64::MAX)
    }

    /// Applies the writes up to the version `last` that the tables may lack.
    fn replay(&mut self, last: u64) -> Result<()> {
        for Surveyed { segment, entries, first_version, last_version } in self.surveyed.clone() {
            let is_due = last_version > self.replayed && first_version <= last;
            if !is_due || !self.gaps.may_lack_any(&all_keys(), last_version) {
                continue;
            }
            let read = self.log.entries(segment)?;
            if read.len() != entries {
                let text =
                    "two reads of the log differ: copy the data folder to a sound disk, and salvage the copy";
                return Err(Error::Unavailable(text.into()));
            }
            for (entry, position) in read {
                let Ok(batch) = WriteBatch::decode(&entry.payload) else { continue };
                for (version, writes) in (batch.first.0..=last).zip(&batch.transactions) {
                    if version > self.replayed {
                        writes.iter().try_for_each(|write| self.apply(version, write, position))?;
                        self.replayed = version;
                    }
                }
            }
        }
        self.replayed = self.replayed.max(last);
        Ok(())
    }

    fn apply(&self, version: u64, write: &WriteOp, entry: Position) -> Result<()> {
        let is_older = |item: &Item| item.version < version || item.rank == Item::REPLAYED;
        let written = |stored| Item { stored, version, exact_at: version, rank: Item::REPLAYED };
        if let WriteOp::ClearRange(range) = write {
            let mut rest = range.clone();
            while !rest.is_empty() && self.gaps.may_lack_any(&rest, version) {
                for (key, item) in self.scratch.page(&mut rest)? {
                    if item.stored.is_some() && is_older(&item) {
                        self.scratch.set(&key, &written(None))?;
                    }
                }
            }
            return Ok(());
        }
        let (key, _) = write.target();
        if !self.gaps.may_lack(key, version) {
            return Ok(());
        }
        let before = self.scratch.get(key)?;
        let item = match (write, write.as_atomic()) {
            _ if !is_older(&before) => return Ok(()),
            (_, Some((_, operation))) => {
                let value = operation.apply(self.value(&before)?.as_deref());
                Item { exact_at: before.exact_at, ..written(Some(inline(&value))) }
            }
            (WriteOp::Set(_, value, at), _) if value.len() >= VALUE_SEPARATION_OCTETS => {
                let position = Position { offset: entry.offset + *at as u64, ..entry };
                let place = ValuePointer { position, length: value.len() as u32, crc: crc32c::crc32c(value) };
                written(Some(Bytes::copy_from_slice(&place.encode())))
            }
            (WriteOp::Set(_, value, _) | WriteOp::SetInline(_, value), _) => written(Some(inline(value))),
            _ => written(None),
        };
        self.scratch.set(key, &item)
    }

    /// Returns the first pairs of `rest`, perhaps none, and removes them from it.
    pub fn page(&self, rest: &mut KeyRange) -> Result<Vec<Found>> {
        let items = self.scratch.page(rest)?;
        items.into_iter().filter_map(|(key, item)| self.found(key, &item).transpose()).collect()
    }

    /// Returns the pair with this key.
    pub fn get(&self, key: &[u8]) -> Result<Option<Found>> {
        self.found(Bytes::copy_from_slice(key), &self.scratch.get(key)?)
    }

    /// Returns why a later write of a key may be lost, whether or not the key was found.
    pub fn doubt(&self, key: &[u8]) -> Result<Option<Doubt>> {
        Ok(self.gaps.doubt(key, &self.scratch.get(key)?))
    }

    fn found(&self, key: Bytes, item: &Item) -> Result<Option<Found>> {
        if item.stored.is_none() {
            return Ok(None);
        }
        let doubt = self.gaps.doubt(&key, item);
        Ok(Some(Found { key, value: self.value(item)?, version: item.version, doubt }))
    }

    /// A large value has a checksum of its own, so it survives damage in other parts of its record.
    fn value(&self, item: &Item) -> Result<Option<Bytes>> {
        Ok(match item.stored.as_deref().map(values::decode).transpose()? {
            None => None,
            Some(StoredValue::Inline(value)) => Some(value),
            Some(StoredValue::Place(ValuePointer { position, length, crc })) => {
                let value = self.log.read_at(position, length as usize)?;
                (value.len() == length as usize && crc32c::crc32c(&value) == crc).then(|| value.into())
            }
        })
    }
}

fn inline(value: &[u8]) -> Bytes {
    Bytes::copy_from_slice(&values::inline(value))
}
