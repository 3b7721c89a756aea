//! Writes the log. Its thread takes all waiting jobs, writes them, syncs once and reports the results.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use sterna_storage_types::{Error, Result};

use super::file_system::{self, File, FileSystem};
use super::record::{self, Entry, HEADER_OCTETS, Position};
use super::scan;
use super::segment::{self, LOG_ENTRY_OCTETS, SEGMENT_HEADER_OCTETS};
use super::segment_list::{Segment, SegmentList};
use super::synced_end::{EndFile, SyncedEnd};
use super::write_queue::{Callback, Job, WriteQueue};

/// Called when a sync failed, so that the state on disk is unknown.
pub type OnFatal = Arc<dyn Fn(&io::Error) + Send + Sync>;

/// Writes to the log's files, and holds the appends that wait for a sync.
pub(super) struct Writer {
    pub(super) folder: PathBuf,
    pub(super) segment_octets: u64,
    pub(super) files: Arc<dyn FileSystem>,
    pub(super) queue: Arc<WriteQueue>,
    pub(super) segments: Arc<RwLock<SegmentList>>,
    pub(super) on_fatal: OnFatal,
    pub(super) end_file: EndFile,
    /// The active file; `None` before the first entry.
    pub(super) current: Option<ActiveSegment>,
    /// Appends that wait for the sync.
    pub(super) written: Vec<UnsyncedAppend>,
    pub(super) has_failed: bool,
    /// Whether the next append begins a new file.
    pub(super) ends_segment: bool,
}

/// How long the log's thread has no job before it writes a sync marker.
const SYNC_MARKER_DELAY: Duration = Duration::from_millis(20);

/// The file that entries are appended to.
pub(super) struct ActiveSegment {
    pub(super) first_index: u64,
    pub(super) file: Arc<dyn File>,
    pub(super) end: u64,
    pub(super) synced: u64,
    pub(super) allocated: u64,
    /// Whether the file has no record yet that states the latest synced length. A later entry or a sync
    /// marker will state it.
    pub(super) needs_sync_marker: bool,
}

/// An append that is written and not synced yet.
pub(super) struct UnsyncedAppend {
    positions: Vec<Position>,
    done: Callback<Vec<Position>>,
}

/// Shared by the log's thread and callers of [`Writer::append_now`]. `None` once the log is closed.
pub(super) type SharedWriter = Arc<Mutex<Option<Writer>>>;

/// The log's thread. Runs until the log is closed or a sync fails.
pub(super) fn run(shared: &SharedWriter, queue: &WriteQueue) {
    loop {
        let needs_marker = shared.lock().as_ref().is_some_and(Writer::needs_sync_marker);
        let jobs = queue.take_all(needs_marker.then_some(SYNC_MARKER_DELAY));
        let mut writer = shared.lock();
        if let Some(mut closed) = writer.take_if(|writer| !writer.process(jobs)) {
            closed.write_sync_marker();
            return closed.end_file.sync();
        }
    }
}

impl Writer {
    /// Does the jobs, or writes the sync marker if there are none. Returns whether the log is still open.
    fn process(&mut self, jobs: VecDeque<Job>) -> bool {
        if jobs.is_empty() {
            self.write_sync_marker();
            return !self.has_failed;
        }
        let mut is_open = true;
        for job in jobs {
            match job {
                Job::Append(entries, done) => match self.append(&entries) {
                    Ok(positions) => self.written.push(UnsyncedAppend { positions, done }),
                    Err(error) => {
                        // Results arrive in append order, so earlier appends are synced first. The result of
                        // that sync goes to their callbacks, so it is ignored here.
                        let _ = self.sync();
                        done(Err(error));
                    }
                },
                Job::Truncate(index, done) => done(self.truncate(index)),
                Job::SkipTo(index, term, done) => done(self.skip_to(index, term)),
                Job::Wake => {}
                Job::Close => is_open = false,
            }
        }
        self.sync().is_ok() && is_open
    }

    /// Writes and syncs entries, on a thread other than the log's.
    pub(super) fn append_now(&mut self, entries: &[Entry]) -> Result<Vec<Position>> {
        // If a marker is already due, the log's thread wakes by itself.
        let was_due = self.needs_sync_marker();
        let outcome = self.append(entries).and_then(|positions| self.sync().map(|()| positions));
        // A failed append can make a marker due too, because it syncs a full file.
        if !was_due && self.needs_sync_marker() {
            // Fails only if the log is closing, which writes the marker too.
            let _ = self.queue.push(Job::Wake);
        }
        outcome
    }

    /// Syncs written entries and reports their results. A failure closes the log: it is unknown what is on
    /// disk, and a second sync may succeed without writing anything.
    fn sync(&mut self) -> Result<()> {
        if self.has_failed {
            return Err(Error::Closed);
        }
        let unsynced = self.current.as_mut().filter(|current| current.synced < current.end);
        if let Some(current) = unsynced {
            if let Err(error) = current.file.sync_data() {
                return Err(self.fail(&error));
            }
            current.synced = current.end;
            current.needs_sync_marker = true;
            self.record_end();
        }
        self.written.drain(..).for_each(|append| (append.done)(Ok(append.positions)));
        Ok(())
    }

    /// Records the end of the log, all of which must be synced.
    fn record_end(&mut self) {
        let Some(ActiveSegment { first_index: segment, allocated, .. }) = self.current else { return };
        let segments = self.segments.read();
        let end = SyncedEnd { index: segments.last_index, term: segments.last_term, segment, allocated };
        drop(segments);
        self.end_file.raise(end);
    }

    /// Like [`Self::record_end`], but durably. Called when the active file has changed, so that its loss is
    /// noticed even after a power loss.
    pub(super) fn save_end(&mut self) {
        self.record_end();
        self.end_file.sync();
    }

    /// Closes the log, since it is unknown what is on disk.
    fn fail(&mut self, error: &io::Error) -> Error {
        self.has_failed = true;
        (self.on_fatal)(error);
        self.written.drain(..).for_each(|append| (append.done)(Err(Error::Closed)));
        self.queue.close();
        Error::Closed
    }

    fn needs_sync_marker(&self) -> bool {
        !self.has_failed && self.current.as_ref().is_some_and(|current| current.needs_sync_marker)
    }

    /// Writes a sync marker after the last entry, so that recovery does not mistake later damage to that
    /// entry for a torn tail. The marker itself is not synced.
    fn write_sync_marker(&mut self) {
        let Some(current) = self.current.as_mut().filter(|current| current.needs_sync_marker) else { return };
        current.needs_sync_marker = false;
        let fits = current.end + HEADER_OCTETS as u64 <= current.allocated;
        if self.has_failed || !fits {
            return;
        }
        let mut octets = Vec::with_capacity(HEADER_OCTETS);
        record::encode_sync_marker(&mut octets, current.synced);
        if let Err(error) = current.file.write_at(&octets, current.end) {
            // Meaning: the disk is full or reports errors; clients get temporary errors.
            // Remedy: free space, check the disk.
            tracing::warn!(%error, "cannot write the log's sync marker");
            return drop(self.erase_failed_write());
        }
        current.end += octets.len() as u64;
        if let Some(shared) = self.segments.write().list.last_mut() {
            shared.end = current.end;
        }
    }

    /// Writes all entries into a single file. On failure, writes none of them.
    fn append(&mut self, entries: &[Entry]) -> Result<Vec<Position>> {
        let (last_index, last_term) = {
            let segments = self.segments.read();
            (segments.last_index, segments.last_term)
        };
        check_order(entries, last_index, last_term)?;
        if self.has_failed {
            return Err(Error::Closed);
        }
        let octets: u64 = entries.iter().map(|entry| (HEADER_OCTETS + entry.payload.len()) as u64).sum();
        let Some(last) = entries.last() else { return Ok(Vec::new()) };
        let current = self.segment_with_space(octets, last_index + 1)?;
        let mut buffer = Vec::with_capacity(octets as usize);
        let mut offsets = Vec::with_capacity(entries.len());
        for entry in entries {
            offsets.push(current.end + buffer.len() as u64);
            record::write(&mut buffer, entry, current.synced);
        }
        if let Err(error) = current.file.write_at(&buffer, current.end) {
            self.erase_failed_write()?;
            return Err(unavailable(&error));
        }
        current.end += octets;
        let segment = current.first_index;
        let end = current.end;
        let mut segments = self.segments.write();
        segments.last_index = last.index;
        segments.last_term = last.term;
        let shared = segments.list.last_mut().expect("the active file is in the list");
        shared.end = end;
        shared.offsets.extend(offsets.iter().map(|offset| *offset as u32));
        Ok(offsets.iter().map(|offset| Position { segment, offset: offset + HEADER_OCTETS as u64 }).collect())
    }

    /// Overwrites the remains of a failed write with zeros, so that recovery never mistakes them for a valid
    /// entry or for a damaged one.
    fn erase_failed_write(&mut self) -> Result<()> {
        let Some(current) = &self.current else { return Ok(()) };
        let erased = self.end_file.zero_tail(&*current.file, current.end, current.allocated);
        erased.map_err(|error| self.fail(&error))?;
        self.save_end();
        Ok(())
    }

    /// Returns the active file, or creates the next one if the octets do not fit.
    fn segment_with_space(&mut self, octets: u64, next_index: u64) -> Result<&mut ActiveSegment> {
        let fits = self.current.as_ref().is_some_and(|current| {
            // A file without entries accepts an append of any size.
            (current.end + octets <= current.allocated && !self.ends_segment)
                || current.first_index == next_index
        });
        if !fits {
            // Sync this file before the next one is created. Append nothing more to this file, even if
            // creating the next one fails. A file that failed to be created may reappear after a power loss.
            // If this file had received more entries meanwhile, the two files would overlap.
            self.sync()?;
            self.current.iter_mut().for_each(|current| current.allocated = current.end);
            let size = self.segment_octets.max(octets + SEGMENT_HEADER_OCTETS as u64);
            let created = create(&*self.files, &self.folder, next_index, size)?;
            let mut segments = self.segments.write();
            segments.list.push(Segment::new(next_index, created.file.clone(), Vec::new(), created.end));
            drop(segments);
            self.current = Some(created);
            self.save_end();
        }
        self.ends_segment = false;
        Ok(self.current.as_mut().expect("just created"))
    }

    /// Removes all entries after `index`, durably. A failure closes the log.
    fn truncate(&mut self, index: u64) -> Result<()> {
        self.sync()?;
        let segments = self.segments.read();
        if index + 1 < segments.first_index || index > segments.last_index {
            return Err(Error::Invalid(format!("cannot truncate the log after entry {index}").into()));
        }
        let new_last = index.max(segments.first_index);
        drop(segments);
        scan::scan_segment_of(&self.segments, new_last)?;
        let term = self.segments.read().term_of(index)?;
        let lowered = self.end_file.lower(SyncedEnd { index, term, ..SyncedEnd::default() });
        lowered.map_err(|error| self.fail(&error))?;
        self.current = None;
        self.current = self.truncate_segments(index).map_err(|error| self.fail(&error))?;
        self.save_end();
        Ok(())
    }

    fn truncate_segments(&self, index: u64) -> io::Result<Option<ActiveSegment>> {
        // A file whose creation failed must not reappear after the truncation.
        self.files.sync_folder(&self.folder)?;
        let mut segments = self.segments.write();
        segments.truncations += 1;
        // Keep the first file even if it is empty, because it marks where the log continues.
        while let Some(last) = segments.list.last()
            && last.first_index > index.max(segments.first_index)
            && !last.is_retained
        {
            self.files.remove(&segment::path(&self.folder, last.first_index))?;
            self.files.sync_folder(&self.folder)?;
            segments.list.pop();
        }
        segments.last_index = index;
        segments.last_term = 0;
        let Some(last) = segments.list.last_mut().filter(|last| !last.is_retained) else { return Ok(None) };
        let kept = (index + 1 - last.first_index) as usize;
        if let Some(cut) = last.offsets.get(kept) {
            last.end = u64::from(*cut);
            last.offsets.truncate(kept);
        }
        let allocated = self.segment_octets.max(last.end);
        file_system::zero_tail(&*last.file, last.end, allocated)?;
        let first_index = last.first_index;
        let file = last.file.clone();
        let end = last.end;
        segments.last_term = segments.term_of(index).map_err(io::Error::other)?;
        Ok(Some(ActiveSegment { first_index, file, end, synced: end, allocated, needs_sync_marker: true }))
    }
}

impl Writer {
    /// Continues the log after `index`, and keeps the existing files for separated values only. Creates the
    /// next file at once, since it marks where the log continues.
    fn skip_to(&mut self, index: u64, term: u64) -> Result<()> {
        self.sync()?;
        if index <= self.segments.read().last_index {
            return Err(Error::Invalid(
                format!("cannot skip the log forward to entry {index}: the log already reaches that entry")
                    .into(),
            ));
        }
        let created = self.create_after_gap(index + 1)?;
        let mut segments = self.segments.write();
        segments.list.iter_mut().for_each(Segment::keep_for_values);
        segments.list.push(Segment::new(index + 1, created.file.clone(), Vec::new(), created.end));
        (segments.first_index, segments.last_index, segments.last_term) = (index + 1, index, term);
        drop(segments);
        self.current = Some(created);
        self.save_end();
        Ok(())
    }

    /// Creates a file whose first index does not follow the last entry. If that fails, removes the file
    /// durably, because the log would have a gap if the file reappeared after a power loss.
    fn create_after_gap(&mut self, first_index: u64) -> Result<ActiveSegment> {
        create(&*self.files, &self.folder, first_index, self.segment_octets).or_else(|error| {
            let removed = match self.files.remove(&segment::path(&self.folder, first_index)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => self.files.sync_folder(&self.folder),
            };
            removed.map_err(|error| self.fail(&error))?;
            Err(error)
        })
    }
}

/// Creates the file that begins with `first_index`, durably, before anything is appended to it.
fn create(
    files: &dyn FileSystem,
    folder: &std::path::Path,
    first_index: u64,
    allocated: u64,
) -> Result<ActiveSegment> {
    let path = segment::path(folder, first_index);
    if let Err(error) = files.remove(&path)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(unavailable(&error));
    }
    let make = || -> io::Result<Arc<dyn File>> {
        let file = files.open(&path, true)?;
        file.allocate(allocated)?;
        file.write_at(&segment::header(first_index), 0)?;
        file.sync_data()?;
        files.sync_folder(folder)?;
        Ok(file)
    };
    let end = SEGMENT_HEADER_OCTETS as u64;
    match make() {
        Ok(file) => {
            Ok(ActiveSegment { first_index, file, end, synced: end, allocated, needs_sync_marker: false })
        }
        Err(error) => {
            // This removal is best effort. If it fails, the next attempt to create the file removes it first,
            // and recovery ignores the file because it is incomplete.
            if let Err(error) = files.remove(&path) {
                tracing::debug!(%error, ?path, "cannot remove an incomplete log file");
            }
            Err(unavailable(&error))
        }
    }
}

fn check_order(entries: &[Entry], last_index: u64, last_term: u64) -> Result<()> {
    let mut before = (last_index, last_term);
    for entry in entries {
        if entry.index != before.0 + 1 || entry.term < before.1 {
            return Err(Error::Unavailable(
                format!("log entry {} cannot follow {}", entry.index, before.0).into(),
            ));
        }
        if entry.payload.len() > LOG_ENTRY_OCTETS {
            return Err(Error::TooLarge(format!("log entry of {} octets", entry.payload.len()).into()));
        }
        before = (entry.index, entry.term);
    }
    Ok(())
}

fn unavailable(error: &io::Error) -> Error {
    Error::device_error("log", error)
}
