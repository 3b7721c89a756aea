//! The note in a group's folder that a comparison has confirmed the tree of a snapshot.
//!
//! Each snapshot raises the number of the tree, in all releases. So a replica is an unconfirmed copy from the moment
//! of the installation until the note has that number. Tree 0 was built from the log, and needs no note.

use std::path::Path;

use sterna_storage_kv::{damage, small_files};
use sterna_storage_types::Result;

use super::small_file;

const FILE: &str = "confirmed";

/// Returns the number of the last confirmed tree. An unreadable note confirms nothing.
pub(crate) fn load(folder: &Path) -> u64 {
    small_file::read(folder, FILE).ok().flatten().unwrap_or(0)
}

/// Writes the note. This call blocks.
pub(crate) fn save(folder: &Path, tree: u64) -> Result<()> {
    small_file::write(folder, FILE, &tree)
}

/// Deletes the note if it is damaged. A failure does no harm, since such a note confirms nothing. This call blocks.
pub(super) fn scrub(folder: &Path) {
    if small_file::read::<u64>(folder, FILE).is_err_and(|error| damage::is_damaged_content(&error)) {
        let _ = small_files::remove(&folder.join(FILE));
    }
}
