//! A small file that begins with the checksum of its content, and is always replaced as a whole.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use crate::{damage, durable_fs};

/// Extension under which the next version of the file is prepared.
pub(crate) const UNFINISHED: &str = "new";
/// The file's permissions, before the umask.
pub(crate) const MODE: u32 = 0o666;

/// Writes the file. It is durable when this returns.
pub fn write(path: &Path, content: &[u8]) -> Result<()> {
    Ok(durable_fs::replace_file(path, &path.with_extension(UNFINISHED), &encode(content), MODE, drop)?)
}

/// Returns the octets of a file with this content.
pub fn encode(content: &[u8]) -> Vec<u8> {
    [&crc32c::crc32c(content).to_le_bytes()[..], content].concat()
}

/// Returns the content of a file, or `None` if it is damaged.
pub fn decode(octets: &[u8]) -> Option<&[u8]> {
    let (crc, content) = octets.split_first_chunk()?;
    (!content.is_empty() && crc32c::crc32c(content) == u32::from_le_bytes(*crc)).then_some(content)
}

/// Reads the content, which is never empty. Returns `None` if the file does not exist. Fails with `Corrupt` if it
/// is damaged.
pub fn read(path: &Path) -> Result<Option<Bytes>> {
    let Some(octets) = read_unchecked(path)? else { return Ok(None) };
    let content = decode(&octets).ok_or_else(|| damage::refusal(path, "the checksum is wrong"))?;
    Ok(Some(Bytes::copy_from_slice(content)))
}

/// Reads any file. Returns `None` if it does not exist.
pub(crate) fn read_unchecked(path: &Path) -> Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Ok(octets) => Ok(Some(octets)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::device_error(&path.display().to_string(), &error)),
    }
}
