//! Stores a record, with a checksum, in a file of its own in a group's folder. The file is always replaced as
//! a whole.

use std::path::Path;

use sterna_storage_kv::{checked_file, damage};
use sterna_storage_types::Result;

use crate::codec::wire::{self, Wire};

const FORMAT: u8 = 1;

/// Writes the file. It is durable when this returns.
pub(super) fn write(folder: &Path, name: &str, record: &impl Wire) -> Result<()> {
    checked_file::write(&folder.join(name), &wire::encode(FORMAT, record))
}

/// Reads the file. Returns `None` if it does not exist. Fails with `Corrupt` if it is damaged.
pub(super) fn read<T: Wire>(folder: &Path, name: &str) -> Result<Option<T>> {
    let path = folder.join(name);
    let Some(record) = checked_file::read(&path)? else { return Ok(None) };
    wire::decode(FORMAT, &record).map(Some).map_err(|error| damage::within(&path, error))
}
