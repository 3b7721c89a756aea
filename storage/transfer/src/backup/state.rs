//! The state of backups that all nodes share: the last successful backup, and the last failure.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Database, Transaction, tables};
use sterna_storage_types::{Result, Timestamp, boxed};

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
    /// An object that this standby has copied.
    pub(crate) STANDBY_OBJECTS: CopiedObject {
        key: [b"ko", object: ObjectName],
        database: Node, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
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

    /// Records a successful backup.
    pub(super) async fn succeeded(db: &Database, summary: BackupSummary, target: &str) -> Result<()> {
        let state = Self { last: Some(summary), target: target.to_owned(), failure: None };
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
