//! Public interface of the log: append, read, truncate, purge.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use sterna_storage_types::{Error, Result};

use super::file_system::{FileSystem, OsFileSystem};
use super::record::{Entry, HEADER_OCTETS, Position};
use super::segment_list::{RecordLocation, Segment, SegmentList};
use super::synced_end::{EndFile, is_lost_end};
use super::verify::SegmentCheck;
use super::write_queue::{Job, WriteQueue};
use super::writer::{self, OnFatal, SharedWriter, Writer};
use super::{recovery, scan, segment};
use crate::store_health::StoreHealth;
use crate::{damage, durable_fs};

/// Preallocated size of a log segment, in octets. Small enough that purging soon frees space, large enough
/// that preallocation is rare. A larger entry gets a segment of its own size.
pub const LOG_SEGMENT_OCTETS: u64 = 32 * 1024 * 1024;

/// Settings of a log.
pub struct Config {
    /// Folder of the log, created if missing.
    pub folder: PathBuf,
    /// Size to which each file is preallocated.
    pub segment_octets: u64,
    /// Index of the first entry that must exist. Files that end before it are kept only for their separated
    /// values: large values that the LSM tree reads directly from the log.
    pub first_required: u64,
    /// File system; tests replace it.
    pub files: Arc<dyn FileSystem>,
    /// Called after a failed sync. It is then unknown what is on disk, and the process must end.
    pub on_fatal: OnFatal,
    /// Whether a log that has lost its end opens, for recovery. It is then marked until [`super::accept_lost_end`].
    pub tolerates_lost_end: bool,
}

impl Config {
    /// Returns the settings for a server. With these settings, a failed sync aborts the process.
    pub fn new(folder: PathBuf) -> Self {
        let on_fatal: OnFatal = Arc::new(|error| {
            // Meaning: the disk reported an error; the server exits and loses nothing acknowledged.
            // Remedy: check the disk; systemd restarts the server.
            tracing::error!(%error, "sync of the log failed, its state on disk is unknown: aborting");
            std::process::abort();
        });
        let files = Arc::new(OsFileSystem);
        let segment_octets = LOG_SEGMENT_OCTETS;
        Self { folder, segment_octets, first_required: 1, files, on_fatal, tolerates_lost_end: false }
    }
}

/// A file of the log, for deciding which ones may be deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentInfo {
    /// Index of the first entry, which is also the file's name.
    pub first_index: u64,
    /// Octets in use. After a restart, a file that has not been scanned counts with its whole length.
    pub octets: u64,
    /// Whether the file is kept only for separated values.
    pub is_value_only: bool,
}

/// The log. Dropping it calls [`Log::close`], which finishes the waiting jobs and stops the writer thread.
pub struct Log {
    folder: PathBuf,
    files: Arc<dyn FileSystem>,
    queue: Arc<WriteQueue>,
    segments: Arc<RwLock<SegmentList>>,
    writer: SharedWriter,
    thread: Mutex<Option<JoinHandle<()>>>,
    health: Arc<StoreHealth>,
}

impl Log {
    /// Opens and recovers the log. Cuts off a torn tail. Fails with `Corrupt` if synced data of the last
    /// entries' file is lost. Damage in an earlier file makes the reads of that file fail with `Corrupt`.
    pub fn open(config: Config) -> Result<Self> {
        Self::open_checked(config, &|_| Ok(()))
    }

    /// Like [`Self::open`], but lets `check` read the log first. If any check fails, the files stay as they are.
    pub fn open_checked(config: Config, check: &dyn Fn(&Self) -> Result<()>) -> Result<Self> {
        let Config {
            folder,
            segment_octets,
            first_required: first_needed,
            files,
            on_fatal,
            tolerates_lost_end,
        } = config;
        files.create_folder(&folder)?;
        // Files removed before a crash must not reappear after new appends.
        files.sync_folder(&folder)?;
        let mut end_file = EndFile::read(files.clone(), &folder, segment_octets)?;
        let refused = |error| damage::within(&folder, error);
        let mut segments = recovery::recover_all(&*files, &folder, first_needed, segment::recover);
        let drops_last_record =
            tolerates_lost_end && segments.as_ref().is_err_and(|error| is_lost_end(error));
        if drops_last_record {
            segments = recovery::recover_all(&*files, &folder, first_needed, segment::recover_shortened);
        }
        let segments = segments.map_err(refused)?;
        let is_shortened = match end_file.check(&segments) {
            Ok(()) => drops_last_record,
            Err(Error::Corrupt(_)) if tolerates_lost_end => true,
            Err(error) => return Err(refused(error)),
        };
        let segments = Arc::new(RwLock::new(segments));
        let queue = Arc::new(WriteQueue::default());
        let log = Self {
            folder: folder.clone(),
            files: files.clone(),
            queue: queue.clone(),
            segments: segments.clone(),
            writer: Arc::default(),
            thread: Mutex::default(),
            health: Arc::new(StoreHealth::new(durable_fs::parent(&folder))),
        };
        check(&log).map_err(refused)?;
        recovery::check_reaches(&segments.read(), first_needed).map_err(refused)?;
        if is_shortened {
            end_file.mark_lost()?;
        }
        let current =
            recovery::reopen_last(&*files, &folder, segment_octets, &mut segments.write(), &mut end_file)?;
        let mut writer = Writer {
            folder,
            segment_octets,
            files,
            queue: queue.clone(),
            segments,
            on_fatal,
            end_file,
            current,
            written: Vec::new(),
            has_failed: false,
            ends_segment: false,
        };
        writer.save_end();
        *log.writer.lock() = Some(writer);
        let shared = log.writer.clone();
        let thread =
            std::thread::Builder::new().name("log".into()).spawn(move || writer::run(&shared, &queue))?;
        *log.thread.lock() = Some(thread);
        Ok(log)
    }

    /// Fails with `Corrupt` unless the log contains the entry, or ends directly before it.
    pub fn check_reaches(&self, index: u64) -> Result<()> {
        recovery::check_reaches(&self.segments.read(), index)
    }

    /// Fails with `Corrupt` unless the log has all entries from `index` on, without damage.
    pub(crate) fn check_from(&self, index: u64) -> Result<()> {
        self.check_reaches(index)?;
        self.segments()
            .iter()
            .try_for_each(|file| scan::scan_segment_of(&self.segments, file.first_index.max(index)))
    }

    /// Appends entries after the last one. Once they are durable, the writer thread calls `done` with the
    /// position of each payload. `done` must not block. Results arrive in the order of the appends.
    ///
    /// The call itself fails with `Overloaded` if the queue is full. If the write fails, `done` gets
    /// `Unavailable` or `DiskFull`. If the entries do not follow the last entry, as happens when an earlier
    /// append has failed, `done` gets `Unavailable`. After any of these errors the log is unchanged.
    pub fn append(
        &self,
        entries: Vec<Entry>,
        done: impl FnOnce(Result<Vec<Position>>) + Send + 'static,
    ) -> Result<()> {
        self.queue.push(Job::Append(entries, Box::new(done)))
    }

    /// Like [`Self::append`], but writes on the calling thread, and blocks until the entries are durable.
    /// That saves two switches between threads. All earlier jobs must have reported their results.
    pub fn append_now(&self, entries: &[Entry]) -> Result<Vec<Position>> {
        self.writer.lock().as_mut().ok_or(Error::Closed)?.append_now(entries)
    }

    /// Makes the next append begin a new file. Returns the index of the last entry before it. This call blocks.
    pub(crate) fn end_segment(&self) -> u64 {
        let mut writer = self.writer.lock();
        if let Some(writer) = writer.as_mut() {
            writer.ends_segment = true;
        }
        self.last_index()
    }

    /// Scrubs the file `log.end`, unless the log is closed. This call blocks.
    pub(crate) fn scrub_end_file(&self) -> Option<(PathBuf, Option<String>)> {
        Some(self.writer.lock().as_mut()?.end_file.scrub())
    }

    /// Removes all entries after `index`, durably. The removed entries must not have been committed.
    pub fn truncate_after(&self, index: u64, done: impl FnOnce(Result<()>) + Send + 'static) -> Result<()> {
        self.queue.push(Job::Truncate(index, Box::new(done)))
    }

    /// Durably moves the end of the log forward to `index`, which is beyond its last entry. A snapshot covers
    /// the skipped entries.
    pub fn reset_after(
        &self,
        index: u64,
        term: u64,
        done: impl FnOnce(Result<()>) + Send + 'static,
    ) -> Result<()> {
        self.queue.push(Job::SkipTo(index, term, Box::new(done)))
    }

    /// Returns the first entry's index; one more than the last index if the log is empty.
    pub fn first_index(&self) -> u64 {
        self.segments.read().first_index
    }

    /// Returns the last entry's index; 0 if the log never had an entry.
    pub fn last_index(&self) -> u64 {
        self.segments.read().last_index
    }

    /// Returns the last entry's term.
    pub fn last_term(&self) -> u64 {
        self.segments.read().last_term
    }

    /// Reads entries from the start of the range until their payloads total `octets`. Always reads at least
    /// one entry. Fails with `NotFound` for entries that were purged or are not written yet.
    pub fn read(&self, range: RangeInclusive<u64>, octets: usize) -> Result<Vec<Entry>> {
        let mut entries = Vec::new();
        let mut total = 0;
        for index in range {
            if total >= octets && !entries.is_empty() {
                break;
            }
            // Appends wait for this lock, so release it before reading from the disk.
            let record = self.locate(index)?;
            let entry = match record.read() {
                // The log may have been truncated meanwhile, and new entries may have overwritten the record.
                // So retry while holding the lock, which blocks appends.
                Err(Error::Corrupt(_)) => {
                    let segments = self.segments.read();
                    segments.locate(index)?.read().map_err(|error| self.noted(error))?
                }
                read => read?,
            };
            total += entry.payload.len();
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Returns the position of an entry's payload.
    pub fn position(&self, index: u64) -> Result<Position> {
        let record = self.locate(index)?;
        Ok(Position { segment: record.segment, offset: record.begin + HEADER_OCTETS as u64 })
    }

    /// Returns the index and the term of the last entry of each term in the range. Of the finished files, scans
    /// only those in which a term ends.
    pub fn term_ends(&self, range: RangeInclusive<u64>) -> Result<Vec<(u64, u64)>> {
        let (mut index, last) = range.into_inner();
        let mut ends = Vec::new();
        while index <= last {
            let term = self.term(index)?;
            let mut later = last + 1;
            while index + 1 < later {
                let middle = index.midpoint(later);
                if self.term(middle)? == term {
                    index = middle;
                } else {
                    later = middle;
                }
            }
            ends.push((index, term));
            index += 1;
        }
        Ok(ends)
    }

    fn term(&self, index: u64) -> Result<u64> {
        let stored = |index: u64| -> Result<u64> { Ok(self.locate(index)?.read()?.term) };
        let unscanned = self.segments.read().unscanned_with(index);
        if let Some((segment, next)) = unscanned {
            // Terms never descend.
            let first_term = stored(segment.first_index)?;
            if first_term == stored(next)? {
                return Ok(first_term);
            }
        }
        stored(index)
    }

    fn locate(&self, index: u64) -> Result<RecordLocation> {
        let known = self.segments.read().locate(index);
        if known.is_ok() {
            return known;
        }
        scan::scan_segment_of(&self.segments, index).map_err(|error| self.noted(error))?;
        self.segments.read().locate(index)
    }

    /// Makes the store suspect if a read of the log has met damage.
    pub(crate) fn noted(&self, error: Error) -> Error {
        match error {
            Error::Corrupt(finding) => self.health.suspect(&self.folder, finding),
            error => error,
        }
    }

    /// Returns what is known about damage in the store that this log belongs to. The log keeps it, because it
    /// outlasts the trees.
    pub fn health(&self) -> &Arc<StoreHealth> {
        &self.health
    }

    pub(crate) fn is_open(&self) -> bool {
        self.thread.lock().is_some()
    }

    pub(crate) fn segment_path(&self, first_index: u64) -> PathBuf {
        segment::path(&self.folder, first_index)
    }

    /// Prepares the check of a file; `None` if the log no longer has it.
    pub(crate) fn segment_check(&self, first_index: u64) -> Option<SegmentCheck> {
        SegmentCheck::new(&self.segments.read(), first_index)
    }

    /// Returns whether the records of a check are still those of the log.
    pub(crate) fn is_current(&self, check: &SegmentCheck) -> bool {
        check.is_current(&self.segments.read())
    }

    /// Reads `length` octets at a position inside a payload. No checksum is verified here, so the caller must
    /// verify the octets.
    pub fn read_at(&self, position: Position, length: usize) -> Result<Bytes> {
        let file = {
            let segments = self.segments.read();
            let found = segments.list.binary_search_by_key(&position.segment, |segment| segment.first_index);
            let at = found.map_err(|_| {
                Error::Corrupt(format!("log file {} is missing", segment::name(position.segment)).into())
            })?;
            segments.list[at].file.clone()
        };
        let mut octets = vec![0; length];
        if file.read_at(&mut octets, position.offset)? < length {
            return Err(Error::Corrupt(
                format!("log file {} is too short", segment::name(position.segment)).into(),
            ));
        }
        Ok(octets.into())
    }

    /// Returns all files, oldest first.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        let info = |segment: &Segment| SegmentInfo {
            first_index: segment.first_index,
            octets: segment.end,
            is_value_only: segment.is_retained,
        };
        self.segments.read().list.iter().map(info).collect()
    }

    /// Purges entries up to `index`, in whole files. A purged file is deleted if its first index is in
    /// `removable`. The other purged files are kept for their separated values until a later call. The caller
    /// examines the log beforehand to determine `removable`, and must leave out any file that was still being
    /// appended to at that time.
    pub fn purge(&self, index: u64, removable: &BTreeSet<u64>) -> Result<()> {
        let removed = {
            let mut segments = self.segments.write();
            let followers: Vec<u64> = segments.list.iter().skip(1).map(|next| next.first_index).collect();
            let mut removed = Vec::new();
            for (segment, next) in segments.list.iter_mut().zip(&followers) {
                if *next <= index + 1 {
                    segment.keep_for_values();
                }
                if segment.is_retained && removable.contains(&segment.first_index) {
                    removed.push(segment.first_index);
                }
            }
            segments.list.retain(|segment| !removed.contains(&segment.first_index));
            let first = segments.list.iter().find(|segment| !segment.is_retained);
            segments.first_index = first.map_or(segments.last_index + 1, |segment| segment.first_index);
            removed
        };
        for first_index in &removed {
            self.files.remove(&segment::path(&self.folder, *first_index))?;
        }
        if !removed.is_empty() {
            self.files.sync_folder(&self.folder)?;
        }
        Ok(())
    }

    /// Finishes waiting jobs and stops the thread. This call blocks.
    pub fn close(&self) {
        let Some(thread) = self.thread.lock().take() else { return };
        // Fails only if the thread has stopped already.
        let _ = self.queue.push(Job::Close);
        if thread.join().is_err() {
            // Meaning: a bug.
            // Remedy: restart the server if it does not end by itself, and report the log.
            tracing::error!("the log's thread panicked");
        }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.close();
    }
}
