//! A migration copies a source installation to a target installation. It leaves markers in both, so that at
//! most one of them serves clients at any time.
//!
//! | key | value |
//! | --- | --- |
//! | `w s` | in a retired source: where it was migrated to |
//! | `w t` | in a target: id and progress of the migration |
//! | `w o name` | in a target: an object that was copied and read back |
//! | `w u name` | in a target: id of an unfinished multipart upload |

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::moving::{DatabaseRole, MoveRecord, Phase};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange, KeyWriter, Transaction};
use sterna_storage_types::{Error, Result, boxed};

const SOURCE: u8 = b's';
const TARGET: u8 = b't';
const OBJECT: u8 = b'o';
const UPLOAD: u8 = b'u';

/// Whether an installation may serve clients, according to its migration markers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MigrationState {
    /// It may serve.
    Active,
    /// It must not serve: it was migrated to the destination that the string describes.
    Retired(String),
    /// It must not serve yet: it is the target of an unfinished migration.
    Incomplete,
    /// It is being moved while it serves. Only nodes that know the destination may serve.
    Moving,
}

/// Marker of a retired source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SourceMarker {
    /// Id of the migration.
    pub(super) migration: [u8; 16],
    /// Where the source was migrated to, for display.
    pub(super) to: String,
}

impl Record for SourceMarker {
    const VERSION: u8 = 1;
}

/// Marker of a target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TargetMarker {
    /// Id of the migration, the same in all its runs.
    pub(super) id: [u8; 16],
    /// Id of the latest run. Earlier runs must not write any more.
    pub(super) run: [u8; 16],
    /// Id of the cluster that owns the source's bucket, once it is known.
    pub(super) source: Option<[u8; 16]>,
    /// Key at which the next run resumes; empty if the run starts at the first key.
    pub(super) next: Vec<u8>,
    /// Whether the migration is complete.
    pub(super) is_whole: bool,
}

impl Record for TargetMarker {
    const VERSION: u8 = 1;
}

/// Returns whether the installation may serve, according to its mail database. A server calls this twice:
/// before it starts serving, and after its first heartbeat in that database. The two checks ensure that it
/// never serves during a migration.
#[boxed]
pub async fn standing(db: &Database) -> Result<MigrationState> {
    db.run(async |tx| {
        match MoveRecord::read(tx, DatabaseRole::Mail).await?.map(|record| record.phase) {
            Some(Phase::Copying | Phase::Frozen(_)) => return Ok(MigrationState::Moving),
            Some(Phase::Filling) => return Ok(MigrationState::Incomplete),
            _ => {}
        }
        if let Some(left) = left(tx).await? {
            return Ok(MigrationState::Retired(left.to));
        }
        let is_partial = target_marker(tx).await?.is_some_and(|marker| !marker.is_whole);
        Ok(if is_partial { MigrationState::Incomplete } else { MigrationState::Active })
    })
    .await
}

/// Lets a retired installation serve again. Fails with `Invalid` if it was not retired. The caller must know
/// that the new installation has never served clients, or must accept the loss of all data that the new
/// installation has received.
#[boxed]
pub async fn reactivate_source(db: &Database) -> Result<()> {
    db.run_idempotent(async |tx| {
        if left(tx).await?.is_none() {
            return Err(Error::Invalid("this installation was not retired by a migration".into()));
        }
        if MoveRecord::read(tx, DatabaseRole::Mail)
            .await?
            .is_some_and(|record| record.phase != Phase::Arrived)
        {
            let text =
                "this installation was moved while it served: use `sterna move cancel`, or move it back";
            return Err(Error::Invalid(text.into()));
        }
        clear_left(tx);
        Ok(())
    })
    .await
}

pub(super) async fn left(tx: &mut Transaction) -> Result<Option<SourceMarker>> {
    tx.get(&key(SOURCE).finish()).await?.map(|value| SourceMarker::decode(&value)).transpose()
}

pub(super) fn set_left(tx: &mut Transaction, left: &SourceMarker) {
    tx.set(key(SOURCE).finish(), left.encode());
}

pub(super) fn clear_left(tx: &mut Transaction) {
    tx.clear(key(SOURCE).finish());
}

pub(super) async fn target_marker(tx: &mut Transaction) -> Result<Option<TargetMarker>> {
    tx.get(&key(TARGET).finish()).await?.map(|value| TargetMarker::decode(&value)).transpose()
}

pub(super) fn set_target_marker(tx: &mut Transaction, marker: &TargetMarker) {
    tx.set(key(TARGET).finish(), marker.encode());
}

fn key(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::MIGRATION).u8(kind)
}

/// Returns the key that marks an object as copied and read back. `name` appends the object's name to the key.
pub(crate) fn copied_object(name: impl FnOnce(KeyWriter) -> KeyWriter) -> Bytes {
    name(key(OBJECT)).finish()
}

pub(crate) fn copied_objects() -> KeyRange {
    KeyRange::prefix(&key(OBJECT).finish())
}

/// Begins a key that holds the id of an unfinished multipart upload.
pub(crate) fn upload_prefix() -> KeyWriter {
    key(UPLOAD)
}

pub(crate) fn uploads() -> KeyRange {
    KeyRange::prefix(&key(UPLOAD).finish())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn migration_markers_round_trip(
            id: [u8; 16],
            run: [u8; 16],
            source: Option<[u8; 16]>,
            to in ".*",
            next in proptest::collection::vec(any::<u8>(), 0..200),
            is_whole: bool,
        ) {
            let left = SourceMarker { migration: id, to };
            prop_assert_eq!(SourceMarker::decode(&left.encode())?, left);
            let marker = TargetMarker { id, run, source, next, is_whole };
            prop_assert_eq!(TargetMarker::decode(&marker.encode())?, marker);
        }
    }
}
