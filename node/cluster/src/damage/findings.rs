//! Keeps this node's findings in the record of damage in line with what its stores know.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::damage_record::{DamageRecord, Finding, OVERFLOW_NAME, Place};
use sterna_storage_kv::small_files::Checked;
use sterna_storage_kv::store_health::StoreFiles;
use sterna_storage_raft::NodeId;
use sterna_storage_types::{Result, Timestamp};

/// The findings of one node. Their names are paths below the data folder.
pub(super) struct Findings {
    record: DamageRecord,
    place: Place,
    data: PathBuf,
    /// What the record says about each name; `None` until it has been read.
    recorded: Option<BTreeMap<String, String>>,
    /// How many nodes had been removed when it was read.
    removed_nodes: usize,
}

impl Findings {
    pub(super) fn new(record: DamageRecord, node: u64, data: PathBuf) -> Self {
        Self { record, place: Place::Node(node), data, recorded: None, removed_nodes: 0 }
    }

    /// Reads the record at the start and after the removal of a node, whose findings it resolves.
    pub(super) async fn load(&mut self, removed: &BTreeSet<NodeId>) -> Result<()> {
        if self.recorded.is_some() && self.removed_nodes == removed.len() {
            return Ok(());
        }
        let before_nodes = Finding {
            place: Place::Node(0),
            name: String::new(),
            what: String::new(),
            found: Timestamp::from_millis(0),
            is_accepted: false,
        };
        let mut recorded = BTreeMap::new();
        for Finding { place, name, what, .. } in
            self.record.list(None, Some(&before_nodes), usize::MAX).await?
        {
            if place == self.place {
                recorded.insert(name, what);
            } else if matches!(place, Place::Node(node) if removed.contains(&NodeId(node))) {
                self.record.resolve(place, &name).await?;
            }
        }
        recorded.remove(OVERFLOW_NAME);
        self.recorded = Some(recorded);
        self.removed_nodes = removed.len();
        Ok(())
    }

    /// Reports each path of `present` with its text. Resolves the other findings once `others` or a check of their
    /// store has confirmed that, but not while the store is in `rebuilding`.
    pub(super) async fn update(
        &mut self,
        present: &BTreeMap<PathBuf, String>,
        stores: &[Arc<dyn StoreFiles>],
        others: &Checked,
        rebuilding: &[PathBuf],
    ) -> Result<()> {
        let Some(recorded) = &mut self.recorded else { return Ok(()) };
        for (path, what) in present {
            let name = path.strip_prefix(&self.data).unwrap_or(path).display().to_string();
            match recorded.get(&name) {
                Some(known) if known == what => continue,
                // A report does not change the text of a finding.
                Some(_) => self.record.resolve(self.place, &name).await?,
                None => {}
            }
            self.record.report(self.place, &name, what).await?;
            recorded.insert(name, what.clone());
        }
        let names: Vec<String> = recorded.keys().cloned().collect();
        for name in names {
            let path = self.data.join(&name);
            let is_waiting = rebuilding.iter().any(|folder| path.starts_with(folder));
            if !is_waiting && (others.get(&path) == Some(&None) || is_sound(&path, present, stores)) {
                self.record.resolve(self.place, &name).await?;
                recorded.remove(&name);
                tracing::info!(path = %path.display(), "damage in the data folder resolved");
            }
        }
        Ok(())
    }
}

/// Returns whether a finding is over. A store forgets its damage at a restart, so it is checked first.
fn is_sound(path: &Path, present: &BTreeMap<PathBuf, String>, stores: &[Arc<dyn StoreFiles>]) -> bool {
    if present.contains_key(path) {
        return false;
    }
    let Some(store) = stores.iter().find(|store| path.starts_with(store.health().folder())) else {
        return !path.exists();
    };
    // The check may have found the damage again since `present` was collected.
    store.health().ensure_checked(Duration::MAX) && !store.damaged().keys().any(|file| file.starts_with(path))
}
