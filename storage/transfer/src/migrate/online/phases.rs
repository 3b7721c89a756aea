//! Changes the phases of a move. The record of the old mail database decides; that of the directory follows it.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::moving::{MOVES, MoveRecord, MovingEngine, Phase};
use sterna_storage_kv::table::{Rest, presets};
use sterna_storage_kv::{Engine, tables};
use sterna_storage_types::{Result, boxed};

tables! {
    /// In the old database: the id of the last move.
    pub(crate) LAST_MOVE: u64 {
        key: [b"wc"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In the old database: the operator has asked not to switch yet.
    pub(crate) MOVE_HOLD: () {
        key: [b"wh"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In the old database: why the move does not advance.
    pub(crate) MOVE_PROBLEM: Bytes {
        key: [b"we"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In the old database: the lease of the node that copies.
    pub(crate) MOVE_LEASE: Bytes {
        key: [b"wl"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In the new database: the node of a process that is prepared, by the key of its heartbeat.
    pub(crate) PREPARED_PROCESSES: u64 {
        key: [b"wn", heartbeat: Rest],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

/// The move that this node is prepared for; cheap to clone.
#[derive(Clone)]
pub struct OnlineMove {
    /// The mail database.
    pub mail: Arc<MovingEngine>,
    /// The database of the directory.
    pub config: Arc<MovingEngine>,
    /// Describes the new engine for operators.
    pub destination: String,
}

#[boxed]
impl OnlineMove {
    /// Returns whether this node uses only the new engine.
    pub fn has_moved(&self) -> bool {
        self.mail.has_moved() && self.config.has_moved()
    }

    /// See [`MovingEngine::switch_if_arrived`]. If the new engine does not answer, the old one decides.
    pub async fn switch_if_arrived(&self) {
        if let Err(error) = tokio::try_join!(self.mail.switch_if_arrived(), self.config.switch_if_arrived()) {
            // Meaning: the move of the metadata cannot go on.
            // Remedy: check the new database.
            tracing::warn!(%error, "the database of metadata.move_to does not answer");
        }
    }

    /// Returns the record of the old mail database, if the move has been started.
    pub async fn record(&self) -> Result<Option<MoveRecord>> {
        Ok(read(&self.mail).await?.filter(|record| record.phase != Phase::Arrived))
    }

    /// Ends an attempt to switch, and lets the directory follow. Returns the record if both are being copied.
    pub(super) async fn settle(&self) -> Result<Option<MoveRecord>> {
        // Read first: if it is frozen, the attempt that has frozen it is decided by the lines below.
        let config = read(&self.config).await?;
        let mut mail = read(&self.mail).await?;
        while let Some(record @ MoveRecord { phase: Phase::Frozen(_), .. }) = mail {
            replace(&self.mail, mail, Some(record.with(Phase::Copying))).await?;
            mail = read(&self.mail).await?;
        }
        let follows = config == mail || replace(&self.config, config, mail).await?;
        // These calls switch this node if the move is decided.
        tokio::try_join!(self.mail.read_version(), self.config.read_version())?;
        Ok(mail.filter(|record| follows && record.is_leaving()))
    }
}

pub(super) async fn read(engine: &MovingEngine) -> Result<Option<MoveRecord>> {
    engine.source().run(async |tx| MoveRecord::read(tx, engine.role()).await).await
}

/// Changes the record of an old database if it is `from`. Returns whether it is `to` afterwards.
pub(super) async fn replace(
    engine: &MovingEngine,
    from: Option<MoveRecord>,
    to: Option<MoveRecord>,
) -> Result<bool> {
    let source = engine.source();
    let replace = source.run_idempotent(async |tx| {
        let found = MoveRecord::read(tx, engine.role()).await?;
        match to {
            _ if found != from => return Ok(found == to),
            Some(to) => MOVES.at(engine.role()).set(tx, &to),
            None => MOVES.at(engine.role()).clear(tx),
        }
        Ok(true)
    });
    replace.await
}
