//! Reads small files past the operating system's cache, and replaces damaged ones. All functions block.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use sterna_storage_types::Secret;

use crate::disk_reader::DiskReader;
use crate::durable_fs;

/// The mode of a file that only its owner may use.
pub const PRIVATE: u32 = 0o600;
/// No small file is longer, in octets.
const SMALL_FILE_OCTETS: u64 = 2 << 20;

/// The files that a scrub has checked, each with the damage that it could not repair.
pub type Checked = BTreeMap<PathBuf, Option<String>>;

/// What the disk has for a file.
pub enum Content {
    /// The file does not exist.
    Missing,
    /// The disk reports an error.
    Unreadable,
    /// The file's octets.
    Read(Secret<Vec<u8>>),
}

impl Content {
    /// Returns whether the file has these octets.
    pub fn equals(&self, expected: &[u8]) -> bool {
        matches!(self, Self::Read(found) if found.expose() == expected)
    }
}

/// Reads a file. Fails with errors that say nothing about its content, such as a lack of rights.
pub fn read(path: &Path) -> io::Result<Content> {
    let mut octets = Vec::new();
    match DiskReader::new(path).take(SMALL_FILE_OCTETS).read_to_end(&mut octets) {
        Ok(_) => Ok(Content::Read(Secret::new(octets))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Content::Missing),
        Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => Ok(Content::Unreadable),
        Err(error) => Err(error),
    }
}

/// Replaces a file unless it has the content that this process knows. `adopt` gets the new file once that has the
/// name. Returns what is still wrong.
pub fn ensure(path: &Path, expected: &[u8], adopt: impl FnOnce(File)) -> Option<String> {
    if read(path).ok()?.equals(expected) {
        return None;
    }
    fault_of(&repair(path, expected, PRIVATE, adopt).err()?)
}

/// Replaces a damaged file, and logs that.
pub(crate) fn repair(path: &Path, content: &[u8], mode: u32, adopt: impl FnOnce(File)) -> io::Result<()> {
    replace(path, content, mode, adopt).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
    // Meaning: a [small file](docs/reference/rare-operations.md#small-files-and-their-spares) was damaged or
    // missing, and was written again from its spare copy or from memory.
    // Remedy: check the disk. If you have changed the file yourself, delete its spare copy too.
    tracing::warn!(file = %path.display(), "damaged small file repaired");
    Ok(())
}

/// Returns the finding for a failed [`repair`], and `None` for a failed [`read`].
pub(crate) fn fault_of(error: &io::Error) -> Option<String> {
    let is_damage = error.kind() == ErrorKind::InvalidData;
    is_damage.then(|| format!("the file is damaged or missing, and cannot be written again: {error}"))
}

/// Replaces a file durably, and leaves the marker of its spare alone.
pub(crate) fn replace(path: &Path, content: &[u8], mode: u32, adopt: impl FnOnce(File)) -> io::Result<()> {
    durable_fs::replace_file(path, &with_suffix(path, ".copy.new"), content, mode, adopt)
}

/// Durably removes a file, if it exists.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| durable_fs::sync_folder(durable_fs::parent(path))),
    }
}

pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
