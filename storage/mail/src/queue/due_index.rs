//! Caches the due times of entries, so that a search for due entries need not read all shards.

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{QueueId, Result, Timestamp};

use super::entry::{self, DUE_ENTRIES, SHARDS, SIGNALS};
use super::unreadable::UnreadableEntries;

/// Due time of the first entry of each shard, as last read. Invariant: while the wake-up counters (see
/// `entry::WAKEUPS`) are unchanged, the cached time is never later than the actual one. The cached time
/// may be earlier, since removing an entry does not increment a counter.
#[derive(Default)]
pub(super) struct DueIndexCache {
    signals: [Option<u64>; SIGNALS as usize],
    first_due: Vec<Option<Timestamp>>,
    /// Entries that this node is about to claim, or has tried to claim with an unknown outcome.
    pub(super) unknown_claims: Vec<QueueId>,
}

impl DueIndexCache {
    /// Reads the shards for which the wake-up counter has changed.
    pub(super) async fn refresh(
        &mut self,
        tx: &mut Transaction,
        unreadable: &UnreadableEntries,
    ) -> Result<()> {
        self.first_due.resize(SHARDS.into(), None);
        let signals = entry::wakeups(tx).await?;
        for (number, now) in (0..SIGNALS).zip(signals) {
            let seen = &mut self.signals[usize::from(number)];
            if *seen == Some(now) {
                continue;
            }
            // Each counter covers several shards. Forget the counter's value until all of those shards have
            // been read, so that an interrupted refresh is repeated.
            *seen = None;
            for shard in (number..SHARDS).step_by(SIGNALS.into()) {
                self.first_due[usize::from(shard)] = first_due(tx, shard, unreadable).await?;
            }
            self.signals[usize::from(number)] = Some(now);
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
