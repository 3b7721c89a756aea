//! Checks the symbolic links in a folder of mail that is imported.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Follows symbolic links. A link that leaves `real_root`, a canonical path, must lead to a file of that
/// folder's owner. The import runs as root, so a user could otherwise make the import copy any file into that
/// user's mailbox.
pub(super) fn resolve(real_root: &Path, path: &Path) -> io::Result<PathBuf> {
    let target = path.canonicalize()?;
    if !target.starts_with(real_root) {
        let owner = fs::metadata(&target)?.uid();
        if owner == 0 || owner != fs::metadata(real_root)?.uid() {
            return Err(io::Error::other(
                "the file links to another user's file outside the Maildir or mbox folder",
            ));
        }
    }
    Ok(target)
}
