//! Creates and removes folders and replaces files so that a power loss leaves them whole, and locks folders. Other
//! code that creates a file must itself sync the folder that contains the file.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::{FallocateFlags, StatVfs};
use rustix::io::Errno;
use sterna_storage_types::{Error, Result};

/// Precedes the name of a folder while it is removed.
const REMOVING: &str = ".removing-";

/// Creates a folder with its missing parents, durably. If the folder already exists, its parent is synced
/// anyway, because the process that created the folder may have been killed before syncing.
pub fn create_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return sync_folder(parent(path));
    }
    match parent(path) {
        parent if parent == Path::new(".") => {}
        parent => create_folder(parent)?,
    }
    match fs::create_dir(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    sync_folder(parent(path))
}

/// Removes a folder with its content, if it exists. After a crash or an error the folder is either whole or gone: it
/// is renamed first. [`finish_removals`] removes what is left under the other name.
pub fn remove_folder(path: &Path) -> io::Result<()> {
    let mut name = OsString::from(REMOVING);
    name.push(path.file_name().ok_or(io::ErrorKind::InvalidInput)?);
    let aside = parent(path).join(name);
    remove_remains(&aside)?;
    match fs::rename(path, &aside) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        renamed => renamed.and_then(|()| remove_remains(&aside)),
    }
}

/// Calls [`remove_folder`] on a thread that may block.
pub async fn remove_folder_async(path: &Path) -> io::Result<()> {
    let path = path.to_owned();
    tokio::task::spawn_blocking(move || remove_folder(&path)).await?
}

/// Removes what interrupted calls of [`remove_folder`] have left in a folder.
pub fn finish_removals(parent: &Path) -> io::Result<()> {
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes().starts_with(REMOVING.as_bytes()) {
            remove_remains(&entry.path())?;
        }
    }
    Ok(())
}

fn remove_remains(folder: &Path) -> io::Result<()> {
    if !folder.try_exists()? {
        return Ok(());
    }
    // The new name must be durable before any file is gone.
    sync_folder(parent(folder))?;
    fs::remove_dir_all(folder)
}

/// Syncs a folder, so that the names in it are durable.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Replaces a file atomically and durably: writes and syncs `unfinished`, and renames it. `adopt` gets the open file
/// once that has its name, even if the sync of the folder then fails.
pub fn replace_file(
    path: &Path,
    unfinished: &Path,
    content: &[u8],
    mode: u32,
    adopt: impl FnOnce(File),
) -> io::Result<()> {
    match fs::remove_file(unfinished) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = File::options().read(true).write(true).create_new(true).mode(mode).open(unfinished)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(unfinished, path)?;
    adopt(file);
    sync_folder(parent(path))
}

/// Returns the parent folder of a path; `.` if it has none.
pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Locks the folder against other processes for as long as the returned file is open. Fails with
/// `Unavailable` if another process holds the lock.
pub fn lock_folder(path: &Path) -> Result<File> {
    lock(fs::OpenOptions::new().create(true).truncate(false).write(true).open(path.join("lock"))?, path)
}

/// Like [`lock_folder`], with the folder's open file `lock`.
pub(crate) fn lock(lock: File, path: &Path) -> Result<File> {
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(fs::TryLockError::WouldBlock) => {
            Err(Error::Unavailable(format!("{} is open in another process", path.display()).into()))
        }
        Err(fs::TryLockError::Error(error)) => Err(error.into()),
    }
}

/// Returns whether the folder's disk has at least `octets` free, ignoring quotas.
pub fn disk_has_free(path: &Path, octets: u64) -> bool {
    let is_root = rustix::process::geteuid().is_root();
    let is_enough = |disk: StatVfs| {
        // Some blocks are reserved for root.
        let blocks = if is_root { disk.f_bfree } else { disk.f_bavail };
        blocks * disk.f_frsize >= octets
    };
    rustix::fs::statvfs(path).is_ok_and(is_enough)
}

/// Whether this many octets can be written to the folder now, according to the disk's free space and all
/// quotas.
pub fn has_free_space(path: &Path, octets: u64) -> bool {
    // Free space is checked first, because a failing `fallocate` may use up all the space that is left.
    if !disk_has_free(path, octets) {
        return false;
    }
    let probe = path.join("room");
    let allocate = |file: File| match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, octets) {
        Err(Errno::OPNOTSUPP) => Ok(()),
        allocated => allocated.map_err(io::Error::from),
    };
    let allocated = File::create(&probe).and_then(allocate);
    // If the probe file cannot be removed, the folder does not count as writable.
    allocated.is_ok() & fs::remove_file(&probe).is_ok()
}
