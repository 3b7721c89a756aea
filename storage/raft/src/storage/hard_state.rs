//! Hard state of a replica: vote, purge position, tree number and pending snapshot. The file has two halves,
//! and each half holds a copy of the state with a checksum. A change is written and synced to one half, and
//! then to the other. So a power loss leaves either the old or the new state, and damage to one half loses
//! nothing. If a write fails, the change is rejected. If a sync fails, the process exits, as it does when a
//! sync of the log fails.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::wal::OnFatal;
use sterna_storage_kv::wal::file_system::{File, FileSystem};
use sterna_storage_kv::{damage, small_files};
use sterna_storage_types::{Error, Result};

use super::last_vote::LastVote;
use crate::codec::wire::{self, wire_fields};
use crate::type_config::{LogId, Vote};

/// Content of the file.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct HardState {
    /// Counter that increases with each change.
    pub(crate) change: u64,
    pub(crate) vote: Option<Vote>,
    /// The last purged entry.
    pub(crate) purged: Option<LogId>,
    /// Number of the tree with the current state.
    pub(crate) tree: u64,
    /// While a snapshot is being installed, the last log entry that the snapshot covers. Cleared once the log
    /// has been purged up to and including that entry.
    pub(crate) received: Option<LogId>,
}

wire_fields!(HardState { change, vote, purged, tree, received });

impl HardState {
    /// Records that the log starts after this entry.
    pub(crate) fn forget(&mut self, upto: LogId) {
        let purged = self.purged.filter(|purged| purged.index > upto.index);
        self.purged = purged.or(Some(upto));
        self.received = self.received.filter(|received| received.index > upto.index);
    }
}

const FORMAT: u8 = 1;
const HALF_OCTETS: usize = 4096;

/// The open hard state file.
pub(crate) struct HardStateFile {
    file: Arc<dyn File>,
    held: HardState,
    last_vote: Option<LastVote>,
    on_fatal: OnFatal,
    // Set after a failed sync. No further sync is tried, because it might succeed without writing anything.
    has_failed: bool,
}

pub(super) fn path(folder: &Path) -> PathBuf {
    folder.join("anchor")
}

impl HardStateFile {
    /// Opens or creates the file. Fails with `Corrupt` if the stored state is lost. This includes the case
    /// that the file is missing while the log's folder exists. That folder is always created after this file,
    /// so the file must have existed.
    pub(crate) fn open(
        files: &dyn FileSystem,
        folder: &Path,
        log_folder: &Path,
        on_fatal: OnFatal,
    ) -> Result<Self> {
        files.create_folder(folder)?;
        let is_new = match files.list(log_folder) {
            Ok(_) => false,
            Err(error) if error.kind() == ErrorKind::NotFound => true,
            Err(error) => return Err(error.into()),
        };
        let file = open_file(files, folder, is_new)?;
        let mut halves = [vec![0; HALF_OCTETS], vec![0; HALF_OCTETS]];
        for (half, at) in halves.iter_mut().zip([0, HALF_OCTETS as u64]) {
            file.read_at(half, at)?;
        }
        let held = read_halves(&halves, is_new).map_err(|error| damage::within(&path(folder), error))?;
        let mut anchor = Self { file, held, last_vote: None, on_fatal, has_failed: false };
        // Write even if both halves are equal, because after a failed sync one half may exist only in the
        // page cache.
        anchor.write(&anchor.held.clone())?;
        Ok(anchor)
    }

    /// Fails with `Corrupt` if the state lacks the last vote. Otherwise records the further votes in that file too.
    pub(super) fn checked_against(self, last_vote: LastVote) -> Result<Self> {
        if self.held.change < last_vote.read()? {
            return Err(Error::Corrupt("the file is outdated: it lacks the last vote".into()));
        }
        Ok(Self { last_vote: Some(last_vote), ..self })
    }

    pub(crate) fn held(&self) -> &HardState {
        &self.held
    }

    /// Changes the state durably. This call blocks. Even if it returns an error, the change may have reached
    /// the disk. In that case the change takes effect after a restart.
    pub(crate) fn change(&mut self, change: impl FnOnce(&mut HardState)) -> Result<()> {
        let mut held = self.held.clone();
        change(&mut held);
        held.change += 1;
        self.write(&held)?;
        let is_new_vote = held.vote.map(|vote| vote.leader_id) != self.held.vote.map(|vote| vote.leader_id);
        if is_new_vote && let Some(last_vote) = &self.last_vote {
            last_vote.raise(held.change);
        }
        self.held = held;
        Ok(())
    }

    /// Writes this file and `voted` again if the disk has something else. Returns what is still wrong with this one.
    /// This call blocks.
    pub(super) fn scrub(&mut self, folder: &Path) -> Option<String> {
        if self.has_failed {
            return None;
        }
        let mut replaced = None;
        let fault =
            small_files::ensure(&path(folder), &encode(&self.held).repeat(2), |new| replaced = Some(new));
        if let Some(new) = replaced {
            self.file = Arc::new(new);
            if let Some(fault) = &fault {
                // A power loss could bring back the former file, which gets no further votes.
                self.has_failed = true;
                (self.on_fatal)(&std::io::Error::other(fault.clone()));
            }
        }
        if let Some(last_vote) = self.last_vote.as_ref().filter(|_| self.held.vote.is_some()) {
            last_vote.scrub(self.held.change);
        }
        fault
    }

    fn write(&mut self, held: &HardState) -> Result<()> {
        let half = encode(held);
        for at in [0, HALF_OCTETS as u64] {
            if self.has_failed {
                return Err(Error::Closed);
            }
            self.file.write_at(&half, at).map_err(|error| Error::device_error("file \"anchor\"", &error))?;
            if let Err(error) = self.file.sync_data() {
                self.has_failed = true;
                (self.on_fatal)(&error);
            }
        }
        if self.has_failed { Err(Error::Closed) } else { Ok(()) }
    }
}

fn open_file(files: &dyn FileSystem, folder: &Path, is_new: bool) -> Result<Arc<dyn File>> {
    let path = path(folder);
    match files.open(&path, false) {
        Ok(file) if file.length()? == 2 * HALF_OCTETS as u64 => Ok(file),
        Ok(_) if is_new => {
            // Creation was interrupted, so no state was ever stored.
            files.remove(&path)?;
            make(files, folder)
        }
        Err(error) if error.kind() == ErrorKind::NotFound && is_new => make(files, folder),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
        _ => Err(damage::refusal(&path, "the file is missing or has the wrong size")),
    }
}

fn make(files: &dyn FileSystem, folder: &Path) -> Result<Arc<dyn File>> {
    let file = files.open(&path(folder), true)?;
    let half = encode(&HardState::default());
    file.write_at(&[&half[..], &half[..]].concat(), 0)?;
    file.sync_data()?;
    files.sync_folder(folder)?;
    Ok(file)
}

fn encode(held: &HardState) -> Vec<u8> {
    half(&wire::encode(FORMAT, held))
}

/// Encodes the record as one half of the file.
fn half(record: &[u8]) -> Vec<u8> {
    let mut half = Vec::with_capacity(HALF_OCTETS);
    half.extend_from_slice(&crc32c::crc32c(record).to_le_bytes());
    half.extend_from_slice(&(record.len() as u32).to_le_bytes());
    half.extend_from_slice(record);
    half.resize(HALF_OCTETS, 0);
    half
}

/// Returns the record of one half, or `None` if it is damaged.
fn record(half: &[u8]) -> Option<Bytes> {
    let (crc, rest) = half.split_first_chunk::<4>()?;
    let (length, rest) = rest.split_first_chunk::<4>()?;
    let record = rest.get(..u32::from_le_bytes(*length) as usize)?;
    let is_whole = !record.is_empty() && crc32c::crc32c(record) == u32::from_le_bytes(*crc);
    is_whole.then(|| Bytes::copy_from_slice(record))
}

fn read_halves(halves: &[Vec<u8>; 2], is_new: bool) -> Result<HardState> {
    // If the file is all zeros and there is no log yet, the file's creation was interrupted.
    if is_new && halves.iter().flatten().all(|octet| *octet == 0) {
        return Ok(HardState::default());
    }
    let whole = halves.iter().filter_map(|half| record(half));
    // If a record has a valid checksum but cannot be decoded, it is not damaged but was written by another
    // release.
    let whole = whole.map(|record| wire::decode(FORMAT, &record)).collect::<Result<Vec<HardState>>>()?;
    whole
        .into_iter()
        .max_by_key(|held| held.change)
        .ok_or_else(|| Error::Corrupt("both copies of the Raft state are damaged".into()))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use proptest::prelude::*;
    use sterna_storage_kv::simulation::disk::SimulatedDisk;

    use super::*;

    fn open(disk: &SimulatedDisk) -> HardStateFile {
        open_any(disk).expect("opens")
    }

    fn open_any(disk: &SimulatedDisk) -> Result<HardStateFile> {
        open_with(disk, Arc::new(|_| {}))
    }

    fn open_with(disk: &SimulatedDisk, on_fatal: OnFatal) -> Result<HardStateFile> {
        HardStateFile::open(disk, Path::new("/group"), Path::new("/group/log"), on_fatal)
    }

    /// Creates the log's folder, as the log does after the hard state file exists.
    fn make_log(disk: &SimulatedDisk) {
        disk.create_folder(Path::new("/group/log")).expect("makes");
    }

    #[test]
    fn saved_vote_survives_power_loss() {
        for seed in 0..200 {
            let disk = SimulatedDisk::default();
            let mut anchor = open(&disk);
            for term in 1..=3 {
                anchor.change(|held| held.vote = Some(Vote::new(term, seed % 5))).expect("changes");
            }
            let held = anchor.held().clone();
            let disk = disk.lose_power(seed);
            assert!(anchor.change(|held| held.vote = None).is_err(), "no power");
            assert_eq!(*open(&disk).held(), held, "seed {seed}");
        }
    }

    #[test]
    fn vote_file_survives_damage_to_one_half() {
        for half in 0..2 {
            let disk = SimulatedDisk::default();
            let mut anchor = open(&disk);
            anchor.change(|held| held.tree = 7).expect("changes");
            disk.damage(|files| files[0][half * HALF_OCTETS + 9] ^= 1);
            assert_eq!(open(&disk).held().tree, 7);
            disk.damage(|files| (0..2).for_each(|half| files[0][half * HALF_OCTETS + 9] ^= 1));
            assert!(matches!(open_any(&disk), Err(Error::Corrupt(_))));
        }
    }

    #[test]
    fn vote_file_survives_change_of_each_byte() {
        let disk = SimulatedDisk::default();
        open(&disk).change(|held| held.vote = Some(Vote::new(3, 2))).expect("changes");
        make_log(&disk);
        let held = open(&disk).held().clone();
        for at in 0..2 * HALF_OCTETS {
            disk.damage(|files| files[0][at] ^= 4);
            assert_eq!(*open(&disk).held(), held, "offset {at}");
        }
    }

    #[test]
    fn vote_file_of_newer_release_is_not_called_damaged() {
        let disk = SimulatedDisk::default();
        drop(open(&disk));
        let newer = half(&[&[FORMAT + 1][..], b"content"].concat());
        disk.damage(|files| files[0] = [&newer[..], &newer[..]].concat());
        let Err(Error::Corrupt(told)) = open_any(&disk) else { panic!("expected `Corrupt`") };
        assert!(told.contains("another release"), "{told}");
    }

    #[test]
    fn missing_vote_file_beside_log_is_corrupt() {
        let losses: [fn(&SimulatedDisk); 3] = [
            |disk| disk.lose_file(Path::new("/group/anchor")),
            |disk| disk.damage(|files| files[0].truncate(HALF_OCTETS)),
            |disk| disk.damage(|files| files[0].fill(0)),
        ];
        for lose in losses {
            let disk = SimulatedDisk::default();
            drop(open(&disk));
            // As long as there is no log, no state was ever stored, so losing the file is not an error.
            lose(&disk);
            let mut anchor = open(&disk);
            make_log(&disk);
            anchor.change(|held| held.vote = Some(Vote::new(1, 1))).expect("changes");
            lose(&disk);
            assert!(matches!(open_any(&disk), Err(Error::Corrupt(_))));
        }
    }

    #[test]
    fn failed_vote_write_changes_nothing() {
        for cut in [0, 20, 100, 4000] {
            let disk = SimulatedDisk::default();
            let mut anchor = open(&disk);
            anchor.change(|held| held.vote = Some(Vote::new(1, 1))).expect("changes");
            let held = anchor.held().clone();
            disk.cut_next_write(Some(cut));
            let refused = anchor.change(|held| held.vote = Some(Vote::new(2, 2)));
            assert!(matches!(refused, Err(Error::Unavailable(_))), "cut {cut}: {refused:?}");
            assert_eq!(*anchor.held(), held, "cut {cut}");
            anchor.change(|held| held.vote = Some(Vote::new(3, 3))).expect("changes");
            let disk = disk.lose_power(cut as u64);
            assert_eq!(open(&disk).held().vote, Some(Vote::new(3, 3)), "cut {cut}");
        }
    }

    #[test]
    fn failed_vote_sync_is_fatal() {
        let disk = SimulatedDisk::default();
        let fatal = Arc::new(AtomicUsize::new(0));
        let seen = fatal.clone();
        let on_fatal: OnFatal = Arc::new(move |_| {
            seen.fetch_add(1, Ordering::SeqCst);
        });
        let mut anchor = open_with(&disk, on_fatal).expect("opens");
        disk.set_fails_to_sync();
        for _ in 0..2 {
            let failed = anchor.change(|held| held.vote = Some(Vote::new(2, 2)));
            assert!(matches!(failed, Err(Error::Closed)), "{failed:?}");
        }
        assert_eq!(fatal.load(Ordering::SeqCst), 1);
        let disk = disk.kill_process();
        let held = open(&disk).held().clone();
        assert_eq!(*open(&disk.lose_power(3)).held(), held);
    }

    proptest! {
        #[test]
        fn arbitrary_vote_file_never_panics(octets in proptest::collection::vec(any::<u8>(), 0..200), is_new: bool) {
            let mut half = octets.clone();
            half.resize(HALF_OCTETS, 0);
            let _ = record(&octets);
            let _ = read_halves(&[half.clone(), half], is_new);
        }
    }
}
