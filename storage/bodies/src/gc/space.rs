//! Decides whether there is space for repacking. It copies the live bodies, and the old segment stays for the deletion
//! delay.

use std::time::Duration;

use sterna_storage_kv::RangeOptions;
use sterna_storage_kv::range::key_after;
use sterna_storage_types::Result;
use tokio::time::Instant;

use crate::free_space::has_free_space;
use crate::gc_state::GcState;
use crate::records::body::SegmentRecord;
use crate::records::tables::{SEGMENT_BODIES, SEGMENTS};
use crate::store::BodyStore;

/// With a deletion delay of at most this, the space of a replaced segment returns soon.
const SHORT_DELAY: Duration = Duration::from_secs(60 * 60);
/// Segments from which the size of all is estimated. The error is about a tenth.
const SAMPLED_SEGMENTS: usize = 256;
/// How long that estimate is used.
const ESTIMATE_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// Repacking leaves this many octets free on the disk of a folder, and a quarter of the size of all segments. That
/// is more than the backups beside the bodies need.
const REPACK_RESERVE_OCTETS: u64 = 3 << 30;

impl BodyStore {
    /// Returns whether the deletion delay is short, at least when the disk is short of space.
    pub(super) fn has_short_delay(&self) -> bool {
        self.inner.config.shortened_delay.unwrap_or(self.inner.config.deletion_delay) <= SHORT_DELAY
    }

    /// The sweep is slow, so its copies add little within a short deletion delay.
    pub(super) async fn has_space_to_sweep(&self, memory: &mut GcState) -> Result<bool> {
        if self.has_short_delay() {
            return Ok(has_free_space(self.inner.config.folder.clone(), REPACK_RESERVE_OCTETS).await);
        }
        self.has_space_to_repack(memory).await
    }

    /// Returns whether there is space for new segments beside the ones that they replace.
    pub(super) async fn has_space_to_repack(&self, memory: &mut GcState) -> Result<bool> {
        // A bucket needs no estimate.
        let stored_octets =
            if self.inner.config.folder.is_some() { self.stored_octets(memory).await? } else { 0 };
        Ok(has_free_space(self.inner.config.folder.clone(), REPACK_RESERVE_OCTETS + stored_octets / 4).await)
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
