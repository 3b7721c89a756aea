//! The objects that wait to be copied, and those that may have to be deleted. The queue is filled by the
//! commits that this node applies in the group `mail`, and by full comparisons.
//!
//! The age of the copies is that of the oldest body in an object that is not copied yet: the time in the
//! body's id, compared with the standby's wall clock. On Raft, the ids of new bodies correct a clock that is
//! up to five minutes ahead. If the standby has seen only new bodies with older ids since its start, the age
//! can be up to five minutes too low. After a start, a Raft snapshot or an overflow of the queue, the age is
//! unknown until the comparison has finished.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::{
    object_dropped_with, object_named_by, recorded_body, segment_body, uploading_segment,
};
use sterna_storage_kv::Version;
use sterna_storage_kv::lsm::write_batch::{WriteBatch, WriteOp};
use sterna_storage_kv::replica_observer::ReplicaObserver;
use sterna_storage_types::{Backoff, BodyId, Timestamp};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::outstanding::Outstanding;

/// Maximum objects queued for copying to a standby's own bucket. If the queue overflows, the standby compares
/// all objects again.
const STANDBY_QUEUE_OBJECTS: usize = if cfg!(test) { 8 } else { 10_000 };
/// A standby's comparison pauses once it has queued this many objects for copying. It resumes when some of
/// the objects have been copied.
const STANDBY_BACKLOG_OBJECTS: usize = if cfg!(test) { 2 } else { 256 };

/// The most by which a standby corrects a wall clock that is ahead of the primary region's.
const LARGEST_CLOCK_LEAD: Duration = Duration::from_secs(5 * 60);

/// Delays before an object is tried again.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30)).with_jitter(0.5);

/// How long a standby leaves an object to the standby that owns its shard, before it copies the object itself.
/// Packing waits ten seconds for all standbys.
const STANDBY_PATIENCE: Duration = Duration::from_secs(if cfg!(test) { 20 } else { 3 });
/// First pause before a standby looks again for such an object. The pauses double.
const STANDBY_LOOK_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 20 } else { 200 });

/// How long a standby looks for a segment that is being uploaded. The commit of a later one adds it again.
const UPLOAD_LOOK_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the metadata must have referred to a missing object before it can count as lost. A shared folder may
/// show a new file late.
const LOSS_DELAY: Duration = Duration::from_millis(if cfg!(test) { 100 } else { 30_000 });

/// Shared by the observer of the replica and the tasks that copy.
#[derive(Default)]
pub(super) struct CopyQueue {
    waiting: Mutex<Waiting>,
    /// Wakes the task that copies.
    pub(super) added: Notify,
    /// Wakes the task that compares, when the queue has room again or changes were missed.
    pub(super) room: Notify,
}

#[derive(Default)]
struct Waiting {
    objects: HashMap<ObjectName, WaitingObject>,
    /// Number of waiting objects that a comparison has found.
    backlog: usize,
    /// Segments that were copied while they were being uploaded, until the records of their uploads are cleared.
    early: HashSet<ObjectName>,
    /// Objects that the primary region's bucket has lost. They do not wait, and have no age.
    lost: HashSet<ObjectName>,
    /// When the latest comparison began.
    compared_since: Option<Instant>,
    /// Objects that the metadata may no longer refer to.
    dropped: HashSet<ObjectName>,
    /// Whether changes were missed since the last comparison began.
    has_missed: bool,
    /// Whether the running comparison makes up for missed changes.
    is_catching_up: bool,
    /// Version of the replica up to which all writes were seen.
    version: Version,
    /// Whether `objects` and `lost` have every uncopied object that the metadata refers to at `version`.
    is_complete: bool,
    /// Whether an uncopied object may have been left out of `objects` since the last comparison began.
    has_gap: bool,
    /// The time in the id of a body, and when this node has seen it. The primary region's wall clock showed at
    /// least that time then. Of all bodies, this one puts that clock furthest ahead.
    primary_clock: Option<(Timestamp, Instant)>,
}

/// How an object came into the queue. Objects are copied in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// It is a segment that is being uploaded.
    Uploading,
    /// A recent commit has added it to the metadata.
    Committed,
    /// A comparison has found it.
    Backlog,
}

/// An object to copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Wanted {
    pub(super) name: ObjectName,
    /// Its length, if the metadata has it.
    pub(super) octets: Option<u64>,
    pub(super) origin: Origin,
}

struct WaitingObject {
    octets: Option<u64>,
    origin: Origin,
    /// When this node has learned that the metadata refers to the object.
    since: Instant,
    /// From when the object can count as lost.
    overdue_at: Instant,
    /// Time in the id of the oldest body that a commit has placed in the object. It is by the wall clock.
    oldest_body: Option<Timestamp>,
    is_running: bool,
    /// When the object was first left to another standby.
    deferred_since: Option<Instant>,
    retry_at: Option<Instant>,
    backoff: Backoff,
}

impl WaitingObject {
    /// Returns the age of the oldest mail in the object. No error of a wall clock can make it less than the time
    /// for which the object has waited.
    fn age(&self, now: Timestamp) -> Duration {
        self.since.elapsed().max(self.oldest_body.map_or(Duration::ZERO, |oldest| now.since(oldest)))
    }
}

impl CopyQueue {
    /// Adds an object that was just committed or is being uploaded. If the queue is full, only records that
    /// changes were missed.
    fn add(&self, wanted: Wanted) {
        let body = if let ObjectName::Body(id) = wanted.name { Some(id) } else { None };
        self.add_with_body(wanted, body);
    }

    /// Notes that a commit has placed a body in a segment.
    pub(super) fn placed(&self, name: ObjectName, body: BodyId) {
        self.add_with_body(Wanted { name, octets: None, origin: Origin::Committed }, Some(body));
    }

    fn add_with_body(&self, wanted: Wanted, body: Option<BodyId>) {
        let mut waiting = self.waiting.lock();
        if wanted.origin == Origin::Committed && waiting.early.contains(&wanted.name) {
            return;
        }
        if waiting.objects.len() >= STANDBY_QUEUE_OBJECTS && !waiting.objects.contains_key(&wanted.name) {
            waiting.has_missed = true;
            waiting.note_gap();
            self.room.notify_one();
            return;
        }
        let object = waiting.insert(wanted);
        object.oldest_body = object.oldest_body.into_iter().chain(body.map(BodyId::time)).min();
        self.added.notify_one();
    }

    /// Adds an object that a comparison has found. Waits while the backlog of such objects is at its limit.
    pub(super) async fn add_backlog(&self, name: ObjectName, octets: Option<u64>) {
        loop {
            let is_added = {
                let mut waiting = self.waiting.lock();
                let has_room = waiting.backlog < STANDBY_BACKLOG_OBJECTS;
                if has_room {
                    waiting.insert(Wanted { name, octets, origin: Origin::Backlog });
                }
                has_room
            };
            if is_added {
                return self.added.notify_one();
            }
            self.room.notified().await;
        }
    }

    /// Waits until the objects that comparisons have found are copied.
    pub(super) async fn wait_for_backlog(&self) {
        while self.waiting.lock().backlog > 0 {
            self.room.notified().await;
        }
    }

    /// Returns the next object to copy. Returns `None` if each object is already being copied or waits for a
    /// retry.
    pub(super) fn next(&self) -> Option<Wanted> {
        let mut waiting = self.waiting.lock();
        let now = Instant::now();
        let is_due =
            |object: &WaitingObject| !object.is_running && object.retry_at.is_none_or(|at| at <= now);
        let due = waiting.objects.iter_mut().filter(|(_, object)| is_due(object));
        let (name, object) = due.min_by_key(|(_, object)| (object.origin, object.since))?;
        object.is_running = true;
        Some(Wanted { name: *name, octets: object.octets, origin: object.origin })
    }

    /// Returns when the next retry is due.
    pub(super) fn next_retry(&self) -> Option<Instant> {
        let waiting = self.waiting.lock();
        waiting
            .objects
            .values()
            .filter(|object| !object.is_running)
            .filter_map(|object| object.retry_at)
            .min()
    }

    /// Removes an object that was copied or deleted.
    pub(super) fn done(&self, name: ObjectName) {
        self.remove(name, &mut self.waiting.lock());
    }

    /// Stops waiting for an object that the primary region's bucket has lost.
    pub(super) fn set_lost(&self, name: ObjectName) {
        let mut waiting = self.waiting.lock();
        self.remove(name, &mut waiting);
        if waiting.lost.len() < STANDBY_QUEUE_OBJECTS {
            waiting.lost.insert(name);
        } else {
            waiting.note_gap();
        }
    }

    /// Returns the lost objects. Only a comparison finds those beyond the limit of the queue.
    pub(super) fn lost(&self) -> Vec<ObjectName> {
        self.waiting.lock().lost.iter().copied().collect()
    }

    /// Returns the length of [`Self::lost`].
    pub(super) fn lost_count(&self) -> usize {
        self.waiting.lock().lost.len()
    }

    /// Forgets a lost object that was repaired, or whose messages were deleted.
    pub(super) fn forget_lost(&self, name: ObjectName) {
        self.waiting.lock().lost.remove(&name);
    }

    /// Adds an object that the metadata refers to, unless it waits already.
    pub(super) fn require(&self, name: ObjectName) {
        self.add(Wanted { name, octets: None, origin: Origin::Committed });
    }

    /// Removes a missing object that has no bodies, such as one whose upload has failed.
    pub(super) fn give_up(&self, name: ObjectName) {
        let mut waiting = self.waiting.lock();
        if waiting.objects.get(&name).is_some_and(|object| object.origin != Origin::Uploading) {
            waiting.note_gap();
        }
        self.remove(name, &mut waiting);
    }

    /// Records that a comparison has skipped a record, which may refer to an object.
    pub(super) fn skipped_record(&self) {
        self.waiting.lock().note_gap();
    }

    /// Removes a segment that was copied while it was being uploaded.
    pub(super) fn early_done(&self, name: ObjectName) {
        let mut waiting = self.waiting.lock();
        // Add the segment to `early` only if the metadata does not refer to it yet. Otherwise its upload may
        // have ended, and nothing would ever remove it from that list.
        let is_early = waiting.objects.get(&name).is_some_and(|object| object.origin == Origin::Uploading);
        if is_early && waiting.early.len() < STANDBY_QUEUE_OBJECTS {
            waiting.early.insert(name);
        }
        self.remove(name, &mut waiting);
    }

    fn remove(&self, name: ObjectName, waiting: &mut Waiting) {
        waiting.lost.remove(&name);
        if let Some(object) = waiting.objects.remove(&name)
            && object.origin == Origin::Backlog
        {
            waiting.backlog -= 1;
            self.room.notify_one();
        }
    }

    /// Schedules a retry, after a backoff, for an object that could not be copied.
    pub(super) fn retry(&self, name: ObjectName) {
        if let Some(object) = self.waiting.lock().objects.get_mut(&name) {
            object.is_running = false;
            let now = Instant::now();
            let next = now + object.backoff.next_delay();
            object.retry_at = Some(if now < object.overdue_at { next.min(object.overdue_at) } else { next });
        }
    }

    /// Leaves an object to another standby for a moment. It goes on waiting, and counts towards the age. Returns
    /// `false` if this node must copy it now.
    pub(super) fn defer(&self, name: ObjectName) -> bool {
        let mut waiting = self.waiting.lock();
        let Some(object) = waiting.objects.get_mut(&name) else { return false };
        let now = Instant::now();
        let waited = now - *object.deferred_since.get_or_insert(now);
        if waited >= STANDBY_PATIENCE {
            return false;
        }
        object.is_running = false;
        object.retry_at = Some(now + waited.max(STANDBY_LOOK_INTERVAL).min(STANDBY_PATIENCE - waited));
        true
    }

    /// Returns whether an object should have appeared in the bucket by now.
    pub(super) fn is_overdue(&self, name: ObjectName) -> bool {
        self.waiting.lock().objects.get(&name).is_some_and(|object| object.overdue_at <= Instant::now())
    }

    /// Returns the objects that may have been deleted, and forgets them.
    pub(super) fn take_dropped(&self) -> HashSet<ObjectName> {
        std::mem::take(&mut self.waiting.lock().dropped)
    }

    /// Returns whether changes were missed, which makes a full comparison necessary.
    pub(super) fn has_missed_changes(&self) -> bool {
        self.waiting.lock().has_missed
    }

    /// Must be called before each full comparison, including retries after a failure.
    pub(super) fn comparison_begins(&self) {
        let mut waiting = self.waiting.lock();
        let has_missed = std::mem::take(&mut waiting.has_missed);
        waiting.is_catching_up |= has_missed;
        waiting.has_gap = false;
        waiting.compared_since = Some(Instant::now());
    }

    /// Records that all objects found by the comparison have been copied.
    pub(super) fn comparison_succeeded(&self) {
        let mut waiting = self.waiting.lock();
        waiting.is_catching_up = false;
        waiting.is_complete = !waiting.has_gap;
    }

    /// Records that the queue sees all writes after `version`. Continues the list of the last process unless the
    /// replica has applied a write in between.
    pub(super) fn observes_after(&self, version: Version, saved: Option<Outstanding>) {
        let mut waiting = self.waiting.lock();
        waiting.version = waiting.version.max(version);
        let Some(saved) = saved.filter(|saved| version <= saved.version) else { return };
        // The age of these objects is not known, so the first comparison must wait for them.
        for name in saved.objects {
            waiting.insert(Wanted { name, octets: None, origin: Origin::Backlog });
        }
        waiting.is_complete = !waiting.has_gap;
    }

    /// Returns the objects that are not copied yet, or `None` if only a full comparison can find them all.
    pub(super) fn outstanding(&self) -> Option<Outstanding> {
        let waiting = self.waiting.lock();
        let named = waiting.objects.iter().filter(|(_, object)| object.origin != Origin::Uploading);
        let objects = named.map(|(name, _)| *name).chain(waiting.lost.iter().copied()).collect();
        waiting.is_complete.then_some(Outstanding { version: waiting.version, objects })
    }

    /// Counts the waiting objects that the metadata refers to. Also returns the age of the oldest message in
    /// those objects, or `None` after missed changes, which may concern mail of any age.
    pub(super) fn state(&self) -> (usize, Option<Duration>) {
        let waiting = self.waiting.lock();
        let named = waiting.objects.values().filter(|object| object.origin != Origin::Uploading);
        let now = waiting.primary_time();
        let age = named.clone().map(|object| object.age(now)).max().unwrap_or_default();
        let is_known = !waiting.has_missed && !waiting.is_catching_up;
        (named.count(), is_known.then_some(age))
    }
}

impl Waiting {
    fn note_gap(&mut self) {
        self.has_gap = true;
        self.is_complete = false;
    }

    fn note_body(&mut self, body: BodyId) {
        if self.primary_clock.is_none_or(|(time, seen)| time.plus(seen.elapsed()) < body.time()) {
            self.primary_clock = Some((body.time(), Instant::now()));
        }
    }

    /// Returns the time by the clock from which bodies get their ids. This node's clock alone would make each
    /// body seem old if it is ahead, and so prevent a takeover.
    fn primary_time(&self) -> Timestamp {
        let own = Timestamp::now();
        let shown = self.primary_clock.map_or(own, |(time, seen)| time.plus(seen.elapsed()));
        shown.clamp(own.minus(LARGEST_CLOCK_LEAD), own)
    }

    fn insert(&mut self, Wanted { name, octets, origin }: Wanted) -> &mut WaitingObject {
        let since = Instant::now();
        let object = self.objects.entry(name).or_insert(WaitingObject {
            octets,
            origin: Origin::Uploading,
            since,
            overdue_at: since + UPLOAD_LOOK_TIMEOUT,
            oldest_body: None,
            is_running: false,
            deferred_since: None,
            retry_at: None,
            backoff: BACKOFF,
        });
        object.octets = object.octets.or(octets);
        // The upload has ended, so the copy can be tried at once.
        if object.origin == Origin::Uploading && origin != Origin::Uploading {
            object.origin = origin;
            object.since = since;
            // What only a comparison finds is older than that comparison, so many lost objects share one delay.
            let named_since = self.compared_since.filter(|_| origin == Origin::Backlog && !self.has_missed);
            object.overdue_at = named_since.unwrap_or(since) + LOSS_DELAY;
            object.retry_at = None;
            self.backlog += usize::from(origin == Origin::Backlog);
        }
        object
    }

    fn drop_object(&mut self, name: ObjectName) {
        self.early.remove(&name);
        // Objects beyond the limit are found by the next comparison.
        if self.dropped.len() < STANDBY_QUEUE_OBJECTS {
            self.dropped.insert(name);
        }
    }
}

impl CopyQueue {
    /// Notes that a key of the metadata has a new value.
    pub(super) fn written(&self, key: &[u8], value: Option<&Bytes>) {
        let Some(value) = value else {
            return object_dropped_with(key)
                .into_iter()
                .for_each(|name| self.waiting.lock().drop_object(name));
        };
        if let Some(body) = recorded_body(key, value) {
            self.waiting.lock().note_body(body);
        }
        // Corrupt records are ignored here, because the full comparison reports them.
        if let Ok(Some((name, octets))) = object_named_by(key, value) {
            self.add(Wanted { name, octets, origin: Origin::Committed });
        } else if let Some((name, body)) = segment_body(key) {
            self.placed(name, body);
        } else if let Some(name) = uploading_segment(key, value) {
            self.add(Wanted { name, octets: None, origin: Origin::Uploading });
        }
    }
}

impl ReplicaObserver for CopyQueue {
    fn applied(&self, batch: &WriteBatch) {
        for write in batch.transactions.iter().flatten() {
            match write {
                WriteOp::Set(key, value, _) | WriteOp::SetInline(key, value) => {
                    self.written(key, Some(value))
                }
                WriteOp::Clear(key) => self.written(key, None),
                WriteOp::ClearRange(_) | WriteOp::Add(..) | WriteOp::Max(..) | WriteOp::Min(..) => {}
            }
        }
        self.waiting.lock().version = batch.last();
    }

    fn replaced(&self) {
        let mut waiting = self.waiting.lock();
        waiting.has_missed = true;
        waiting.note_gap();
        waiting.early.clear();
        self.room.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);
    const SEGMENT_KEY: &[u8] = b"Ssegment_________";

    fn segment() -> ObjectName {
        object_named_by(SEGMENT_KEY, &Bytes::new()).expect("a valid key").expect("a segment").0
    }

    fn begin_upload(queue: &CopyQueue) {
        queue.written(&segment().key(), Some(&Bytes::from_static(&[2, 0, 0, 0, 0, 0, 0, 0, 0, 0])));
    }

    /// Applies a commit that moves a body of this age into the segment.
    fn pack(queue: &CopyQueue, age: Duration) {
        let body = BodyId::new(Timestamp::now().minus(age));
        queue.written(&[SEGMENT_KEY, &body.0[..]].concat(), Some(&Bytes::new()));
        queue.written(SEGMENT_KEY, Some(&Bytes::new()));
    }

    #[test]
    fn waiting_segment_has_age_of_oldest_body() {
        for has_seen_upload in [false, true] {
            let queue = CopyQueue::default();
            if has_seen_upload {
                begin_upload(&queue);
            }
            for hours in [1, 5, 2] {
                pack(&queue, HOUR * hours);
            }
            let (count, age) = queue.state();
            assert_eq!((count, age.map(|age| age > HOUR * 4)), (1, Some(true)));
            queue.done(segment());
            assert_eq!(queue.state(), (0, Some(Duration::ZERO)));
        }
    }

    #[test]
    fn waiting_long_body_has_its_own_age() {
        let queue = CopyQueue::default();
        let name = ObjectName::Body(BodyId::new(Timestamp::now().minus(HOUR * 2)));
        queue.add(Wanted { name, octets: None, origin: Origin::Committed });
        assert!(queue.state().1 > Some(HOUR));
    }

    #[test]
    fn clock_that_is_ahead_adds_no_age() {
        let minute = Duration::from_secs(60);
        let body = |age| ObjectName::Body(BodyId::new(Timestamp::now().minus(age)));
        let queue = CopyQueue::default();
        // By the primary region's clock, which is two minutes behind, this body is new.
        let new = body(minute * 2);
        queue.written(&sterna_storage_bodies::naming_key(new), Some(&Bytes::new()));
        queue.add(Wanted { name: new, octets: None, origin: Origin::Committed });
        assert!(queue.state().1.is_some_and(|age| age < minute));
        queue.add(Wanted { name: body(minute * 4), octets: None, origin: Origin::Committed });
        assert!(queue.state().1.is_some_and(|age| age > minute && age < minute * 3));
    }

    #[test]
    fn packing_does_not_set_clock_back() {
        let age = Duration::from_secs(240);
        let queue = CopyQueue::default();
        let old = ObjectName::Body(BodyId::new(Timestamp::now().minus(age)));
        queue.written(&sterna_storage_bodies::naming_key(old), Some(&Bytes::from_static(&[1, 2])));
        pack(&queue, age);
        assert!(queue.state().1 > Some(age / 2));
    }

    #[test]
    fn segment_copied_during_upload_never_counts() {
        let queue = CopyQueue::default();
        begin_upload(&queue);
        queue.early_done(segment());
        pack(&queue, HOUR);
        pack(&queue, HOUR);
        assert_eq!(queue.state(), (0, Some(Duration::ZERO)));
        queue.written(&segment().key(), None);
        assert!(queue.waiting.lock().early.is_empty());
    }

    #[test]
    fn age_is_unknown_after_missed_changes() {
        let queue = CopyQueue::default();
        queue.replaced();
        assert_eq!(queue.state().1, None);
        queue.comparison_begins();
        assert_eq!(queue.state().1, None);
        queue.comparison_succeeded();
        assert_eq!(queue.state().1, Some(Duration::ZERO));
    }

    #[test]
    fn deferred_object_counts_and_is_taken_over() {
        let queue = CopyQueue::default();
        pack(&queue, HOUR * 2);
        assert!(queue.next().is_some() && queue.defer(segment()));
        assert!(queue.next_retry().is_some() && queue.state().1 > Some(HOUR));
        let long_ago = Instant::now().checked_sub(STANDBY_PATIENCE);
        queue.waiting.lock().objects.get_mut(&segment()).expect("waits").deferred_since = long_ago;
        assert!(!queue.defer(segment()));
    }

    #[test]
    fn any_gap_voids_list_of_outstanding_objects() {
        let gaps: [fn(&CopyQueue); 4] = [
            |queue| queue.replaced(),
            |queue| queue.give_up(segment()),
            |queue| queue.skipped_record(),
            |queue| {
                for _ in 0..STANDBY_QUEUE_OBJECTS {
                    let name = ObjectName::Body(BodyId::random());
                    queue.add(Wanted { name, octets: None, origin: Origin::Committed });
                }
            },
        ];
        for gap in gaps {
            let queue = CopyQueue::default();
            let saved = Outstanding { version: Version(7), objects: vec![segment()] };
            queue.observes_after(Version(7), Some(saved.clone()));
            queue.comparison_begins();
            assert_eq!(queue.outstanding(), Some(saved));
            gap(&queue);
            assert_eq!(queue.outstanding(), None);
            queue.comparison_succeeded();
            assert_eq!(queue.outstanding(), None, "the gap came during the comparison");
            queue.comparison_begins();
            queue.comparison_succeeded();
            assert!(queue.outstanding().is_some());
        }
    }

    #[tokio::test]
    async fn comparison_awaits_segment_with_missed_commit() {
        let queue = CopyQueue::default();
        begin_upload(&queue);
        queue.add_backlog(segment(), None).await;
        assert_eq!(queue.waiting.lock().backlog, 1);
        queue.early_done(segment());
        assert_eq!(queue.waiting.lock().backlog, 0);
    }
}
