//! Reads a file from the disk, past the operating system's cache, which could hide damage.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustix::io::Errno;

/// Size of each read, in octets.
pub(crate) const READ_OCTETS: usize = 256 * 1024;
/// Direct reads need an address, an offset and a length that are multiples of the disk's block size.
const ALIGNMENT_OCTETS: usize = 4096;

#[cfg(target_os = "linux")]
const DIRECT: i32 = rustix::fs::OFlags::DIRECT.bits() as i32;
#[cfg(not(target_os = "linux"))]
const DIRECT: i32 = 0;

/// Reads a file from its start. If the file system has no direct reads, it uses ordinary ones.
pub(crate) struct DiskReader {
    path: PathBuf,
    file: Option<File>,
    flags: i32,
    buffer: Vec<u8>,
    /// The part of `buffer` that the caller has not received yet.
    unread: std::ops::Range<usize>,
    offset: u64,
}

impl DiskReader {
    /// Prepares the reader. The first read opens the file.
    pub(crate) fn new(path: &Path) -> Self {
        let buffer = vec![0; READ_OCTETS + ALIGNMENT_OCTETS];
        Self { path: path.to_owned(), file: None, flags: DIRECT, buffer, unread: 0..0, offset: 0 }
    }

    fn fill(&mut self) -> io::Result<()> {
        let file = match self.file.take() {
            Some(file) => file,
            None => OpenOptions::new().read(true).custom_flags(self.flags).open(&self.path)?,
        };
        let begin = self.buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT_OCTETS;
        let count = file.read_at(&mut self.buffer[begin..begin + READ_OCTETS], self.offset)?;
        self.file = Some(file);
        self.unread = begin..begin + count;
        self.offset += count as u64;
        Ok(())
    }
}

impl Read for DiskReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.unread.is_empty() {
            match self.fill() {
                // Some file systems also refuse the unaligned offset that follows a short read.
                Err(error) if error.kind() == ErrorKind::InvalidInput && self.flags != 0 => {
                    self.flags = 0;
                    self.fill()?;
                }
                filled => filled?,
            }
        }
        let count = out.len().min(self.unread.len());
        out[..count].copy_from_slice(&self.buffer[self.unread.start..][..count]);
        self.unread.start += count;
        Ok(count)
    }
}

/// Returns what is wrong with a file whose read has failed, or `None` if the error says nothing about the file.
pub(crate) fn finding_of(error: &io::Error) -> Option<String> {
    let lacks_resources = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::AGAIN];
    if Errno::from_io_error(error).is_some_and(|errno| lacks_resources.contains(&errno)) {
        return None;
    }
    Some(match error.kind() {
        ErrorKind::NotFound => "the file is missing".to_owned(),
        ErrorKind::UnexpectedEof => "the file ends early".to_owned(),
        ErrorKind::InvalidData => error.to_string(),
        _ => format!("the file cannot be read: {error}"),
    })
}
