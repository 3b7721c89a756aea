//! The schedule and the progress of the sweep, which repacks each segment that has any garbage, and the orphans
//! that it cannot reach.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::Shard;
use sterna_storage_types::Timestamp;

/// Each shard has one turn in this time.
pub(crate) const SWEEP_ROUND: Duration = Duration::from_secs(25 * 24 * 60 * 60);
/// Time after which a pass is repeated if it has left garbage.
const RETRY_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);

/// What all nodes know about the sweep, by shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SweepState {
    pub(crate) shards: Vec<ShardSweep>,
}

impl Record for SweepState {
    const VERSION: u8 = 1;
}

/// The passes over the segments of one shard. Times are by the store clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardSweep {
    /// When the last pass began that has left no garbage, or else when this record was created.
    pub(crate) swept: Timestamp,
    /// When the last pass began.
    pub(crate) begun: Timestamp,
    /// The first key that the running pass has not handled; `None` if none is running.
    pub(crate) cursor: Option<Vec<u8>>,
    /// Whether the last pass has met a segment that it could not empty.
    pub(crate) has_left_garbage: bool,
}

impl ShardSweep {
    /// Returns the shard's first turn since it was swept. The turns of all shards are spread evenly over a round.
    pub(crate) fn turn(&self, shard: Shard) -> Timestamp {
        let round_ms = SWEEP_ROUND.as_millis() as i64;
        let past_ms = (self.swept.as_millis() - round_ms / 256 * i64::from(shard.0)).rem_euclid(round_ms);
        Timestamp::from_millis(self.swept.as_millis() + round_ms - past_ms)
    }

    /// Returns the time from which there is work.
    pub(crate) fn due(&self, shard: Shard) -> Timestamp {
        if self.has_left_garbage && self.cursor.is_none() {
            self.begun.plus(RETRY_INTERVAL)
        } else {
            self.turn(shard)
        }
    }
}

/// The result of the last search for orphans.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct OrphanSearch {
    /// The number of data losses before it.
    pub(crate) losses: u64,
    /// When the listed orphans are erased, by the store clock. `None` if there are none.
    pub(crate) due: Option<Timestamp>,
    /// Whether an erasure has left them.
    #[serde(default)]
    pub(crate) is_kept: bool,
    /// The random number in the notice that this installation has put into the object store.
    #[serde(default)]
    pub(crate) notice: Option<u64>,
}

impl Record for OrphanSearch {
    const VERSION: u8 = 1;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_are_spread_over_one_round() {
        let swept = Timestamp::from_millis(1_800_000_000_000);
        let sweep = ShardSweep { swept, begun: swept, cursor: None, has_left_garbage: false };
        let within = |time| Shard::all().filter(|shard| sweep.due(*shard) <= swept.plus(time)).count();
        assert_eq!([Duration::ZERO, SWEEP_ROUND / 4, SWEEP_ROUND].map(within), [0, 64, 256]);
    }
}
