//! Checks the symbolic links in a folder of mail that is imported.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Resolves the symbolic links in `path`. `real_root` is the canonical path of the imported folder. If a link
/// leads outside `real_root`, its target must have the same owner as `real_root`, and that owner must not be
/// the superuser. The import runs as the superuser, so without this check a user could use a link to get any
/// file copied into their own mailbox.
pub(super) fn resolve(real_root: &Path, path: &Path) -> io::Result<PathBuf> {
    let target = path.canonicalize()?;
    if !target.starts_with(real_root) {
        let owner = fs::metadata(&target)?.uid();
        if owner == 0 || owner != fs::metadata(real_root)?.uid() {
            return Err(io::Error::other(
                "the symbolic link leads outside the Maildir or mbox folder, \
                 to a file owned by root or by another user",
            ));
        }
    }
    Ok(target)
}
