//! The objects that a standby has still to copy, kept across a restart. A switch restarts the standby, and would
//! otherwise have to read the records of all bodies while users wait.

use serde::{Deserialize, Serialize};
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Database, Version, tables};
use sterna_storage_types::Result;

tables! {
    /// What this standby had not copied when it stopped. The next start deletes it.
    pub(crate) OUTSTANDING_OBJECTS: OutstandingRecord {
        key: [b"kq"],
        database: Node, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

/// The most objects that are saved. Their keys fit into one value.
const SAVED_OBJECTS: usize = 4096;

/// Stored form of [`Outstanding`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct OutstandingRecord {
    version: u64,
    keys: Vec<Vec<u8>>,
}

impl Record for OutstandingRecord {
    const VERSION: u8 = 1;
}

/// Each object that the metadata refers to at `version` is copied, or is one of `objects`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Outstanding {
    pub(super) version: Version,
    pub(super) objects: Vec<ObjectName>,
}

impl Outstanding {
    /// Saves the list for the next start, unless it is too long.
    pub(super) async fn save(&self, records: &Database) -> Result<()> {
        if self.objects.len() > SAVED_OBJECTS {
            return Ok(());
        }
        let keys = self.objects.iter().map(|name| name.key().to_vec()).collect();
        let record = OutstandingRecord { version: self.version.0, keys };
        let mut tx = records.begin();
        OUTSTANDING_OBJECTS.at().set(&mut tx, &record);
        tx.commit().await.map(drop)
    }

    /// Returns and deletes the saved list, so that only the next process relies on it. A list that cannot be
    /// decoded counts as none.
    pub(super) async fn take(records: &Database) -> Result<Option<Self>> {
        let mut tx = records.begin();
        let Some(value) = tx.get(&OUTSTANDING_OBJECTS.key()).await? else { return Ok(None) };
        OUTSTANDING_OBJECTS.at().clear(&mut tx);
        tx.commit().await?;
        let Ok(record) = OutstandingRecord::decode(&value) else { return Ok(None) };
        let objects: Result<Vec<_>> = record.keys.iter().map(|key| ObjectName::of_key(key)).collect();
        Ok(objects.ok().map(|objects| Self { version: Version(record.version), objects }))
    }
}
