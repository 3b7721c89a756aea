//! FoundationDB cluster for a test.

use std::path::PathBuf;
use std::sync::Arc;

use sterna_storage_types::Result;

use crate::{Database, FoundationDbConfig, FoundationDbEngine};

/// Either a test double that only this test uses, or a random key prefix in the real cluster.
pub struct Cluster {
    folder: tempfile::TempDir,
    /// Settings that connect to this cluster.
    pub config: FoundationDbConfig,
}

/// Path of the test double's library, which Cargo builds next to the test.
fn library() -> PathBuf {
    let program = std::env::current_exe().expect("path of the test executable");
    let name = format!("{}sterna_fdb_double{}", std::env::consts::DLL_PREFIX, std::env::consts::DLL_SUFFIX);
    program.with_file_name(name)
}

impl Cluster {
    /// Starts the test double with these settings (listed in its `control.rs`). Returns `None` if the tests
    /// run against a real cluster.
    pub fn double(settings: &str) -> Option<Self> {
        if std::env::var_os("FDB_CLUSTER_FILE").is_some() {
            return None;
        }
        let folder = tempfile::tempdir().expect("a folder");
        let config = FoundationDbConfig {
            cluster_file: Some(folder.path().join("fdb.cluster")),
            client_library: Some(library()),
            ..FoundationDbConfig::default()
        };
        let cluster = Self { folder, config };
        cluster.say(settings);
        Some(cluster)
    }

    /// Returns the real cluster if `FDB_CLUSTER_FILE` is set, and otherwise a test double that injects no
    /// faults.
    pub fn any() -> Self {
        Self::double("").unwrap_or_else(|| {
            let prefix = format!("test-{:016x}", rand::random::<u64>());
            let config = FoundationDbConfig { prefix, ..FoundationDbConfig::default() };
            Self { folder: tempfile::tempdir().expect("a folder"), config }
        })
    }

    /// Changes the settings of the test double.
    pub fn say(&self, settings: &str) {
        let unique = self.folder.path().file_name().expect("a name").to_string_lossy().replace('.', "");
        let text = format!("# double: {settings}\ntest:{unique}@127.0.0.1:4500\n");
        let new = self.folder.path().join("new");
        let file = self.folder.path().join("fdb.cluster");
        std::fs::write(&new, text).and_then(|()| std::fs::rename(new, file)).expect("written");
    }

    /// Opens an engine.
    pub async fn open(&self) -> Result<Arc<FoundationDbEngine>> {
        FoundationDbEngine::open(self.config.clone()).await
    }

    /// Opens a database; the cluster must respond.
    pub async fn database(&self) -> Database {
        Database::new(self.open().await.expect("opens"))
    }
}
