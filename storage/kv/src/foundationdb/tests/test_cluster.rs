//! FoundationDB cluster for a test.

use std::sync::Arc;

use sterna_fdb_server::{Server, TestDatabase};
use sterna_storage_types::Result;

use crate::{Database, FoundationDbConfig, FoundationDbEngine};

pub(super) struct Cluster {
    database: TestDatabase,
    pub(super) config: FoundationDbConfig,
}

impl Cluster {
    /// Returns the real cluster if `FDB_CLUSTER_FILE` is set, and otherwise a test double without faults.
    pub(super) fn any() -> Self {
        let database = TestDatabase::any();
        let config = FoundationDbConfig {
            cluster_file: Some(database.cluster_file.clone()),
            client_library: database.client_library.clone(),
            client_library_folder: None,
            prefix: database.prefix.clone(),
        };
        Self { database, config }
    }

    /// Starts the test double. Its faults begin after the layout is stored.
    pub(super) async fn double(faults: &str) -> Self {
        let cluster = Self::any();
        cluster.open().await.expect("opens");
        cluster.say(faults);
        cluster
    }

    pub(super) fn server(&self) -> &Server {
        self.database.server()
    }

    /// Changes the faults of the test double.
    pub(super) fn say(&self, faults: &str) {
        self.server().set_faults(faults);
    }

    pub(super) async fn open(&self) -> Result<Arc<FoundationDbEngine>> {
        FoundationDbEngine::open(self.config.clone()).await
    }

    pub(super) async fn database(&self) -> Database {
        Database::new(self.open().await.expect("opens"))
    }
}
