//! Stores a record, with a checksum, in a file of its own in a group's folder. The file is always replaced as
//! a whole.

use std::fs;
use std::io::{ErrorKind, Write};
use std::path::Path;

use bytes::Bytes;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::{Error, Result};

use crate::codec::wire::{self, Wire};

const FORMAT: u8 = 1;

/// Writes the file. It is durable when this returns.
pub(super) fn write(folder: &Path, name: &str, record: &impl Wire) -> Result<()> {
    let record = wire::encode(FORMAT, record);
    let unfinished = folder.join(format!("{name}.new"));
    let mut file = fs::File::create(&unfinished)?;
    file.write_all(&crc32c::crc32c(&record).to_le_bytes())?;
    file.write_all(&record)?;
    file.sync_all()?;
    fs::rename(&unfinished, folder.join(name))?;
    durable_fs::sync_folder(folder)?;
    Ok(())
}

/// Reads the file. Returns `None` if it does not exist. Fails with `Corrupt` if it is damaged.
pub(super) fn read<T: Wire>(folder: &Path, name: &str) -> Result<Option<T>> {
    let octets: Bytes = match fs::read(folder.join(name)) {
        Ok(octets) => octets.into(),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let damaged = || Error::Corrupt(format!("file {name:?} of the group's folder").into());
    let crc = octets.first_chunk::<4>().ok_or_else(damaged)?;
    let record = octets.slice(4..);
    if crc32c::crc32c(&record) != u32::from_le_bytes(*crc) {
        return Err(damaged());
    }
    wire::decode(FORMAT, &record).map(Some)
}
