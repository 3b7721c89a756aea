//! Test support: finds a text in files, also among the deleted and overwritten values of compressed tables.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use sterna_storage_types::Result;

use super::blocks::TableScan;

/// Returns the files at or below `path` that contain the text. A file that is deleted meanwhile is listed too.
pub fn files_with(path: &Path, text: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            found.extend(files_with(&entry?.path(), text)?);
        }
    } else if path.is_file() && has_text(path, text)? {
        found.push(path.to_owned());
    }
    Ok(found)
}

fn has_text(path: &Path, text: &str) -> Result<bool> {
    let is_in = |octets: &[u8]| String::from_utf8_lossy(octets).contains(text);
    match fs::read(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error.into()),
        Ok(octets) if !is_in(&octets) => {}
        _ => return Ok(true),
    }
    if !path.parent().is_some_and(|folder| folder.ends_with("tables")) {
        return Ok(false);
    }
    let mut scan = TableScan::new(path.to_owned());
    while let Some(item) = scan.next()? {
        if is_in(&item.key.user_key) || is_in(&item.value) {
            return Ok(true);
        }
    }
    Ok(!path.exists())
}
