//! Serves a volume through the kernel's FUSE interface. The kernel caches nothing: every read and write
//! reaches this module.

use std::ffi::OsStr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use fuser::{
    BsdFileFlags, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo,
    KernelConfig, LockOwner, OpenFlags, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory,
    ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, TimeOrNow, WriteFlags,
};
use parking_lot::Mutex;

use super::plan::{Action, Failure};
use super::state::State;
use super::volume::{Inode, Kind, Volume};

/// How long the kernel may cache an answer.
const LIFE: Duration = Duration::ZERO;
/// Maximum size of a write request.
const WRITE_OCTETS: u32 = 1 << 20;
/// Capacity that statfs reports if there is no limit.
const BOUNDLESS_OCTETS: u64 = 1 << 40;
/// Block size that statfs reports.
const BLOCK_OCTETS: u32 = 4096;

/// Serves one mount.
#[derive(Clone)]
pub(super) struct Server(pub(super) Arc<Mutex<State>>);

impl Server {
    /// Reads from the volume. Reads are not counted, but they fail after a power cut.
    fn look<T>(&self, body: impl FnOnce(&Volume) -> Result<T, Errno>) -> Result<T, Errno> {
        let state = self.0.lock();
        state.check_power()?;
        body(state.volume())
    }

    fn act<T>(&self, action: Action, body: impl FnOnce(&mut Volume) -> Result<T, Errno>) -> Result<T, Errno> {
        self.0.lock().act(action, |volume, failure| match failure {
            None => body(volume),
            Some(Failure::Error(error) | Failure::Short(error)) => Err(error),
        })
    }

    fn create(&self, folder: INodeNo, name: &OsStr, action: Action, kind: Kind) -> Result<FileAttr, Errno> {
        let made = self.act(action, |volume| {
            let number = volume.create(folder.0, name, kind)?;
            volume.count_lookup(number);
            attributes(volume, number)
        })?;
        self.0.lock().note_made(folder.0, name, &made);
        Ok(made)
    }

    fn remove(&self, folder: INodeNo, name: &OsStr) -> Result<(), Errno> {
        self.act(Action::Remove, |volume| volume.unlink(folder.0, name))?;
        self.0.lock().note_removed(folder.0);
        Ok(())
    }

    fn write_some(&self, number: Inode, offset: u64, octets: &[u8]) -> Result<u32, Errno> {
        self.0.lock().act(Action::Write, |volume, failure| {
            let octets = match failure {
                None => octets,
                Some(Failure::Short(_)) if octets.len() > 1 => &octets[..octets.len() / 2],
                Some(Failure::Short(error) | Failure::Error(error)) => return Err(error),
            };
            volume.write(number, offset as usize, octets)?;
            Ok(octets.len() as u32)
        })
    }

    /// Handles a request at once or, if the disk is frozen, when the disk is unfrozen.
    fn handle(&self, request: impl FnOnce(&Self) + Send + 'static) {
        let mut state = self.0.lock();
        if let Some(held) = &mut state.held {
            let server = self.clone();
            return held.push(Box::new(move || request(&server)));
        }
        drop(state);
        request(self);
    }

    fn sync(&self, number: Inode) -> Result<(), Errno> {
        self.0.lock().act(Action::Sync, |volume, failure| match failure {
            None => volume.sync_file(number),
            Some(Failure::Error(error) | Failure::Short(error)) => {
                volume.fail_to_sync(number);
                Err(error)
            }
        })
    }
}

fn attributes(volume: &Volume, number: Inode) -> Result<FileAttr, Errno> {
    let (kind, size, perm) = match volume.file(number) {
        Ok(file) => (FileType::RegularFile, file.octets().len() as u64, 0o644),
        Err(_) => volume.folder(number).map(|_| (FileType::Directory, 0, 0o755))?,
    };
    let time = SystemTime::UNIX_EPOCH;
    Ok(FileAttr {
        ino: INodeNo(number),
        size,
        blocks: size.div_ceil(512),
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind,
        perm,
        nlink: 1,
        uid: rustix::process::geteuid().as_raw(),
        gid: rustix::process::getegid().as_raw(),
        rdev: 0,
        blksize: BLOCK_OCTETS,
        flags: 0,
    })
}

fn tell_empty(reply: ReplyEmpty, outcome: Result<(), Errno>) {
    match outcome {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error),
    }
}

fn tell_entry(reply: ReplyEntry, outcome: Result<FileAttr, Errno>) {
    match outcome {
        Ok(found) => reply.entry(&LIFE, &found, Generation(0)),
        Err(error) => reply.error(error),
    }
}

fn tell_attributes(reply: ReplyAttr, outcome: Result<FileAttr, Errno>) {
    match outcome {
        Ok(found) => reply.attr(&LIFE, &found),
        Err(error) => reply.error(error),
    }
}

impl Filesystem for Server {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> std::io::Result<()> {
        // The kernel may allow only a smaller size, which merely causes more requests.
        let _ = config.set_max_write(WRITE_OCTETS);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let mut state = self.0.lock();
        let look_up = |volume: &Volume| attributes(volume, volume.lookup(parent.0, name)?);
        let found = state.check_power().and_then(|()| look_up(state.volume()));
        if let Ok(found) = &found {
            state.volume_mut().count_lookup(found.ino.0);
        }
        drop(state);
        tell_entry(reply, found);
    }

    fn forget(&self, _: &Request, number: INodeNo, times: u64) {
        self.0.lock().volume_mut().forgotten(number.0, times);
    }

    fn getattr(&self, _: &Request, number: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        tell_attributes(reply, self.look(|volume| attributes(volume, number.0)));
    }

    fn setattr(
        &self,
        _: &Request,
        number: INodeNo,
        _: Option<u32>,
        _: Option<u32>,
        _: Option<u32>,
        size: Option<u64>,
        _: Option<TimeOrNow>,
        _: Option<TimeOrNow>,
        _: Option<SystemTime>,
        _: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        reply: ReplyAttr,
    ) {
        let outcome = match size {
            None => self.look(|volume| attributes(volume, number.0)),
            Some(octets) => self.act(Action::SetLength, |volume| {
                volume.set_length(number.0, octets as usize)?;
                attributes(volume, number.0)
            }),
        };
        tell_attributes(reply, outcome);
    }

    fn mkdir(&self, _: &Request, parent: INodeNo, name: &OsStr, _: u32, _: u32, reply: ReplyEntry) {
        tell_entry(reply, self.create(parent, name, Action::CreateFolder, Kind::Folder));
    }

    fn create(&self, _: &Request, parent: INodeNo, name: &OsStr, _: u32, _: u32, _: i32, reply: ReplyCreate) {
        match self.create(parent, name, Action::Create, Kind::File) {
            Ok(made) => {
                reply.created(&LIFE, &made, Generation(0), FileHandle(0), FopenFlags::FOPEN_DIRECT_IO);
            }
            Err(error) => reply.error(error),
        }
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        tell_empty(reply, self.remove(parent, name));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        tell_empty(reply, self.remove(parent, name));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        reply: ReplyEmpty,
    ) {
        if !flags.is_empty() {
            return reply.error(Errno::EINVAL);
        }
        let rename = |volume: &mut Volume| volume.rename((parent.0, name), (new_parent.0, new_name));
        tell_empty(reply, self.act(Action::Rename, rename));
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO);
    }

    fn read(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let read = self.look(|volume| {
            let rest = volume.file(number.0)?.octets().get(offset as usize..).unwrap_or_default();
            Ok(rest[..rest.len().min(size as usize)].to_vec())
        });
        match read {
            Ok(octets) => reply.data(&octets),
            Err(error) => reply.error(error),
        }
    }

    fn write(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        octets: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let octets = octets.to_vec();
        self.handle(move |server| match server.write_some(number.0, offset, &octets) {
            Ok(written) => reply.written(written),
            Err(error) => reply.error(error),
        });
    }

    fn fsync(&self, _: &Request, number: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.handle(move |server| tell_empty(reply, server.sync(number.0)));
    }

    fn fsyncdir(&self, _: &Request, number: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        tell_empty(reply, self.act(Action::SyncFolder, |volume| volume.sync_folder(number.0)));
    }

    fn fallocate(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: i32,
        reply: ReplyEmpty,
    ) {
        if mode != 0 {
            return reply.error(Errno::EOPNOTSUPP);
        }
        let end = (offset + length) as usize;
        tell_empty(reply, self.act(Action::Allocate, |volume| volume.allocate(number.0, end)));
    }

    fn readdir(&self, _: &Request, number: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let listed = self.look(|volume| {
            let names = volume.folder(number.0)?.now.iter();
            names
                .map(|(name, inner)| Ok((name.clone(), attributes(volume, *inner)?)))
                .collect::<Result<Vec<_>, _>>()
        });
        match listed {
            Ok(entries) => {
                for (at, (name, found)) in (1..).zip(&entries).skip(offset as usize) {
                    if reply.add(found.ino, at, found.kind, name) {
                        break;
                    }
                }
                reply.ok();
            }
            Err(error) => reply.error(error),
        }
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let (capacity, used) = {
            let state = self.0.lock();
            (state.volume().capacity.unwrap_or(BOUNDLESS_OCTETS), state.volume().used())
        };
        let blocks = |octets: u64| octets / u64::from(BLOCK_OCTETS);
        let free = blocks(capacity.saturating_sub(used));
        reply.statfs(blocks(capacity), free, free, 1 << 20, 1 << 20, BLOCK_OCTETS, 255, BLOCK_OCTETS);
    }
}
