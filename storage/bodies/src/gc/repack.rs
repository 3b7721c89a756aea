//! Garbage collection of segments: schedules segments without live bodies for deletion, and repacks segments
//! that have much garbage. The others wait for the `sweep`.

use futures::{StreamExt, stream};
use sterna_storage_kv::shards::ShardKey;
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{BodyId, CompactSort, Error, Result};
use tokio::time::Instant;

use super::unreferenced::schedule_deletion;
use crate::config::BODIES_BATCH;
use crate::gc_state::{GcState, GcTotals};
use crate::packing::pack::{
    BODIES_BATCH_TIME, PackableBody, PackedFrom, SegmentDraft, owners, read_owners_ahead,
};
use crate::records::body::{BodyLocation, BodyRecord, SegmentId, SegmentRecord};
use crate::records::object_name::ObjectName;
use crate::records::tables::{
    BODIES, GARBAGE_OCTETS, PENDING_OBJECTS, SEGMENT_BODIES, SEGMENTS, SMALL_SEGMENTS,
};
use crate::store::BodyStore;

/// Segments whose live data is measured at the same time.
const LOOKS_CONCURRENCY: usize = 8;
/// With a short deletion delay, garbage of one in this many octets of a full segment is freed at once. Repacking thus
/// copies about five octets at most to free one.
const EARLY_REPACK_DIVISOR: u64 = 6;

/// What a look at a segment has found.
pub(super) enum SegmentLiveness {
    /// The segment has no garbage, no longer exists, or is still being packed.
    Nothing,
    /// The segment had no live bodies and is now scheduled for deletion.
    PendingDeletion,
    /// The segment has both live bodies and garbage.
    Garbage(Garbage),
}

/// The garbage in a segment, and the bodies beside it.
pub(super) struct Garbage {
    pub(super) octets: u64,
    pub(super) live: Vec<BodyId>,
    pub(super) live_octets: u64,
}

impl Garbage {
    /// Returns whether less than half of the segment is live.
    fn is_most(&self) -> bool {
        self.octets > self.live_octets
    }
}

/// The repacking of one run.
pub(super) struct Repacking {
    draft: SegmentDraft,
    /// The segments from which bodies were copied.
    replaced: Vec<SegmentId>,
}

impl Repacking {
    pub(super) fn new() -> Self {
        Self { draft: SegmentDraft::new(), replaced: Vec::new() }
    }
}

impl BodyStore {
    /// Checks all segments that have lost bodies since the last run, and repacks those with much garbage.
    pub(crate) async fn collect_segments(
        &self,
        memory: &mut GcState,
        collected: &mut GcTotals,
    ) -> Result<()> {
        if self.leaves_segments_to_accounts(&mut memory.postponed_since).await? {
            return Ok(());
        }
        let mut repacking = Repacking::new();
        let mut left = GARBAGE_OCTETS.all();
        while !left.is_empty() {
            let page = self.collected_page(&mut left, |key, _| ShardKey::octet(key, 2)).await?;
            let changed = GARBAGE_OCTETS.keys(&page)?;
            let looks: Vec<_> = changed.iter().map(|segment| self.look(*segment)).collect();
            let looks: Vec<_> = stream::iter(looks).buffered(LOOKS_CONCURRENCY).collect().await;
            for (segment, look) in changed.into_iter().zip(looks) {
                match look {
                    Ok(SegmentLiveness::Nothing) => {}
                    Ok(SegmentLiveness::PendingDeletion) => collected.pending_deletion += 1,
                    Ok(SegmentLiveness::Garbage(garbage)) => {
                        if self.repacks_at_once(&garbage, memory).await? && self.may_repack().await? {
                            self.repack(segment, &garbage.live, &mut repacking).await?;
                        }
                    }
                    Err(error @ Error::Corrupt(_)) => {
                        // Meaning: stored data is damaged.
                        // Remedy: run `sterna bodies verify --read`, check the disk,
                        // [restore](docs/operate/backup.md) what is lost.
                        tracing::error!(segment = %ObjectName::Segment(segment).path(), %error, "corrupt segment skipped by garbage collection");
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        self.finish_repacking(repacking, collected).await.map(drop)
    }

    async fn repacks_at_once(&self, garbage: &Garbage, memory: &mut GcState) -> Result<bool> {
        let is_much = garbage.octets * EARLY_REPACK_DIVISOR >= self.inner.config.segment_octets as u64;
        Ok(garbage.is_most()
            || (is_much && self.has_short_delay() && self.has_space_to_repack(memory).await?))
    }

    /// Writes the last new segment, and schedules the replaced ones for deletion. Returns those that still have bodies.
    pub(super) async fn finish_repacking(
        &self,
        repacking: Repacking,
        collected: &mut GcTotals,
    ) -> Result<Vec<SegmentId>> {
        self.write_segment(repacking.draft).await?;
        let mut left = Vec::new();
        for segment in repacking.replaced {
            collected.rewritten += 1;
            match self.look(segment).await? {
                SegmentLiveness::Nothing => {}
                SegmentLiveness::PendingDeletion => collected.pending_deletion += 1,
                SegmentLiveness::Garbage(_) => left.push(segment),
            }
        }
        Ok(left)
    }

    /// Returns `false` while the object store is unavailable or a standby lags. Each run would then read the bodies
    /// again, but could not move them.
    pub(super) async fn may_repack(&self) -> Result<bool> {
        Ok(!self.inner.objects.is_away() && !self.has_lagging_standby().await?)
    }

    /// The segment of an account is replaced by one of its own, with the same group and order.
    pub(super) async fn repack(
        &self,
        segment: SegmentId,
        bodies: &[BodyId],
        repacking: &mut Repacking,
    ) -> Result<()> {
        repacking.replaced.push(segment);
        let group = self.group_of(segment).await?;
        let mut own = SegmentDraft::of_group(group);
        let draft = if group.is_some() { &mut own } else { &mut repacking.draft };
        if let Err(error) = self.copy_live_bodies(segment, bodies, draft).await {
            // Meaning: stored data is damaged.
            // Remedy: run `sterna bodies verify --read`, check the disk, [restore](docs/operate/backup.md)
            // what is lost.
            tracing::error!(segment = %ObjectName::Segment(segment).path(), %error, "repacking a segment failed");
        }
        self.write_segment(own).await.map(drop)
    }

    /// Measures the live data in the segment. Schedules the segment for deletion if it has none.
    pub(super) async fn look(&self, segment: SegmentId) -> Result<SegmentLiveness> {
        self.inner.db.run(async |tx| look(tx, segment).await).await
    }

    /// Adds the live bodies of a segment to the draft of a new segment. Writes the draft whenever it is full.
    async fn copy_live_bodies(
        &self,
        segment: SegmentId,
        bodies: &[BodyId],
        draft: &mut SegmentDraft,
    ) -> Result<()> {
        let living = self.live_bodies(segment, bodies).await?;
        let end_of = |offset: u64, record: &BodyRecord| offset + record.header.sealed_octets();
        let Some(begin) = living.first().map(|(offset, _)| *offset) else { return Ok(()) };
        let span =
            begin..living.iter().map(|(offset, body)| end_of(*offset, &body.record)).fold(begin, u64::max);
        // The garbage between the bodies is read too, because a bucket charges for each request.
        let octets = self.inner.objects.get(ObjectName::Segment(segment), span).await;
        if let (Err(Error::Corrupt(_) | Error::NotFound(_)), Some((_, last))) = (&octets, living.last()) {
            self.inner.suspects.add(last.id);
        }
        let octets = octets?;
        for (offset, mut body) in living {
            tokio::task::coop::consume_budget().await;
            let sealed =
                octets.slice((offset - begin) as usize..(end_of(offset, &body.record) - begin) as usize);
            if !self.is_intact(body.id, &body.record, &sealed).await? {
                continue;
            }
            body.parts.push(sealed);
            draft.push(PackedFrom::Packed(segment, offset), body);
            if self.is_full(draft) {
                self.write_segment(draft.take()).await?;
            }
        }
        Ok(())
    }

    /// Returns those of the bodies that are still in the segment, without their octets, by ascending offset.
    async fn live_bodies(&self, segment: SegmentId, bodies: &[BodyId]) -> Result<Vec<(u64, PackableBody)>> {
        let mut living = Vec::with_capacity(bodies.len());
        for ids in bodies.chunks(BODIES_BATCH) {
            let mut tx = self.inner.db.begin();
            let mut begun = Instant::now();
            Self::read_records_ahead(&mut tx, ids.iter().copied());
            read_owners_ahead(&mut tx, ids);
            for id in ids {
                if begun.elapsed() >= BODIES_BATCH_TIME {
                    (tx, begun) = (self.inner.db.begin(), Instant::now());
                }
                let Some(record) = BODIES.at(*id).get_snapshot(&mut tx).await? else { continue };
                if let BodyLocation::Segment(at, offset) = record.place
                    && at == segment
                {
                    let owners = owners(&mut tx, *id).await?;
                    living.push((offset, PackableBody { id: *id, record, owners, parts: Vec::new() }));
                }
            }
        }
        living.compact_sort_by_key(|(offset, _)| *offset);
        Ok(living)
    }

    /// Returns whether `sealed` can be decrypted. This check prevents a corrupted read from replacing good
    /// data. Bodies of an erased domain count as intact: they can no longer be decrypted, so there is nothing
    /// to lose.
    async fn is_intact(&self, id: BodyId, record: &BodyRecord, sealed: &[u8]) -> Result<bool> {
        let checked = match self.stored(id, record.clone()).await {
            Ok(stored) => stored.check(sealed),
            Err(Error::NotFound(_)) => Ok(()),
            Err(error) => return Err(error),
        };
        if let Err(error) = &checked {
            self.inner.suspects.note(id, error);
            // Meaning: stored data is damaged.
            // Remedy: run `sterna bodies verify --read`, check the disk, [restore](docs/operate/backup.md)
            // what is lost.
            tracing::error!(body = %id, %error, "damaged body not repacked");
        }
        Ok(checked.is_ok())
    }
}

async fn look(tx: &mut Transaction, segment: SegmentId) -> Result<SegmentLiveness> {
    let name = ObjectName::Segment(segment);
    tx.read_ahead(|| {
        let bodies = Read::range(SEGMENT_BODIES.of(segment).longer());
        [PENDING_OBJECTS.key(name).into(), GARBAGE_OCTETS.key(segment).into(), bodies]
    });
    let Some(value) = tx.get(&SEGMENTS.key(segment)).await? else {
        GARBAGE_OCTETS.at(segment).clear(tx);
        return Ok(SegmentLiveness::Nothing);
    };
    // While the segment is pending, more bodies may still be assigned to it. Its live content is
    // therefore not known yet.
    if PENDING_OBJECTS.at(name).exists(tx).await? {
        return Ok(SegmentLiveness::Nothing);
    }
    let mut bodies = Vec::new();
    let mut live_octets = 0;
    let mut reader = tx.range(SEGMENT_BODIES.of(segment).longer(), RangeOptions::default());
    while let Some((key, value)) = reader.next().await? {
        bodies.push(SEGMENT_BODIES.parse(&key)?.1);
        live_octets += u64::from_be_bytes(value[..].try_into().unwrap_or_default());
    }
    drop(reader);
    if bodies.is_empty() {
        SEGMENTS.at(segment).clear(tx);
        if let Ok(SegmentRecord { group: Some(group), .. }) = SegmentRecord::decode(&value) {
            SMALL_SEGMENTS.at(group.account, segment).clear(tx);
        }
        GARBAGE_OCTETS.at(segment).clear(tx);
        schedule_deletion(tx, name).await?;
        return Ok(SegmentLiveness::PendingDeletion);
    }
    let octets = SegmentRecord::decode(&value)?.body_octets.saturating_sub(live_octets);
    let garbage = Garbage { octets, live: bodies, live_octets };
    // The next deletion of a body lists the segment again. For most segments the sweep thus writes nothing.
    if !garbage.is_most() && tx.get(&GARBAGE_OCTETS.key(segment)).await?.is_some() {
        GARBAGE_OCTETS.at(segment).clear(tx);
    }
    Ok(if octets == 0 { SegmentLiveness::Nothing } else { SegmentLiveness::Garbage(garbage) })
}
