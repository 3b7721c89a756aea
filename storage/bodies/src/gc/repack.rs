//! Garbage collection of segments: schedules segments without live bodies for deletion, and repacks segments
//! in which less than half of the data is live.

use std::time::Duration;

use futures::{StreamExt, stream};
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{BodyId, CompactSort, Error, Result};
use tokio::time::Instant;

use super::unreferenced::schedule_deletion;
use crate::config::BODIES_BATCH;
use crate::gc_state::GcTotals;
use crate::packing::pack::{
    BODIES_BATCH_TIME, PackableBody, PackedFrom, SegmentDraft, owners, read_owners_ahead,
};
use crate::records::body::{BodyLocation, BodyRecord, SegmentId, SegmentRecord};
use crate::records::object_name::ObjectName;
use crate::records::tables::{BODIES, GARBAGE_OCTETS, PENDING_OBJECTS, SEGMENT_BODIES, SEGMENTS};
use crate::store::BodyStore;

/// Segments whose live data is measured at the same time.
const LOOKS_CONCURRENCY: usize = 8;

/// What to do with a segment.
enum SegmentLiveness {
    /// Leave the segment alone: it has enough live data, no longer exists, or is still being packed.
    Nothing,
    /// The segment had no live bodies and is now scheduled for deletion.
    PendingDeletion,
    /// Repack the segment: only these bodies are live.
    Sparse(Vec<BodyId>),
}

impl BodyStore {
    /// Checks all segments that have lost bodies since the last run.
    pub(crate) async fn collect_segments(&self, collected: &mut GcTotals) -> Result<()> {
        let mut left = GARBAGE_OCTETS.all();
        let mut sparse = Vec::new();

        let mut draft = SegmentDraft::new();
        while !left.is_empty() {
            let page = self.collected_page(&mut left).await?;
            let segments = GARBAGE_OCTETS.keys(&page)?;
            let looks: Vec<_> = segments.iter().map(|segment| self.look(*segment)).collect();
            let looks: Vec<_> = stream::iter(looks).buffered(LOOKS_CONCURRENCY).collect().await;
            for (segment, look) in segments.into_iter().zip(looks) {
                let look = match look {
                    Err(error @ Error::Corrupt(_)) => {
                        tracing::error!(segment = %ObjectName::Segment(segment).path(), %error, "corrupt segment skipped by garbage collection");
                        continue;
                    }
                    look => look?,
                };
                match look {
                    SegmentLiveness::Nothing => {}
                    SegmentLiveness::PendingDeletion => collected.pending_deletion += 1,
                    // Repacking is skipped while the object store is unavailable: each run would read the
                    // bodies again, but could not write them.
                    SegmentLiveness::Sparse(_) if self.inner.objects.is_away() => {}
                    SegmentLiveness::Sparse(_) if self.has_lagging_standby().await? => {}
                    SegmentLiveness::Sparse(bodies) => {
                        sparse.push(segment);
                        if let Err(error) = self.copy_live_bodies(segment, &bodies, &mut draft).await {
                            tracing::error!(segment = %ObjectName::Segment(segment).path(), %error, "repacking a segment failed");
                        }
                    }
                }
            }
        }

        self.write_segment(draft).await?;
        for segment in sparse {
            collected.rewritten += 1;
            if let SegmentLiveness::PendingDeletion = self.look(segment).await? {
                collected.pending_deletion += 1;
            }
        }
        Ok(())
    }

    /// Measures the live data in the segment. Schedules the segment for deletion if it has none.
    async fn look(&self, segment: SegmentId) -> Result<SegmentLiveness> {
        let delay = self.inner.config.deletion_delay;
        self.inner.db.run(async |tx| look(tx, segment, delay).await).await
    }

    /// Adds the live bodies of a segment to the draft of a new segment. Writes the draft whenever it is full.
    async fn copy_live_bodies(
        &self,
        segment: SegmentId,
        bodies: &[BodyId],
        draft: &mut SegmentDraft,
    ) -> Result<()> {
        for ids in bodies.chunks(BODIES_BATCH) {
            let mut tx = self.inner.db.begin();
            let mut begun = Instant::now();
            Self::read_records_ahead(&mut tx, ids.iter().copied());
            read_owners_ahead(&mut tx, ids);
            let mut living = Vec::with_capacity(ids.len());
            for id in ids {
                if begun.elapsed() >= BODIES_BATCH_TIME {
                    (tx, begun) = (self.inner.db.begin(), Instant::now());
                }
                let Some(record) = BODIES.at(*id).get_snapshot(&mut tx).await? else { continue };
                if let BodyLocation::Segment(at, offset) = record.place
                    && at == segment
                {
                    living.push((offset, *id, record, owners(&mut tx, *id).await?));
                }
            }
            living.compact_sort_by_key(|(offset, ..)| *offset);
            let range = |offset: u64, record: &BodyRecord| offset..offset + record.header.sealed_octets();
            let ranges: Vec<_> = living.iter().map(|(offset, _, record, _)| range(*offset, record)).collect();
            let sealed = self.inner.objects.get_ranges(ObjectName::Segment(segment), &ranges).await?;
            for ((offset, id, record, owners), sealed) in living.into_iter().zip(sealed) {
                if !self.is_intact(id, &record, &sealed).await? {
                    continue;
                }
                let body = PackableBody { id, record, owners, parts: vec![sealed] };
                draft.push(PackedFrom::Packed(segment, offset), body);
                if self.is_full(draft) {
                    self.write_segment(std::mem::replace(draft, SegmentDraft::new())).await?;
                }
            }
        }
        Ok(())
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
            tracing::error!(body = %id, %error, "damaged body not repacked");
        }
        Ok(checked.is_ok())
    }
}

async fn look(tx: &mut Transaction, segment: SegmentId, delay: Duration) -> Result<SegmentLiveness> {
    let name = ObjectName::Segment(segment);
    tx.read_ahead(|| [PENDING_OBJECTS.key(name).into(), Read::range(SEGMENT_BODIES.of(segment).longer())]);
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
        GARBAGE_OCTETS.at(segment).clear(tx);
        schedule_deletion(tx, name, delay).await?;
        return Ok(SegmentLiveness::PendingDeletion);
    }
    let record = SegmentRecord::decode(&value)?;
    Ok(if live_octets * 2 < record.body_octets {
        SegmentLiveness::Sparse(bodies)
    } else {
        // The next deletion of a body lists the segment again.
        GARBAGE_OCTETS.at(segment).clear(tx);
        SegmentLiveness::Nothing
    })
}
