//! A migration copies a source installation to a target installation. It leaves markers in both, so that at
//! most one of them serves clients at any time.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::moving::{DatabaseRole, MoveRecord, Phase};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Database, Transaction, tables};
use sterna_storage_types::{Error, Result, boxed};

tables! {
    /// In a retired source: where it was migrated to.
    pub(crate) SOURCE_MARKER: SourceMarker {
        key: [b"ws"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In a target: id and progress of the migration.
    pub(crate) TARGET_MARKER: TargetMarker {
        key: [b"wt"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In a target: length and hash of an object that was copied and read back.
    pub(crate) MIGRATED_OBJECTS: Bytes {
        key: [b"wo", object: ObjectName],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In a target: the id of an unfinished multipart upload.
    pub(crate) MIGRATION_UPLOADS: Bytes {
        key: [b"wu", object: ObjectName],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In a target: the backup that is being copied.
    pub(crate) RESTORE_PLAN: RestorePlan {
        key: [b"wr"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In a target: a range of keys of that backup that is not copied yet.
    pub(crate) RESTORE_PARTS: RestorePart {
        key: [b"wq", number: u32],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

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
pub(crate) struct SourceMarker {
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
pub(crate) struct TargetMarker {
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

/// The version of a target's marker that keeps releases before 1.1 out. Its content is that of version 1. Their servers,
/// migrations and restores all read the marker first, and stop at a version that they do not know.
const EXCLUSIVE_VERSION: u8 = 2;

impl Record for TargetMarker {
    const VERSION: u8 = 1;

    fn is_newer(value: &[u8]) -> bool {
        value.first().is_some_and(|version| *version > EXCLUSIVE_VERSION)
    }

    fn decode_older(version: u8, content: &[u8]) -> Result<Self> {
        if version != EXCLUSIVE_VERSION {
            return Err(Error::Corrupt(format!("unknown record version {version}").into()));
        }
        Self::decode(&[&[Self::VERSION], content].concat())
    }
}

impl TargetMarker {
    /// Encodes the marker with [`EXCLUSIVE_VERSION`].
    pub(super) fn encode_exclusive(&self) -> Bytes {
        [&[EXCLUSIVE_VERSION], &self.encode()[1..]].concat().into()
    }
}

/// What the processes of a restore copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestorePlan {
    /// Identifies the content of the backup.
    pub(super) backup: [u8; 32],
    /// The plan is void if the target's marker has another run, because that run may have written anything.
    pub(super) run: [u8; 16],
    /// Whether all parts are copied. The run then changes the restored data.
    pub(super) is_copied: bool,
}

impl Record for RestorePlan {
    const VERSION: u8 = 1;
}

impl RestorePlan {
    /// Reads the plan, unless it is void.
    pub(super) async fn read(tx: &mut Transaction) -> Result<Option<RestorePlan>> {
        tx.read_ahead(|| [TARGET_MARKER.key(), RESTORE_PLAN.key()]);
        let run = TARGET_MARKER.at().get(tx).await?.map(|marker| marker.run);
        Ok(RESTORE_PLAN.at().get(tx).await?.filter(|plan| Some(plan.run) == run))
    }
}

/// The keys of a part that are left to copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestorePart {
    pub(super) begin: Vec<u8>,
    pub(super) end: Vec<u8>,
    /// A random number of the process that has taken the part.
    pub(super) holder: Option<u64>,
    /// Rises while the holder is alive.
    pub(super) renewals: u64,
}

impl Record for RestorePart {
    const VERSION: u8 = 1;
}

/// What allows a process to write to a target. Each of its transactions checks that.
#[derive(Clone, Copy)]
pub(super) enum Permit {
    /// This run is the latest.
    Run([u8; 16]),
    /// This backup is still being copied.
    Backup([u8; 32]),
}

impl Permit {
    pub(super) async fn check(self, tx: &mut Transaction) -> Result<()> {
        let holds = match self {
            Self::Run(run) => TARGET_MARKER.at().get(tx).await?.is_some_and(|marker| marker.run == run),
            Self::Backup(backup) => {
                RestorePlan::read(tx).await?.is_some_and(|plan| plan.backup == backup && !plan.is_copied)
            }
        };
        if holds { Ok(()) } else { Err(Error::Invalid("another run has taken over this migration".into())) }
    }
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
        if let Some(left) = SOURCE_MARKER.at().get(tx).await? {
            return Ok(MigrationState::Retired(left.to));
        }
        let is_partial = TARGET_MARKER.at().get(tx).await?.is_some_and(|marker| !marker.is_whole);
        Ok(if is_partial { MigrationState::Incomplete } else { MigrationState::Active })
    })
    .await
}

/// Keeps releases before 1.1 from starting on this mail database, by the marker of a finished migration.
#[boxed]
pub async fn exclude_older_releases(db: &Database) -> Result<()> {
    db.run_idempotent(async |tx| {
        let finished =
            TargetMarker { id: [0; 16], run: [0; 16], source: None, next: Vec::new(), is_whole: true };
        let stored = tx.get(&TARGET_MARKER.key()).await?;
        let exclusive = stored.as_deref().map_or(Ok(finished), TargetMarker::decode)?.encode_exclusive();
        if stored.as_ref() != Some(&exclusive) {
            tx.set(TARGET_MARKER.key(), exclusive);
        }
        Ok(())
    })
    .await
}

/// Lets a retired installation serve again. Fails with `Invalid` if it was not retired. The caller must know
/// that the new installation has never served clients, or must accept the loss of all data that the new
/// installation has received.
#[boxed]
pub async fn reactivate_source(db: &Database) -> Result<()> {
    db.run_idempotent(async |tx| {
        if SOURCE_MARKER.at().get(tx).await?.is_none() {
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
        SOURCE_MARKER.at().clear(tx);
        Ok(())
    })
    .await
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
