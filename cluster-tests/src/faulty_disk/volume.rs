//! Files and folders in memory, each with its durable state and its unsynced changes (see `power_loss`).

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};

use fuser::Errno;
use sterna_storage_kv::simulation::file::SimulatedFile;

/// Identifies a file or folder; never reused.
pub(super) type Inode = u64;

/// The root folder.
pub(super) const ROOT: Inode = 1;

/// What a name refers to.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    File,
    Folder,
}

#[derive(Default)]
pub(super) struct Folder {
    /// The names that readers see.
    pub(super) now: BTreeMap<OsString, Inode>,
    /// The durable names: what remains if all unsynced changes are lost.
    pub(super) durable: BTreeMap<OsString, Inode>,
}

/// A change of a folder's names.
pub(super) enum NameChange {
    Link(Place, Inode),
    Unlink(Place),
    /// A rename. It is atomic even across a power loss.
    Rename(Place, Place, Inode),
}

/// A name in a folder.
pub(super) type Place = (Inode, OsString);

/// All files and folders.
pub(super) struct Volume {
    pub(super) files: BTreeMap<Inode, SimulatedFile>,
    pub(super) folders: BTreeMap<Inode, Folder>,
    /// Changes in all folders, oldest first.
    pub(super) unsynced_names: Vec<NameChange>,
    /// Capacity for all files together, in octets; `None` without a limit.
    pub(super) capacity: Option<u64>,
    /// The kernel's lookup count for each file or folder that the kernel may still have open.
    known: BTreeMap<Inode, u64>,
    next: Inode,
}

impl NameChange {
    /// Returns the file or folder to which this change gives a name, or `None` for an unlink.
    pub(super) fn number(&self) -> Option<Inode> {
        match self {
            Self::Link(_, number) | Self::Rename(_, _, number) => Some(*number),
            Self::Unlink(_) => None,
        }
    }

    fn folders(&self) -> (Inode, Inode) {
        match self {
            Self::Link((folder, _), _) | Self::Unlink((folder, _)) => (*folder, *folder),
            Self::Rename((from, _), (to, _), _) => (*from, *to),
        }
    }
}

impl Volume {
    pub(super) fn new() -> Self {
        let folders = BTreeMap::from([(ROOT, Folder::default())]);
        let files = BTreeMap::new();
        let unsynced_names = Vec::new();
        Self { files, folders, unsynced_names, capacity: None, known: BTreeMap::new(), next: ROOT + 1 }
    }

    /// Removes everything. Inode numbers are not reused, so that the kernel does not mistake new files for
    /// old ones.
    pub(super) fn format(&mut self) {
        *self = Self { next: self.next, ..Self::new() };
    }

    pub(super) fn folder(&self, number: Inode) -> Result<&Folder, Errno> {
        self.folders.get(&number).ok_or(Errno::ENOENT)
    }

    fn folder_mut(&mut self, number: Inode) -> Result<&mut Folder, Errno> {
        self.folders.get_mut(&number).ok_or(Errno::ENOENT)
    }

    pub(super) fn file(&self, number: Inode) -> Result<&SimulatedFile, Errno> {
        self.files.get(&number).ok_or(Errno::ENOENT)
    }

    fn file_mut(&mut self, number: Inode) -> Result<&mut SimulatedFile, Errno> {
        self.files.get_mut(&number).ok_or(Errno::ENOENT)
    }

    pub(super) fn lookup(&self, folder: Inode, name: &OsStr) -> Result<Inode, Errno> {
        self.folder(folder)?.now.get(name).copied().ok_or(Errno::ENOENT)
    }

    /// Creates a file or a folder.
    pub(super) fn create(&mut self, folder: Inode, name: &OsStr, kind: Kind) -> Result<Inode, Errno> {
        let number = self.next;
        let names = &mut self.folder_mut(folder)?.now;
        if names.contains_key(name) {
            return Err(Errno::EEXIST);
        }
        names.insert(name.to_owned(), number);
        self.next += 1;
        match kind {
            Kind::File => drop(self.files.insert(number, SimulatedFile::default())),
            Kind::Folder => drop(self.folders.insert(number, Folder::default())),
        }
        self.unsynced_names.push(NameChange::Link((folder, name.to_owned()), number));
        Ok(number)
    }

    /// Counts a lookup by the kernel.
    pub(super) fn count_lookup(&mut self, number: Inode) {
        *self.known.entry(number).or_default() += 1;
    }

    /// Subtracts lookups that the kernel has forgotten.
    pub(super) fn forgotten(&mut self, number: Inode, times: u64) {
        if let Some(left) = self.known.get_mut(&number) {
            *left = left.saturating_sub(times);
        }
        self.known.retain(|_, left| *left > 0);
        self.forget_closed();
    }

    /// Frees the files that are neither open nor named, and that cannot get a name back through a power loss.
    fn forget_closed(&mut self) {
        let named = self.named();
        let Self { files, known, .. } = self;
        files.retain(|number, _| named.contains(number) || known.contains_key(number));
    }

    /// Removes a name. Its file or folder is kept as long as a power loss can restore the name.
    pub(super) fn unlink(&mut self, folder: Inode, name: &OsStr) -> Result<(), Errno> {
        let number = self.lookup(folder, name)?;
        if self.folders.get(&number).is_some_and(|inner| !inner.now.is_empty()) {
            return Err(Errno::ENOTEMPTY);
        }
        self.folder_mut(folder)?.now.remove(name);
        self.unsynced_names.push(NameChange::Unlink((folder, name.to_owned())));
        Ok(())
    }

    /// Renames a file or folder, replacing an existing one.
    pub(super) fn rename(&mut self, from: (Inode, &OsStr), to: (Inode, &OsStr)) -> Result<(), Errno> {
        let number = self.lookup(from.0, from.1)?;
        self.folder(to.0)?;
        self.folder_mut(from.0)?.now.remove(from.1);
        self.folder_mut(to.0)?.now.insert(to.1.to_owned(), number);
        let from = (from.0, from.1.to_owned());
        let to = (to.0, to.1.to_owned());
        self.unsynced_names.push(NameChange::Rename(from, to, number));
        Ok(())
    }

    /// Writes to a file. If the disk is full, returns `ENOSPC` and writes nothing.
    pub(super) fn write(&mut self, number: Inode, offset: usize, octets: &[u8]) -> Result<(), Errno> {
        self.check_room(number, offset + octets.len())?;
        self.file_mut(number)?.write(offset, octets);
        Ok(())
    }

    /// Truncates a file, or extends it with zeros.
    pub(super) fn set_length(&mut self, number: Inode, octets: usize) -> Result<(), Errno> {
        self.file_mut(number)?.set_length(octets);
        Ok(())
    }

    /// Extends a file with zeros to `end` octets, as fallocate does. A longer file is left unchanged.
    pub(super) fn allocate(&mut self, number: Inode, end: usize) -> Result<(), Errno> {
        if self.file(number)?.octets().len() >= end {
            return Ok(());
        }
        self.check_room(number, end)?;
        self.set_length(number, end)
    }

    fn check_room(&self, number: Inode, end: usize) -> Result<(), Errno> {
        let more = end.saturating_sub(self.file(number)?.octets().len()) as u64;
        match self.capacity {
            Some(capacity) if more > 0 && self.used() + more > capacity => Err(Errno::ENOSPC),
            _ => Ok(()),
        }
    }

    /// Returns the size of all files that have a name.
    pub(super) fn used(&self) -> u64 {
        let numbers: BTreeSet<Inode> =
            self.folders.values().flat_map(|folder| folder.now.values()).copied().collect();
        let octets = |number: &Inode| self.file(*number).map_or(0, |file| file.octets().len() as u64);
        numbers.iter().map(octets).sum()
    }

    /// Makes the file's contents durable.
    pub(super) fn sync_file(&mut self, number: Inode) -> Result<(), Errno> {
        self.file_mut(number)?.sync();
        Ok(())
    }

    /// Simulates a failed sync: the data that the sync should have written is lost.
    pub(super) fn fail_to_sync(&mut self, number: Inode) {
        if let Ok(file) = self.file_mut(number) {
            file.fail_to_sync();
        }
    }

    /// Makes the names in the folder durable. If an unsynced rename moved a name between this folder and
    /// another folder, also makes the other folder's names durable.
    pub(super) fn sync_folder(&mut self, folder: Inode) -> Result<(), Errno> {
        self.folder(folder)?;
        let mut folders = BTreeSet::from([folder]);
        for change in &self.unsynced_names {
            let (from, to) = change.folders();
            if folders.contains(&from) || folders.contains(&to) {
                folders.extend([from, to]);
            }
        }
        let all = std::mem::take(&mut self.unsynced_names);
        for change in all {
            if folders.contains(&change.folders().0) {
                self.make_durable(&change);
            } else {
                self.unsynced_names.push(change);
            }
        }
        self.forget_closed();
        Ok(())
    }

    pub(super) fn make_durable(&mut self, change: &NameChange) {
        let mut names = |folder: Inode, apply: &dyn Fn(&mut BTreeMap<OsString, Inode>) -> Option<Inode>| {
            if let Ok(folder) = self.folder_mut(folder) {
                apply(&mut folder.durable);
            }
        };
        match change {
            NameChange::Link((folder, name), number) => {
                names(*folder, &|names| names.insert(name.clone(), *number));
            }
            NameChange::Unlink((folder, name)) => names(*folder, &|names| names.remove(name)),
            NameChange::Rename((from, old), (to, new), number) => {
                names(*from, &|names| names.remove(old));
                names(*to, &|names| names.insert(new.clone(), *number));
            }
        }
    }
}
