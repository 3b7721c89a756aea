//! A node without a replica reads all metadata over the network for each backup. So it asks a voter to make its
//! backup, through a record in the database.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::engine::ChunkLimit;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Database, Transaction, tables};
use sterna_storage_types::{Error, OperationId, Result, boxed};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::records::{BackupProgress, BackupSummary};

tables! {
    /// A node's request for a backup, and how far a voter has come with it.
    pub(crate) BACKUP_REQUESTS: Entry {
        key: [b"kr", node: u64],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

/// How often a voter reports its progress.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a request waits for a voter. Voters of earlier versions never take it.
const TAKEN_WITHIN: Duration = Duration::from_secs(10);
/// A voter that has not reported for this long counts as failed.
const SILENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Stage {
    Waiting { is_new_target: bool },
    Running { reports: u64, progress: BackupProgress },
    Made(BackupSummary),
    Busy(String),
    Refused(String),
    Failed(String),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Changes when a voter takes the request, so that only this voter writes the later stages.
    writer: OperationId,
    stage: Stage,
}

impl Record for Entry {
    const VERSION: u8 = 1;
}

/// A node's request for a backup.
pub struct BackupRequest {
    db: Database,
    key: Bytes,
    writer: OperationId,
    /// See [`super::BackupRun::is_new_target`].
    pub is_new_target: bool,
}

#[boxed]
impl BackupRequest {
    /// Asks for a backup and waits for it. Returns `None` if no voter takes the request.
    pub async fn submit(
        db: &Database,
        node: u64,
        is_new_target: bool,
        on_progress: &(dyn Fn(BackupProgress) + Send + Sync),
    ) -> Result<Option<BackupSummary>> {
        let writer = OperationId::random();
        let request = Self { db: db.clone(), key: BACKUP_REQUESTS.key(node), writer, is_new_target };
        let mut last = Entry { writer, stage: Stage::Waiting { is_new_target } };
        let write = async |tx: &mut Transaction| {
            tx.set(request.key.clone(), last.encode());
            Ok(())
        };
        db.run_marked(write).await?;
        let mut changed = Instant::now();
        loop {
            sleep(REPORT_INTERVAL / 4).await;
            let read = db.run_idempotent(async |tx: &mut Transaction| request.read(tx).await).await;
            if let Ok(Some(entry)) = read
                && entry != last
            {
                (last, changed) = (entry, Instant::now());
            }
            let outcome = match last.stage.clone() {
                Stage::Made(summary) => Ok(Some(summary)),
                Stage::Busy(reason) => Err(Error::Overloaded(reason.into())),
                Stage::Refused(reason) => Err(Error::Invalid(reason.into())),
                Stage::Failed(reason) => Err(Error::Unavailable(reason.into())),
                Stage::Waiting { .. } if changed.elapsed() > TAKEN_WITHIN => Ok(None),
                Stage::Running { .. } if changed.elapsed() > SILENCE => {
                    Err(Error::Unavailable("the voter that made the backup has stopped answering".into()))
                }
                Stage::Running { progress, .. } => {
                    on_progress(progress);
                    continue;
                }
                Stage::Waiting { .. } => continue,
            };
            if request.replace(last.writer, None).await? {
                return outcome;
            }
        }
    }

    /// Returns a request that waits for a voter. It reads only this node's replica.
    pub async fn waiting(db: &Database) -> Result<Option<Self>> {
        let Some(replica) = db.local_replica() else { return Ok(None) };
        let limit = ChunkLimit { pairs: 1_000, octets: 1 << 20, reverse: false };
        for (key, value) in replica.range(BACKUP_REQUESTS.all(), limit).await?.pairs {
            if let Entry { writer, stage: Stage::Waiting { is_new_target } } = Entry::decode(&value)? {
                return Ok(Some(Self { db: db.clone(), key, writer, is_new_target }));
            }
        }
        Ok(None)
    }

    /// Runs `backup` and reports its progress and result, unless another voter has taken the request.
    pub async fn serve(
        &self,
        progress: watch::Receiver<BackupProgress>,
        backup: impl Future<Output = Result<BackupSummary>>,
    ) -> Result<()> {
        let writer = OperationId::random();
        let running =
            |reports| Entry { writer, stage: Stage::Running { reports, progress: *progress.borrow() } };
        if !self.replace(self.writer, Some(running(0))).await? {
            return Ok(());
        }
        let report = async {
            for reports in 1..=u64::MAX {
                sleep(REPORT_INTERVAL).await;
                // The next report replaces a lost one.
                let _ = self.replace(writer, Some(running(reports))).await;
            }
            Err(Error::Closed)
        };
        let outcome = tokio::select! {
            outcome = backup => outcome,
            outcome = report => outcome,
        };
        let stage = match outcome {
            Ok(summary) => Stage::Made(summary),
            Err(Error::Overloaded(reason)) => Stage::Busy(reason.into()),
            Err(Error::Invalid(reason)) => Stage::Refused(reason.into()),
            Err(Error::Unavailable(reason)) => Stage::Failed(reason.into()),
            Err(error) => Stage::Failed(error.to_string()),
        };
        self.replace(writer, Some(Entry { writer, stage })).await.map(drop)
    }

    async fn read(&self, tx: &mut Transaction) -> Result<Option<Entry>> {
        tx.get(&self.key).await?.map(|value| Entry::decode(&value)).transpose()
    }

    /// Replaces the entry if it is that of `writer`. Returns whether the entry is now `new`.
    async fn replace(&self, writer: OperationId, new: Option<Entry>) -> Result<bool> {
        let replace = async |tx: &mut Transaction| {
            let old = self.read(tx).await?;
            if old.as_ref().is_none_or(|old| old.writer != writer) {
                return Ok(old == new);
            }
            match &new {
                Some(new) => tx.set(self.key.clone(), new.encode()),
                None => tx.clear(self.key.clone()),
            }
            Ok(true)
        };
        self.db.run_idempotent(replace).await
    }
}
