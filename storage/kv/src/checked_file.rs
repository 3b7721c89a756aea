//! A small file that begins with the checksum of its content, and is always replaced as a whole.

use std::fs;
use std::io::{ErrorKind, Write};
use std::path::Path;

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use crate::{damage, durable_fs};

/// Writes the file. It is durable when this returns.
pub fn write(path: &Path, content: &[u8]) -> Result<()> {
    let unfinished = path.with_extension("new");
    let mut file = fs::File::create(&unfinished)?;
    file.write_all(&crc32c::crc32c(content).to_le_bytes())?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&unfinished, path)?;
    Ok(durable_fs::sync_folder(durable_fs::parent(path))?)
}

/// Reads the content, which is never empty. Returns `None` if the file does not exist. Fails with `Corrupt` if it
/// is damaged.
pub fn read(path: &Path) -> Result<Option<Bytes>> {
    let Some(octets) = read_unchecked(path)? else { return Ok(None) };
    match octets.split_first_chunk() {
        Some((crc, content))
            if !content.is_empty() && crc32c::crc32c(content) == u32::from_le_bytes(*crc) =>
        {
            Ok(Some(Bytes::copy_from_slice(content)))
        }
        _ => Err(damage::refusal(path, "the checksum is wrong")),
    }
}

/// Reads any file. Returns `None` if it does not exist.
pub(crate) fn read_unchecked(path: &Path) -> Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Ok(octets) => Ok(Some(octets)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::device_error(&path.display().to_string(), &error)),
    }
}
