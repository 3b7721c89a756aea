//! Reads all mail of an account with `sterna export`, which needs no login.

use std::fs;
use std::path::Path;

use sterna_cluster_tests::server::TestServer;

/// An exported message.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Exported {
    /// Whether its owner has deleted it.
    pub(super) is_deleted: bool,
    /// The whole message, with LF at the ends of its lines.
    pub(super) text: String,
}

impl Exported {
    pub(super) fn subject(&self) -> &str {
        self.text.lines().find_map(|line| line.strip_prefix("Subject: ")).unwrap_or_default()
    }
}

/// Returns the account's messages, sorted. Panics if one cannot be read.
pub(super) fn exported(node: &TestServer, account: &str) -> Vec<Exported> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    node.cli(&["export", account, folder.path().to_str().expect("a path"), "--deleted"]);
    let mut messages = Vec::new();
    collect(folder.path(), false, &mut messages);
    messages.sort();
    messages
}

fn collect(folder: &Path, is_deleted: bool, messages: &mut Vec<Exported>) {
    for entry in fs::read_dir(folder).expect("a folder").flatten() {
        if entry.path().is_dir() {
            let is_deleted = is_deleted || entry.file_name().to_string_lossy().contains("Deleted");
            collect(&entry.path(), is_deleted, messages);
        } else if folder.ends_with("cur") || folder.ends_with("new") {
            let text = fs::read_to_string(entry.path()).expect("a message").replace('\r', "");
            messages.push(Exported { is_deleted, text });
        }
    }
}
