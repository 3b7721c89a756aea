//! Deletes old parts of the trace, by age and by total size. The trace is stored in periods of four hours,
//! and each period is deleted as a whole.

use std::time::Duration;

use sterna_storage_kv::atomic::number;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::keys::{self, Period};
use super::store::TraceStore;

/// How much of the trace is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// How long after its last step a period is kept, by the store clock.
    pub age: Duration,
    /// Maximum octets of all periods. Above this limit, the oldest periods are deleted early.
    pub octets: u64,
}

/// What was deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ExpiredPeriods {
    /// Periods that had reached the retention age.
    pub by_age: usize,
    /// Periods deleted earlier, because the trace was too large.
    pub by_size: usize,
}

/// A period with its stored values.
struct Stored {
    period: Period,
    written: Timestamp,
    octets: u64,
}

#[boxed]
impl TraceStore {
    /// Deletes the periods that exceed the age limit or the size limit of `retention`. The newest period is
    /// exempt from the size limit, but not from the age limit.
    pub async fn expire(&self, retention: Retention) -> Result<ExpiredPeriods> {
        let now = self.now().await?;
        let mut expired = ExpiredPeriods::default();
        let periods = self.stored_periods().await?;
        let mut total: u64 = periods.iter().map(|period| period.octets).sum();
        let newest = periods.len().saturating_sub(1);
        for (at, stored) in periods.iter().enumerate() {
            let is_old = now.since(stored.written) >= retention.age;
            if !is_old && (total <= retention.octets || at == newest) {
                continue;
            }
            self.delete(stored).await?;
            total = total.saturating_sub(stored.octets);
            match is_old {
                true => expired.by_age += 1,
                false => expired.by_size += 1,
            }
        }
        Ok(expired)
    }

    async fn stored_periods(&self) -> Result<Vec<Stored>> {
        let mut stored = Vec::new();
        let mut tx = self.database.begin();
        let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
        for (key, value) in tx.range(keys::all_written(self.log), options).collect().await? {
            let period = keys::period_in(self.log, &key)?;
            let written = Timestamp::from_millis(number(&value).cast_signed());
            let octets = tx.get_snapshot(&keys::size(self.log, period)).await?.as_deref().map_or(0, number);
            stored.push(Stored { period, written, octets });
        }
        Ok(stored)
    }

    /// Clears the period. If steps were added meanwhile, its `keys::written` key stays, so that a later run
    /// finds and deletes those steps.
    async fn delete(&self, stored: &Stored) -> Result<()> {
        self.database.clear_range_in_batches(keys::steps_in(self.log, stored.period)).await?;
        self.database.clear_range_in_batches(keys::terms_in(self.log, stored.period)).await?;
        let written = keys::written(self.log, stored.period);
        let size = keys::size(self.log, stored.period);
        let forget = self.database.run(async |tx: &mut Transaction| {
            let now = tx.get(&written).await?.as_deref().map_or(0, number);
            if now == stored.written.as_millis().cast_unsigned() {
                tx.clear(written.clone());
            }
            tx.clear(size.clone());
            Ok(())
        });
        forget.await
    }
}
