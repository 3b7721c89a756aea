//! Creates the data folder and the files in it. Files are written atomically, and most are readable only by
//! the server's user.

use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::{fs, io};

use sterna_storage_kv::durable_fs;
use sterna_storage_kv::spare_copy::SparedFile;

/// Extension under which the next version of a file is prepared.
const UNFINISHED: &str = "partial";

/// A secret file with a spare copy, which only the server changes.
pub const SPARED: SparedFile =
    SparedFile { unfinished: UNFINISHED, mode: 0o600, is_required: true, is_damaged: |_, _| true };

/// Writes a secret file (mode 0600) atomically: the file gets its final name only after its content is
/// synced.
pub fn create(path: &Path, content: &[u8]) -> io::Result<()> {
    write_whole(path, content, 0o600)
}

/// Like [`create`], but the file is readable by all users (mode 0644). Used for certificates.
pub fn create_public(path: &Path, content: &[u8]) -> io::Result<()> {
    write_whole(path, content, 0o644)
}

/// Like [`create`], but all users can run the file (mode 0755).
pub fn create_program(path: &Path, content: &[u8]) -> io::Result<()> {
    write_whole(path, content, 0o755)
}

fn write_whole(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    durable_fs::replace_file(path, &path.with_extension(UNFINISHED), content, mode, drop)
}

/// Creates the data folder with mode 0700, or restricts the permissions of an existing folder. This is needed
/// because the stores create their files with default permissions, and these files contain password hashes
/// and private keys.
pub fn make_folder(path: &Path) -> io::Result<()> {
    durable_fs::create_folder(durable_fs::parent(path))?;
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let found = fs::metadata(path)?;
    let is_open = found.mode() & 0o077 != 0;
    if is_open && found.uid() == rustix::process::geteuid().as_raw() {
        fs::set_permissions(path, fs::Permissions::from_mode(0o700))?;
    } else if is_open {
        // Remedy: `chown -R sterna:` and `chmod 700` the folder.
        tracing::warn!(folder = %path.display(), "data folder belongs to another user and is readable by others");
    }
    // Files in the folder are durable only if the folder's entry in its parent is durable too.
    durable_fs::create_folder(path)
}

/// Removes the remains of folders whose removal was interrupted.
pub fn finish_removals(data: &Path) {
    if let Err(error) = durable_fs::finish_removals(data) {
        // Meaning: unused folders named `.removing-…` stay in the data folder.
        // Remedy: see `error`, or delete them.
        tracing::warn!(%error, "cannot delete the remains of a removed folder");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_folder_is_private_even_if_preexisting() {
        let above = tempfile::tempdir().expect("a folder");
        let mode = |path: &Path| fs::metadata(path).expect("there").mode() & 0o777;
        let new = above.path().join("a/new");
        let old = above.path().join("old");
        fs::create_dir(&old).expect("made");
        fs::set_permissions(&old, fs::Permissions::from_mode(0o755)).expect("changed");
        for folder in [new, old] {
            make_folder(&folder).expect("made");
            assert_eq!(mode(&folder), 0o700, "{}", folder.display());
        }
    }

    #[test]
    fn partial_file_of_killed_writer_is_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("self-signed.pem");
        let partial = path.with_extension("partial");
        fs::write(&partial, "-----BEGIN CERTIF").expect("written");
        assert!(!path.exists());
        create_public(&path, b"whole").expect("made");
        assert_eq!(fs::read(&path).expect("there"), b"whole");
        assert!(!partial.exists());
    }
}
