//! Simulates a power loss: everything that was synced remains, and any part of the unsynced changes may be
//! lost.
//!
//! - Unsynced file contents are lost as described in `sterna_storage_kv::simulation::file`.
//! - Changes of names (create, remove, rename) since the folder's last sync may be lost. In half of the power
//!   losses, a random subset of these changes is lost, as POSIX allows. In the other half, the changes up to
//!   a random point remain and all later ones are lost, as on ext4 and XFS.
//! - A rename is atomic.

use std::collections::BTreeSet;

use rand::Rng;
use rand::rngs::StdRng;
use sterna_storage_kv::simulation::file::PowerLoss;

use super::volume::{Inode, ROOT, Volume};

impl Volume {
    /// Cuts the power. Everything that survives the cut becomes durable.
    pub(super) fn lose_power(&mut self, random: &mut StdRng) {
        let names_in_order = random.random_bool(0.5);
        let loss = PowerLoss::random(random);
        self.lose_names(names_in_order, &loss, random);
        self.files.values_mut().for_each(|file| file.lose_power(&loss, random));
        self.folders.values_mut().for_each(|folder| folder.now.clone_from(&folder.durable));
        self.forget_unnamed();
    }

    /// Handles the end of a killed process without a power loss: the kernel keeps everything that the process
    /// has written.
    pub(super) fn keep_all(&mut self) {
        self.forget_unnamed();
    }

    fn lose_names(&mut self, in_order: bool, loss: &PowerLoss, random: &mut StdRng) {
        let changes = std::mem::take(&mut self.unsynced_names);
        let until = random.random_range(0..=changes.len());
        for (at, change) in changes.iter().enumerate() {
            let is_kept = if in_order { at < until } else { loss.keeps(random) };
            if is_kept {
                self.make_durable(change);
            }
        }
    }

    /// Frees the files and folders that have no name, and that cannot get a name back through a power loss.
    fn forget_unnamed(&mut self) {
        let named = self.named();
        self.files.retain(|number, _| named.contains(number));
        self.folders.retain(|number, _| named.contains(number));
    }

    /// Returns the files and folders that have a name, or that could get a name back through a power loss.
    pub(super) fn named(&self) -> BTreeSet<Inode> {
        let mut reached = BTreeSet::new();
        let mut ahead = vec![ROOT];
        while let Some(number) = ahead.pop() {
            if reached.insert(number)
                && let Ok(folder) = self.folder(number)
            {
                ahead.extend(folder.now.values().chain(folder.durable.values()));
            }
        }
        reached.extend(self.unsynced_names.iter().filter_map(|change| change.number()));
        reached
    }
}
