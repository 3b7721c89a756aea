//! Deletes old parts of the trace, by age and by total size. The trace is stored in periods of four hours,
//! and each period is deleted as a whole.

use std::time::Duration;

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::store::TraceStore;
use super::tables::Period;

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
        let pairs = tx.range(self.log.periods.all(), options).collect().await?;
        for (period, written) in self.log.periods.entries(&pairs)? {
            let written = Timestamp::from_millis(written.0.cast_signed());
            let octets = self.log.sizes.at(period).get_snapshot(&mut tx).await?.unwrap_or_default().0;
            stored.push(Stored { period, written, octets });
        }
        Ok(stored)
    }

    /// Clears the period. If steps were added meanwhile, it stays listed, so that a later run
    /// finds and deletes those steps.
    async fn delete(&self, stored: &Stored) -> Result<()> {
        let period = stored.period;
        self.database.clear_range_in_batches(self.log.steps.of(period).range()).await?;
        self.database.clear_range_in_batches(self.log.terms.of(period).range()).await?;
        let forget = self.database.run(async |tx: &mut Transaction| {
            let written = self.log.periods.at(period).get(tx).await?.unwrap_or_default().0;
            if written == stored.written.as_millis().cast_unsigned() {
                self.log.periods.at(period).clear(tx);
            }
            self.log.sizes.at(period).clear(tx);
            Ok(())
        });
        forget.await
    }
}
