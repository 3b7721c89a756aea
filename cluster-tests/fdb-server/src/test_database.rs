//! The FoundationDB of one test: a test double, or a random prefix in the cluster that `FDB_CLUSTER_FILE` names.

use std::env::consts::{DLL_PREFIX, DLL_SUFFIX};
use std::path::PathBuf;

use tempfile::TempDir;

use crate::server::Server;

/// An empty database, with the settings that lead to it.
pub struct TestDatabase {
    /// `metadata.cluster_file`
    pub cluster_file: PathBuf,
    /// `metadata.client_library`
    pub client_library: Option<PathBuf>,
    /// `metadata.prefix`
    pub prefix: String,
    double: Option<(Server, TempDir)>,
}

impl TestDatabase {
    /// Returns whether `FDB_CLUSTER_FILE` names a real cluster.
    pub fn is_real() -> bool {
        std::env::var_os("FDB_CLUSTER_FILE").is_some()
    }

    /// Uses the real cluster if there is one, and otherwise starts a test double.
    pub fn any() -> Self {
        let Some(file) = std::env::var_os("FDB_CLUSTER_FILE") else { return Self::double() };
        let prefix = format!("test-{:08x}", rand::random::<u32>());
        Self { cluster_file: file.into(), client_library: None, prefix, double: None }
    }

    /// Starts a test double. Cargo builds its client library next to the test.
    pub fn double() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let program = std::env::current_exe().expect("the path of the test");
        let database = Self {
            cluster_file: folder.path().join("fdb.cluster"),
            client_library: Some(
                program.with_file_name(format!("{DLL_PREFIX}sterna_fdb_double{DLL_SUFFIX}")),
            ),
            prefix: "sterna".into(),
            double: Some((Server::new(), folder)),
        };
        database.change_coordinator();
        database
    }

    /// Returns the test double. Panics with a real cluster.
    pub fn server(&self) -> &Server {
        &self.double.as_ref().expect("a test double").0
    }

    /// Moves the test double to another port, and writes the cluster file.
    pub fn change_coordinator(&self) {
        let text = format!("test:double@{}\n", self.server().listen());
        let new = self.cluster_file.with_extension("new");
        std::fs::write(&new, text).and_then(|()| std::fs::rename(new, &self.cluster_file)).expect("written");
    }

    /// Returns the lines for the section `[metadata]`, without the engine.
    pub fn settings(&self) -> String {
        let library = self.client_library.as_ref().map(|library| format!("client_library = {library:?}\n"));
        format!(
            "cluster_file = {:?}\nprefix = {:?}\n{}",
            self.cluster_file,
            self.prefix,
            library.unwrap_or_default()
        )
    }
}

impl std::fmt::Debug for TestDatabase {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(&self.settings())
    }
}
