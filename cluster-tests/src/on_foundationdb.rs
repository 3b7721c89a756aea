//! Nodes whose metadata is in FoundationDB: in the test double, or in the cluster that `FDB_CLUSTER_FILE` names.

use std::path::PathBuf;

use sterna_fdb_server::TestDatabase;
use tempfile::TempDir;

use crate::host::free_port;
use crate::server::{DOMAIN, Options, TestServer};

/// What the nodes share: a database, a secret and a folder for bodies.
#[derive(Debug)]
pub struct SharedDatabase {
    /// The database.
    pub database: TestDatabase,
    folder: TempDir,
}

impl SharedDatabase {
    /// Creates the secret and the folder.
    pub fn new(database: TestDatabase) -> Self {
        let shared = Self { database, folder: tempfile::tempdir().expect("a temporary folder") };
        std::fs::write(shared.path("secret"), "a secret that all nodes know\n").expect("written");
        shared
    }

    /// Returns the path of `secret`, of `bodies`, or of another file that the nodes share.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns these options with the sections for a single server, which has no section `[cluster]`.
    pub fn single_server(&self, options: &Options) -> Options {
        let metadata = format!("[metadata]\nengine = \"foundationdb\"\n{}", self.database.settings());
        let settings =
            format!("{}{metadata}[bodies]\nfolder = {:?}\n", options.settings, self.path("bodies"));
        Options { settings, ..options.clone() }
    }

    /// Prepares a node. It uses the shared folder unless the options have a section `[bodies]`.
    pub fn node(&self, options: &Options) -> TestServer {
        let mut settings = options.settings.clone();
        if !settings.contains("[bodies]") {
            settings += &format!("[bodies]\nfolder = {:?}\n", self.path("bodies"));
        }
        let address = format!("127.0.0.1:{}", free_port());
        settings += &format!("[metadata]\nengine = \"foundationdb\"\n{}", self.database.settings());
        settings += &format!("[cluster]\nlisten = [{address:?}]\naddress = {address:?}\n");
        settings += &format!("secret_file = {:?}\n{}", self.path("secret"), options.cluster);
        TestServer::prepare(&Options { settings, ..options.clone() })
    }

    /// Starts nodes at the same time, and adds the domain [`DOMAIN`] with these accounts.
    pub fn start<const N: usize>(&self, accounts: &[&str], options: &Options) -> [TestServer; N] {
        let mut nodes = [(); N].map(|()| self.node(options));
        nodes.iter_mut().for_each(TestServer::launch);
        nodes.iter_mut().for_each(TestServer::await_ready);
        nodes[0].cli(&["domain", "add", DOMAIN]);
        accounts.iter().for_each(|account| nodes[0].add_account(account));
        nodes
    }
}
