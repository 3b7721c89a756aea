//! Answers the calls on files. They act on real files below the working folder, fail as the disk's state demands, and
//! are reported, so that the simulator can undo what a power loss would.

use std::ffi::{CStr, CString};

use rand::Rng;
use sterna_simulator_wire::{FileEvent, Octets, Output};

use crate::call::{Answer, Call, Cause, Stop, checked};
use crate::kernel::{Kernel, OpenFile};
use crate::processor::real_call;

/// Of a range that is cut off a file, a power loss brings back at most this much.
const RESTORED_OCTETS: u64 = 1 << 20;
/// The times of all files, in seconds since 1970.
const FILE_TIME: i64 = 1_798_761_600;
const DISK_BLOCKS: u64 = 25_000_000;

/// A path of a call: the index of its argument, and its form relative to the machine's folder.
struct Path {
    index: usize,
    text: String,
    /// For Linux. It is relative to the same folder descriptor as the program's path.
    real: CString,
}

fn c_string(text: &str) -> CString {
    CString::new(text).expect("a path has no zero")
}

fn status(descriptor: i32, path: &CStr) -> Option<libc::stat> {
    let mut status = std::mem::MaybeUninit::<libc::stat>::uninit();
    let flags = (libc::AT_EMPTY_PATH | libc::AT_SYMLINK_NOFOLLOW) as u64;
    let arguments = [descriptor as u64, path.as_ptr() as u64, status.as_mut_ptr() as u64, flags, 0, 0];
    // SAFETY: the pointers are valid, and the call fills the structure if it succeeds.
    unsafe { (real_call(libc::SYS_newfstatat, arguments) == 0).then(|| status.assume_init()) }
}

fn is_folder(status: &libc::stat) -> bool {
    status.st_mode & libc::S_IFMT == libc::S_IFDIR
}

/// Makes a real call that takes no pointers.
fn with_numbers(number: i64, arguments: [u64; 3]) -> Answer {
    // SAFETY: the callers name calls without pointers.
    checked(unsafe { real_call(number, [arguments[0], arguments[1], arguments[2], 0, 0, 0]) })
}

/// Reads a range of a file, without the zeros at its end. The descriptor may be open only for writing.
fn content(descriptor: i32, offset: u64, length: u64) -> Vec<u8> {
    let mut octets = vec![0; length as usize];
    if length > 0 {
        let path = c_string(&format!("/proc/self/fd/{descriptor}"));
        // SAFETY: the path is a string, and the buffer has this length.
        unsafe {
            let file = real_call(libc::SYS_open, [path.as_ptr() as u64, 0, 0, 0, 0, 0]) as u64;
            real_call(libc::SYS_pread64, [file, octets.as_mut_ptr() as u64, length, offset, 0, 0]);
            real_call(libc::SYS_close, [file, 0, 0, 0, 0, 0]);
        }
    }
    octets.truncate(octets.iter().rposition(|octet| *octet != 0).map_or(0, |last| last + 1));
    octets
}

impl Kernel {
    /// Returns the path at an index. If `has_folder`, the argument before it is a folder's descriptor.
    fn path(&self, call: &Call, index: usize, has_folder: bool) -> Path {
        let given = call.path(index).to_string_lossy();
        let relative = if given == "/" { "." } else { given.trim_start_matches('/') };
        let folder =
            (has_folder && !given.starts_with('/')).then(|| self.files.get(&call.int(index - 1))).flatten();
        let text = folder.map_or_else(|| relative.to_owned(), |folder| format!("{}/{relative}", folder.path));
        Path { index, text, real: c_string(relative) }
    }

    fn record(&mut self, event: FileEvent) {
        self.link.emit(Output::File(event));
    }

    fn need_space(&self, is_needed: bool) -> Result<(), Stop> {
        if is_needed && self.disk.is_full { Err(Stop::Error(libc::ENOSPC)) } else { Ok(()) }
    }

    /// Records a range of a file before it changes.
    fn record_change(&mut self, descriptor: i32, file: &libc::stat, offset: u64, length: u64) {
        let former_size = file.st_size as u64;
        let former = Octets(content(descriptor, offset, length.min(former_size.saturating_sub(offset))));
        self.record(FileEvent::Changed { inode: file.st_ino, offset, length, former, former_size });
    }

    /// Gives a file a second name below `removed`, and returns that name.
    fn keep(&mut self, path: &str) -> Option<String> {
        self.removals += 1;
        let kept = format!("removed/{}-{}", self.start.seed, self.removals);
        let names = [c_string(path), c_string(&kept)];
        let arguments = [names[0].as_ptr() as u64, names[1].as_ptr() as u64, 0, 0, 0, 0];
        // SAFETY: both arguments are strings.
        (unsafe { real_call(libc::SYS_link, arguments) } == 0).then_some(kept)
    }

    pub(crate) fn open(&mut self, call: &Call) -> Answer {
        let has_folder = call.number() == libc::SYS_openat;
        let path = self.path(call, has_folder.into(), has_folder);
        let flags = call.int(path.index + 1);
        let is_new = flags & libc::O_CREAT != 0 && status(libc::AT_FDCWD, &c_string(&path.text)).is_none();
        self.need_space(is_new)?;
        let folder = if has_folder { call.argument(0) } else { libc::AT_FDCWD as u64 };
        let mode = call.argument(path.index + 2);
        let arguments = [folder, path.real.as_ptr() as u64, (flags & !libc::O_TRUNC) as u64, mode, 0, 0];
        // SAFETY: the path is a string.
        let descriptor = checked(unsafe { real_call(libc::SYS_openat, arguments) })? as i32;
        if is_new {
            self.record(FileEvent::Created(path.text.clone()));
        } else if flags & libc::O_TRUNC != 0 {
            self.resize(descriptor, 0)?;
        }
        self.files.insert(descriptor, OpenFile { path: path.text, is_append: flags & libc::O_APPEND != 0 });
        Ok(descriptor.into())
    }

    pub(crate) fn write_file(&mut self, call: &Call) -> Answer {
        let descriptor = call.int(0);
        let file = status(descriptor, c"").ok_or(Stop::Error(libc::EBADF))?;
        let offset = match call.number() {
            _ if self.files.get(&descriptor).is_some_and(|file| file.is_append) => file.st_size as u64,
            libc::SYS_pwrite64 => call.argument(3),
            _ => with_numbers(libc::SYS_lseek, [call.argument(0), 0, libc::SEEK_CUR as u64])? as u64,
        };
        let length =
            if call.number() == libc::SYS_writev { call.data().len() as u64 } else { call.argument(2) };
        self.need_space(offset + length > file.st_size as u64)?;
        self.record_change(descriptor, &file, offset, length);
        call.pass()
    }

    pub(crate) fn resize(&mut self, descriptor: i32, size: u64) -> Answer {
        let file = status(descriptor, c"").ok_or(Stop::Error(libc::EBADF))?;
        let cut = (file.st_size as u64).saturating_sub(size);
        self.record_change(descriptor, &file, size, cut.min(RESTORED_OCTETS));
        with_numbers(libc::SYS_ftruncate, [descriptor as u64, size, 0])
    }

    /// Answers `fallocate` with a sparse file, which takes no memory.
    pub(crate) fn allocate(&mut self, call: &Call) -> Answer {
        let file = status(call.int(0), c"").ok_or(Stop::Error(libc::EBADF))?;
        let end = call.argument(2) + call.argument(3);
        match call.int(1) {
            0 if end <= file.st_size as u64 => Ok(0),
            0 => self.need_space(true).and_then(|()| self.resize(call.int(0), end)),
            _ => Err(Stop::Error(libc::EOPNOTSUPP)),
        }
    }

    pub(crate) fn sync(&mut self, call: &Call) -> Answer {
        let duration_ns = self.threads.random.random_range(self.disk.sync_ns / 4..=self.disk.sync_ns);
        call.wait(Cause::Nothing, Some(duration_ns))?;
        if self.disk.fails_syncs {
            return Err(Stop::Error(libc::EIO));
        }
        let file = status(call.int(0), c"").ok_or(Stop::Error(libc::EBADF))?;
        self.record(if is_folder(&file) {
            FileEvent::FolderSynced
        } else {
            FileEvent::FileSynced(file.st_ino)
        });
        Ok(0)
    }

    /// Answers `mkdir` and `link`, in both their forms.
    pub(crate) fn create_name(&mut self, call: &Call) -> Answer {
        let (target, path) = match call.number() {
            libc::SYS_mkdir => (None, self.path(call, 0, false)),
            libc::SYS_mkdirat => (None, self.path(call, 1, true)),
            libc::SYS_link => (Some(self.path(call, 0, false)), self.path(call, 1, false)),
            _ => (Some(self.path(call, 1, true)), self.path(call, 3, true)),
        };
        self.need_space(status(libc::AT_FDCWD, &c_string(&path.text)).is_none())?;
        let paths: Vec<_> = target.iter().chain([&path]).map(|path| (path.index, &*path.real)).collect();
        call.pass_with(&paths)?;
        self.record(FileEvent::Created(path.text));
        Ok(0)
    }

    pub(crate) fn remove(&mut self, call: &Call) -> Answer {
        let has_folder = call.number() == libc::SYS_unlinkat;
        let path = self.path(call, has_folder.into(), has_folder);
        let kept = self.keep(&path.text);
        let removed = call.pass_with(&[(path.index, &path.real)]);
        if matches!(removed, Err(Stop::Error(libc::ENOENT))) {
            self.link.emit(Output::RemoveMissing(path.text.clone()));
        }
        removed?;
        self.record(match kept {
            Some(kept) => FileEvent::Renamed(path.text, kept),
            None => FileEvent::FolderRemoved(path.text),
        });
        Ok(0)
    }

    pub(crate) fn rename(&mut self, call: &Call) -> Answer {
        let [from, to] = match call.number() {
            libc::SYS_rename => [0, 1].map(|index| self.path(call, index, false)),
            _ => [1, 3].map(|index| self.path(call, index, true)),
        };
        let kept = self.keep(&to.text);
        let replaces_folder = status(libc::AT_FDCWD, &c_string(&to.text)).is_some_and(|it| is_folder(&it));
        call.pass_with(&[(from.index, &from.real), (to.index, &to.real)])?;
        if replaces_folder {
            self.record(FileEvent::FolderRemoved(to.text.clone()));
        }
        self.record(match kept {
            Some(kept) => FileEvent::Replaced(from.text, to.text, kept),
            None => FileEvent::Renamed(from.text, to.text),
        });
        Ok(0)
    }

    /// Passes a call with one path to Linux.
    pub(crate) fn pass_path(&self, call: &Call, index: usize) -> Answer {
        match call.argument(index) {
            0 => call.pass(),
            _ => call.pass_with(&[(index, &self.path(call, index, false).real)]),
        }
    }

    /// Answers the forms of `stat`, without what differs between two runs.
    pub(crate) fn describe(&self, call: &Call) -> Answer {
        let (result, place) = match call.number() {
            libc::SYS_fstat => (call.pass()?, call.argument(1)),
            libc::SYS_newfstatat => (self.pass_path(call, 1)?, call.argument(2)),
            _ => (self.pass_path(call, 0)?, call.argument(1)),
        };
        if let Some(mut status) = call.read::<libc::stat>(place) {
            [status.st_atime, status.st_mtime, status.st_ctime] = [FILE_TIME; 3];
            [status.st_atime_nsec, status.st_mtime_nsec, status.st_ctime_nsec] = [0; 3];
            [status.st_uid, status.st_gid] = [0; 2];
            call.write(place, status);
        }
        Ok(result)
    }

    pub(crate) fn describe_disk(&self, call: &Call) -> Answer {
        if call.number() == libc::SYS_statfs {
            self.pass_path(call, 0)?
        } else {
            call.pass()?
        };
        if let Some(mut disk) = call.read::<libc::statfs>(call.argument(1)) {
            disk.f_blocks = DISK_BLOCKS;
            disk.f_files = DISK_BLOCKS;
            [disk.f_bfree, disk.f_bavail, disk.f_ffree] =
                [if self.disk.is_full { 0 } else { DISK_BLOCKS / 2 }; 3];
            call.write(call.argument(1), disk);
        }
        Ok(0)
    }
}

/// Answers `getdents64` with sorted entries, because their order differs between file systems.
pub(crate) fn list_folder(call: &Call) -> Answer {
    const LENGTH_AT: usize = 16;
    const NAME_AT: usize = 19;
    let length = call.pass()?;
    let mut rest = call.octets(call.argument(1), length as u64);
    let mut entries = Vec::new();
    while !rest.is_empty() {
        let entry;
        (entry, rest) = rest.split_at(u16::from_le_bytes([rest[LENGTH_AT], rest[LENGTH_AT + 1]]).into());
        entries.push(entry);
    }
    entries.sort_by_key(|entry| CStr::from_bytes_until_nul(&entry[NAME_AT..]).ok());
    call.fill(call.argument(1), &entries.concat());
    Ok(length)
}
