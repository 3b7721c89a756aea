//! Undoes part of what a machine has not synced, as a power loss does.
//!
//! Changes of names reach the disk in their order, as in a journal, and the sync of any folder makes all of them
//! durable. Each sector of a file that was written since its last sync has either its old or its new content, and the
//! file has any of the sizes that it has had since.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use rand::Rng;
use rand::rngs::StdRng;
use sterna_simulator_wire::FileEvent;

const SECTOR_OCTETS: u64 = 512;

struct Write {
    offset: u64,
    length: u64,
    former: Vec<u8>,
    former_size: u64,
}

#[derive(Default)]
pub(super) struct Unsynced {
    names: Vec<FileEvent>,
    /// The writes to each inode.
    writes: BTreeMap<u64, Vec<Write>>,
}

/// What a power loss has done.
#[derive(Debug, Default)]
pub(crate) struct Damage {
    pub(crate) lost_names: usize,
    pub(crate) lost_files: usize,
    pub(crate) torn_files: usize,
}

impl Unsynced {
    pub(super) fn record(&mut self, folder: &Path, event: FileEvent) {
        match event {
            FileEvent::Changed { inode, offset, length, former, former_size } => {
                self.writes.entry(inode).or_default().push(Write {
                    offset,
                    length,
                    former: former.0,
                    former_size,
                });
            }
            FileEvent::FileSynced(inode) => drop(self.writes.remove(&inode)),
            FileEvent::FolderSynced => {
                for name in self.names.drain(..) {
                    if let FileEvent::Renamed(_, kept) | FileEvent::Replaced(_, _, kept) = name
                        && kept.starts_with("removed/")
                    {
                        // A wiped machine has no such file any more.
                        let _ = fs::remove_file(folder.join(kept));
                    }
                }
            }
            name => self.names.push(name),
        }
    }

    /// Damages the files below `folder`. No process of the machine may run.
    pub(super) fn lose(&mut self, folder: &Path, random: &mut StdRng) -> io::Result<Damage> {
        let durable = random.random_range(0..=self.names.len());
        let mut damage = Damage { lost_names: self.names.len() - durable, ..Damage::default() };
        for name in self.names.split_off(durable).into_iter().rev() {
            undo_name(folder, name)?;
        }
        self.record(folder, FileEvent::FolderSynced);
        for path in files_below(&folder.join("var"))? {
            if let Some(writes) = self.writes.remove(&fs::metadata(&path)?.ino()) {
                let survival = [0.0, 0.0, 0.5, 0.9, 1.0][random.random_range(0..5)];
                damage.lost_files += usize::from(survival == 0.0);
                damage.torn_files += usize::from(survival > 0.0 && survival < 1.0);
                undo_writes(&File::options().write(true).open(path)?, &writes, survival, random)?;
            }
        }
        self.writes.clear();
        Ok(damage)
    }
}

fn undo_name(folder: &Path, name: FileEvent) -> io::Result<()> {
    let rename = |from: &str, to: &str| fs::rename(folder.join(from), folder.join(to));
    match name {
        FileEvent::Created(path) if folder.join(&path).is_dir() => fs::remove_dir_all(folder.join(path)),
        FileEvent::Created(path) => fs::remove_file(folder.join(path)),
        FileEvent::Renamed(from, to) => rename(&to, &from),
        FileEvent::Replaced(from, to, kept) => rename(&to, &from).and_then(|()| rename(&kept, &to)),
        FileEvent::FolderRemoved(path) => fs::create_dir_all(folder.join(path)),
        _ => Ok(()),
    }
}

/// Keeps each written sector with the probability `survival`.
fn undo_writes(file: &File, writes: &[Write], survival: f64, random: &mut StdRng) -> io::Result<()> {
    let mut size = file.metadata()?.len();
    let mut survives = BTreeMap::new();
    for write in writes.iter().rev() {
        let end = write.offset + write.length;
        let mut former = write.former.clone();
        former.resize(write.length as usize, 0);
        for sector in write.offset / SECTOR_OCTETS..end.div_ceil(SECTOR_OCTETS) {
            if !*survives.entry(sector).or_insert_with(|| random.random_bool(survival)) {
                let from = write.offset.max(sector * SECTOR_OCTETS);
                let to = end.min((sector + 1) * SECTOR_OCTETS);
                file.write_all_at(
                    &former[(from - write.offset) as usize..(to - write.offset) as usize],
                    from,
                )?;
            }
        }
    }
    if !random.random_bool(survival) {
        size = writes[if survival == 0.0 { 0 } else { random.random_range(0..writes.len()) }].former_size;
    }
    file.set_len(size)
}

/// Returns all files below a folder, sorted.
pub(crate) fn files_below(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() { files.extend(files_below(&path)?) } else { files.push(path) }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::SeedableRng;
    use sterna_simulator_wire::Octets;

    use super::*;

    /// Returns all contents that `var/file` has after a power loss. `change` gets the folder and the file's inode.
    fn outcomes(change: impl Fn(&Path, u64) -> Vec<FileEvent>) -> BTreeSet<Vec<u8>> {
        let run = |seed| {
            let folder = tempfile::tempdir().unwrap();
            let folder = folder.path();
            ["var", "removed"].iter().for_each(|name| fs::create_dir(folder.join(name)).unwrap());
            fs::write(folder.join("var/file"), "old").unwrap();
            let mut unsynced = Unsynced::default();
            for event in change(folder, fs::metadata(folder.join("var/file")).unwrap().ino()) {
                unsynced.record(folder, event);
            }
            unsynced.lose(folder, &mut StdRng::seed_from_u64(seed)).unwrap();
            fs::read(folder.join("var/file")).unwrap()
        };
        (0..100).map(run).collect()
    }

    fn append(folder: &Path, inode: u64) -> FileEvent {
        fs::write(folder.join("var/file"), "oldnew").unwrap();
        FileEvent::Changed { inode, offset: 3, length: 3, former: Octets::default(), former_size: 3 }
    }

    #[test]
    fn only_unsynced_writes_are_lost() {
        let unsynced = outcomes(|folder, inode| vec![append(folder, inode)]);
        assert_eq!(unsynced, [b"old".to_vec(), b"old\0\0\0".to_vec(), b"oldnew".to_vec()].into());
        let synced = outcomes(|folder, inode| vec![append(folder, inode), FileEvent::FileSynced(inode)]);
        assert_eq!(synced, [b"oldnew".to_vec()].into());
    }

    #[test]
    fn replaced_file_returns_until_folder_is_synced() {
        let replace = |folder: &Path| {
            fs::rename(folder.join("var/file"), folder.join("removed/1")).unwrap();
            fs::write(folder.join("var/file"), "new").unwrap();
            FileEvent::Replaced("var/next".into(), "var/file".into(), "removed/1".into())
        };
        assert_eq!(outcomes(|folder, _| vec![replace(folder)]), [b"old".to_vec(), b"new".to_vec()].into());
        assert_eq!(
            outcomes(|folder, _| vec![replace(folder), FileEvent::FolderSynced]),
            [b"new".to_vec()].into()
        );
    }
}
