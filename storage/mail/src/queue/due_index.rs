//! Caches the due times of entries, so that a search for due entries need not read all shards.

use std::time::Duration;

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{QueueId, Result, Timestamp};

use super::entry::{self, DUE_ENTRIES, SHARDS, SIGNALS};
use super::unreadable::UnreadableEntries;

/// Shortest time between two searches for queue entries that have been rescheduled to a distant time.
const DISTANT_READ_INTERVAL: Duration = Duration::from_secs(20);

/// Due time of the first entry of each shard, as last read. Invariant: while the wake-up counters (see
/// `entry::WAKEUPS`) are unchanged, the cached time is never later than the actual one. The cached time
/// may be earlier, since removing an entry does not increment a counter.
#[derive(Default)]
pub(super) struct DueIndexCache {
    /// For each group of shards, the watched counter and the counter of distant due times.
    signals: [Option<(u64, u64)>; SIGNALS as usize],
    /// When the counters of distant due times were last compared, by the store clock.
    distant_read: Option<Timestamp>,
    first_due: Vec<Option<Timestamp>>,
    /// Entries that this node is about to claim, or has tried to claim with an unknown outcome.
    pub(super) unknown_claims: Vec<QueueId>,
}

impl DueIndexCache {
    /// Reads the shards for which a wake-up counter has changed, to search for the entries that are due at `now`.
    /// `clock` is the time of the store clock.
    pub(super) async fn refresh(
        &mut self,
        tx: &mut Transaction,
        unreadable: &UnreadableEntries,
        now: Timestamp,
        clock: Timestamp,
    ) -> Result<()> {
        self.first_due.resize(SHARDS.into(), None);
        let signals = entry::wakeups(tx).await?;
        let reads_distant = self.distant_read.is_none_or(|read| now >= read.plus(DISTANT_READ_INTERVAL));
        for number in 0..SIGNALS {
            let counts = (signals[usize::from(number)], signals[usize::from(SIGNALS + number)]);
            let seen = &mut self.signals[usize::from(number)];
            if seen.is_some_and(|(near, distant)| near == counts.0 && (distant == counts.1 || !reads_distant))
            {
                continue;
            }
            // Each counter covers several shards. Forget the counter's value until all of those shards have
            // been read, so that an interrupted refresh is repeated.
            *seen = None;
            for shard in (number..SHARDS).step_by(SIGNALS.into()) {
                self.first_due[usize::from(shard)] = first_due(tx, shard, unreadable).await?;
            }
            self.signals[usize::from(number)] = Some(counts);
        }
        if reads_distant {
            self.distant_read = Some(clock);
        }
        Ok(())
    }

    /// Reads one shard again, after entries were taken from it.
    pub(super) async fn refresh_shard(
        &mut self,
        tx: &mut Transaction,
        shard: u8,
        unreadable: &UnreadableEntries,
    ) -> Result<()> {
        self.first_due[usize::from(shard)] = first_due(tx, shard, unreadable).await?;
        Ok(())
    }

    /// Returns whether the shard may have a due entry.
    pub(super) fn is_due(&self, shard: u8, now: Timestamp) -> bool {
        self.first_due[usize::from(shard)].is_some_and(|due| due <= now)
    }

    /// Returns the earliest due time across all shards.
    pub(super) fn earliest(&self) -> Option<Timestamp> {
        self.first_due.iter().flatten().min().copied()
    }
}

/// Returns the earliest due time among the shard's entries that are readable and neither claimed nor held.
async fn first_due(
    tx: &mut Transaction,
    shard: u8,
    unreadable: &UnreadableEntries,
) -> Result<Option<Timestamp>> {
    let limit = Some(1 + unreadable.count());
    let options = RangeOptions { limit, snapshot: true, ..RangeOptions::default() };
    let mut reader = tx.range(DUE_ENTRIES.of(shard).range(), options);
    while let Some((key, _)) = reader.next().await? {
        let (_, due, id) = DUE_ENTRIES.parse(&key)?;
        if !unreadable.contains(id) {
            return Ok(Some(due));
        }
    }
    Ok(None)
}
