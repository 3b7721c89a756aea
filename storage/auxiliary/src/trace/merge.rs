//! Copies the steps that only a former primary region has recorded. They do not enter the feed of webhooks.

use sterna_storage_kv::merge::former_pairs::next_missing;
use sterna_storage_kv::{KeyRange, Transaction};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::store::TraceStore;
use super::tables::Period;

#[boxed]
impl TraceStore {
    /// Adds the steps and search terms that only `former` has. Skips the periods to which `former` has added
    /// nothing since `since`, by the store clock. Safe to repeat.
    pub async fn merge_from(&self, former: &Self, since: Option<Timestamp>) -> Result<()> {
        for period in former.periods().await? {
            let written = self.log.periods.at(period).get_snapshot(&mut former.database.begin()).await?;
            if since.zip(written).is_some_and(|(since, written)| written.0.cast_signed() < since.as_millis())
            {
                continue;
            }
            for range in [self.log.steps.of(period).range(), self.log.terms.of(period).longer()] {
                self.merge_range(former, period, range).await?;
            }
        }
        Ok(())
    }

    async fn merge_range(&self, former: &Self, period: Period, mut left: KeyRange) -> Result<()> {
        while !left.is_empty() {
            let pairs = next_missing(&former.database, &self.database, &mut left).await?;
            if pairs.is_empty() {
                continue;
            }
            let octets: usize = pairs.iter().map(|(key, value)| key.len() + value.len()).sum();
            let add = async |tx: &mut Transaction| {
                let now = tx.now().await?;
                self.log.grow(tx, period, now, octets);
                pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
                Ok(())
            };
            self.database.run_idempotent(add).await?;
        }
        Ok(())
    }
}
