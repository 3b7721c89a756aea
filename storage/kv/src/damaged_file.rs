//! Reads files that are known to be damaged, and finds a single flipped bit.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::io::Errno;
use sterna_storage_types::{Error, Result};

/// What a read error costs, in octets.
const PAGE_OCTETS: usize = 4096;
/// Octets that are copied at a time.
const COPY_OCTETS: usize = 1 << 20;
/// So many zeros in a row are taken for an overwritten part, in which no single bit is searched.
const ZEROED_OCTETS: usize = 128;

/// Returns the length of a file; 0 if it is missing.
pub(crate) fn length(path: &Path) -> Result<u64> {
    match fs::metadata(path) {
        Ok(file) => Ok(file.len()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
        Err(error) => Err(failure(path, &error)),
    }
}

/// Reads a part of a file. It is shorter if the file is, and has zeros where the disk cannot read. Other errors,
/// such as a lack of rights, are no damage, and are returned.
pub(crate) fn read(path: &Path, offset: u64, octets: usize) -> Result<Vec<u8>> {
    let mut part = vec![0; length(path)?.saturating_sub(offset).min(octets as u64) as usize];
    if part.is_empty() {
        return Ok(part);
    }
    let file = File::open(path).map_err(|error| failure(path, &error))?;
    if file.read_exact_at(&mut part, offset).is_ok() {
        return Ok(part);
    }
    let (head, rest) = {
        let first = (PAGE_OCTETS - offset as usize % PAGE_OCTETS).min(part.len());
        part.split_at_mut(first)
    };
    let mut at = offset;
    for page in std::iter::once(head).chain(rest.chunks_mut(PAGE_OCTETS)) {
        match file.read_exact_at(page, at) {
            Ok(()) => {}
            Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => page.fill(0),
            Err(error) => return Err(failure(path, &error)),
        }
        at += page.len() as u64;
    }
    Ok(part)
}

/// Copies a file, with zeros where the disk cannot read it.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    let mut target = File::create(to)?;
    for offset in (0..length(from)?).step_by(COPY_OCTETS) {
        target.write_all(&read(from, offset, COPY_OCTETS)?)?;
    }
    Ok(target.set_permissions(fs::metadata(from)?.permissions())?)
}

/// Returns the numbers in the names of a folder's files, ascending. A missing folder has none.
pub(crate) fn numbers_in(folder: &Path, number_of: fn(&str) -> Option<u64>) -> Result<Vec<u64>> {
    let files = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        files => files.map_err(|error| failure(folder, &error))?,
    };
    let mut numbers = Vec::new();
    for file in files {
        numbers.extend(file?.file_name().to_str().and_then(number_of));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Returns whether a part of the octets looks overwritten with zeros.
pub(crate) fn looks_zeroed(octets: &[u8]) -> bool {
    octets.chunks_exact(ZEROED_OCTETS).any(|part| *part == [0; ZEROED_OCTETS])
}

/// Flips the one bit with which `is_right` accepts the octets. Returns the offset of its octet, or `None` with the
/// octets unchanged.
pub(crate) fn correct_bit(octets: &mut [u8], is_right: &dyn Fn(&[u8]) -> bool) -> Option<usize> {
    for bit in 0..8 * octets.len() {
        octets[bit / 8] ^= 1 << (bit % 8);
        if is_right(octets) {
            return Some(bit / 8);
        }
        octets[bit / 8] ^= 1 << (bit % 8);
    }
    None
}

fn failure(path: &Path, error: &io::Error) -> Error {
    Error::device_error(&path.display().to_string(), error)
}
