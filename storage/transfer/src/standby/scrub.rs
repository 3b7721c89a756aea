//! Reads and authenticates the objects in a standby's own bucket at regular intervals. A damaged copy no longer
//! counts as copied, and is copied again. Standbys with the same bucket divide the objects by shards.
//! The originals in a former primary region's bucket are read once, even without scrubs.

use std::sync::atomic::Ordering;
use std::time::Duration;

use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::{Database, Pager};
use sterna_storage_types::{Error, Result, Timestamp};

use super::body_copy::{BodyCopy, STANDBY_PAGE, is_copied};
use super::lost::is_needed;
use super::other_standbys::BEGUN;
use crate::backup::state::{STANDBY_OBJECTS, STANDBY_SCRUB, ScrubState};
use crate::backup::{ADOPTED, CopiedObject, Findings};

/// Interval at which a standby looks whether a scrub is due, and whether its findings are repaired.
const SCRUB_CHECK_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 20 } else { 30_000 });
/// An object counts as damaged if reading it fails this often in a row, although the bucket answers.
const READ_ATTEMPTS: u32 = 3;

impl BodyCopy {
    /// Runs the scrubs that are due, forever.
    pub(super) async fn scrub_at_intervals(&self) {
        let Some(interval) = self.scrub_interval else { return };
        let mut failures = 0;
        loop {
            tokio::time::sleep(SCRUB_CHECK_INTERVAL).await;
            if let Err(error) = Box::pin(self.scrub_if_due(interval, &mut failures)).await {
                tracing::debug!(%error, "cannot scrub the copy of bodies, trying again later");
            }
        }
    }

    /// Authenticates the originals that count by their length, forever. Their region may have found damage that the
    /// metadata lacks, and a standby without records may have written them. This follows the comparison, since
    /// reading a large bucket takes days, in which later mail needs its copy and a switch must be possible.
    pub(super) async fn check_originals(&self) {
        let mut failures = 0;
        loop {
            tokio::time::sleep(SCRUB_CHECK_INTERVAL).await;
            if !self.has_unread.swap(false, Ordering::Relaxed) {
                continue;
            }
            let mut position = None;
            while let Err(error) = Box::pin(self.read_originals(&mut position, &mut failures)).await {
                tracing::debug!(%error, "cannot check the former primary region's objects, trying again later");
                tokio::time::sleep(SCRUB_CHECK_INTERVAL).await;
            }
        }
    }

    /// Reads the unread objects of this node's shards after `position`, and advances that.
    async fn read_originals(&self, position: &mut Option<Vec<u8>>, failures: &mut u32) -> Result<()> {
        if !self.is_former_primary_bucket().await? {
            return Ok(());
        }
        let rate = TransferRate::new(Some(self.scrub_octets_per_second));
        let mut pager = Pager::new(STANDBY_OBJECTS.all().after(position.as_deref()), STANDBY_PAGE);
        while let Some(page) = pager.next(&self.records).await? {
            for (key, _) in page {
                let name = STANDBY_OBJECTS.parse(&key)?;
                if self.owns(name) && self.record_of(name).await?.is_some_and(|record| record.hash == ADOPTED)
                {
                    self.scrub_object(name, &rate, failures).await?;
                }
                *position = Some(key.to_vec());
            }
        }
        Ok(())
    }

    /// Records that an object was authenticated, if it still counts by its length.
    async fn note_sound(&self, name: ObjectName, sound: CopiedObject) -> Result<()> {
        let note = self.records.run_idempotent(async |tx| {
            if STANDBY_OBJECTS.at(name).get(tx).await?.is_some_and(|record| record.hash == ADOPTED) {
                STANDBY_OBJECTS.at(name).set(tx, &sound);
            }
            Ok(())
        });
        note.await
    }

    /// Follows the findings in the standbys' buckets, forever.
    pub(super) async fn follow_findings(&self) {
        let findings = Findings::new(&self.metadata, Place::Standby);
        let rate = TransferRate::new(Some(self.scrub_octets_per_second));
        loop {
            tokio::time::sleep(SCRUB_CHECK_INTERVAL).await;
            let Ok(paths) = findings.paths().await else { continue };
            // The damaged copies without a finding wait in the queue too.
            if paths.is_empty()
                && !self.is_copying()
                && let Err(error) = findings.resolve_overflow().await
            {
                tracing::debug!(%error, "cannot end the overflow of findings");
            }
            for path in paths {
                let Some(name) = ObjectName::from_path(&path) else { continue };
                match Box::pin(self.is_settled(name, &rate)).await {
                    Ok(true) if self.owns(name) => findings.resolve(&path).await,
                    Ok(_) => {}
                    Err(error) => tracing::debug!(%error, object = %path, "cannot check a damaged copy"),
                }
            }
        }
    }

    /// Takes back the trust in objects that were damaged in the primary region's bucket, and that this node has not
    /// read. After a switch, that bucket is its own, and an earlier release has kept no record of its findings.
    pub(super) async fn doubt_reported(&self, replica: &Database) -> Result<()> {
        for path in Findings::new(replica, Place::Bodies).paths().await? {
            if let Some(name @ (ObjectName::Body(_) | ObjectName::Segment(_))) = ObjectName::from_path(&path)
                && self.record_of(name).await?.is_none_or(|record| record.hash == ADOPTED)
            {
                self.record(name, CopiedObject { octets: 0, hash: BEGUN }).await?;
            }
        }
        Ok(())
    }

    /// Returns whether an object with a finding is sound again or deleted. Reads it if it counts as copied, because
    /// another standby with the same bucket may have found the damage.
    async fn is_settled(&self, name: ObjectName, rate: &TransferRate) -> Result<bool> {
        if is_copied(&self.records, name).await? {
            // The standby that has reported it has made the other attempts.
            let mut failures = READ_ATTEMPTS;
            self.scrub_object(name, rate, &mut failures).await?;
        }
        Ok(is_copied(&self.records, name).await? || !is_needed(&self.metadata, name).await?)
    }

    /// Begins or continues a scrub. The first one is due an interval after the first call.
    async fn scrub_if_due(&self, interval: Duration, failures: &mut u32) -> Result<()> {
        let now = self.metadata.now().await?;
        let state = STANDBY_SCRUB.at().get_snapshot(&mut self.records.begin()).await?;
        if let Some(ScrubState { saved, position, .. }) = state.filter(|state| state.saved <= now) {
            if position.is_none() && now.since(saved) < interval {
                return Ok(());
            }
            let rate = TransferRate::new(Some(self.scrub_octets_per_second));
            let mut pager = Pager::new(STANDBY_OBJECTS.all().after(position.as_deref()), STANDBY_PAGE);
            while let Some(page) = pager.next(&self.records).await? {
                for (key, _) in page {
                    let name = STANDBY_OBJECTS.parse(&key)?;
                    if self.owns(name) && is_copied(&self.records, name).await? {
                        self.scrub_object(name, &rate, failures).await?;
                        self.save_scrub(saved, Some(key.to_vec())).await?;
                    }
                }
            }
            self.scrub_keys().await?;
        }
        let saved = self.metadata.now().await?;
        self.save_scrub(saved, None).await
    }

    async fn save_scrub(&self, saved: Timestamp, position: Option<Vec<u8>>) -> Result<()> {
        let state = ScrubState { saved, position, has_gaps: false };
        let save = self.records.run_idempotent(async |tx| {
            STANDBY_SCRUB.at().set(tx, &state);
            Ok(())
        });
        save.await
    }

    async fn scrub_object(&self, name: ObjectName, rate: &TransferRate, failures: &mut u32) -> Result<()> {
        let health = self.keys().await?.authenticate(&self.target, name, rate).await;
        if let Some(sound) = health.as_ref().ok().filter(|health| health.damage.is_none()) {
            self.note_sound(name, CopiedObject { octets: sound.octets, hash: *sound.hash.as_bytes() })
                .await?;
        } else {
            // A folder that is not mounted, or a bucket that does not answer, has lost nothing.
            self.target.ensure_available().await?;
        }
        let what = match health {
            Ok(health) => health.damage.filter(|damage| !damage.is_due_to_keys()).map(|damage| damage.what),
            Err(Error::NotFound(_)) => Some("it is missing".to_owned()),
            Err(error) if *failures + 1 < READ_ATTEMPTS => {
                *failures += 1;
                return Err(error);
            }
            Err(error) => Some(error.to_string()),
        };
        *failures = 0;
        let Some(what) = what else { return Ok(()) };
        if is_needed(&self.replica()?, name).await? {
            // Meaning: the scrub has found it, and the standby copies `object` again.
            // Remedy: check the disk or the bucket of the standby.
            tracing::error!(object = %name.path(), %what, "damaged object in the standby's copy of bodies");
            self.record(name, CopiedObject { octets: 0, hash: BEGUN }).await?;
            self.queue.require(name);
            Findings::new(&self.metadata, Place::Standby).report(&name.path(), &what).await;
        }
        Ok(())
    }
}
