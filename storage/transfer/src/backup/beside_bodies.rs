//! A target in the bucket or folder of the bodies. Its backups have only the metadata, and an empty list of objects.
//! They find their bodies in place, because garbage collection delays each deletion.

use std::sync::Arc;

use sterna_storage_bodies::{BACKUPS_FOLDER, BodyStoreConfig, Bucket, MAIL_RESERVE_OCTETS, has_free_space};
use sterna_storage_kv::Database;
use sterna_storage_types::{ClusterKey, Error, Result, Timestamp, boxed};

use super::moment::{Moment, choose};
use super::target::{BackupTarget, BesideBodies};

/// Days (UTC) with backups beside the bodies. Each day's first backup reads all metadata, so no value is older.
///
/// Past the limit: the backup is deleted, unless it is the newest.
pub const BACKUP_DAYS_BESIDE_BODIES: u32 = 7;

impl BesideBodies {
    /// Returns whether a backup has reached its age. A date far in the future is as wrong as one in the past.
    pub(super) fn is_outdated(&self, moment: Moment) -> bool {
        let now = Timestamp::now();
        now.since(moment.at) >= self.deletion_delay
            || now.day().abs_diff(moment.at.day()) >= BACKUP_DAYS_BESIDE_BODIES
    }

    /// Fails unless the bodies are this installation's. Otherwise they are another's, or are not mounted.
    pub(super) async fn check_owner(&self, installation: [u8; 16]) -> Result<()> {
        if !self.bodies.is_shared() || self.bodies.owner().await? == Some(installation) {
            return Ok(());
        }
        let name = self.bodies.name();
        Err(Error::Unavailable(format!("{name} lacks the ownership marker of this installation").into()))
    }
}

#[boxed]
impl BackupTarget {
    /// Creates the target within the body storage `bodies`, which has these settings. Sends no request.
    pub fn beside_bodies(bodies: Bucket, config: BodyStoreConfig, cluster_key: ClusterKey) -> Self {
        let mut target = Self::new(bodies.subfolder(BACKUPS_FOLDER), cluster_key);
        let BodyStoreConfig { deletion_delay, folder, shortened_delay, .. } = config;
        let yields_all = shortened_delay.is_some();
        target.beside = Some(Arc::new(BesideBodies { bodies, deletion_delay, folder, yields_all }));
        target
    }

    /// Returns whether the backups have copies of the bodies.
    pub fn copies_bodies(&self) -> bool {
        self.beside.is_none()
    }

    /// Returns the storage in which the backups find their bodies.
    pub(super) fn bodies(&self) -> &Bucket {
        self.beside.as_ref().map_or(&self.bucket, |beside| &beside.bodies)
    }

    /// Returns whether the target is on the disk of the bodies, and must leave the remaining space to mail.
    pub(super) async fn must_yield(&self) -> bool {
        let folder = self.beside.as_ref().and_then(|beside| beside.folder.clone());
        !has_free_space(folder, MAIL_RESERVE_OCTETS).await
    }

    /// Returns whether all backups must be deleted now.
    pub(super) async fn must_yield_all(&self) -> bool {
        self.beside.as_ref().is_some_and(|beside| beside.yields_all) && self.must_yield().await
    }

    /// Returns the time of the backup or restore point that was made last. Gives up soon if the target fails.
    async fn newest_time(&self) -> Result<Option<Timestamp>> {
        Ok(self.with_brief_retries().moments().await?.pop().map(|moment| moment.at))
    }

    /// Returns whether this target has a later state than `other` for a restore to the time `at`. A state that follows
    /// a promotion is later than any of the former primary region, which may have gone on making backups.
    pub async fn has_later_state(&self, other: &Self, at: Option<Timestamp>) -> Result<bool> {
        let [own, other] = [self, other].map(|target| target.with_brief_retries().with_spares());
        let ours = choose(&own.restorable_moments().await?, at);
        let theirs = choose(&other.restorable_moments().await?, at);
        let (Some(ours), Some(theirs)) = (ours, theirs) else { return Ok(ours.is_some()) };
        let our_losses = own.losses_at(ours).await.ok();
        let their_losses = other.losses_at(theirs).await.ok();
        Ok(match our_losses.zip(their_losses) {
            Some((our_losses, their_losses)) => (our_losses, ours.at) > (their_losses, theirs.at),
            None => ours.at > theirs.at,
        })
    }

    /// Returns whether the installation with the database `db` has backups here that have reached their age, and has
    /// made none for a day. Otherwise another region may be writing one.
    pub async fn has_outdated(&self, db: &Database) -> Result<bool> {
        let is_idle = |at: Timestamp| Timestamp::now().day().abs_diff(at.day()) > 1;
        Ok(self.newest_time().await?.is_some_and(is_idle)
            && !self.outdated().await?.is_empty()
            && self.belongs_to(db).await?)
    }

    pub(super) async fn outdated(&self) -> Result<Vec<Moment>> {
        let Some(beside) = &self.beside else { return Ok(Vec::new()) };
        let are_all = self.must_yield_all().await;
        Ok(self
            .moments()
            .await?
            .into_iter()
            .filter(|moment| are_all || beside.is_outdated(*moment))
            .collect())
    }
}
