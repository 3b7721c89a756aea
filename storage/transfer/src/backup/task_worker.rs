//! Does the tasks that another node offers while it makes or verifies a backup.
//!
//! This node has no lease, and a request of it may arrive at any later time. So it deletes nothing, and writes only
//! objects that it has authenticated before. It leaves damaged, missing and very long objects to the other node.

use std::sync::Arc;

use futures::stream::FuturesUnordered;
use futures::{StreamExt, TryStreamExt, stream};
use sterna_storage_bodies::objects::{Integrity, ObjectClient, ObjectCopier, Presence, TransferRate};
use sterna_storage_bodies::{ObjectHealth, ObjectName};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{Duty, Shard, ShardSet};
use sterna_storage_kv::{Database, Watch};
use sterna_storage_types::{Result, boxed};

use super::copy_window::CopyWindow;
use super::foreign_message::is_damage;
use super::recorded_copier::BACKUP_WHOLE_OCTETS;
use super::run::BackupSource;
use super::target::{BRIEF_RETRIES, BackupTarget};
use super::tasks::{
    BACKUP_TASKS, BACKUP_TASKS_REVISION, Receipt, Stage, Task, TaskId, TaskKind, TaskState,
    WITHDRAWAL_CHECK_INTERVAL, receipt_path, states, task_path,
};

/// Tasks that a node works on at once. The second keeps the window full while the first begins or ends.
const TASKS_AT_ONCE: usize = 2;

/// This node's part in the backups and verifications of other nodes.
pub struct BackupTaskWorker {
    source: BackupSource,
    /// The client for the storage of bodies.
    originals: Arc<ObjectClient>,
    target: BackupTarget,
    window: CopyWindow,
}

#[boxed]
impl BackupTaskWorker {
    /// Creates the worker, without a request.
    pub fn new(source: BackupSource, target: &BackupTarget) -> Self {
        let originals = ObjectClient::new(source.bodies.bucket().clone(), BRIEF_RETRIES, None);
        Self { source, originals, target: target.with_brief_retries(), window: CopyWindow::new() }
    }

    /// Returns a watch for the next tasks, or `None` if a process other than `origin` has open ones now.
    pub async fn watch_if_idle(db: &Database, origin: u64) -> Result<Option<Watch>> {
        let read = db.run(async |tx| {
            if states(tx).await?.iter().any(|(_, state)| is_open_for(state, Some(origin))) {
                return Ok(None);
            }
            tx.watch(&BACKUP_TASKS_REVISION.key()).await.map(Some)
        });
        read.await
    }

    /// Does tasks until none is open: first those in `shards`, then those that other nodes have not yet begun. Takes
    /// no further task after one has failed.
    pub async fn run(&self, shards: ShardSet) -> Result<()> {
        let mut running = FuturesUnordered::new();
        let mut outcome = Ok(());
        loop {
            while outcome.is_ok() && running.len() < TASKS_AT_ONCE {
                match self.take(shards).await {
                    Ok(Some(id)) => running.push(Box::pin(self.work_on(id))),
                    Ok(None) => break,
                    Err(error) => outcome = Err(error),
                }
            }
            let Some(ended) = running.next().await else { return outcome };
            outcome = outcome.and(ended);
        }
    }
}

impl BackupTaskWorker {
    async fn take(&self, shards: ShardSet) -> Result<Option<TaskId>> {
        let origin = self.target.origin;
        let take = self.source.databases.mail.run(async |tx| {
            let mut open = states(tx).await?;
            open.retain(|(_, state)| is_open_for(state, origin));
            let own = open.iter().find(|(id, _)| shards.contains(Shard::of_id(&id.1)));
            let Some(&(id, state)) = own.or(open.first()) else { return Ok(None) };
            // This read conflicts with another node that takes or withdraws the task.
            BACKUP_TASKS.at(id.0, id.1).get(tx).await?;
            BACKUP_TASKS.at(id.0, id.1).set(tx, &TaskState { stage: Stage::Taken, ..state });
            Ok(Some(id))
        });
        take.await
    }

    /// Does a task and reports its end, unless it is withdrawn meanwhile.
    async fn work_on(&self, id: TaskId) -> Result<()> {
        let db = &self.source.databases.mail;
        let withdrawal = async {
            loop {
                tokio::time::sleep(WITHDRAWAL_CHECK_INTERVAL).await;
                if db.run(async |tx| BACKUP_TASKS.at(id.0, id.1).get(tx).await).await?.is_none() {
                    return Ok(());
                }
            }
        };
        let outcome = tokio::select! {
            biased;
            outcome = Box::pin(self.do_task(id)) => outcome,
            ended = withdrawal => return ended,
        };
        let stage = if outcome.is_ok() { Stage::Done } else { Stage::Failed };
        let report = db.run_idempotent(async |tx| {
            let Some(state) = BACKUP_TASKS.at(id.0, id.1).get(tx).await? else { return Ok(false) };
            BACKUP_TASKS.at(id.0, id.1).set(tx, &TaskState { stage, ..state });
            Ok(true)
        });
        if report.await? { outcome } else { Ok(()) }
    }

    async fn do_task(&self, id: TaskId) -> Result<()> {
        let Task { octets_per_second, objects } = Task::decode(&self.target.read(&task_path(id)).await?)?;
        let rate = &TransferRate::new(octets_per_second);
        let mut copies = vec![None; objects.len()];
        let handle = |(place, (key, octets)): (usize, (Vec<u8>, Option<u64>))| async move {
            match Box::pin(self.sound_copy(id.0, ObjectName::of_key(&key)?, octets, rate)).await {
                Err(error) if !is_damage(&error) => Err(error),
                health => Ok((place, health.ok().flatten().filter(|health| health.damage.is_none()))),
            }
        };
        let mut handled =
            stream::iter(objects.into_iter().enumerate().map(handle)).buffer_unordered(self.window.width);
        while let Some((place, health)) = handled.try_next().await? {
            copies[place] = health.map(|health| (health.octets, *health.hash.as_bytes()));
        }
        Duty::BackupCopies.count_done(copies.iter().flatten().count() as u64);
        self.target.write_once(&receipt_path(id), &Receipt { copies }.encode()).await
    }

    /// Returns the health of an object's copy, after it has made one if the task asks for that.
    async fn sound_copy(
        &self,
        kind: TaskKind,
        name: ObjectName,
        octets: Option<u64>,
        rate: &TransferRate,
    ) -> Result<Option<ObjectHealth>> {
        let target = &self.target.objects;
        let presence = match kind {
            TaskKind::Copy => copier(&self.originals, target, rate).look_up(name, octets).await,
            TaskKind::Check => Ok(Presence::InTarget(octets.unwrap_or(0))),
        };
        match presence.map_err(|(_, error)| error)? {
            Presence::InTarget(octets) => {
                let _memory = self.window.reserve(octets.min(BACKUP_WHOLE_OCTETS)).await;
                self.source.bodies.authenticate(target, name, rate).await.map(Some)
            }
            Presence::InSource(octets) if octets <= BACKUP_WHOLE_OCTETS => {
                let _memory = self.window.reserve(octets).await;
                self.copy_if_sound(name, octets, rate).await
            }
            Presence::InSource(_) | Presence::Nowhere => Ok(None),
        }
    }

    /// Authenticates an object in memory, then writes it and reads it back.
    async fn copy_if_sound(
        &self,
        name: ObjectName,
        octets: u64,
        rate: &TransferRate,
    ) -> Result<Option<ObjectHealth>> {
        let copier = copier(&self.originals, &self.target.objects, rate);
        let content = copier.read_whole(name, octets).await.map_err(|(_, error)| error)?;
        let health = self.source.bodies.authenticate_content(name, content.clone()).await?;
        if health.damage.is_some() {
            return Ok(None);
        }
        copier
            .write_authenticated(name, content, health.hash, Integrity::Sound)
            .await
            .map_err(|(_, error)| error)?;
        Ok(Some(health))
    }
}

fn copier(source: &Arc<ObjectClient>, target: &Arc<ObjectClient>, rate: &TransferRate) -> ObjectCopier {
    ObjectCopier {
        source: source.clone(),
        target: target.clone(),
        whole_octets: u64::MAX,
        rate: rate.clone(),
    }
}

/// Returns whether the process `own` may take a task.
fn is_open_for(state: &TaskState, own: Option<u64>) -> bool {
    state.stage == Stage::Open && Some(state.origin) != own
}
