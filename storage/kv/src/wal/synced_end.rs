//! The file `log.end`, which states how far the log was synced. The log's own files cannot show that their
//! end is gone (`docs/develop/decisions.md#opening-stores`).
//!
//! The file is a lower bound. It is raised after each sync of the log and before the acknowledgement, without a
//! sync of its own. It is lowered durably before the log is shortened. It lies beside the log's folder, so
//! that it also reveals the loss of that folder.
//!
//! Recovery may open a log that ends too early. The empty file `log.lost` then keeps every other caller from
//! opening it, until the loss is recorded in the data.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut};
use sterna_storage_types::error::is_out_of_space;
use sterna_storage_types::{Error, Result};

use super::file_system::{self, File, FileSystem};
use super::record::HEADER_OCTETS;
use super::segment::{self, LOST_END, SEGMENT_HEADER_OCTETS};
use super::segment_list::{Segment, SegmentList};
use crate::{durable_fs, small_files};

/// The last octet is the version of the format.
const MAGIC: &[u8; 8] = b"STERNEN1";
/// Length of the file: magic, four numbers, checksum. A disk writes so few octets completely or not at all.
pub(super) const END_OCTETS: usize = 44;
/// Extension of the file that marks a shortened log.
const MARK: &str = "lost";

/// Content of the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct SyncedEnd {
    /// Index of the last synced entry.
    pub(super) index: u64,
    /// Term of that entry; 0 if it is unknown.
    pub(super) term: u64,
    /// First index of the newest segment; 0 if it is unknown.
    pub(super) segment: u64,
    /// Preallocated length of that segment, in octets.
    pub(super) allocated: u64,
}

impl SyncedEnd {
    fn encode(&self) -> Vec<u8> {
        let mut octets = Vec::with_capacity(END_OCTETS);
        octets.put_slice(MAGIC);
        for number in [self.index, self.term, self.segment, self.allocated] {
            octets.put_u64_le(number);
        }
        let crc = crc32c::crc32c(&octets);
        octets.put_u32_le(crc);
        octets
    }

    pub(super) fn decode(octets: &[u8; END_OCTETS]) -> Option<Self> {
        let mut rest = &octets[MAGIC.len()..];
        let [index, term, segment, allocated] = [(); 4].map(|()| rest.get_u64_le());
        Some(Self { index, term, segment, allocated }).filter(|end| end.encode() == octets[..])
    }
}

/// The open file.
pub(super) struct EndFile {
    files: Arc<dyn FileSystem>,
    path: PathBuf,
    /// `None` until the file exists.
    file: Option<Arc<dyn File>>,
    end: SyncedEnd,
    is_failing: bool,
}

impl EndFile {
    /// Reads the file of the log in `folder`, and changes nothing. Releases up to 1.0 write no such file.
    /// Without a valid one, only the preallocated length of a segment is known.
    pub(super) fn read(files: Arc<dyn FileSystem>, folder: &Path, segment_octets: u64) -> Result<Self> {
        let path = folder.with_extension("end");
        let file = match files.open(&path, false) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            file => Some(file?),
        };
        let mut end = SyncedEnd { allocated: segment_octets, ..SyncedEnd::default() };
        if let Some(file) = &file {
            let mut octets = [0; END_OCTETS];
            file.read_at(&mut octets, 0)?;
            match SyncedEnd::decode(&octets) {
                Some(stored) => end = stored,
                // Meaning: the file is damaged, or its creation was interrupted. This start checks the log less
                // closely.
                // Remedy: check the disk.
                None => tracing::warn!(?path, "cannot read the recorded end of the log, writing it again"),
            }
        }
        Ok(Self { files, path, file, end, is_failing: false })
    }

    /// Fails with `Corrupt` if the recovered segments end too early.
    pub(super) fn check(&self, segments: &SegmentList) -> Result<()> {
        let SyncedEnd { index, term, segment: expected, allocated } = self.end;
        let last_index = segments.last_index;
        let newest = segments.list.iter().rfind(|found| found.end >= SEGMENT_HEADER_OCTETS as u64);
        let found = newest.map_or(0, |newest| newest.first_index);
        let lost = |first_index: u64, how: &str| -> Result<()> {
            let name = segment::name(first_index);
            Err(Error::Corrupt(format!("{LOST_END} after entry {last_index}: {name} {how}").into()))
        };
        match self.files.open(&self.path.with_extension(MARK), false) {
            Ok(_) => return lost(found, "was found shortened, as the file log.lost records"),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error.into()),
        }
        // A release that does not keep this file may have replaced entries by fewer ones of a later term.
        let is_superseded = segments.last_term > term;
        if !is_superseded && found < expected {
            return lost(expected, "is missing or empty");
        }
        if !is_superseded && (last_index < index || (1..term).contains(&segments.last_term)) {
            return lost(found, &format!("lacks entry {index} of term {term}, which was synced"));
        }
        match newest {
            Some(newest) if [0, found].contains(&expected) && is_cut(newest, allocated)? => {
                lost(found, "is cut off")
            }
            _ => Ok(()),
        }
    }

    /// Durably marks the log as shortened, and forgets its former end.
    pub(super) fn mark_lost(&mut self) -> io::Result<()> {
        match self.files.open(&self.path.with_extension(MARK), true) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => self.files.sync_folder(durable_fs::parent(&self.path))?,
        }
        self.lower(SyncedEnd::default())
    }

    /// Records an end that is durable in the log. A failure only leaves a weaker bound.
    pub(super) fn raise(&mut self, end: SyncedEnd) {
        // A log whose entries are all purged does not know their term.
        let term = if end.term == 0 { self.end.term } else { end.term };
        self.end = SyncedEnd { term, ..end };
        let written = self.write().map(drop);
        self.report(written);
    }

    /// Makes the recorded end durable, if the disk allows it.
    pub(super) fn sync(&mut self) {
        let synced = self.file.as_ref().map_or(Ok(()), |file| file.sync_data());
        self.report(synced);
    }

    /// Durably records an end to which the log is about to be shortened.
    pub(super) fn lower(&mut self, end: SyncedEnd) -> io::Result<()> {
        self.end = end;
        self.write()?.sync_data()
    }

    /// Calls [`file_system::zero_tail`], during which a crash can leave the segment short.
    pub(super) fn zero_tail(&mut self, file: &dyn File, end: u64, length: u64) -> io::Result<()> {
        match self.lower(SyncedEnd { allocated: 0, ..self.end }) {
            // A store on a full disk must still open.
            Err(error) if is_out_of_space(&error) => self.report(Err(error)),
            lowered => lowered?,
        }
        file_system::zero_tail(file, end, length)
    }

    /// Writes the file again if the disk has something else. Returns its path, and what is still wrong.
    pub(super) fn scrub(&mut self) -> (PathBuf, Option<String>) {
        // After a failed write the file is only outdated.
        let fault = self.file.as_mut().filter(|_| !self.is_failing).and_then(|file| {
            small_files::ensure(&self.path, &self.end.encode(), |new| *file = Arc::new(new))
        });
        (self.path.clone(), fault)
    }

    fn write(&mut self) -> io::Result<Arc<dyn File>> {
        let file = match &self.file {
            Some(file) => file.clone(),
            None => {
                let file = self.files.open(&self.path, true)?;
                self.file = Some(file.clone());
                self.files.sync_folder(durable_fs::parent(&self.path))?;
                file
            }
        };
        file.write_at(&self.end.encode(), 0)?;
        Ok(file)
    }

    fn report(&mut self, outcome: io::Result<()>) {
        let was_failing = std::mem::replace(&mut self.is_failing, outcome.is_err());
        if !was_failing && let Err(error) = outcome {
            // Meaning: the disk is full or reports errors. The next start might not notice a shortened log.
            // Remedy: free space, check the disk.
            tracing::warn!(%error, path = ?self.path, "cannot record the end of the log");
        }
    }
}

/// Returns whether a segment is shorter than it was, and no zeros show that its records ended before the cut.
fn is_cut(segment: &Segment, allocated: u64) -> io::Result<bool> {
    if segment.file.length()? >= allocated {
        return Ok(false);
    }
    let mut next = [0; HEADER_OCTETS];
    Ok(segment.file.read_at(&mut next, segment.end)? < HEADER_OCTETS || next != [0; HEADER_OCTETS])
}

/// Returns whether an error, or one of its causes, says that a log has lost its end.
pub fn is_lost_end(error: &dyn Display) -> bool {
    format!("{error:#}").contains(LOST_END)
}

/// Returns whether the log in `folder` was opened in spite of a lost end, and the loss is not accepted yet.
pub fn is_marked_lost(folder: &Path) -> bool {
    folder.with_extension(MARK).exists()
}

/// Lets a marked log open as usual again. The caller must have recorded the data loss.
pub fn accept_lost_end(folder: &Path) -> Result<()> {
    if is_marked_lost(folder) {
        std::fs::remove_file(folder.with_extension(MARK))?;
        durable_fs::sync_folder(durable_fs::parent(folder))?;
    }
    Ok(())
}
