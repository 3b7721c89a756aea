//! Decides whether the damage of a case can explain that a salvage doubts everything.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::world::files_below;

const TREE: &str = "metadata/tree";
/// In a table, this text and the length of a number precede the highest sequence number.
const HIGHEST_SEQNO: &[u8] = b"seqno#max\x08";

/// The files of a data folder, by their paths within it.
pub(super) type Files = BTreeMap<PathBuf, Vec<u8>>;

pub(super) fn read_files(folder: &Path) -> io::Result<Files> {
    let read = |path: PathBuf| Ok((path.strip_prefix(folder).unwrap_or(&path).to_owned(), fs::read(&path)?));
    files_below(folder)?.into_iter().map(read).collect()
}

/// Returns whether the damage has hit the log, `log.end`, or the newest table. Without that table, nothing shows whether
/// the missing files of the log were purged. No other damage may cost `commits`.
pub(super) fn may_cost_commits(sound: &Files, damaged: &Files) -> bool {
    let newest = listed_tables(sound).filter_map(highest_seqno).max();
    let mut hit = sound.iter().filter(|(path, content)| damaged.get(*path) != Some(*content));
    hit.any(|(path, content)| {
        let is_newest = || highest_seqno(content).is_none_or(|seqno| Some(seqno) >= newest);
        let is_log = path.starts_with("metadata/log") || path.ends_with("log.end");
        is_log || (table_id(path).is_some() && is_newest())
    })
}

fn table_id(path: &Path) -> Option<u64> {
    path.strip_prefix(TREE).ok()?.strip_prefix("tables").ok()?.to_str()?.parse().ok()
}

/// Leaves out a table that the server has written just before its end, and that no manifest has yet.
fn listed_tables(files: &Files) -> impl Iterator<Item = &[u8]> {
    let file = |name: String| files.get(&Path::new(TREE).join(name));
    let number = file("current".into()).and_then(|current| current.first_chunk().copied());
    let manifest = number.and_then(|number| file(format!("v{}", u64::from_le_bytes(number))));
    // The manifest has a table's id, the kind of its checksum (0), and that checksum.
    let is_listed = move |id: u64| {
        let is_entry =
            |part: &[u8]| part.starts_with(&id.to_le_bytes()) && part[8] == 0 && part[9..] != [0; 2];
        manifest.is_some_and(|manifest| manifest.windows(11).any(is_entry))
    };
    files.iter().filter(move |(path, _)| table_id(path).is_some_and(is_listed)).map(|(_, table)| &table[..])
}

fn highest_seqno(table: &[u8]) -> Option<u64> {
    let at = table.windows(HIGHEST_SEQNO.len()).rposition(|part| part == HIGHEST_SEQNO)?;
    table[at + HIGHEST_SEQNO.len()..].first_chunk().copied().map(u64::from_le_bytes)
}
