//! Orders the states of a former primary region's nodes by their versions. A node that had fallen behind has
//! an older state than the promoted region, and its records must not be mistaken for changes.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{Result, boxed};

use crate::moving::DatabaseRole;
use crate::record::Record;
use crate::table::{Row, presets};
use crate::{Database, tables};

tables! {
    /// Which versions of a former primary region's database are merged.
    MERGE_POSITIONS: Position {
        key: [b"cMp", is_mail: u8, era: u64],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
}

/// A version of a database.
#[derive(Debug, Clone, Copy)]
pub struct EraVersion {
    /// Rises with each data loss. Only versions of the same era are compared.
    pub era: u64,
    /// The version.
    pub version: u64,
}

#[derive(Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The last version that the promoted region has received.
    promoted: u64,
    /// The latest version whose merge has begun.
    begun: u64,
    /// The latest version whose changes are all applied.
    applied: u64,
}

impl Record for Position {
    const VERSION: u8 = 1;
}

/// What a merge does with a database of a former node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Treatment {
    /// It has nothing that the promoted region lacks.
    Skip,
    /// Its changes, or later ones, were applied before, or its age is unknown.
    Report,
    /// Its changes are applied now.
    Apply,
}

pub(crate) fn row(role: DatabaseRole, era: u64) -> Row<Position> {
    MERGE_POSITIONS.at(u8::from(role == DatabaseRole::Mail), era)
}

/// Records the last version that a promoted node had received of a database. May be repeated.
#[boxed]
pub async fn note_promotion(config: &Database, role: DatabaseRole, last: EraVersion) -> Result<()> {
    let stored = || row(role, last.era);
    let note = config.run_idempotent(async |tx| {
        let position = stored().get(tx).await?.unwrap_or_default();
        if position.promoted < last.version {
            stored().set(tx, &Position { promoted: last.version, ..position });
        }
        Ok(())
    });
    note.await
}

/// Decides what to do with a former state. If `may_apply` is set and the state is the latest so far, records that
/// its merge has begun.
#[boxed]
pub async fn begin(
    config: &Database,
    role: DatabaseRole,
    former: EraVersion,
    may_apply: bool,
) -> Result<Treatment> {
    let stored = || row(role, former.era);
    let version = former.version;
    let begin = config.run_idempotent(async |tx| {
        let Some(position) = stored().get(tx).await? else { return Ok(Treatment::Report) };
        if version <= position.promoted {
            return Ok(Treatment::Skip);
        }
        if !may_apply || version < position.begun || version <= position.applied {
            return Ok(Treatment::Report);
        }
        stored().set(tx, &Position { begun: version, ..position });
        Ok(Treatment::Apply)
    });
    begin.await
}

/// Records that all changes of a former state are applied.
#[boxed]
pub async fn finish(config: &Database, role: DatabaseRole, former: EraVersion) -> Result<()> {
    let stored = || row(role, former.era);
    let finish = config.run_idempotent(async |tx| {
        let position = stored().get(tx).await?.unwrap_or_default();
        stored().set(tx, &Position { applied: position.applied.max(former.version), ..position });
        Ok(())
    });
    finish.await
}
