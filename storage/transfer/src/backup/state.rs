//! The state of backups that all nodes share: the last successful backup, and the last failure.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Database, Transaction, tables};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::moment::CLOCK_TOLERANCE;
use super::records::{BackupSummary, CopiedObject};

tables! {
    /// The results of the last backups.
    pub(crate) BACKUP_STATE: BackupState {
        key: [b"ks"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The lease of the node that makes a backup.
    pub(crate) BACKUP_LEASE: Bytes {
        key: [b"kh"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// How far the scrub of backups has come.
    pub(crate) BACKUP_SCRUB: ScrubState {
        key: [b"kc"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The lease of the node that scrubs the backups.
    pub(crate) BACKUP_SCRUB_LEASE: Bytes {
        key: [b"kl"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// The id of a multipart upload to the target. A standby has those to its bucket in its own database.
    pub(crate) BACKUP_UPLOADS: Bytes {
        key: [b"km", object: ObjectName],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// An id that the installation had before its bodies moved to another region's bucket.
    pub(crate) FORMER_IDS: () {
        key: [b"kf", id: [u8; 16]],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::OF_NODES
    }
    /// How often a single server has raised its generation.
    pub(crate) BACKUP_GENERATION: u64 {
        key: [b"lg"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// An object that this standby has copied.
    pub(crate) STANDBY_OBJECTS: CopiedObject {
        key: [b"ko", object: ObjectName],
        database: Node, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// How far this standby's scrub of its bucket has come.
    pub(crate) STANDBY_SCRUB: ScrubState {
        key: [b"kp"],
        database: Node, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

/// The progress of a scrub.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ScrubState {
    /// Between two scrubs: when the wait for the next one began, by the store clock.
    pub(crate) saved: Timestamp,
    /// The position of the last object that was checked; `None` between two scrubs.
    pub(crate) position: Option<Vec<u8>>,
    /// Whether the running scrub, or else the last one, has left out objects.
    #[serde(default)]
    pub(crate) has_gaps: bool,
}

impl Record for ScrubState {
    const VERSION: u8 = 1;
}

/// A backup that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedBackup {
    /// When it failed, by the wall clock.
    pub at: Timestamp,
    /// Why it failed.
    pub reason: String,
}

/// The latest successful and the latest failed backup of an installation.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BackupState {
    /// The last successful backup.
    pub last: Option<BackupSummary>,
    /// Name of the bucket or folder that contains the last successful backup.
    pub target: String,
    /// The last failure, if no backup has succeeded since.
    pub failure: Option<FailedBackup>,
    /// When the last successful backup began, by the store clock. Sterna 1.0 does not record it.
    #[serde(default)]
    began_in_store: Option<Timestamp>,
    /// Number of domains whose keys were erased at the last backup. Releases before 2.0 leave it at zero.
    #[serde(default)]
    pub(super) erased_keys: usize,
}

impl Record for BackupState {
    const VERSION: u8 = 1;
}

#[boxed]
impl BackupState {
    /// Reads the state.
    pub async fn load(db: &Database) -> Result<Self> {
        Ok(BACKUP_STATE.at().get_snapshot(&mut db.begin()).await?.unwrap_or_default())
    }

    /// Returns the age of the last successful backup. The store clock misses downtime, and the wall clock may have
    /// been wrong, so the higher age counts. Returns `None` without a backup, or if only a wrong date is known.
    pub async fn age(&self, db: &Database) -> Result<Option<Duration>> {
        let Some(last) = self.last else { return Ok(None) };
        let wall_now = Timestamp::now();
        let by_date = (last.at.since(wall_now) <= CLOCK_TOLERANCE).then(|| wall_now.since(last.at));
        let now = db.now().await?;
        Ok(by_date.max(self.began_in_store.map(|began| now.since(began))))
    }

    /// Returns the date of the last successful backup. A date that does not fit its `age` is corrected.
    pub fn date(&self, age: Option<Duration>) -> Option<Timestamp> {
        let by_age = Timestamp::now().minus(age?);
        self.last.map(|last| if last.at.since(by_age) > CLOCK_TOLERANCE { by_age } else { last.at })
    }

    /// Records a successful backup.
    pub(super) async fn succeeded(
        db: &Database,
        summary: BackupSummary,
        began_in_store: Timestamp,
        target: &str,
        erased_keys: usize,
    ) -> Result<()> {
        let state = Self {
            last: Some(summary),
            target: target.to_owned(),
            failure: None,
            began_in_store: Some(began_in_store),
            erased_keys,
        };
        db.run_idempotent(async |tx| {
            BACKUP_STATE.at().set(tx, &state);
            Ok(())
        })
        .await
    }

    /// Records a failure.
    pub async fn failed(db: &Database, reason: &str) -> Result<()> {
        let failure = FailedBackup { at: Timestamp::now(), reason: reason.chars().take(1000).collect() };
        db.run_idempotent(async |tx: &mut Transaction| {
            let state = BACKUP_STATE.at().get(tx).await?.unwrap_or_default();
            BACKUP_STATE.at().set(tx, &Self { failure: Some(failure.clone()), ..state });
            Ok(())
        })
        .await
    }
}
