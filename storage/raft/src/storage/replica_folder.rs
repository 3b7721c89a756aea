//! Works on a group's folder while the group is closed: reads and writes the generation of the folder's data,
//! and replaces an old copy.
//!
//! The generation is a counter that a node raises regularly, both in this folder and in a place outside its
//! disk. If the folder's generation is lower than the one stored outside, the folder is an old copy. An old
//! copy lacks entries and votes that the node has confirmed. It is replaced with an empty folder, which then
//! receives the group's state from the other members. Meanwhile the old copy stays next to the new folder:
//!
//! | folder | content |
//! | --- | --- |
//! | `mail` | the replica |
//! | `mail.old-copy` | an old copy; exists until the node is a member again |
//! | `mail.unfinished` | an empty replica that is about to take the place of an old copy |
//! | `mail.deleted` | an old copy or a replica that is being deleted |

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use sterna_storage_kv::{durable_fs, wal};
use sterna_storage_types::{Error, Result};

use super::identity::ReplicaIdentity;
use super::small_file::{self, IDENTITY, LOSSES, VOTERS};
use crate::config::GroupConfig;

const GENERATION: &str = "generation";

/// A group's folder. Only [`ReplicaFolder::set_generation`], [`ReplicaFolder::versions_at_losses`] and
/// [`ReplicaFolder::delete_old_copy`] may be
/// called while a process has the group open.
#[derive(Debug, Clone)]
pub struct ReplicaFolder(PathBuf);

impl ReplicaFolder {
    /// A special generation value. A folder with this value counts as up to date until the next generation is
    /// written to it. The value marks a replica that an operator has chosen to keep using, or an empty replica
    /// that an earlier release has created.
    pub const CURRENT: u64 = u64::MAX;

    /// Returns the folder of this group.
    pub fn of(config: &GroupConfig) -> Self {
        Self(config.path.clone())
    }

    /// Completes an operation that was interrupted between two renames, and restores damaged files from their
    /// spares. Must be called before any other method.
    pub fn resume(&self) -> Result<()> {
        remove(&self.beside("deleted"))?;
        let next = [self.beside("unfinished"), self.old_copy()].into_iter().find(|next| next.exists());
        if let Some(next) = next.filter(|_| !self.0.exists()) {
            self.rename(&next, &self.0)?;
        }
        small_file::restore(&self.0);
        Ok(())
    }

    /// Returns whether there is a replica.
    pub fn exists(&self) -> bool {
        self.0.join(IDENTITY).exists()
    }

    /// Returns the generation of the data, or `None` if no generation has been written yet.
    pub fn generation(&self) -> Result<Option<u64>> {
        small_file::read(&self.0, GENERATION)
    }

    /// Saves the generation. It is durable when this returns.
    pub fn set_generation(&self, generation: u64) -> Result<()> {
        small_file::write(&self.0, GENERATION, &generation)
    }

    /// Returns the last version that this replica had received before each data loss that it has recorded.
    pub fn versions_at_losses(&self) -> Result<Vec<u64>> {
        Ok(small_file::read(&self.0, LOSSES)?.unwrap_or_default())
    }

    /// Adds to [`Self::versions_at_losses`].
    pub(crate) fn add_version_at_loss(&self, version: u64) -> Result<()> {
        let mut versions = self.versions_at_losses()?;
        versions.push(version);
        small_file::write(&self.0, LOSSES, &versions)
    }

    /// Returns whether the replica was last a voter, if that is known. A damaged log could not tell it.
    pub fn was_voter(&self) -> Option<bool> {
        self.voters().map(|voters| voters > 0)
    }

    /// Returns whether the replica was last a voter whose fellow voters have a majority without it, and no
    /// earlier replacement is under way.
    pub fn is_rebuildable(&self) -> bool {
        self.voters() > Some(2) && !self.old_copy().exists()
    }

    /// Returns the number of voters when the replica was last one of them, and 0 if it was none.
    pub fn voters(&self) -> Option<u64> {
        small_file::read(&self.0, VOTERS).ok().flatten()
    }

    /// Saves the number of voters, or 0 if the replica is none of them. The open group calls this.
    pub(crate) fn set_voters(&self, voters: u64) -> Result<()> {
        if self.voters() == Some(voters) { Ok(()) } else { small_file::write(&self.0, VOTERS, &voters) }
    }

    /// Returns whether offline access has found that the log of the replica or of its old copy has lost its end.
    pub fn is_shortened(&self) -> bool {
        wal::is_marked_lost(&self.0.join("log")) || wal::is_marked_lost(&self.old_copy().join("log"))
    }

    /// Lets the group open with a shortened log, once a data loss is recorded in it.
    pub(crate) fn accept_lost_end(&self) -> Result<()> {
        wal::accept_lost_end(&self.0.join("log"))
    }

    /// Moves the replica aside and puts an empty replica in its place. The new replica takes over the generation,
    /// so that the count goes on, and a copy of it is found to be old like any other. After a crash at any point,
    /// either the old copy is still in place, or [`ReplicaFolder::resume`] completes the replacement.
    ///
    /// The old copy of an unfinished replacement stays, unless the replica has become a voter since. It has the
    /// node's role, and possibly its only data.
    pub fn replace(&self) -> Result<()> {
        self.replace_with(&ReplicaIdentity::successor, self.generation().ok().flatten())
    }

    /// As [`Self::replace`], for an old copy of a node that has reached `generation`. The new replica gets that
    /// generation, and also succeeds the replicas that the node has had since the copy was made.
    pub fn replace_at(&self, generation: u64) -> Result<()> {
        self.replace_with(&|identity| identity.successor_at(generation), Some(generation))
    }

    fn replace_with(
        &self,
        successor: &dyn Fn(ReplicaIdentity) -> ReplicaIdentity,
        generation: Option<u64>,
    ) -> Result<()> {
        let Some(identity) = ReplicaIdentity::load(&self.0)? else {
            return Err(Error::Corrupt(format!("{} has no file \"identity\"", self.0.display()).into()));
        };
        let unfinished = Self(self.beside("unfinished"));
        remove(&unfinished.0)?;
        durable_fs::create_folder(&unfinished.0)?;
        if let Some(generation) = generation {
            unfinished.set_generation(generation)?;
        }
        successor(identity).save(&unfinished.0)?;
        if self.was_voter() == Some(true) {
            self.delete_old_copy()?;
        }
        let deleted = self.beside("deleted");
        remove(&deleted)?;
        let aside = if self.old_copy().exists() { deleted.clone() } else { self.old_copy() };
        self.rename(&self.0, &aside)?;
        self.rename(&unfinished.0, &self.0)?;
        Ok(remove(&deleted)?)
    }

    /// Returns the folder of an old copy.
    pub fn old_copy(&self) -> PathBuf {
        self.beside("old-copy")
    }

    /// Deletes the old copy, if there is one.
    pub fn delete_old_copy(&self) -> Result<()> {
        let old = self.old_copy();
        let deleted = self.beside("deleted");
        if old.exists() {
            remove(&deleted)?;
            self.rename(&old, &deleted)?;
        }
        Ok(remove(&deleted)?)
    }

    /// Puts the old copy back in place of the replica.
    pub fn restore_old_copy(&self) -> Result<()> {
        // Remove the unfinished replica first. Otherwise, after a crash between the two renames below,
        // `resume` would install the unfinished replica instead of the old copy.
        remove(&self.beside("unfinished"))?;
        let deleted = self.beside("deleted");
        remove(&deleted)?;
        if self.0.exists() {
            self.rename(&self.0, &deleted)?;
        }
        self.rename(&self.old_copy(), &self.0)?;
        Ok(remove(&deleted)?)
    }

    fn beside(&self, what: &str) -> PathBuf {
        let mut name = self.0.as_os_str().to_owned();
        name.push(".");
        name.push(what);
        name.into()
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        fs::rename(from, to)?;
        Ok(durable_fs::sync_folder(durable_fs::parent(&self.0))?)
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::identity;
    use crate::transport::NodeId;

    #[test]
    fn empty_successor_takes_place_of_old_copy() {
        let data = tempfile::tempdir().expect("a folder");
        let config = GroupConfig::new("mail", data.path().join("mail"), NodeId(3));
        let folder = ReplicaFolder::of(&config);
        assert!(!folder.exists() && folder.generation().expect("reads").is_none());
        fs::create_dir(&config.path).expect("makes");
        let first = identity::open(&config.path, "mail", NodeId(3)).expect("makes").incarnation;
        fs::write(config.path.join("log"), "entries").expect("writes");
        folder.set_generation(4).expect("writes");
        folder.replace().expect("replaces");
        assert_eq!(folder.generation().expect("reads"), Some(4));
        assert!(!config.path.join("log").exists() && folder.old_copy().join("log").exists());
        let second = identity::open(&config.path, "mail", NodeId(3)).expect("reads").incarnation;
        assert!(identity::has_replaced(first, second));
        // Simulate a crash between the two renames.
        fs::rename(&config.path, folder.beside("unfinished")).expect("moves");
        folder.resume().expect("continues");
        assert_eq!(folder.generation().expect("reads"), Some(4));
        fs::create_dir(folder.beside("deleted")).expect("makes");
        folder.restore_old_copy().expect("restores");
        assert_eq!(folder.generation().expect("reads"), Some(4));
        assert!(config.path.join("log").exists() && !folder.old_copy().exists());
    }

    #[test]
    fn old_copy_stays_until_its_successor_votes() {
        // The successor is no member yet, a learner, or a voter.
        for (voters, kept) in [(None, "first"), (Some(0), "first"), (Some(3), "second")] {
            let data = tempfile::tempdir().expect("a folder");
            let config = GroupConfig::new("mail", data.path().join("mail"), NodeId(3));
            let folder = ReplicaFolder::of(&config);
            fs::create_dir(&config.path).expect("makes");
            identity::open(&config.path, "mail", NodeId(3)).expect("makes");
            fs::write(config.path.join("log"), "first").expect("writes");
            folder.replace().expect("replaces");
            fs::write(config.path.join("log"), "second").expect("writes");
            if let Some(voters) = voters {
                folder.set_voters(voters).expect("writes");
            }
            folder.replace_at(7).expect("replaces");
            assert_eq!(fs::read_to_string(folder.old_copy().join("log")).expect("reads"), kept);
            assert!(folder.exists() && !config.path.join("log").exists());
        }
    }
}
