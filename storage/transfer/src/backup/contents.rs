//! Opens a backup so that the stores can read it as they read a running installation.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::Directory;
use sterna_storage_groupware::GroupwareStore;
use sterna_storage_kv::{Database, release};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::engine::BackupEngine;
use super::moment::{Moment, choose};
use super::object_list::ObjectList;
use super::records::BackupSummary;
use super::target::BackupTarget;
use crate::migrate::{InstallationDatabases, SharedCopy};

/// Octets of decrypted bodies that an open backup keeps in memory.
const CACHE_OCTETS: u64 = 4 << 20;
/// Most parts into which a restore divides the metadata.
const MOST_PARTS: usize = 256;
/// Fewest pieces in such a part.
const PART_PIECES: usize = if cfg!(test) { 2 } else { 32 };
/// Octets to which the first key of a part is cut, so that one transaction can list all parts.
const BOUND_OCTETS: usize = 128;

/// An open backup. Its stores are read-only.
pub struct BackupContents {
    /// Summary of the backup's content.
    pub summary: BackupSummary,
    /// Whether it is a restore point.
    pub is_point: bool,
    /// The metadata in the backup.
    pub databases: InstallationDatabases,
    /// Mailboxes.
    pub mail: MailStore,
    /// Calendars and address books.
    pub groupware: GroupwareStore,
    /// Message bodies.
    pub bodies: BodyStore,
    /// Domains, accounts, aliases.
    pub directory: Directory,
    /// What the spam filter has learned.
    pub spam: SpamStore,
    pub(super) target: BackupTarget,
    pub(super) moment: Moment,
    objects: ObjectList,
}

impl BackupContents {
    /// Returns whether some of the metadata that was read so far had to come from a spare.
    pub fn has_used_spare(&self) -> bool {
        self.target.has_used_spare.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed))
    }

    /// Prepares the copy of the metadata into `target`.
    pub async fn shared_copy(&self, target: InstallationDatabases) -> Result<SharedCopy> {
        let manifest = self.target.manifest_of(self.moment).await?;
        let mut bounds = self.target.bounds(manifest.mail, MOST_PARTS, PART_PIECES).await?;
        bounds.iter_mut().for_each(|bound| bound.truncate(BOUND_OCTETS));
        bounds.dedup();
        let tables = [manifest.directory, manifest.mail].into_iter();
        let tables = tables.chain(manifest.layers.iter().map(|layer| layer.table));
        let mut identity: String = tables.map(|table| table.to_string()).collect();
        // Another release may leave out other keys, so its parts do not count.
        identity.push_str(release::VERSION);
        let backup = match self.target.gaps {
            // The process that repairs the gaps must have seen them all, so it neither resumes nor shares the copy.
            Some(_) => rand::random(),
            None => *blake3::hash(identity.as_bytes()).as_bytes(),
        };
        Ok(SharedCopy { source: self.databases.clone(), target, backup, bounds })
    }

    /// Opens the list of the objects that hold message bodies.
    pub(super) async fn object_list(&self) -> Result<Arc<BackupEngine>> {
        self.objects.open(&self.target).await
    }
}

#[boxed]
impl BackupTarget {
    /// Returns the summaries of all complete backups, oldest first. A backup that cannot be read is listed
    /// with an error instead of a summary.
    pub async fn list(&self) -> Result<Vec<(Timestamp, Result<BackupSummary>)>> {
        let mut summaries = Vec::new();
        for moment in self.backups().await? {
            let at = moment.at;
            match self.manifest_of(moment).await {
                Ok(manifest) => summaries.push((at, Ok(manifest.summary))),
                Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => summaries.push((at, Err(error))),
                Err(error) => return Err(error),
            }
        }
        Ok(summaries)
    }

    /// Returns the times of all restore points, oldest first.
    pub async fn points(&self) -> Result<Vec<Timestamp>> {
        let moments = self.moments().await?;
        Ok(moments.into_iter().filter(|moment| moment.is_point).map(|moment| moment.at).collect())
    }

    /// Opens the backup that was made last. Also returns the time of the last restore point after it.
    pub async fn open_last_backup(&self) -> Result<Option<(BackupContents, Option<Timestamp>)>> {
        let moments = self.moments().await?;
        let Some(&backup) = moments.iter().rfind(|moment| !moment.is_point) else { return Ok(None) };
        let later_point = moments.last().filter(|last| last.is_point).map(|last| last.at);
        Ok(Some((self.with_spares().open_moment(backup).await?, later_point)))
    }

    /// Opens the newest backup or restore point that was taken at or before `at`, or the newest of all if `at`
    /// is `None`. Fails with `NotFound` if there is none.
    pub async fn open(&self, at: Option<Timestamp>) -> Result<BackupContents> {
        let moments = self.restorable_moments().await?;
        let found = choose(&moments, at)
            .ok_or_else(|| Error::NotFound("a backup from that time or earlier".into()))?;
        self.with_spares().open_moment(found).await
    }

    async fn open_moment(&self, found: Moment) -> Result<BackupContents> {
        let mut manifest = self.manifest_of(found).await?;
        release::check_readable("the backup", manifest.data_format, None)?;
        if found.is_point {
            // Its writer has not counted them. Damage in the counters must not keep other mail from returning.
            let counted = BackupEngine::count_messages(self, &manifest).await;
            manifest.summary.messages = counted.unwrap_or(manifest.summary.messages);
        }
        let mut parallel = self.clone();
        parallel.decodes_in_parallel = true;
        let mail = Database::new(BackupEngine::open(&parallel, manifest.mail, &manifest.layers).await?);
        let config = Database::new(BackupEngine::open(self, manifest.directory, &[]).await?);
        let settings = BodyStoreConfig { cache_octets: CACHE_OCTETS, ..BodyStoreConfig::default() };
        let bodies =
            BodyStore::open_copy(mail.clone(), self.bodies().clone(), self.cluster_key.clone(), settings)
                .await?;
        let settings = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        let mail_store = MailStore::new(mail.clone(), bodies.clone(), settings);
        Ok(BackupContents {
            summary: manifest.summary,
            is_point: found.is_point,
            groupware: GroupwareStore::new(mail_store.clone(), self.cluster_key.clone()),
            mail: mail_store,
            directory: Directory::open(config.clone()).await?.with_cluster_key(self.cluster_key.clone()),
            spam: SpamStore::new(mail.clone(), config.clone(), self.cluster_key.clone()),
            databases: InstallationDatabases { mail, config },
            bodies,
            target: self.clone(),
            moment: found,
            objects: ObjectList::of(&manifest),
        })
    }
}
