//! Starts, shows and calls off a move.

use sterna_storage_kv::commit_journal::move_entries_before;
use sterna_storage_kv::moving::{DatabaseRole, MOVES, MoveRecord, Phase};
use sterna_storage_types::{Error, Result, boxed};

use super::phases::{LAST_MOVE, MOVE_HOLD, MOVE_PROBLEM, OnlineMove};
use crate::migrate::live_copy::CopyProgress;
use crate::migrate::markers::{SOURCE_MARKER, SourceMarker};

/// The stages of a move, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveStage {
    /// The move has not been started.
    Prepared,
    /// The keys are being copied.
    Copying,
    /// All keys are copied, and the copy follows the changes. The operator has asked not to switch yet.
    Held,
    /// All keys are copied. The switch comes when the copy has caught up with the changes.
    Switching,
    /// The new database serves.
    Moved,
}

/// How far a move has come.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveStatus {
    /// The stage.
    pub stage: MoveStage,
    /// Keys that were copied so far; 0 after the switch.
    pub pairs: u64,
    /// Why the move cannot start or advance.
    pub problem: Option<String>,
}

#[boxed]
impl OnlineMove {
    /// Starts the move, or changes whether a running one is held before its switch. `nodes` are the numbers in the
    /// node list. Fails with `Invalid` if a node or the new database is not prepared.
    pub async fn start(&self, nodes: &[u64], is_held: bool) -> Result<()> {
        if self.has_moved() {
            return Ok(());
        }
        let source = self.mail.source();
        let start = source.run_idempotent(async |tx| {
            match is_held {
                true => MOVE_HOLD.at().set(tx, &()),
                false => MOVE_HOLD.at().clear(tx),
            }
            if MoveRecord::read(tx, DatabaseRole::Mail)
                .await?
                .is_some_and(|record| record.phase != Phase::Arrived)
            {
                return Ok(());
            }
            let last = LAST_MOVE.at().get(tx).await?.unwrap_or(0);
            // The random step keeps two installations with the same target apart.
            let id = last.max(self.check_target().await?) + 1 + u64::from(rand::random::<u32>());
            // A server writes its heartbeat and then reads the marker, so it is either seen here or stops.
            self.check_nodes(tx, nodes).await?;
            SOURCE_MARKER
                .at()
                .set(tx, &SourceMarker { migration: rand::random(), to: self.destination.clone() });
            LAST_MOVE.at().set(tx, &id);
            MOVES.at(DatabaseRole::Mail).set(tx, &MoveRecord { id, phase: Phase::Copying });
            MOVE_PROBLEM.at().clear(tx);
            Ok(())
        });
        start.await
    }

    /// Calls the move off, also while the new database is unavailable. Fails with `Invalid` after the switch.
    pub async fn cancel(&self) -> Result<()> {
        let too_late = || Error::Invalid("the new database already serves: to go back, move again".into());
        if self.has_moved() {
            return Err(too_late());
        }
        // A later move does not need the entries before this position.
        let mut unread = Vec::new();
        for engine in [&self.mail, &self.config] {
            unread.push((engine.source(), engine.commit_journal().await?.end().await?));
        }
        let source = self.mail.source();
        let cancel =
            source.run_idempotent(async |tx| match MoveRecord::read(tx, DatabaseRole::Mail).await? {
                Some(record) if record.is_leaving() => {
                    MOVES.at(DatabaseRole::Mail).clear(tx);
                    SOURCE_MARKER.at().clear(tx);
                    Ok(())
                }
                Some(record) if record.phase == Phase::Moved => Err(too_late()),
                _ => Ok(()),
            });
        cancel.await?;
        self.settle().await?;
        for (source, end) in unread {
            source.clear_range_in_batches(move_entries_before(&end)).await?;
        }
        Ok(())
    }

    /// Returns how far the move has come. `nodes` are the numbers in the node list.
    pub async fn status(&self, nodes: &[u64]) -> Result<MoveStatus> {
        let mut status = MoveStatus { stage: MoveStage::Moved, pairs: 0, problem: None };
        if self.has_moved() {
            return Ok(status);
        }
        let mut tx = self.mail.source().begin();
        let Some(record) = self.record().await? else {
            let checked = async {
                self.check_target().await?;
                self.check_nodes(&mut tx, nodes).await
            };
            return Ok(MoveStatus {
                stage: MoveStage::Prepared,
                problem: checked.await.err().map(reason),
                ..status
            });
        };
        status.stage =
            if MOVE_HOLD.at().exists(&mut tx).await? { MoveStage::Held } else { MoveStage::Switching };
        status.problem =
            tx.get(&MOVE_PROBLEM.key()).await?.map(|text| String::from_utf8_lossy(&text).into_owned());
        for engine in [&self.mail, &self.config] {
            let progress = async {
                let mut tx = engine.target().begin();
                let is_claimed = MoveRecord::read(&mut tx, engine.role())
                    .await?
                    .is_some_and(|found| found.id == record.id);
                Ok(CopyProgress::read(&mut tx, engine.role())
                    .await?
                    .filter(|_| is_claimed)
                    .unwrap_or_default())
            };
            let progress = match progress.await {
                Ok(progress) => progress,
                Err(error) => {
                    return Ok(MoveStatus {
                        stage: MoveStage::Copying,
                        problem: Some(reason(error)),
                        ..status
                    });
                }
            };
            status.pairs += progress.pairs;
            if !progress.is_compared && record.phase == Phase::Copying {
                status.stage = MoveStage::Copying;
            }
        }
        Ok(status)
    }
}

/// Returns the text of an error for an operator.
pub(super) fn reason(error: Error) -> String {
    match error {
        Error::Invalid(text) => text.into_owned(),
        error => error.to_string(),
    }
}
