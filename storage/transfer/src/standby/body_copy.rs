//! Copies the objects with message bodies to the standby's own bucket, as soon as the metadata refers to
//! them. When the primary region deletes an object, its copy is deleted too.
//!
//! Standbys with the same bucket divide the transfers by shards. Each still tracks every object, and counts it as
//! copied only once it or another standby has authenticated it. So a wrong division costs time, but no safety.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::{BucketOwnerId, CopySide, ExpectedOwner, ObjectClient, TransferRate};
use sterna_storage_bodies::{
    BODIES_BATCH, BodyStore, BodyStoreConfig, Bucket, UncopiedObjects, announce_standby, confirm_copy,
    is_known, naming_ranges, object_named_by, standbys_copying_to,
};
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::shards::{Shard, ShardSet};
use sterna_storage_kv::{Database, PageOptions, Pager, RangeOptions, Version, read_replica};
use sterna_storage_raft::{Group, Transport};
use sterna_storage_types::{ClusterKey, Error, Result, boxed};
use tokio::time::Instant;

use super::copy_queue::{CopyQueue, Origin, Wanted};
use super::journal_reader::{JOURNAL_INTERVAL, catch_up};
use super::lost::{DAMAGED, LOST, PrimaryBucket, is_needed, recorded_octets};
use super::other_standbys::{BEGUN, CopyState, OtherStandbys, answer_question};
use super::outstanding::Outstanding;
use crate::backup::state::STANDBY_OBJECTS;
use crate::backup::{CopiedObject, CopyOutcome, Findings, RecordedCopier};
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Objects that a standby copies in parallel. Each takes up to `BACKUP_WHOLE_OCTETS` of memory.
const STANDBY_CONCURRENCY: usize = 4;
/// Interval at which a standby compares all objects.
const STANDBY_COMPARE_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Interval at which a standby deletes the copies of objects that the primary region has deleted.
const STANDBY_DELETE_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 50 } else { 10_000 });
/// How long a standby waits before it repeats a failed comparison.
const STANDBY_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which a standby announces itself to the node that packs bodies.
const STANDBY_ANNOUNCE_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which a standby looks whether one of the lost objects is back.
const LOST_LOOK_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 20 } else { 2000 });

/// What a standby reads of the metadata or its own records at once.
pub(super) const STANDBY_PAGE: PageOptions = PageOptions::pairs(BODIES_BATCH);

/// What a standby finds of an object before it copies it.
#[derive(Debug, Clone, Copy)]
enum Found {
    /// Its own record of a finished copy.
    Copied,
    /// Its own record of an unfinished copy.
    Begun,
    /// Its own record that the object was damaged in the primary region's bucket.
    Damaged,
    /// Its own record that the object is lost, and still no object in the primary region's bucket.
    Lost,
    /// Neither a record nor the object.
    Nothing,
    /// An object that may never have been read back.
    Unchecked,
    /// An object of this length that another standby has read back, or an original.
    Sound(u64),
}

/// The result of an attempt to copy an object.
enum Attempt {
    /// The standby has a sound copy, or the object was deleted.
    Done,
    /// The primary region's bucket lacks the object or its end, or an upload is not readable yet.
    Missing,
    /// The object is damaged there, or gives read errors. The standby has what is left of it.
    Damaged,
}

/// What a standby copies, and where to.
pub struct BodyCopyConfig {
    /// Number of this node.
    pub node: u64,
    /// The primary region's bucket.
    pub source: Bucket,
    /// The standby's own bucket.
    pub target: Bucket,
    /// Owner id for the ownership marker of the standby's bucket: see [`super::copy_owner`].
    pub owner: [u8; 16],
    /// This node's private database, which records what was copied.
    pub records: Database,
    /// Rate limit for reading and writing; `None` for no limit.
    pub octets_per_second: Option<u64>,
    /// Authenticates the objects.
    pub cluster_key: ClusterKey,
    /// Time between two scrubs of the standby's bucket; `None` for no scrubs.
    pub scrub_interval: Option<Duration>,
    /// Rate limit of a scrub.
    pub scrub_octets_per_second: u64,
    /// Reaches [`BodyCopy::answer`] of the other standbys.
    pub transport: Arc<dyn Transport>,
}

/// A standby's copy of all message bodies.
pub struct BodyCopy {
    pub(super) queue: Arc<CopyQueue>,
    /// The metadata as read through the primary region. It shows which objects that region has deleted.
    pub(super) metadata: Database,
    group: Option<Arc<Group>>,
    node: u64,
    pub(super) owner: [u8; 16],
    /// The shards of the objects that this node copies without waiting for another standby.
    shards: Mutex<ShardSet>,
    others: OtherStandbys,
    copier: RecordedCopier,
    source: PrimaryBucket,
    pub(super) target: Arc<ObjectClient>,
    pub(super) records: Database,
    cluster_key: ClusterKey,
    pub(super) scrub_interval: Option<Duration>,
    pub(super) scrub_octets_per_second: u64,
    /// Whether everything was compared and copied since this process started.
    is_compared: AtomicBool,
    /// Whether this node's shards may have objects that count by their length, and that no check has looked for.
    pub(super) has_unread: AtomicBool,
    /// Objects copied since this process started.
    copied: AtomicU64,
    /// The most records that a comparison has read since the last one succeeded.
    compared: AtomicU64,
    /// The most records that one check for a switch has passed.
    checked: AtomicU64,
    /// The last error. It is cleared when an object is copied successfully.
    problem: Mutex<Option<String>>,
}

/// How complete the copy is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BodyCopyStatus {
    /// Age of the oldest body that the local replica of the metadata refers to and the standby's bucket lacks, or
    /// zero. After the start of this process and after missed changes, the value is `None` until a full
    /// comparison has finished.
    pub age: Option<Duration>,
    /// Objects that are not copied yet. During a comparison the number may be too low.
    pub waiting_objects: u64,
    /// Objects copied since this process started.
    pub copied_objects: u64,
    /// Objects that cannot be copied because they are missing or damaged in the primary region's bucket. At most
    /// 10,000 are counted.
    pub lost_objects: u64,
    /// Why objects cannot be copied at present.
    pub problem: Option<String>,
}

#[boxed]
impl BodyCopy {
    /// Starts following the local replica of `group`, which holds the metadata of all mail. `metadata` is the
    /// same data, read through the primary region. Without a group, the journal of `metadata` is followed.
    pub async fn open(group: Option<Arc<Group>>, metadata: Database, config: BodyCopyConfig) -> Result<Self> {
        let BodyCopyConfig { node, source, target, owner, records, octets_per_second, transport, .. } =
            config;
        let one = RangeOptions { limit: Some(1), ..RangeOptions::default() };
        let is_used = !records.begin().range(STANDBY_OBJECTS.all(), one).collect().await?.is_empty();
        let expected = ExpectedOwner { cluster: BucketOwnerId(owner), is_placed: is_used, is_used };
        let target = ObjectClient::new(target, MIGRATION_TIMEOUT, Some(expected));
        let source = ObjectClient::new(source, MIGRATION_TIMEOUT, None);
        let rate = TransferRate::new(octets_per_second);
        let copier = RecordedCopier::new(
            source.clone(),
            target.clone(),
            rate,
            records.clone(),
            "the standby's copy of bodies",
        );
        let queue = Arc::<CopyQueue>::default();
        group.iter().for_each(|group| group.observe(queue.clone()));
        // The version is read afterwards, so the queue sees every later write.
        let version = group.as_ref().map(|group| group.status().version);
        // The list is deleted without a group too: after a move back to Raft, its version would be of another group.
        let saved = Outstanding::take(&records).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot read which objects were outstanding");
            None
        });
        if let Some(version) = version {
            queue.observes_after(version, saved);
        }
        let (is_compared, copied, problem) = Default::default();
        let shards = Mutex::new(ShardSet::ALL);
        Ok(Self {
            queue,
            source: PrimaryBucket { objects: source, metadata: metadata.clone() },
            compared: AtomicU64::new(0),
            checked: AtomicU64::new(0),
            metadata,
            group,
            node,
            owner,
            shards,
            others: OtherStandbys { node, bucket: owner, transport },
            copier,
            target,
            records,
            cluster_key: config.cluster_key,
            scrub_interval: config.scrub_interval,
            scrub_octets_per_second: config.scrub_octets_per_second,
            is_compared,
            has_unread: AtomicBool::new(false),
            copied,
            problem,
        })
    }

    /// Returns how complete the copy is.
    pub fn status(&self) -> BodyCopyStatus {
        let is_compared = self.is_compared.load(Ordering::Relaxed);
        let (waiting, age) = self.queue.state();
        BodyCopyStatus {
            age: age.filter(|_| is_compared),
            waiting_objects: waiting as u64,
            copied_objects: self.copied.load(Ordering::Relaxed),
            lost_objects: self.queue.lost_count() as u64,
            problem: self.problem.lock().clone(),
        }
    }

    /// Returns a number that changes while this process gets closer to a complete copy, and not while it repeats
    /// a step that fails.
    pub fn progress(&self) -> u64 {
        let counts = [&self.copied, &self.compared, &self.checked].map(|count| count.load(Ordering::Relaxed));
        counts.iter().sum::<u64>() + self.queue.lost_count() as u64
    }

    /// Fails if there are lost objects, and a switch could not make sure that they are still missing.
    pub async fn check_losses(&self) -> Result<()> {
        if self.queue.lost_count() == 0 { Ok(()) } else { self.source.check_marker().await }
    }

    /// Returns whether each object that the metadata refers to at `version` is copied or lost. Reads only the
    /// records of the waiting and lost objects. Returns `None` if only [`Self::has_copied_all`] can answer, as
    /// after a crash.
    pub async fn has_copied(&self, version: Version) -> Result<Option<bool>> {
        let Some(outstanding) = self.queue.outstanding().filter(|it| it.version >= version) else {
            return Ok(None);
        };
        let mut checked = 0;
        for names in outstanding.objects.chunks(BODIES_BATCH) {
            if !self.are_copied_or_lost(names).await? {
                return Ok(Some(false));
            }
            checked += names.len() as u64;
            self.checked.fetch_max(checked, Ordering::Relaxed);
        }
        Ok(Some(true))
    }

    /// Returns whether each object that the local replica refers to is copied or lost. No node may be adding
    /// objects meanwhile.
    pub async fn has_copied_all(&self) -> Result<bool> {
        let replica = self.replica()?;
        let mut checked = 0;
        for range in naming_ranges() {
            let mut pager = Pager::new(range, STANDBY_PAGE);
            while let Some(page) = pager.next(&replica).await? {
                let mut names = Vec::new();
                for (key, value) in &page {
                    names.extend(object_named_by(key, value)?.map(|(name, _)| name));
                }
                if !self.are_copied_or_lost(&names).await? {
                    return Ok(false);
                }
                checked += page.len() as u64;
                self.checked.fetch_max(checked, Ordering::Relaxed);
            }
        }
        Ok(true)
    }

    /// Looks for the lost ones again, since a merge or an operator may have put them back, and queues those.
    async fn are_copied_or_lost(&self, names: &[ObjectName]) -> Result<bool> {
        let mut lost = Vec::new();
        for &name in names {
            match self.record_of(name).await? {
                Some(record) if record == LOST => lost.push(name),
                Some(record) if record.hash != BEGUN => {}
                Some(record) if record == DAMAGED && !self.is_repaired(name).await? => {}
                _ => {
                    self.queue.require(name);
                    return Ok(false);
                }
            }
        }
        let returned = self.source.existing(&lost).await?;
        returned.iter().for_each(|name| self.queue.require(*name));
        Ok(returned.is_empty())
    }

    /// Answers another standby's question about an object. The answer is empty after an error.
    pub async fn answer(&self, question: &[u8]) -> Bytes {
        answer_question(&self.records, question).await.unwrap_or_default()
    }

    /// Returns whether objects wait, or may still be found by a comparison. This node may then be overwriting an
    /// object that other standbys count as copied.
    pub fn is_copying(&self) -> bool {
        let is_known = self.status().age.is_some() || self.queue.outstanding().is_some();
        !is_known || self.status().waiting_objects > 0
    }

    /// Saves the waiting objects for [`Self::has_copied`] of the next process. That process can use them only if
    /// its replica begins at no later version, so the group should be closed first.
    pub async fn save_outstanding(&self) -> Result<()> {
        match self.queue.outstanding().filter(|_| self.group.is_some()) {
            Some(outstanding) => outstanding.save(&self.records).await,
            None => Ok(()),
        }
    }

    /// Copies and deletes objects, forever. From the primary region, copying needs only the bucket. Deletions
    /// need that region's metadata, so they wait until the metadata is available.
    pub async fn run(&self) {
        futures::join!(self.keep_copy(), self.check_originals());
    }

    /// Does all of [`Self::run`] on which the status and a switch depend.
    pub(super) async fn keep_copy(&self) {
        while let Err(error) = self.prepare().await {
            self.note_problem(&error);
            tokio::time::sleep(STANDBY_RETRY_INTERVAL).await;
        }
        self.update_shards().await;
        futures::join!(
            self.copy_added(),
            self.follow_journal(),
            self.compare_at_intervals(),
            self.delete_dropped(),
            self.look_for_lost(),
            self.scrub_at_intervals(),
            self.follow_findings(),
            self.announce()
        );
    }

    /// Checks the standby's bucket, writes its ownership marker, and removes leftovers of an interrupted run.
    async fn prepare(&self) -> Result<()> {
        self.target.check().await?;
        self.copier.abort_uploads().await
    }

    /// Regularly announces this standby to the primary region. After an announcement, if the primary region
    /// packs bodies into a segment, it also keeps those bodies in the metadata until the standby has copied
    /// the segment. Announcements continue after a failed copy, because the next copy may succeed.
    async fn announce(&self) {
        loop {
            let pause = match announce_standby(&self.metadata, self.node, self.owner).await {
                Ok(()) => STANDBY_ANNOUNCE_INTERVAL,
                Err(error) => {
                    tracing::debug!(%error, "cannot announce this standby, trying again later");
                    STANDBY_RETRY_INTERVAL
                }
            };
            self.update_shards().await;
            tokio::time::sleep(pause).await;
        }
    }

    /// Divides the shards among the standbys that copy to the same bucket.
    async fn update_shards(&self) {
        let standbys = match self.replica() {
            Ok(replica) => standbys_copying_to(&replica, self.owner).await.unwrap_or_default(),
            Err(_) => Vec::new(),
        };
        *self.shards.lock() = ShardSet::of_node(self.node, &standbys);
    }

    /// Returns whether an object is in this node's shards.
    pub(super) fn owns(&self, name: ObjectName) -> bool {
        self.shards.lock().contains(Shard::of_id(&name.key()))
    }

    async fn find(&self, name: ObjectName) -> Result<Found> {
        if let Some(record) = self.record_of(name).await? {
            // A bucket that does not answer must not make the object wait again. A switch asks once more.
            if record == LOST && !self.is_back(name).await.unwrap_or(false) {
                return Ok(Found::Lost);
            }
            if record == DAMAGED {
                return Ok(Found::Damaged);
            }
            return Ok(if record.hash == BEGUN { Found::Begun } else { Found::Copied });
        }
        let Some(present) = self.copier.size_in_target(name).await? else { return Ok(Found::Nothing) };
        let is_sound = match self.replica() {
            Ok(replica) => self.others.vouch_for(&replica, name).await.unwrap_or(false),
            Err(_) => false,
        };
        Ok(if is_sound { Found::Sound(present) } else { Found::Unchecked })
    }

    async fn follow_journal(&self) {
        let mut position = None;
        while self.group.is_none() {
            if let Err(error) = catch_up(&self.metadata, &mut position, &self.queue).await {
                self.note_problem(&error);
            }
            tokio::time::sleep(JOURNAL_INTERVAL).await;
        }
    }

    async fn copy_added(&self) {
        let mut running = FuturesUnordered::new();
        loop {
            while running.len() < STANDBY_CONCURRENCY
                && let Some(wanted) = self.queue.next()
            {
                running.push(self.copy(wanted));
            }
            let retry_at = self.queue.next_retry().unwrap_or_else(|| Instant::now() + STANDBY_RETRY_INTERVAL);
            tokio::select! {
                Some(()) = running.next() => {}
                () = self.queue.added.notified(), if running.len() < STANDBY_CONCURRENCY => {}
                () = tokio::time::sleep_until(retry_at), if running.len() < STANDBY_CONCURRENCY => {}
            }
        }
    }

    async fn copy(&self, Wanted { name, octets, origin }: Wanted) {
        let found = self.find(name).await;
        if matches!(found, Ok(Found::Lost)) {
            return self.queue.set_lost(name);
        }
        if !self.owns(name)
            && matches!(found, Ok(Found::Nothing | Found::Unchecked))
            && self.queue.defer(name)
        {
            return;
        }
        let was_damaged = matches!(found, Ok(Found::Damaged));
        let copied = async {
            let attempt = Box::pin(self.copy_once(Wanted { name, octets, origin }, found?)).await?;
            if let (Attempt::Done, Origin::Uploading, ObjectName::Segment(segment)) = (&attempt, origin, name)
            {
                confirm_copy(&self.metadata, segment, self.node).await?;
            }
            Ok(attempt)
        };
        match copied.await {
            Ok(Attempt::Done) if origin == Origin::Uploading => self.queue.early_done(name),
            Ok(Attempt::Done) => self.queue.done(name),
            Ok(Attempt::Damaged) => self.queue.set_lost(name),
            Ok(Attempt::Missing) => {
                if let Err(error) = self.judge_missing(name, origin).await {
                    self.note_problem(&error);
                    self.queue.retry(name);
                }
            }
            // A bucket that does not answer must not make the object wait again.
            Err(error) if was_damaged => {
                tracing::debug!(%error, object = %name.path(), "cannot try a damaged object again");
                self.queue.set_lost(name);
            }
            Err(error) => {
                self.note_problem(&error);
                self.queue.retry(name);
            }
        }
    }

    /// Retries an object that was not found in the primary region's bucket, or records it as lost. Fails if that
    /// region or its bucket is away: the object may still exist, and the age must go on showing the missing mail.
    async fn judge_missing(&self, name: ObjectName, origin: Origin) -> Result<()> {
        if !self.queue.is_overdue(name) {
            self.queue.retry(name);
        } else if !is_needed(&self.metadata, name).await? {
            self.queue.give_up(name);
        } else if origin == Origin::Uploading || !self.source.existing(&[name]).await?.is_empty() {
            self.queue.retry(name);
        } else {
            self.record(name, LOST).await?;
            // Meaning: the messages in `object` cannot be read, as after the promotion of a standby that lacked it.
            // The standby copies it if it returns.
            // Remedy: [get it back](docs/reference/rare-operations.md#lost-objects-and-a-standby).
            tracing::error!(object = %name.path(), "object lost in the primary region, copying goes on without it");
            *self.problem.lock() = None;
            self.queue.set_lost(name);
        }
        Ok(())
    }

    /// Queues the lost objects that are back, and forgets those whose messages were deleted.
    async fn look_for_lost(&self) {
        let mut names = Vec::new();
        loop {
            tokio::time::sleep(LOST_LOOK_INTERVAL).await;
            if names.is_empty() {
                names = self.queue.lost();
            }
            if let Some(name) = names.pop()
                && let Err(error) = self.look_for(name).await
            {
                tracing::debug!(%error, object = %name.path(), "cannot look for a lost object");
            }
        }
    }

    async fn look_for(&self, name: ObjectName) -> Result<()> {
        if !is_needed(&self.replica()?, name).await? {
            self.queue.forget_lost(name);
            return Ok(());
        }
        if self.record_of(name).await? != Some(DAMAGED) {
            if self.is_back(name).await? {
                self.queue.require(name);
            }
        } else if self.is_repaired(name).await? {
            // From now on it waits like any other object, also if it cannot be written.
            self.record(name, CopiedObject { octets: 0, hash: BEGUN }).await?;
            self.queue.require(name);
            self.queue.forget_lost(name);
        }
        Ok(())
    }

    /// Returns whether an object that was damaged in the primary region's bucket is sound now. Reads it only once its
    /// finding is resolved. Each comparison tries it regardless of that.
    async fn is_repaired(&self, name: ObjectName) -> Result<bool> {
        let findings = Findings::new(&self.metadata, Place::Bodies);
        if findings.may_have(&name.path()).await? {
            return Ok(false);
        }
        let keys = self.keys().await?;
        let what = match self.copier.health(CopySide::Source, name, &keys).await? {
            Some(health) => health.damage.map(|damage| damage.what),
            None => Some("it is missing".to_owned()),
        };
        let Some(what) = what else { return Ok(true) };
        findings.report(&name.path(), &what).await;
        Ok(false)
    }

    /// Opens a store with the keys in the local replica, so that copying does not need the primary region's metadata.
    pub(super) async fn keys(&self) -> Result<BodyStore> {
        let bucket = self.target.bucket().clone();
        BodyStore::open_copy(self.replica()?, bucket, self.cluster_key.clone(), BodyStoreConfig::default())
            .await
    }

    async fn is_back(&self, name: ObjectName) -> Result<bool> {
        let replica = self.replica()?;
        self.source.has(&replica, name).await
    }

    /// Copies an object unless that was done before.
    async fn copy_once(&self, Wanted { name, octets, origin }: Wanted, found: Found) -> Result<Attempt> {
        let octets = match (name, octets, self.replica()) {
            (ObjectName::Segment(_), None, Ok(replica)) => recorded_octets(&replica, name).await?,
            _ => octets,
        };
        let was_damaged = matches!(found, Found::Damaged);
        let adopted = match found {
            Found::Copied => return Ok(Attempt::Done),
            Found::Begun | Found::Damaged | Found::Lost | Found::Nothing | Found::Unchecked => None,
            Found::Sound(present) => {
                let expected = if octets.is_some() { octets } else { self.source.objects.size(name).await? };
                // If the primary region has lost the object, this one is its last copy.
                self.copier.adopt(name, present, expected.or(Some(present))).await?
            }
        };
        let outcome = match adopted {
            Some(adopted) => CopyOutcome::Sound(adopted),
            None => {
                if UncopiedObjects(self.replica()?).contains(name).await? {
                    let text = format!("object {} is not restored from the backup yet", name.path());
                    return Err(Error::Unavailable(text.into()));
                }
                let keys = self.keys().await?;
                if !was_damaged {
                    self.record(name, CopiedObject { octets: 0, hash: BEGUN }).await?;
                }
                self.copier.copy(name, octets, &keys).await?
            }
        };
        if let CopyOutcome::Sound(copied) = outcome {
            self.record(name, copied).await?;
            if adopted.is_some() && self.owns(name) && self.is_compared.load(Ordering::Relaxed) {
                self.has_unread.store(true, Ordering::Relaxed);
            }
            self.copied.fetch_add(1, Ordering::Relaxed);
            *self.problem.lock() = None;
            return Ok(Attempt::Done);
        }
        let replica = self.replica()?;
        if !is_known(&mut replica.begin(), name).await? {
            return Ok(Attempt::Done);
        }
        if was_damaged {
            return Ok(Attempt::Damaged);
        }
        if origin == Origin::Uploading {
            return Ok(Attempt::Missing);
        }
        let (what, is_truncated) = match outcome {
            CopyOutcome::Damaged { source_octets, what, .. } => (what, Some(source_octets) < octets),
            CopyOutcome::Unreadable { what, .. } if self.queue.is_overdue(name) => (what, false),
            CopyOutcome::Unreadable { what, .. } => {
                return Err(Error::Unavailable(format!("object {}: {what}", name.path()).into()));
            }
            CopyOutcome::Sound(_) | CopyOutcome::Missing(_) => {
                let text = format!("object {} is missing in the primary region's bucket", name.path());
                self.note_problem(&Error::NotFound(text.into()));
                return Ok(Attempt::Missing);
            }
        };
        Findings::new(&self.metadata, Place::Bodies).report(&name.path(), &what).await;
        // Its length shows when a truncated segment is whole again.
        if is_truncated {
            let text = format!("object {} is truncated in the primary region's bucket", name.path());
            self.note_problem(&Error::Corrupt(text.into()));
            return Ok(Attempt::Missing);
        }
        self.record(name, DAMAGED).await?;
        // Meaning: the standby has the readable bodies of `object`, and copies it again once it is repaired.
        // Remedy: [get it back](docs/reference/rare-operations.md#lost-objects-and-a-standby).
        tracing::error!(object = %name.path(), %what, "object damaged in the primary region, copying goes on");
        *self.problem.lock() = None;
        Ok(Attempt::Damaged)
    }

    pub(super) async fn record_of(&self, name: ObjectName) -> Result<Option<CopiedObject>> {
        STANDBY_OBJECTS.at(name).get_snapshot(&mut self.records.begin()).await
    }

    pub(super) async fn record(&self, name: ObjectName, copied: CopiedObject) -> Result<()> {
        let run = self.records.run_idempotent(async |tx| {
            STANDBY_OBJECTS.at(name).set(tx, &copied);
            Ok(())
        });
        run.await
    }

    /// Runs a full comparison at startup, after missed changes, and once a day.
    async fn compare_at_intervals(&self) {
        loop {
            self.queue.comparison_begins();
            match self.compare().await {
                Ok(()) => {
                    self.queue.comparison_succeeded();
                    self.compared.store(0, Ordering::Relaxed);
                    self.is_compared.store(true, Ordering::Relaxed);
                    self.has_unread.store(true, Ordering::Relaxed);
                    if let Err(error) = self.delete_unknown().await {
                        tracing::debug!(%error, "cannot look for deleted objects, trying again later");
                    }
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot compare the copy of bodies with the metadata, retrying");
                    tokio::time::sleep(STANDBY_RETRY_INTERVAL).await;
                    continue;
                }
            }
            let next = Instant::now() + STANDBY_COMPARE_INTERVAL;
            while !self.queue.has_missed_changes() && Instant::now() < next {
                let _ = tokio::time::timeout_at(next, self.queue.room.notified()).await;
            }
        }
    }

    /// Compares the copy with the local replica of the metadata, and copies all missing objects.
    async fn compare(&self) -> Result<()> {
        let mut compared = 0;
        let replica = self.replica()?;
        self.doubt_reported(&replica).await?;
        self.record_garbage(&replica).await?;
        for range in naming_ranges() {
            let mut pager = Pager::new(range, STANDBY_PAGE);
            while let Some(page) = pager.next(&replica).await? {
                for (key, value) in page {
                    compared += 1;
                    self.compared.fetch_max(compared, Ordering::Relaxed);
                    match object_named_by(&key, &value) {
                        Ok(Some((name, octets))) if !is_copied(&self.records, name).await? => {
                            self.queue.add_backlog(name, octets).await;
                        }
                        Ok(_) => {}
                        Err(error) => {
                            // Meaning: the standby skips this body.
                            // Remedy: run `sterna bodies verify` in the primary region.
                            tracing::error!(key = %key.escape_ascii(), %error, "corrupt record of a body");
                            self.queue.skipped_record();
                        }
                    }
                }
            }
        }
        self.queue.wait_for_backlog().await;
        Ok(())
    }

    /// Deletes the copies of objects that the primary region has deleted.
    async fn delete_dropped(&self) {
        loop {
            tokio::time::sleep(STANDBY_DELETE_INTERVAL).await;
            for name in self.queue.take_dropped() {
                if let Err(error) = self.delete_if_unknown(name).await {
                    // The next comparison will find the object again.
                    tracing::debug!(%error, object = %name.path(), "cannot delete the copy of an object");
                }
            }
        }
    }

    async fn delete_unknown(&self) -> Result<()> {
        let mut pager = Pager::new(STANDBY_OBJECTS.all(), STANDBY_PAGE);
        while let Some(page) = pager.next(&self.records).await? {
            for (key, _) in page {
                self.delete_if_unknown(STANDBY_OBJECTS.parse(&key)?).await?;
            }
        }
        self.delete_erased_keys().await
    }

    /// Deletes the copy of an object that the metadata no longer refers to. The local replica alone cannot
    /// decide this, because after a restart the replica may not yet have applied the commit that added the
    /// object. So if the replica does not refer to an object, the primary region's metadata is checked too.
    async fn delete_if_unknown(&self, name: ObjectName) -> Result<()> {
        if let ObjectName::DomainKey(domain) = name {
            return self.mend_key_copy(domain).await;
        }
        let is_recorded = self.records.begin().get_snapshot(&STANDBY_OBJECTS.key(name)).await?.is_some();
        if !is_recorded
            || is_known(&mut self.replica()?.begin(), name).await?
            || is_known(&mut self.metadata.begin(), name).await?
        {
            return Ok(());
        }
        self.copier.delete(name).await?;
        let run = self.records.run_idempotent(async |tx| {
            STANDBY_OBJECTS.at(name).clear(tx);
            Ok(())
        });
        run.await
    }

    /// Returns the node's own replica of the metadata.
    pub(super) fn replica(&self) -> Result<Database> {
        let Some(group) = &self.group else { return Ok(self.metadata.clone()) };
        let replica = sterna_storage_kv::Engine::local_replica(&**group);
        replica.map(read_replica).ok_or_else(|| Error::Unavailable("the replica of the metadata".into()))
    }

    fn note_problem(&self, error: &Error) {
        let text = error.to_string();
        let mut problem = self.problem.lock();
        if problem.as_ref() != Some(&text) {
            // Meaning: this standby falls behind.
            // Remedy: see `error`; check both buckets.
            tracing::warn!(%error, "cannot copy message bodies to this region, retrying");
            *problem = Some(text);
        }
    }
}

/// Returns whether the standby's records show that it has copied the object.
pub(super) async fn is_copied(records: &Database, name: ObjectName) -> Result<bool> {
    Ok(CopyState::read(records, name).await? == CopyState::Copied)
}
