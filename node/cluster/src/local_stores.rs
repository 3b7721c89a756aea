//! The list of the stores that this process has open on its own disk, and of the damage beside their tables and logs.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_kv::Database;
use sterna_storage_kv::small_files::Checked;
use sterna_storage_kv::store_health::StoreFiles;

/// The stores whose files this process scrubs. Clones share the list.
#[derive(Clone, Default)]
pub struct LocalStores {
    stores: Arc<Mutex<Vec<Arc<dyn StoreFiles>>>>,
    others: Arc<Mutex<Checked>>,
}

impl LocalStores {
    /// Adds a database, if it has files on this disk. It leaves the list when it closes.
    pub fn add(&self, database: &Database) {
        let Some(files) = database.files() else { return };
        let mut stores = self.stores.lock();
        stores.retain(|known| known.health().folder() != files.health().folder());
        let place = stores.partition_point(|known| known.health().folder() < files.health().folder());
        stores.insert(place, files);
    }

    /// Notes the result of a check of paths that are no tables or logs.
    pub(crate) fn note(&self, checked: Checked) {
        let mut others = self.others.lock();
        for (path, fault) in checked {
            let was_sound = others.insert(path.clone(), fault.clone()).flatten().is_none();
            if let Some(finding) = fault.filter(|_| was_sound) {
                // Meaning: a small file or held mail is damaged, and this node has no sound copy.
                // Remedy: check the disk, and see [damaged
                // files](docs/reference/rare-operations.md#small-files-and-their-spares).
                tracing::error!(path = %path.display(), finding, "cannot repair damage in the data folder");
            }
        }
    }

    /// Returns the latest result for each of these paths.
    pub(crate) fn others(&self) -> Checked {
        let mut others = self.others.lock();
        // A deleted store is not checked again.
        others.retain(|path, fault| fault.is_none() || path.parent().is_some_and(Path::exists));
        others.clone()
    }

    /// Asks for a scrub of all stores before its time.
    pub(crate) fn request_scrub(&self) {
        self.open().iter().for_each(|store| store.health().request_scrub());
    }

    /// Returns the open stores, in the order of their folders.
    pub(crate) fn open(&self) -> Vec<Arc<dyn StoreFiles>> {
        let mut stores = self.stores.lock();
        stores.retain(|store| store.is_open());
        stores.clone()
    }
}
