//! Checks and reads a tree's manifest, the list of its tables. The file `current` has the number and the checksum
//! of the manifest, but `lsm_tree` ignores that checksum, and deletes each table that it does not find listed.

use std::fs;
use std::io::{self, Read, Write};
use std::path::Path;

use bytes::{Buf, Bytes};
use lsm_tree::checksum::ChecksummedWriter;
use sterna_storage_types::Result;

use crate::checked_file::read_unchecked;
use crate::damage::{OTHER_RELEASE, refusal};
use crate::disk_reader::DiskReader;

/// Name of the file that points to the manifest.
pub const CURRENT: &str = "current";
/// Length of that file: number of the manifest, checksum, kind of checksum.
pub(super) const CURRENT_OCTETS: usize = 25;

/// A table as the manifest lists it.
pub(super) struct ListedTable {
    pub(super) id: u64,
    pub(super) checksum: u128,
    /// Added to the sequence numbers of its items.
    pub(super) seqno: u64,
    /// The number of its run, counted through all levels.
    pub(super) run: usize,
    /// Whether it is in level 0.
    pub(super) is_top: bool,
}

/// Returns the tables of the tree in `folder`; none if there is no tree yet. Fails with `Corrupt` if the manifest
/// is damaged or lost.
pub(super) fn read(folder: &Path) -> Result<Vec<ListedTable>> {
    let current = folder.join(CURRENT);
    let Some(pointer) = read_unchecked(&current)? else {
        let has_tables = fs::read_dir(folder.join("tables")).is_ok_and(|mut tables| tables.next().is_some());
        return if has_tables { Err(refusal(&current, "the file is missing")) } else { Ok(Vec::new()) };
    };
    if pointer.len() != CURRENT_OCTETS {
        return Err(refusal(&current, "the length is wrong"));
    }
    let mut pointer = &pointer[..];
    let path = folder.join(format!("v{}", pointer.get_u64_le()));
    let either =
        |state: &str| refusal(&path, format!("the manifest is {state}, or {} is damaged", current.display()));
    let manifest = read_unchecked(&path)?.ok_or_else(|| either("missing"))?;
    if checksum(&manifest) != pointer.get_u128_le() {
        return Err(either("damaged"));
    }
    tables(&manifest).ok_or_else(|| refusal(&path, format!("{OTHER_RELEASE} this manifest")))
}

/// Compares the manifest with its checksum, on the disk and past the caches.
pub(super) fn check(folder: &Path) -> io::Result<()> {
    let read = |name: &str| {
        let mut octets = Vec::new();
        DiskReader::new(&folder.join(name)).read_to_end(&mut octets).map(|_| Bytes::from(octets))
    };
    let mut pointer = read(CURRENT)?;
    if pointer.len() == CURRENT_OCTETS
        && checksum(&read(&format!("v{}", pointer.get_u64_le()))?) == pointer.get_u128_le()
    {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::InvalidData, "the manifest or the file `current` is damaged"))
}

/// Returns the checksum that `lsm_tree` gives a file or a block.
pub(super) fn checksum(octets: &[u8]) -> u128 {
    let mut hasher = ChecksummedWriter::new(io::sink());
    hasher.write_all(octets).expect("a sink takes everything");
    hasher.checksum().into_u128()
}

/// Decodes format 3 of `lsm_tree`.
pub(super) fn tables(manifest: &[u8]) -> Option<Vec<ListedTable>> {
    // The crate's version is text. The tree's type (0), the number of levels and the kind of hash follow.
    let rest = manifest.strip_prefix(&[3])?;
    let mut rest = rest.get(rest.iter().position(|octet| *octet == 0)? + 3..)?;
    let mut tables = Vec::new();
    let mut run = 0;
    for level in 0..rest.try_get_u8().ok()? {
        for _run in 0..rest.try_get_u8().ok()? {
            for _table in 0..rest.try_get_u32_le().ok()? {
                let id = rest.try_get_u64_le().ok()?;
                let _checksum_kind = rest.try_get_u8().ok()?;
                let checksum = rest.try_get_u128_le().ok()?;
                let seqno = rest.try_get_u64_le().ok()?;
                tables.push(ListedTable { id, checksum, seqno, run, is_top: level == 0 });
            }
            run += 1;
        }
    }
    Some(tables)
}
