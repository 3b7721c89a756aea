//! Statistics of the server and of each domain, by hour and by day (UTC).
//!
//! Each number is a key of its own, and is changed by atomic operations, so that nodes never conflict. The
//! periods follow the wall clock, because people read them. The store clock decides when they expire.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::atomic::number;
use sterna_storage_kv::table::{Counter, Fates, Prefix, presets};
use sterna_storage_kv::{Database, RangeOptions, Transaction, fates, key_part, tables};
use sterna_storage_types::{DomainId, OperationId, Result, Timestamp, boxed};

const NUMBERS: Fates = fates! {
    merge: Dropped("a sum does not tell which part of it the other region lacks"),
    ..presets::INTERNAL
};

key_part!(Resolution { Hour, Day });

tables! {
    /// A number of the whole installation. `measure` is a [`Measure`], perhaps one of a later release.
    pub(crate) SERVER_STATISTICS: Counter {
        key: [b"V\0\0\0\0\0\0\0\0\0", resolution: Resolution, period: u32, measure: u8],
        database: Mail, stripe: Offset(9), owner: Installation,
        ..NUMBERS
    }
    /// The same for one domain.
    pub(crate) DOMAIN_STATISTICS: Counter {
        key: [b"V\x01", domain: DomainId, resolution: Resolution, period: u32, measure: u8],
        database: Mail, stripe: Part("domain"), owner: Domain,
        deletion: Cleared,
        ..NUMBERS
    }
}

/// What a number describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Subject {
    /// The whole installation.
    Server,
    /// One domain.
    Domain(DomainId),
}

/// What is counted or sampled. The numbers are stored in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Measure {
    /// Recipients in local domains that have got a message, other than junk.
    Received = 0,
    /// Recipients of the messages that accounts have submitted.
    Sent = 1,
    /// Recipients in local domains that have got junk.
    Junk = 2,
    /// Recipients that were refused permanently.
    Refused = 3,
    /// Delivery attempts that have failed temporarily.
    Deferred = 4,
    /// Recipients for which delivery was given up.
    Failed = 5,
    /// Highest sampled age of the oldest queued message.
    QueueAgeSeconds = 6,
    /// Last sample of the used storage.
    StorageOctets = 7,
}

/// Length of the periods of a series. The numbers are stored in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resolution {
    /// Hours.
    Hour = 0,
    /// Days.
    Day = 1,
}

/// A count or a sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Observation {
    /// What it describes.
    pub subject: Subject,
    /// A time within its hour, by the wall clock.
    pub at: Timestamp,
    /// What was counted or sampled.
    pub measure: Measure,
    /// The number.
    pub value: u64,
}

/// The numbers of one period.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// Start of the period.
    pub at: Timestamp,
    values: BTreeMap<u8, u64>,
}

/// Handle of the statistics. Cheap to clone.
#[derive(Clone)]
pub struct StatisticsStore {
    database: Database,
}

impl Resolution {
    const ALL: [Self; 2] = [Self::Hour, Self::Day];

    /// Returns the length of a period.
    pub fn length(self) -> Duration {
        Duration::from_millis(self.length_ms().cast_unsigned())
    }

    /// Returns the start of the period that contains `time`.
    pub fn start(self, time: Timestamp) -> Timestamp {
        self.start_of(self.period(time))
    }

    /// Returns the number of periods of a series: a day, or a month.
    fn shown(self) -> u32 {
        match self {
            Self::Hour => 24,
            Self::Day => 30,
        }
    }

    fn length_ms(self) -> i64 {
        match self {
            Self::Hour => 3_600_000,
            Self::Day => 86_400_000,
        }
    }

    fn period(self, time: Timestamp) -> u32 {
        u32::try_from(time.as_millis().max(0) / self.length_ms()).unwrap_or(u32::MAX)
    }

    fn start_of(self, period: u32) -> Timestamp {
        Timestamp::from_millis(i64::from(period) * self.length_ms())
    }
}

impl Row {
    /// Returns a number, or `None` if nothing was counted or sampled.
    pub fn value(&self, measure: Measure) -> Option<u64> {
        self.values.get(&(measure as u8)).copied()
    }
}

#[boxed]
impl StatisticsStore {
    /// Creates a handle on the statistics in this database.
    pub fn new(database: Database) -> Self {
        Self { database }
    }

    /// Adds counts in one transaction. After an error, repeat the call with the same `operation`: the counts
    /// are then added once.
    pub async fn add(&self, operation: OperationId, counts: &[Observation]) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            for count in counts {
                for resolution in Resolution::ALL {
                    tx.add(key(count, resolution), i64::try_from(count.value).unwrap_or(i64::MAX));
                }
            }
            Ok(())
        };
        self.database.run_once(operation, add).await
    }

    /// Stores ages of the queue, rounded up to seconds. A period keeps its highest.
    pub async fn record_queue_ages(&self, at: Timestamp, ages: &[(Subject, Duration)]) -> Result<()> {
        let record = async |tx: &mut Transaction| {
            for (subject, age) in ages {
                let measure = Measure::QueueAgeSeconds;
                let sample = Observation {
                    subject: *subject,
                    at,
                    measure,
                    value: age.as_secs() + u64::from(age.subsec_nanos() > 0),
                };
                for resolution in Resolution::ALL {
                    tx.max(key(&sample, resolution), sample.value);
                }
            }
            Ok(())
        };
        self.database.run_idempotent(record).await
    }

    /// Stores the octets that subjects use, and deletes their periods that are twice as old as a series is
    /// long. A period keeps its last sample.
    pub async fn record_storage(&self, at: Timestamp, used: &[(Subject, u64)]) -> Result<()> {
        let record = async |tx: &mut Transaction| {
            let now = tx.now().await?.min(at);
            for (subject, value) in used.iter().copied() {
                let sample = Observation { subject, at, measure: Measure::StorageOctets, value };
                for resolution in Resolution::ALL {
                    tx.set(key(&sample, resolution), value.to_le_bytes().to_vec());
                    let oldest = resolution.period(now).saturating_sub(2 * resolution.shown());
                    tx.clear_range(periods(subject, resolution).before(oldest));
                }
            }
            Ok(())
        };
        self.database.run_idempotent(record).await
    }

    /// Returns the 24 hours or 30 days that end with the one of `now`, oldest first. The numbers of the
    /// subjects are added up, but the age of the queue is the highest.
    pub async fn series(
        &self,
        subjects: &[Subject],
        resolution: Resolution,
        now: Timestamp,
    ) -> Result<Vec<Row>> {
        let end = resolution.period(now).saturating_add(1);
        let first = end.saturating_sub(resolution.shown());
        let empty = |period| Row { at: resolution.start_of(period), values: BTreeMap::new() };
        let mut rows: Vec<Row> = (first..end).map(empty).collect();
        for subject in subjects {
            let range = periods(*subject, resolution).between(first, end - 1);
            for (key, value) in self.database.begin().range(range, RangeOptions::SNAPSHOT).collect().await? {
                let (period, measure) = period_and_measure(*subject, &key)?;
                let Some(row) = rows.get_mut(period.wrapping_sub(first) as usize) else { continue };
                let total = row.values.entry(measure).or_default();
                *total = match measure == Measure::QueueAgeSeconds as u8 {
                    true => number(&value).max(*total),
                    false => number(&value).saturating_add(*total),
                };
            }
        }
        Ok(rows)
    }
}

/// Begins the keys of a subject's series.
fn periods(subject: Subject, resolution: Resolution) -> Prefix<(u32, u8), Counter> {
    match subject {
        Subject::Server => SERVER_STATISTICS.of(resolution),
        Subject::Domain(domain) => DOMAIN_STATISTICS.of(domain).and(resolution),
    }
}

fn key(observation: &Observation, resolution: Resolution) -> Bytes {
    let Observation { subject, at, measure, .. } = *observation;
    periods(subject, resolution).and(resolution.period(at)).and(measure as u8).key()
}

fn period_and_measure(subject: Subject, key: &[u8]) -> Result<(u32, u8)> {
    match subject {
        Subject::Server => SERVER_STATISTICS.parse(key).map(|(_, period, measure)| (period, measure)),
        Subject::Domain(_) => DOMAIN_STATISTICS.parse(key).map(|(_, _, period, measure)| (period, measure)),
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::MemoryEngine;

    use super::*;

    const ONE: Subject = Subject::Domain(DomainId(1));
    const TWO: Subject = Subject::Domain(DomainId(2));

    async fn last(store: &StatisticsStore, subjects: &[Subject], of: Resolution, at: Timestamp) -> Row {
        store.series(subjects, of, at).await.expect("reads").pop().expect("a row")
    }

    #[tokio::test]
    async fn repeated_operation_counts_once() {
        let store = StatisticsStore::new(Database::new(MemoryEngine::new()));
        let at = Resolution::Day.start(store.database.now().await.expect("reads"));
        let later = at.plus(Resolution::Hour.length());
        let count = |subject, at| Observation { subject, at, measure: Measure::Sent, value: 3 };
        let operation = OperationId::random();
        for operation in [operation, operation, OperationId::random()] {
            store.add(operation, &[count(ONE, at), count(ONE, later), count(TWO, at)]).await.expect("added");
        }
        assert_eq!(last(&store, &[ONE], Resolution::Hour, at).await.value(Measure::Sent), Some(6));
        assert_eq!(last(&store, &[ONE], Resolution::Day, at).await.value(Measure::Sent), Some(12));
        assert_eq!(last(&store, &[ONE, TWO], Resolution::Day, at).await.value(Measure::Sent), Some(18));
        let of_one = DOMAIN_STATISTICS.schema().owned_range(1).expect("begins with the domain");
        store.database.clear_range_in_batches(of_one).await.expect("deleted");
        assert_eq!(last(&store, &[ONE, TWO], Resolution::Day, at).await.value(Measure::Sent), Some(6));
    }

    #[tokio::test]
    async fn old_periods_expire_by_store_clock() {
        let store = StatisticsStore::new(Database::new(MemoryEngine::new()));
        let first = store.database.now().await.expect("reads");
        let days = |count: u32| Resolution::Day.length() * count;
        let stored = async |of| last(&store, &[ONE], of, first).await.value(Measure::StorageOctets);
        store.record_storage(first, &[(ONE, 7)]).await.expect("stored");
        // A wall clock that jumps deletes nothing.
        store.record_storage(first.plus(days(400)), &[(ONE, 8)]).await.expect("stored");
        assert_eq!(stored(Resolution::Hour).await, Some(7));
        store.database.advance_clock(days(3)).await.expect("set");
        store.record_storage(first.plus(days(3)), &[(ONE, 8)]).await.expect("stored");
        assert_eq!((stored(Resolution::Hour).await, stored(Resolution::Day).await), (None, Some(7)));
        store.database.advance_clock(days(59)).await.expect("set");
        store.record_storage(first.plus(days(62)), &[(ONE, 8)]).await.expect("stored");
        assert_eq!(stored(Resolution::Day).await, None);
    }
}
