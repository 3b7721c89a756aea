//! An engine that passes all calls to the old database until that is retired, and then to the new one.
//!
//! Each read version and each commit of the old database reads the phase of the move, and each commit conflicts
//! with a change of the phase. No clock is involved, so a node may be paused for any time.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::record::{COPY_PROGRESS, DatabaseRole, MOVES, MoveRecord, Phase};
use crate::commit_journal::{self, CommitJournal};
use crate::database::Database;
use crate::engine::{
    Answers, Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, LocalReplica, PairScan, Read,
    Version, Watch,
};
use crate::key::subspace;
use crate::range::KeyRange;
use crate::record::Record;
use crate::store_health::StoreFiles;

/// Longest wait of a commit for the switch. Any node ends an attempt to switch much earlier.
const FROZEN_TIMEOUT: Duration = Duration::from_secs(45);
/// Interval at which a waiting commit reads the phase, in case its watch does not fire.
const FROZEN_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// One database of an installation that is prepared for a move.
pub struct MovingEngine {
    role: DatabaseRole,
    old: Arc<dyn Engine>,
    new: Arc<dyn Engine>,
    moved: CancellationToken,
}

#[boxed]
impl MovingEngine {
    /// Creates the engine, without a call to either database.
    pub fn new(role: DatabaseRole, old: Arc<dyn Engine>, new: Arc<dyn Engine>) -> Arc<Self> {
        Arc::new(Self { role, old, new, moved: CancellationToken::new() })
    }

    /// Returns which database this is.
    pub fn role(&self) -> DatabaseRole {
        self.role
    }

    /// Returns direct access to the old database, which ignores the phase.
    pub fn source(&self) -> Database {
        Database::new(self.old.clone())
    }

    /// Returns direct access to the new database.
    pub fn target(&self) -> Database {
        Database::new(self.new.clone())
    }

    /// Returns the journal of the old database. It is complete from the phase `Copying` on.
    pub async fn commit_journal(&self) -> Result<CommitJournal> {
        Ok(self.source().commit_journal().await?.unwrap_or_else(|| CommitJournal::of_move(self.old.clone())))
    }

    /// Returns whether this node uses the new database.
    pub fn has_moved(&self) -> bool {
        self.moved.is_cancelled()
    }

    /// Switches if the new database already serves. A starting node calls this, since the old one may be gone.
    pub async fn switch_if_arrived(&self) -> Result<()> {
        let record = MoveRecord::read(&mut self.target().begin(), self.role).await?;
        if record.is_some_and(|record| record.phase == Phase::Arrived) {
            self.moved.cancel();
        }
        Ok(())
    }

    fn active(&self) -> &dyn Engine {
        if self.has_moved() { &*self.new } else { &*self.old }
    }

    /// Returns the database of a version, and the version as that database knows it.
    fn locate(&self, at: Version) -> (&dyn Engine, Version) {
        if at.is_after_move() { (&*self.new, Version(at.0 - Version::MOVED)) } else { (&*self.old, at) }
    }

    /// Returns the phase of the old database at a version. Switches to the new one if it is `Moved`.
    async fn phase(&self, at: Version) -> Result<Option<Phase>> {
        let Some(value) = self.old.get(at, &MOVES.key(self.role)).await? else { return Ok(None) };
        let record = MoveRecord::decode(&value)?;
        if record.phase == Phase::Moved && !self.has_moved() {
            self.arrive(record).await?;
            self.moved.cancel();
        }
        Ok(Some(record.phase))
    }

    /// Ends all copying into the new database, before the first client writes to it.
    async fn arrive(&self, record: MoveRecord) -> Result<()> {
        let target = self.target();
        let arrive = target.run_idempotent(async |tx| match MoveRecord::read(tx, self.role).await? {
            Some(found) if found == record.with(Phase::Arrived) => Ok(()),
            Some(found) if found == record.with(Phase::Filling) => {
                MOVES.at(self.role).set(tx, &record.with(Phase::Arrived));
                COPY_PROGRESS.at(self.role).clear(tx);
                Ok(())
            }
            _ => Err(Error::Unavailable(
                "the metadata has moved, but not to this node's metadata.move_to".into(),
            )),
        });
        arrive.await.map_err(|error| match error {
            Error::CommitUnknown => Error::Unavailable("the new database does not answer".into()),
            error => error,
        })
    }

    async fn wait_while_frozen(&self) -> Result<()> {
        let deadline = Instant::now() + FROZEN_TIMEOUT;
        while Instant::now() < deadline {
            let at = self.old.read_version().await?;
            if !matches!(self.phase(at).await?, Some(Phase::Frozen(_))) {
                return Ok(());
            }
            let changed = self.old.watch(MOVES.key(self.role), at);
            tokio::time::timeout(FROZEN_CHECK_INTERVAL, changed).await.unwrap_or(Ok(()))?;
        }
        Err(Error::Unavailable("the metadata is switching to another database".into()))
    }

    async fn commit_to_old(&self, at: Version, mut commit: CommitRequest) -> Result<Committed> {
        match self.phase(at).await? {
            Some(Phase::Moved) => return Err(Error::Conflict),
            // A probe changes nothing. It passes, so that the node stays ready.
            Some(Phase::Frozen(_)) if !commit.mutations.is_empty() => {
                self.wait_while_frozen().await?;
                return Err(Error::Conflict);
            }
            Some(Phase::Copying) if self.old.journaled().await?.is_none() => {
                commit_journal::append(subspace::MIGRATION, &mut commit);
            }
            _ => {}
        }
        commit.read_version = Some(at);
        commit.read_conflicts.push(KeyRange::key(&MOVES.key(self.role)));
        self.old.commit(commit).await
    }

    async fn commit_to_new(&self, commit: CommitRequest) -> Result<Committed> {
        let read_version = commit.read_version.map(|at| self.locate(at).1);
        let committed = self.new.commit(CommitRequest { read_version, ..commit }).await?;
        Ok(Committed { version: after_move(committed.version), ..committed })
    }
}

fn after_move(version: Version) -> Version {
    Version(version.0 + Version::MOVED)
}

#[boxed]
impl Engine for MovingEngine {
    async fn read_version(&self) -> Result<Version> {
        if !self.has_moved() {
            let at = self.old.read_version().await?;
            if self.phase(at).await? != Some(Phase::Moved) {
                return Ok(at);
            }
        }
        self.new.read_version().await.map(after_move)
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        let (engine, at) = self.locate(at);
        engine.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        let (engine, at) = self.locate(at);
        engine.range(at, range, limit).await
    }

    async fn read(&self, at: Option<Version>, reads: &[Read]) -> Result<Answers> {
        let at = match at {
            Some(at) => at,
            None => self.read_version().await?,
        };
        let (engine, version) = self.locate(at);
        Ok(Answers { at, ..engine.read(Some(version), reads).await? })
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        if let Some(at) = commit.read_version.filter(|at| !at.is_after_move()) {
            return self.commit_to_old(at, commit).await;
        }
        // The caller of a commit without reads expects no conflict. There is one for each change of the phase.
        while !self.has_moved() {
            match self.commit_to_old(self.old.read_version().await?, commit.clone()).await {
                Err(Error::Conflict) => {}
                outcome => return outcome,
            }
        }
        self.commit_to_new(commit).await
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        let (engine, version) = self.locate(at);
        let changed = engine.watch(key, version);
        if at.is_after_move() {
            return changed;
        }
        let changed = self.moved.clone().run_until_cancelled_owned(changed);
        Box::pin(async { changed.await.unwrap_or(Ok(())) })
    }

    fn distance(&self) -> Distance {
        self.active().distance()
    }

    fn has_change_feed(&self) -> bool {
        self.active().has_change_feed()
    }

    fn is_external(&self) -> bool {
        self.active().is_external()
    }

    async fn journaled(&self) -> Result<Option<Arc<dyn Engine>>> {
        self.active().journaled().await
    }

    fn transaction_lifetime(&self) -> Duration {
        self.active().transaction_lifetime()
    }

    fn local_replica(&self) -> Option<Arc<dyn LocalReplica>> {
        self.active().local_replica()
    }

    async fn full_scan(&self) -> Result<Option<PairScan>> {
        self.locate(self.read_version().await?).0.full_scan().await
    }

    fn files(&self) -> Option<Arc<dyn StoreFiles>> {
        self.active().files()
    }

    async fn close(&self) {
        futures::join!(self.old.close(), self.new.close());
    }
}
