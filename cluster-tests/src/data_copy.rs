//! A copy of a node's data folder. It simulates a backup, or a snapshot of the node's volume.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::programs;
use crate::server::TestServer;

/// A copy of a data folder.
#[derive(Debug)]
pub struct DataCopy(TempDir);

impl DataCopy {
    /// Copies the data of a server that is stopped or paused.
    pub fn of(server: &TestServer) -> Self {
        let copy = Self(tempfile::tempdir().expect("a temporary folder"));
        replace(&server.data(), &copy.path());
        copy
    }

    /// Puts the copy in place of the data of a stopped server.
    pub fn put_back(&self, server: &TestServer) {
        replace(&self.path(), &server.data());
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("data")
    }
}

fn replace(from: &Path, to: &Path) {
    programs::run(Command::new("rm").arg("-rf").arg(to)).succeeded();
    programs::run(Command::new("cp").arg("-a").args([from, to])).succeeded();
}
