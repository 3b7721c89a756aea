//! File system operations that the log needs, and their implementation by the operating system. Tests use a
//! simulated disk that drops or reorders unsynced writes, is full, or fails to sync.

use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use crate::durable_fs;

/// A file system.
pub trait FileSystem: Send + Sync + 'static {
    /// Opens a file for reading and writing. If `create_new` is true, creates the file, and fails if it
    /// already exists.
    fn open(&self, path: &Path, create_new: bool) -> io::Result<Arc<dyn File>>;
    /// Returns the names in a folder, in any order.
    fn list(&self, folder: &Path) -> io::Result<Vec<String>>;
    /// Removes a file.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Creates a folder and its missing parents, durably.
    fn create_folder(&self, path: &Path) -> io::Result<()>;
    /// Makes a folder's list of file names durable.
    fn sync_folder(&self, path: &Path) -> io::Result<()>;
}

/// An open file.
pub trait File: Send + Sync + 'static {
    /// Reads until the buffer is full or the file ends. Returns the number of octets.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all octets.
    fn write_at(&self, octets: &[u8], offset: u64) -> io::Result<()>;
    /// Truncates the file or extends it with zeros.
    fn set_len(&self, octets: u64) -> io::Result<()>;
    /// Preallocates the file up to this length and extends it if it is shorter. Fails if the disk is full.
    fn allocate(&self, octets: u64) -> io::Result<()>;
    /// Returns the file's length.
    fn length(&self) -> io::Result<u64>;
    /// Makes written data durable, with the metadata that is needed to read it.
    fn sync_data(&self) -> io::Result<()>;
}

/// The operating system's file system.
#[derive(Debug, Default)]
pub struct OsFileSystem;

/// Durably replaces everything from `end` to `length` with zeros, so that old data is never taken for an
/// entry. Preallocates the space if the disk has enough free space.
pub(super) fn zero_tail(file: &dyn File, end: u64, length: u64) -> io::Result<()> {
    file.set_len(end)?;
    if let Err(error) = file.allocate(length) {
        // Meaning: the disk is full or reports errors; clients get temporary errors.
        // Remedy: free space, check the disk.
        tracing::warn!(%error, "cannot preallocate a log file");
        file.set_len(length)?;
    }
    file.sync_data()
}

impl FileSystem for OsFileSystem {
    fn open(&self, path: &Path, create_new: bool) -> io::Result<Arc<dyn File>> {
        let file = fs::OpenOptions::new().read(true).write(true).create_new(create_new).open(path)?;
        Ok(Arc::new(file))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        names.collect()
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn create_folder(&self, path: &Path) -> io::Result<()> {
        durable_fs::create_folder(path)
    }

    fn sync_folder(&self, path: &Path) -> io::Result<()> {
        durable_fs::sync_folder(path)
    }
}

impl File for fs::File {
    fn read_at(&self, mut buffer: &mut [u8], mut offset: u64) -> io::Result<usize> {
        let wanted = buffer.len();
        while !buffer.is_empty() {
            match FileExt::read_at(self, buffer, offset) {
                Ok(0) => break,
                Ok(count) => {
                    buffer = &mut buffer[count..];
                    offset += count as u64;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(wanted - buffer.len())
    }

    fn write_at(&self, octets: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(octets, offset)
    }

    fn set_len(&self, octets: u64) -> io::Result<()> {
        fs::File::set_len(self, octets)
    }

    fn allocate(&self, octets: u64) -> io::Result<()> {
        match rustix::fs::fallocate(self, rustix::fs::FallocateFlags::empty(), 0, octets) {
            Err(rustix::io::Errno::OPNOTSUPP) => fs::File::set_len(self, octets),
            result => Ok(result?),
        }
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn sync_data(&self) -> io::Result<()> {
        fs::File::sync_data(self)
    }
}
