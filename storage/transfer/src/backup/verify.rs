//! Verifies backups: reads everything that they need, and checks it against the stored checksums.

use std::collections::{BTreeMap, HashSet};

use futures::{StreamExt, stream};
use object_store::path::Path;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::{CopySide, ObjectCopier, TransferRate};
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::foreign_message::is_damage;
use super::recorded_copier::BACKUP_WHOLE_OCTETS;
use super::records::CopiedObject;
use super::sealing::BlobId;
use super::target::{BACKUP_CONCURRENCY, BackupTarget, blob_path, spare_path};

/// Maximum problems that a verification of backups lists.
const BACKUP_PROBLEMS_LISTED: usize = 1000;

/// A damaged or missing object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupProblem {
    /// The earliest backup that needs the object.
    pub backup: Timestamp,
    /// Description of the problem, including the name of the object.
    pub what: String,
}

/// Result of a verification.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BackupVerification {
    /// Backups verified.
    pub backups: u64,
    /// Pieces of metadata read.
    pub pieces: u64,
    /// Objects with message bodies checked.
    pub objects: u64,
    /// Total length of those objects, in octets.
    pub octets: u64,
    /// Total number of problems.
    pub problem_count: u64,
    /// The first `BACKUP_PROBLEMS_LISTED` problems.
    pub problems: Vec<BackupProblem>,
}

#[derive(Default)]
struct Verification {
    report: BackupVerification,
    seen: HashSet<BlobId>,
}

#[boxed]
impl BackupTarget {
    /// Verifies all backups and restore points. Reads all metadata and all objects with message bodies. With
    /// `is_quick`, checks only the existence and length of the body objects. Calls `progress` with the number of
    /// objects checked. Marks damaged and missing objects, so that the next backup writes them again.
    pub async fn verify(
        &self,
        is_quick: bool,
        octets_per_second: Option<u64>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<BackupVerification> {
        let mut run = Verification::default();
        let mut objects = BTreeMap::new();
        for moment in self.restorable_moments().await? {
            let at = moment.at;
            run.report.backups += u64::from(!moment.is_point);
            run.checked(at, self.check_spare(&moment.path()).await)?;
            let manifest = self.mark_if_damaged(&moment.path(), self.manifest_of(moment).await).await;
            let Some(manifest) = run.checked(at, manifest)? else { continue };
            for id in manifest.tables() {
                if !run.seen.insert(id) {
                    continue;
                }
                run.checked(at, self.check_spare(&blob_path(id)).await)?;
                let table = self.mark_if_damaged(&blob_path(id), self.table(id).await).await;
                let Some(table) = run.checked(at, table)? else { continue };
                for chunk in table.chunks {
                    if !run.seen.insert(chunk.id) {
                        continue;
                    }
                    run.report.pieces += 1;
                    run.checked(at, self.check_spare(&blob_path(chunk.id)).await)?;
                    let pairs = self.mark_if_damaged(&blob_path(chunk.id), self.pairs(chunk.id).await).await;
                    let Some(pairs) = run.checked(at, pairs)? else { continue };
                    if id == manifest.objects {
                        for (key, value) in pairs {
                            let entry = (ObjectName::of_key(&key)?, CopiedObject::decode(&value)?);
                            objects.entry(entry.0).or_insert((at, entry.1));
                        }
                    }
                }
            }
        }
        let copier = ObjectCopier {
            source: self.objects.clone(),
            target: self.objects.clone(),
            whole_octets: BACKUP_WHOLE_OCTETS,
            rate: TransferRate::new(octets_per_second),
        };
        let checks = objects.into_iter().map(|(name, (at, copied))| {
            let copier = &copier;
            async move {
                let outcome = check(copier, name, copied, is_quick).await;
                (at, copied.octets, self.mark_if_damaged(&name.path(), outcome).await)
            }
        });
        let mut checks = stream::iter(checks).buffer_unordered(BACKUP_CONCURRENCY);
        while let Some((at, octets, outcome)) = checks.next().await {
            run.checked(at, outcome)?;
            run.report.objects += 1;
            run.report.octets += octets;
            progress(run.report.objects);
        }
        drop(checks);
        Ok(run.report)
    }

    /// Reads the spare of an object, and marks the object if the spare is damaged. Sterna 1.0 has written none.
    async fn check_spare(&self, object: &Path) -> Result<()> {
        match self.read_copy(object, &spare_path(object)).await {
            Ok(_) | Err(Error::NotFound(_)) => Ok(()),
            Err(error) => self.mark_if_damaged(object, Err(error)).await,
        }
    }

    /// Marks an object if reading it has shown that it is damaged or missing. Returns `read` unchanged.
    async fn mark_if_damaged<T>(&self, object: &Path, read: Result<T>) -> Result<T> {
        if read.as_ref().is_err_and(is_damage) {
            self.mark_damaged(object).await;
        }
        read
    }
}

impl Verification {
    /// Records a damaged or missing object as a problem of `backup`. Any other error aborts the verification.
    fn checked<T>(&mut self, backup: Timestamp, outcome: Result<T>) -> Result<Option<T>> {
        match outcome {
            Ok(found) => Ok(Some(found)),
            Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => {
                self.report.problem_count += 1;
                if self.report.problems.len() < BACKUP_PROBLEMS_LISTED {
                    self.report.problems.push(BackupProblem { backup, what: error.to_string() });
                }
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

async fn check(copier: &ObjectCopier, name: ObjectName, copied: CopiedObject, is_quick: bool) -> Result<()> {
    if is_quick {
        return match copier.target.size(name).await? {
            Some(octets) if octets == copied.octets => Ok(()),
            Some(octets) => {
                let text = format!("object {} has {octets} octets instead of {}", name.path(), copied.octets);
                Err(Error::Corrupt(text.into()))
            }
            None => Err(Error::NotFound(format!("object {}", name.path()).into())),
        };
    }
    let hash = copier.hash(CopySide::Target, name, copied.octets).await.map_err(|(_, error)| error)?;
    if *hash.as_bytes() == copied.hash {
        return Ok(());
    }
    Err(Error::Corrupt(format!("object {} does not match its checksum", name.path()).into()))
}
