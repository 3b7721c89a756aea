//! Keeps a spare copy of a small file, and restores the file from it (`docs/develop/decisions.md#spare-files`).
//!
//! The spare `NAME.spare` has a checksum. It counts only while its marker exists. The marker has the name under which
//! all releases prepare the file's next version, so one that knows no spares removes it when it replaces the file.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use rustix::fs::{StatVfsMountFlags, statvfs};
use sterna_storage_types::Secret;

use crate::small_files::{self, Content, PRIVATE, remove, with_suffix};
use crate::{checked_file, durable_fs};

const MARKER: &[u8] = b"While this file exists, the spare copy beside it is up to date.\n";

/// Keeps a repair from undoing a concurrent write.
static CHANGES: Mutex<()> = Mutex::new(());

/// How a kind of file with a spare is written and judged. All methods block.
#[derive(Debug, Clone, Copy)]
pub struct SparedFile {
    /// The extension under which the next version is prepared.
    pub unfinished: &'static str,
    /// The file's permissions.
    pub mode: u32,
    /// Whether a missing file is restored. Otherwise its spare is deleted too.
    pub is_required: bool,
    /// Returns whether a content that differs from the spare's is damage, and no change by an operator.
    pub is_damaged: fn(found: &[u8], spare: &[u8]) -> bool,
}

impl SparedFile {
    /// A [`checked_file`].
    pub const CHECKED: Self = Self {
        unfinished: checked_file::UNFINISHED,
        mode: checked_file::MODE,
        is_required: true,
        is_damaged: |found, _| checked_file::decode(found).is_none(),
    };

    /// Calls [`Self::scrub`] for a [`checked_file`].
    pub fn scrub_checked(path: PathBuf) -> (PathBuf, Option<String>) {
        let fault = Self::CHECKED.scrub(&path, &|found| checked_file::decode(found).is_some());
        (path, fault)
    }

    /// Replaces the file durably, and then its spare if the disk allows it.
    pub fn write(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        let _lock = CHANGES.lock();
        durable_fs::replace_file(path, &self.marker(path), content, self.mode, drop)?;
        self.save_spare(path, content);
        Ok(())
    }

    /// Restores a damaged file. It makes no spare, since nothing has tried the file yet. A failure is left to the
    /// file's reader.
    pub fn restore(&self, path: &Path) {
        let _lock = CHANGES.lock();
        if let Err(error) = self.reconcile(path) {
            tracing::debug!(%error, file = %path.display(), "cannot compare a file with its spare");
        }
    }

    /// Like [`Self::restore`], and renews a damaged or outdated spare if `is_sound` accepts the file. Returns what is
    /// still wrong with the file.
    pub fn scrub(&self, path: &Path, is_sound: &dyn Fn(&[u8]) -> bool) -> Option<String> {
        let _lock = CHANGES.lock();
        match self.reconcile(path) {
            Ok(None) => None,
            Ok(Some(Content::Read(found))) if is_sound(found.expose()) => {
                self.save_spare(path, found.expose());
                None
            }
            Ok(Some(Content::Missing)) if !spare_of(path).exists() => None,
            Ok(Some(_)) => Some("the file is damaged or missing, and has no valid spare copy".to_owned()),
            Err(error) => small_files::fault_of(&error),
        }
    }

    /// Returns the content of a file that is left without a valid spare, and should have one.
    fn reconcile(&self, path: &Path) -> io::Result<Option<Content>> {
        let found = small_files::read(path)?;
        if is_mounted(path) || (matches!(found, Content::Missing) && !self.is_required) {
            return self.delete_spare(path).map(|()| None);
        }
        let Some(spare) = self.spare(path)? else { return Ok(Some(found)) };
        match &found {
            Content::Read(content) if content.expose() == spare.expose() => Ok(None),
            Content::Read(content) if !(self.is_damaged)(content.expose(), spare.expose()) => {
                remove(&self.marker(path)).map(|()| Some(found))
            }
            _ => small_files::repair(path, spare.expose(), self.mode, drop).map(|()| None),
        }
    }

    fn spare(&self, path: &Path) -> io::Result<Option<Secret<Vec<u8>>>> {
        if !small_files::read(&self.marker(path))?.equals(MARKER) {
            return Ok(None);
        }
        let Content::Read(spare) = small_files::read(&spare_of(path))? else { return Ok(None) };
        Ok(checked_file::decode(spare.expose()).map(|content| Secret::new(content.to_vec())))
    }

    fn save_spare(&self, path: &Path, content: &[u8]) {
        let spare = Secret::new(checked_file::encode(content));
        let saved = small_files::replace(&spare_of(path), spare.expose(), PRIVATE, drop)
            .and_then(|()| small_files::replace(&self.marker(path), MARKER, PRIVATE, drop));
        if let Err(error) = saved {
            // Meaning: the disk is full or reports errors. Until the next scrub, damage to `file` cannot be repaired.
            // Remedy: free space, check the disk.
            tracing::warn!(%error, file = %path.display(), "cannot write the spare copy of a file");
        }
    }

    fn delete_spare(&self, path: &Path) -> io::Result<()> {
        // Without a spare, the marker's name may be in use for another process's write.
        match fs::remove_file(spare_of(path)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| remove(&self.marker(path))),
        }
    }

    fn marker(&self, path: &Path) -> PathBuf {
        path.with_extension(self.unfinished)
    }
}

/// Returns whether a content looks like what damage leaves of `spare`: it is cut off, partly zeroed, or has a few
/// other octets. A new key or token never does.
pub fn resembles(found: &[u8], spare: &[u8]) -> bool {
    let same = found.iter().zip(spare).filter(|(found, spare)| found == spare).count();
    let other = found.iter().filter(|octet| **octet != 0).count().saturating_sub(same);
    found.len() <= spare.len() && same > 8 * other
}

fn spare_of(path: &Path) -> PathBuf {
    with_suffix(path, ".spare")
}

/// Returns whether a file comes from elsewhere, so that its content must stay off this disk.
fn is_mounted(path: &Path) -> bool {
    let disks = statvfs(path).ok().zip(statvfs(durable_fs::parent(path)).ok());
    path.is_symlink()
        || disks.is_some_and(|(file, folder)| {
            file.f_fsid != folder.f_fsid
                || file.f_flag.difference(folder.f_flag).contains(StatVfsMountFlags::RDONLY)
        })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::testing::damaged_files::FolderImage;

    const TEXT: &[u8] = b"a text of some length";
    const STRICT: SparedFile =
        SparedFile { unfinished: "new", mode: PRIVATE, is_required: true, is_damaged: |_, _| true };
    const OPTIONAL: SparedFile = SparedFile { is_required: false, is_damaged: resembles, ..STRICT };

    fn written() -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("fact");
        STRICT.write(&path, TEXT).unwrap();
        (folder, path)
    }

    #[test]
    fn scrub_repairs_each_damage_of_each_file() {
        let (folder, path) = written();
        let files = [path.clone(), spare_of(&path), STRICT.marker(&path)];
        let read = || files.each_ref().map(|file| fs::read(file).ok());
        let sound = read();
        let image = FolderImage::of(folder.path());
        for (file, damage) in image.damages() {
            image.inflict(&file, damage, &image);
            assert_eq!(STRICT.scrub(&path, &|found| found == TEXT), None);
            assert_eq!(read(), sound, "{damage:?} of {}", file.display());
        }
        for file in &files {
            fs::remove_file(file).unwrap();
            STRICT.scrub(&path, &|_| true);
            assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, PRIVATE);
        }
    }

    #[test]
    fn write_of_earlier_release_invalidates_spare() {
        let (_folder, path) = written();
        checked_file::write(&path, b"later").unwrap();
        fs::remove_file(&path).unwrap();
        assert!(STRICT.scrub(&path, &|_| true).is_some());
        assert!(!path.exists(), "the outdated content is back");
    }

    #[test]
    fn unsound_file_gets_no_spare() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("fact");
        fs::write(&path, "damaged before the upgrade").unwrap();
        STRICT.restore(&path);
        assert!(STRICT.scrub(&path, &|_| false).is_some());
        assert!(!spare_of(&path).exists());
    }

    #[test]
    fn replaced_or_deleted_file_leaves_no_spare() {
        let (_folder, path) = written();
        fs::write(&path, "something else").unwrap();
        OPTIONAL.restore(&path);
        fs::write(&path, &TEXT[..5]).unwrap();
        OPTIONAL.restore(&path);
        assert_eq!(fs::read(&path).unwrap(), &TEXT[..5], "the replaced content is back");
        fs::remove_file(&path).unwrap();
        OPTIONAL.restore(&path);
        assert!(!path.exists() && !spare_of(&path).exists());
    }

    #[test]
    fn linked_file_is_not_copied() {
        let (folder, path) = written();
        fs::remove_file(&path).unwrap();
        std::os::unix::fs::symlink(folder.path().join("not mounted yet"), &path).unwrap();
        STRICT.restore(&path);
        fs::write(&path, TEXT).unwrap();
        assert_eq!(STRICT.scrub(&path, &|_| true), None);
        assert!(path.is_symlink() && !spare_of(&path).exists());
    }
}
