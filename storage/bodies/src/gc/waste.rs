//! Decides which partly empty segments are repacked. Repacking copies the live bodies, and the old segment stays
//! for the deletion delay. So it is done only while the store as a whole wastes much, and the emptiest come first.

use std::time::Duration;

use sterna_storage_kv::range::key_after;
use sterna_storage_kv::shards::{Duty, ShardSet};
use sterna_storage_kv::{RangeOptions, durable_fs};
use sterna_storage_types::{CompactSort, Result, spawn_blocking};
use tokio::time::Instant;

use crate::gc_state::{GcState, Waste};
use crate::records::body::{SegmentId, SegmentRecord};
use crate::records::tables::{SEGMENT_BODIES, SEGMENTS};
use crate::store::BodyStore;

/// A segment is partly empty if one in this many of its octets is garbage. Repacking thus copies at most five
/// octets to free one, and a new segment is repacked only after further deletions.
const PARTLY_EMPTY_DIVISOR: u64 = 6;
/// Less garbage than this many octets in a segment is not worth the requests to a bucket.
const LEAST_WASTE_OCTETS: u64 = 64 << 10;
/// The garbage in partly empty segments may take this percentage of all segments.
const TOLERATED_WASTE_PERCENT: u64 = 8;
/// Maximum partly empty segments that a node leaves alone. Each run of garbage collection reads a key for each.
const TOLERATED_SEGMENTS: usize = 16_384;
/// Segments from which the size of all is estimated. The error is about a tenth.
const SAMPLED_SEGMENTS: usize = 256;
/// How long that estimate is used.
const ESTIMATE_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// Repacking leaves this many octets free on the disk of a folder, and a quarter of the size of all segments.
const REPACK_RESERVE_OCTETS: u64 = 1 << 30;

/// Returns whether a segment has enough garbage to be repacked when the store wastes too much.
pub(super) fn is_partly_empty(waste: Waste) -> bool {
    waste.octets >= LEAST_WASTE_OCTETS && waste.octets * PARTLY_EMPTY_DIVISOR >= waste.segment_octets
}

impl BodyStore {
    /// Returns the partly empty segments of this node's shards that should be repacked, the emptiest first.
    pub(super) async fn excess_segments(&self, memory: &mut GcState) -> Result<Vec<SegmentId>> {
        let mut segments: Vec<(SegmentId, Waste)> =
            memory.partly_empty.iter().map(|(segment, (_, waste))| (*segment, *waste)).collect();
        let mut wasted: u64 = segments.iter().map(|(_, waste)| waste.octets).sum();
        let one_segment = self.inner.config.segment_octets as u64;
        if wasted <= one_segment {
            return Ok(Vec::new());
        }
        let shards = self.owned(Duty::GarbageCollection).iter().count() as u64;
        let own_octets = self.stored_octets(memory).await? / ShardSet::ALL.iter().count() as u64 * shards;
        let tolerated = one_segment.max(own_octets / 100 * TOLERATED_WASTE_PERCENT);
        segments
            .compact_sort_by_key(|(segment, waste)| (waste.octets * 1000 / waste.segment_octets, *segment));
        let mut excess = Vec::new();
        while (wasted > tolerated || segments.len() > TOLERATED_SEGMENTS)
            && let Some((segment, waste)) = segments.pop()
        {
            wasted -= waste.octets;
            excess.push(segment);
        }
        Ok(excess)
    }

    /// Returns whether there is space for new segments beside the ones that they replace. The free space of a
    /// bucket is unknown, and counts as enough.
    pub(super) async fn has_space_to_repack(&self, memory: &mut GcState) -> Result<bool> {
        let Some(folder) = self.inner.config.folder.clone() else { return Ok(true) };
        let reserve = REPACK_RESERVE_OCTETS + self.stored_octets(memory).await? / 4;
        Ok(spawn_blocking(move || durable_fs::disk_has_free(&folder, reserve)).await.unwrap_or(false))
    }

    async fn stored_octets(&self, memory: &mut GcState) -> Result<u64> {
        if let Some((at, octets)) = memory.stored_octets
            && at.elapsed() < ESTIMATE_LIFETIME
        {
            return Ok(octets);
        }
        let octets = self.estimate_stored_octets().await?;
        memory.stored_octets = Some((Instant::now(), octets));
        Ok(octets)
    }

    /// Estimates the octets of the bodies in all segments, garbage included. Ids are random, so the first segments
    /// are a fair sample, and the id of the last one shows which share of all they are.
    async fn estimate_stored_octets(&self) -> Result<u64> {
        let mut left = SEGMENTS.all();
        let mut octets = 0;
        let mut covered_ids = 1;
        for _ in 0..SAMPLED_SEGMENTS {
            let one = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
            let mut tx = self.inner.db.begin();
            let pairs = tx.range(left.clone(), one).collect().await?;
            let Some((key, value)) = pairs.first() else { return Ok(octets) };
            // `verify` reports damaged keys and records.
            let Ok(segment) = SEGMENTS.parse(key) else {
                left.begin = key_after(key);
                continue;
            };
            octets += SegmentRecord::decode(value).map_or(0, |record| record.body_octets);
            covered_ids = (u128::from_be_bytes(segment.0) >> 64) + 1;
            left.begin = SEGMENT_BODIES.of(segment).range().end;
        }
        Ok(u64::try_from((u128::from(octets) << 64) / covered_ids).unwrap_or(u64::MAX))
    }
}
