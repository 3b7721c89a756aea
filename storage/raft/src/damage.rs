//! A member whose files are damaged: it reads the damaged parts from other voters, and withdraws from the group
//! before its folder is replaced (`docs/develop/decisions.md#damaged-replicas`).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use lsm_tree::AbstractTree;
use sterna_storage_kv::store_health::StoreHealth;
use sterna_storage_kv::{Database, durable_fs};
use sterna_storage_types::{Error, Result, boxed};

use crate::group::Group;

/// A member's withdrawal from its group. Unless it is confirmed, dropping it lets the member take part again.
#[must_use]
pub struct Withdrawal<'g>(&'g Group);

impl Withdrawal<'_> {
    /// Makes the withdrawal last until the group is closed.
    pub fn confirm(self) {
        self.0.has_withdrawn.store(true, Ordering::SeqCst);
    }
}

impl Drop for Withdrawal<'_> {
    fn drop(&mut self) {
        if !self.0.has_withdrawn() {
            self.0.is_absent.store(false, Ordering::SeqCst);
            self.0.raft.runtime_config().elect(self.0.is_member());
        }
    }
}

#[boxed]
impl Group {
    /// Returns what is known about damage in this member's files.
    pub fn health(&self) -> &Arc<StoreHealth> {
        self.log.log().health()
    }

    /// Turns a read that has met a damaged file into `None`, if there are other voters to ask.
    pub(crate) fn unless_damaged<T>(&self, read: Result<T>) -> Result<Option<T>> {
        match read {
            Err(Error::Corrupt(_)) if self.avoids_own_files() => Ok(None),
            read => read.map(Some),
        }
    }

    pub(crate) fn avoids_own_files(&self) -> bool {
        self.health().is_suspect() && self.remote.knows_voters()
    }

    /// Returns whether the disk has room for a second replica of this size.
    pub fn has_room_for_copy(&self) -> bool {
        let log_octets: u64 = self.log.log().segments().iter().map(|segment| segment.octets).sum();
        let octets = self.state.store().tree.disk_space() + log_octets + self.state.trees.reserve_octets;
        durable_fs::disk_has_free(&self.config.path, octets)
    }

    /// Stops voting and confirming entries, and then commits an entry through the other voters. If that succeeds,
    /// a majority without this member has every entry that was ever acknowledged, so this folder is not needed.
    /// Members that withdraw at the same time count for no such majority either.
    ///
    /// Fails if this member leads, or if the others have no quorum. The member then takes part as before.
    pub async fn withdraw(&self) -> Result<Withdrawal<'_>> {
        if self.check_running().is_ok() && self.current_leader() == Some(self.config.node) {
            return Err(Error::Unavailable("this node leads the group".into()));
        }
        if self.is_absent.swap(true, Ordering::SeqCst) {
            return Err(Error::Unavailable("this node is withdrawing already".into()));
        }
        let withdrawal = Withdrawal(self);
        self.raft.runtime_config().elect(false);
        Database::new(self.remote.clone()).probe_commit().await?;
        Ok(withdrawal)
    }

    /// Returns whether this member has begun to withdraw.
    pub fn is_absent(&self) -> bool {
        self.is_absent.load(Ordering::SeqCst)
    }

    /// Returns whether a withdrawal was confirmed. The folder may be replaced once the group is closed.
    pub fn has_withdrawn(&self) -> bool {
        self.has_withdrawn.load(Ordering::SeqCst)
    }
}
