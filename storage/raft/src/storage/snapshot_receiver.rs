//! Receives a snapshot part by part. Storing a part runs to completion even if its sender stops waiting.

use std::sync::Arc;

use openraft::alias::SnapshotOf;
use openraft::async_runtime::WatchReceiver;
use openraft::{Raft, SnapshotMeta};
use sterna_storage_kv::durable_fs;
use sterna_storage_types::{Error, Result, spawn_blocking};
use tokio::sync::OwnedMutexGuard;

use super::partial_snapshot::{PartOutcome, PartialSnapshot};
use super::snapshot::message::{PartReply, SnapshotPart};
use super::snapshot::payload::{ReceivedSnapshot, SnapshotPayload};
use super::snapshot::transfers::SNAPSHOT_TIMEOUT;
use crate::storage::log_store::LogStore;
use crate::storage::state_machine::StateMachine;
use crate::storage::trees::{TreeOpener, remove_folder};
use crate::type_config::{Types, Vote};

/// Receives snapshots for a group on this node.
pub(crate) struct SnapshotReceiver {
    raft: Raft<Types, StateMachine>,
    log: LogStore,
    trees: TreeOpener,
    receiving: Arc<tokio::sync::Mutex<Receiving>>,
}

/// The partial snapshot, and the id of the last installed transfer. The id is kept because the sender repeats
/// the last part if the last reply was lost.
#[derive(Default)]
struct Receiving {
    incoming: Option<Box<PartialSnapshot>>,
    installed: Option<u64>,
    /// Whether a part has arrived since the last check for an abandoned transfer.
    is_active: bool,
}

/// Stores one part, and holds the receiver's lock while doing so.
struct PartHandler {
    raft: Raft<Types, StateMachine>,
    log: LogStore,
    trees: TreeOpener,
    receiving: OwnedMutexGuard<Receiving>,
}

impl SnapshotReceiver {
    pub(crate) fn new(raft: Raft<Types, StateMachine>, log: LogStore, trees: TreeOpener) -> Self {
        Self { raft, log, trees, receiving: Arc::default() }
    }

    /// Returns a task that removes a partial snapshot once its sender must have given up.
    pub(crate) fn discard_abandoned(&self) -> impl Future<Output = ()> + use<> {
        let receiving = self.receiving.clone();
        let log = self.log.clone();
        let trees = self.trees.clone();
        async move {
            loop {
                tokio::time::sleep(2 * SNAPSHOT_TIMEOUT).await;
                let mut receiving = receiving.clone().lock_owned().await;
                if std::mem::take(&mut receiving.is_active) {
                    continue;
                }
                let Ok(pass) = log.enter() else { return };
                let path = trees.path(log.held().tree + 1);
                spawn_blocking(move || {
                    let _pass = pass;
                    receiving.incoming = None;
                    if let Err(error) = remove_folder(&path) {
                        // Meaning: this node has a disk or network problem.
                        // Remedy: nothing, unless it repeats.
                        tracing::warn!(%error, ?path, "cannot remove an abandoned snapshot, will retry");
                    }
                });
            }
        }
    }

    /// Stores a part, and installs the snapshot after the last part.
    pub(crate) async fn receive(&self, part: SnapshotPart) -> Result<PartReply> {
        // The lock admits one part at a time. If a second sender starts a transfer, the parts of the first
        // sender are discarded.
        let handler = PartHandler {
            receiving: self.receiving.clone().lock_owned().await,
            raft: self.raft.clone(),
            log: self.log.clone(),
            trees: self.trees.clone(),
        };
        // Run in a separate task, so that the part is stored even if the caller stops waiting.
        let received = tokio::spawn(handler.receive(part)).await.unwrap_or(Err(Error::Closed));
        // Meaning: this node has a disk or network problem.
        // Remedy: nothing, unless it repeats.
        received.inspect_err(|error| tracing::warn!(%error, "cannot receive a snapshot part"))
    }
}

impl PartHandler {
    async fn receive(mut self, part: SnapshotPart) -> Result<PartReply> {
        let mine = self.raft.metrics().borrow_watched().vote;
        let order = part.vote.partial_cmp(&mine);
        if order.is_none_or(std::cmp::Ordering::is_lt) {
            return Ok(PartReply::Outvoted(mine));
        }
        if self.receiving.installed == Some(part.transfer) {
            return Ok(PartReply::Installed(mine));
        }
        self.receiving.is_active = true;
        let transfer = part.transfer;
        let vote = part.vote;
        match self.take(part).await? {
            PartOutcome::More(incoming, parts) => {
                self.receiving.incoming = Some(incoming);
                Ok(PartReply::Parts(parts))
            }
            PartOutcome::Refused => Ok(PartReply::Unknown(())),
            PartOutcome::Whole(complete) => {
                let vote = self.install(vote, complete).await?;
                self.receiving.installed = Some(transfer);
                Ok(PartReply::Installed(vote))
            }
        }
    }

    async fn take(&mut self, part: SnapshotPart) -> Result<PartOutcome> {
        let trees = self.trees.clone();
        let tree = self.log.held().tree + 1;
        let before = self.receiving.incoming.take();
        let pass = self.log.enter()?;
        let log = self.log.clone();
        let taken = spawn_blocking(move || {
            let _pass = pass;
            let path = trees.path(tree);
            let taken = match durable_fs::disk_has_free(&trees.folder, trees.reserve_octets) {
                true => PartialSnapshot::take(before, part, &trees, &log),
                false => {
                    drop(before);
                    Err(Error::DiskFull("no space for a snapshot next to the current state".into()))
                }
            };
            if taken.is_err() {
                // Remove the partial snapshot to free its space at once. If the removal fails, the next
                // transfer tries it again.
                let _ = remove_folder(&path);
            }
            taken
        });
        taken.await.unwrap_or(Err(Error::Closed))
    }

    async fn install(&self, vote: Vote, complete: ReceivedSnapshot) -> Result<Vote> {
        let meta = SnapshotMeta {
            last_log_id: Some(complete.last),
            last_membership: complete.roster.members.clone(),
        };
        let snapshot =
            SnapshotOf::<Types, SnapshotPayload> { meta, snapshot: SnapshotPayload::Incoming(complete) };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        let installed = installed.map_err(|error| Error::Unavailable(error.to_string().into()))?;
        Ok(installed.vote)
    }
}
