//! The list of the stores that this process has open on its own disk.

use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_kv::Database;
use sterna_storage_kv::store_health::StoreFiles;

/// The stores whose files this process scrubs. Clones share the list.
#[derive(Clone, Default)]
pub struct LocalStores(Arc<Mutex<Vec<Arc<dyn StoreFiles>>>>);

impl LocalStores {
    /// Adds a database, if it has files on this disk. It leaves the list when it closes.
    pub fn add(&self, database: &Database) {
        let Some(files) = database.files() else { return };
        let mut stores = self.0.lock();
        stores.retain(|known| known.health().folder() != files.health().folder());
        let place = stores.partition_point(|known| known.health().folder() < files.health().folder());
        stores.insert(place, files);
    }

    /// Asks for a scrub of all stores before its time.
    pub(crate) fn request_scrub(&self) {
        self.open().iter().for_each(|store| store.health().request_scrub());
    }

    /// Returns the open stores, in the order of their folders.
    pub(crate) fn open(&self) -> Vec<Arc<dyn StoreFiles>> {
        let mut stores = self.0.lock();
        stores.retain(|store| store.is_open());
        stores.clone()
    }
}
