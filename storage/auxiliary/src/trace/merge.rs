//! Copies the steps that only a former primary region has recorded. They do not enter the feed of webhooks.

use sterna_storage_kv::merge::former_pairs::next_missing;
use sterna_storage_kv::{KeyRange, Transaction};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::keys::{self, Period};
use super::store::TraceStore;

#[boxed]
impl TraceStore {
    /// Adds the steps and search terms that only `former` has. Skips the periods to which `former` has added
    /// nothing since `since`, by the store clock. Safe to repeat.
    pub async fn merge_from(&self, former: &Self, since: Option<Timestamp>) -> Result<()> {
        for period in former.periods().await? {
            let written = former.database.begin().get_snapshot(&keys::written(self.log, period)).await?;
            let written = written.and_then(|value| value.first_chunk().copied()).map(i64::from_le_bytes);
            if since.zip(written).is_some_and(|(since, written)| written < since.as_millis()) {
                continue;
            }
            let mut terms = keys::terms_in(self.log, period);
            terms.begin = KeyRange::key(&keys::scoped_size(self.log, period)).end;
            for range in [keys::steps_in(self.log, period), terms] {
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
                let now = tx.now().await?.as_millis().max(0).cast_unsigned();
                tx.max(keys::written(self.log, period), now);
                for size in [keys::size(self.log, period), keys::scoped_size(self.log, period)] {
                    tx.add(size, i64::try_from(octets).unwrap_or(i64::MAX));
                }
                pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
                Ok(())
            };
            self.database.run_idempotent(add).await?;
        }
        Ok(())
    }
}
