//! Counts a single server's data losses in its data folder, outside the store. Damage can take the count in the store,
//! and a salvage would then skip too few ids (`docs/develop/decisions.md#salvage`). The count is the name of an
//! empty file, so no damaged sector can change it.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use sterna_storage_kv::durable_fs;

const FOLDER: &str = "losses";

/// Returns the highest count that the data folder has.
pub(crate) fn read(data: &Path) -> io::Result<u64> {
    let files = match fs::read_dir(data.join(FOLDER)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(0),
        files => files?,
    };
    let mut highest = 0;
    for file in files {
        let count = file?.file_name().to_str().and_then(|name| name.parse::<u16>().ok());
        highest = highest.max(count.unwrap_or_default());
    }
    Ok(highest.into())
}

/// Notes a count durably. Must be called before a client can see an id from after the last of these losses.
pub(crate) fn write(data: &Path, losses: u64) -> io::Result<()> {
    if losses <= read(data)? {
        return Ok(());
    }
    let folder = data.join(FOLDER);
    durable_fs::create_folder(&folder)?;
    File::create(folder.join(losses.to_string()))?;
    durable_fs::sync_folder(&folder)
}
