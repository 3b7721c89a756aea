//! The state of backups that all nodes share: the last successful backup, and the last failure.
//! | key | value |
//! | --- | --- |
//! | `k s` | [`BackupState`] |
//! | `k h` | lease of the node that makes a backup |
//! | `k r node` | the node's request for a backup |
//! | `k m object` | id of a multipart upload to the target |
//! | `k f id` | an id that the installation had before its bodies moved to another region's bucket |
//! | `k o object` | on a standby, in its own database: an object that it has copied |

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange, KeyReader, KeyWriter, Transaction};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::records::BackupSummary;

fn writer(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::BACKUP).u8(kind)
}

pub(super) fn lease() -> Bytes {
    writer(b'h').finish()
}

pub(super) fn request(node: u64) -> Bytes {
    writer(b'r').u64(node).finish()
}

pub(super) fn requests() -> KeyRange {
    KeyRange::prefix(&writer(b'r').finish())
}

/// Returns the key that records a former id of the installation.
pub(crate) fn former_id(id: [u8; 16]) -> Bytes {
    writer(b'f').fixed(&id).finish()
}

pub(super) fn upload_prefix() -> KeyWriter {
    writer(b'm')
}

/// Returns the object name that is encoded in a `k m` or `k o` key.
pub(crate) fn object_of(key: &[u8]) -> Result<ObjectName> {
    let mut reader = KeyReader::new(key, subspace::BACKUP)?;
    reader.u8()?;
    ObjectName::read(reader)
}

/// Returns the key under which a standby records its copy of this object.
pub(crate) fn copy(name: ObjectName) -> Bytes {
    name.append_to(writer(b'o')).finish()
}

pub(crate) fn copies() -> KeyRange {
    KeyRange::prefix(&writer(b'o').finish())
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
        let value = db.begin().get_snapshot(&writer(b's').finish()).await?;
        value.map(|value| Self::decode(&value)).transpose().map(Option::unwrap_or_default)
    }

    /// Records a successful backup.
    pub(super) async fn succeeded(db: &Database, summary: BackupSummary, target: &str) -> Result<()> {
        let state = Self { last: Some(summary), target: target.to_owned(), failure: None };
        db.run_idempotent(async |tx| {
            tx.set(writer(b's').finish(), state.encode());
            Ok(())
        })
        .await
    }

    /// Records a failure.
    pub async fn failed(db: &Database, reason: &str) -> Result<()> {
        let failure = FailedBackup { at: Timestamp::now(), reason: reason.chars().take(1000).collect() };
        db.run_idempotent(async |tx: &mut Transaction| {
            let key = writer(b's').finish();
            let value = tx.get(&key).await?;
            let state = value.map(|value| Self::decode(&value)).transpose()?.unwrap_or_default();
            tx.set(key, Self { failure: Some(failure.clone()), ..state }.encode());
            Ok(())
        })
        .await
    }
}
