//! A group's folder, opened without running the group.

use std::sync::Arc;

use sterna_storage_kv::wal;
use sterna_storage_types::{Error, Result, spawn_blocking};

use crate::config::GroupConfig;
use crate::open::OpenedGroup;
use crate::storage::log_store::LogStore;
use crate::storage::open_folder::OpenFolder;
use crate::storage::replica_folder::ReplicaFolder;
use crate::storage::state_machine::{ReplicaState, StateMachine};

/// A group's folder, open for offline access. The group must not be running on this node.
pub(super) struct OfflineGroup {
    pub(super) log: LogStore,
    pub(super) machine: StateMachine,
    pub(super) state: Arc<ReplicaState>,
    pub(super) incarnation: u64,
    pub(super) ending: OpenFolder,
    pub(super) folder: ReplicaFolder,
}

impl OfflineGroup {
    /// Opens the folder, even if its log has lost its end. Fails with `NotFound` if there is none.
    pub(super) async fn open(config: &GroupConfig) -> Result<Self> {
        let folder = ReplicaFolder::of(config);
        let config = config.clone();
        let opened = spawn_blocking(move || {
            if !config.path.join("identity").exists() {
                return Err(Error::NotFound(format!("a group in {}", config.path.display()).into()));
            }
            let log = wal::Config { tolerates_lost_end: true, ..wal::Config::new(config.path.join("log")) };
            OpenedGroup::open(&config, log)
        });
        let OpenedGroup { identity, log, state, ending } = opened.await.unwrap_or(Err(Error::Closed))?;
        if let Some(received) = log.held().received {
            // A crash interrupted the installation of a snapshot, so finish resetting the log.
            log.purge_to(received).await?;
        }
        let machine = StateMachine::new(state.clone(), log.clone());
        Ok(Self { log, machine, state, incarnation: identity.incarnation, ending, folder })
    }
}
