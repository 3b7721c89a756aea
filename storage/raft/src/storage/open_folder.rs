//! Closes a group's folder once nothing changes it any more: first the tree's threads, then the log, then the
//! lock file.

use std::fs::File;
use std::sync::Arc;

use sterna_storage_kv::lsm::workers::spawn;
use sterna_storage_types::spawn_blocking;

use super::log_store::LogStore;
use super::state_machine::ReplicaState;

/// An open folder. Dropping this value closes the folder on a separate thread, even if the group is still
/// being opened.
pub(crate) struct OpenFolder(Option<Open>);

struct Open {
    state: Arc<ReplicaState>,
    log: LogStore,
    lock: File,
}

impl Open {
    fn end(self) {
        self.log.close();
        self.state.stop();
        self.log.log().close();
        drop(self.lock);
    }
}

impl OpenFolder {
    pub(crate) fn new(state: Arc<ReplicaState>, log: LogStore, lock: File) -> Self {
        Self(Some(Open { state, log, lock }))
    }

    /// Closes the folder. This call blocks.
    pub(crate) fn close_blocking(mut self) {
        if let Some(open) = self.0.take() {
            open.end();
        }
    }

    /// Closes the folder. Closing continues even if the caller stops waiting.
    pub(crate) async fn end(self) {
        if spawn_blocking(move || self.close_blocking()).await.is_err() {
            tracing::error!("closing a group panicked");
        }
    }
}

impl Drop for OpenFolder {
    fn drop(&mut self) {
        if let Some(open) = self.0.take()
            && let Err(error) = spawn("raft-end", move || open.end())
        {
            // Meaning: a bug.
            // Remedy: restart the server if it does not end by itself, and report the log.
            tracing::error!(%error, "cannot close a dropped group, its threads continue");
        }
    }
}
