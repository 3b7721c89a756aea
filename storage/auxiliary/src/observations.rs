//! Stores this system's observations about the mail and mail hosts of other domains. Observations are grouped
//! by day, and kept until they are reported to those domains. The caller defines the content. Reports state
//! their day, so days are those of the wall clock, counted from 1970.

use bytes::Bytes;
use sterna_storage_kv::table::{Text, presets};
use sterna_storage_kv::{Database, KeyRange, RangeOptions, Transaction, key_part, tables};
use sterna_storage_types::{OperationId, Result, boxed};

key_part!(Observed { Messages, Connections });

tables! {
    /// An observation about another mail system's domain. Without the zero octet, the first octet of the random id
    /// could be read as part of the text.
    pub(crate) OBSERVATIONS: Bytes {
        key: [b"e", kind: Observed, day: u32, domain: Text, b"\0", id: OperationId],
        database: Mail, stripe: Subspace, owner: Installation,
        merge: Dropped("a report to another domain need not be complete"),
        ..presets::INTERNAL
    }
}

/// Days after which the data collected for reports to other domains is deleted if no report could be sent.
const OBSERVATION_DAYS: u32 = 2;

/// What was observed. The discriminants are part of stored keys and must never change. They must also differ
/// from the discriminants of [`crate::reports::ReportKind`], which occupy the same key position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Observed {
    /// Messages that have the domain in their From address (DMARC).
    Messages = 3,
    /// Connections to a domain's mail hosts (TLS).
    Connections = 4,
}

/// A domain with observations from a day that has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueReport {
    /// The day, counted from 1970.
    pub day: u32,
    /// The domain.
    pub domain: String,
}

/// All observations. Cheap to clone.
#[derive(Clone)]
pub struct ObservationStore {
    database: Database,
}

#[boxed]
impl ObservationStore {
    /// Creates a store that uses this database.
    pub fn new(database: Database) -> Self {
        Self { database }
    }

    /// Adds observations about domains under `day`. Each content must be shorter than
    /// `VALUE_OCTETS`, and the whole batch must fit into one transaction.
    pub async fn add(&self, kind: Observed, day: u32, batch: &[(String, Bytes)]) -> Result<()> {
        let ids: Vec<OperationId> = batch.iter().map(|_| OperationId::random()).collect();
        let add = async |tx: &mut Transaction| {
            for ((domain, content), id) in batch.iter().zip(&ids) {
                OBSERVATIONS.at(kind, day, domain.as_str(), *id).set(tx, content);
            }
            Ok(())
        };
        self.database.run_idempotent(add).await
    }

    /// Returns the next domain with observations from a day that has ended. Pass the previous result as
    /// `last` to continue after it.
    pub async fn next_due(
        &self,
        kind: Observed,
        today: u32,
        last: Option<&DueReport>,
    ) -> Result<Option<DueReport>> {
        let ended = OBSERVATIONS.of(kind).before(today);
        let range = KeyRange::new(last.map_or(ended.begin, |last| range_of(kind, last).end), ended.end);
        if range.is_empty() {
            return Ok(None);
        }
        let options = RangeOptions { limit: Some(1), snapshot: true, ..Default::default() };
        let pairs = self.database.begin().range(range, options).collect().await?;
        let Some((key, _)) = pairs.first() else { return Ok(None) };
        let (_, day, domain, _) = OBSERVATIONS.parse(key)?;
        Ok(Some(DueReport { day, domain }))
    }

    /// Removes and returns the observations, so that only one node reports them. They may be lost if the
    /// outcome of the commit is unknown.
    pub async fn take(&self, kind: Observed, due: &DueReport) -> Result<Vec<Bytes>> {
        let range = range_of(kind, due);
        let take = async |tx: &mut Transaction| {
            let pairs = tx.range(range.clone(), RangeOptions::default()).collect().await?;
            tx.clear_range(range.clone());
            Ok(pairs.into_iter().map(|(_, content)| content).collect())
        };
        self.database.run(take).await
    }

    /// Deletes observations that are still unreported after `OBSERVATION_DAYS` days by both clocks.
    pub async fn delete_expired(&self, today: u32) -> Result<()> {
        let oldest = self.database.now().await?.day().min(today).saturating_sub(OBSERVATION_DAYS);
        for kind in [Observed::Messages, Observed::Connections] {
            self.database.clear_range_in_batches(OBSERVATIONS.of(kind).before(oldest)).await?;
        }
        Ok(())
    }
}

fn range_of(kind: Observed, due: &DueReport) -> KeyRange {
    OBSERVATIONS.of(kind).and(due.day).and(due.domain.as_str()).range()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use sterna_storage_kv::MemoryEngine;

    use super::*;

    #[tokio::test]
    async fn observations_are_due_after_their_day() {
        let database = Database::new(MemoryEngine::new());
        let store = ObservationStore::new(database.clone());
        let today = database.now().await.expect("read").day();
        let batch = |names: &[&str]| -> Vec<(String, Bytes)> {
            names.iter().map(|name| ((*name).to_owned(), Bytes::from((*name).to_owned()))).collect()
        };
        store.add(Observed::Messages, today, &batch(&["a.example", "a.example.org"])).await.expect("stored");
        store.add(Observed::Messages, today, &batch(&["a.example"])).await.expect("stored");
        assert_eq!(store.next_due(Observed::Messages, today, None).await.expect("read"), None);
        let day = Duration::from_secs(24 * 60 * 60);
        let today = today + 1;
        let first = store.next_due(Observed::Messages, today, None).await.expect("read").expect("due");
        let second =
            store.next_due(Observed::Messages, today, Some(&first)).await.expect("read").expect("due");
        assert_eq!((first.domain.as_str(), second.domain.as_str()), ("a.example", "a.example.org"));
        assert_eq!(store.next_due(Observed::Messages, today, Some(&second)).await.expect("read"), None);
        assert_eq!(store.next_due(Observed::Connections, today, None).await.expect("read"), None);
        assert_eq!(store.take(Observed::Messages, &first).await.expect("taken").len(), 2);
        assert!(store.take(Observed::Messages, &first).await.expect("taken").is_empty());
        assert_eq!(store.next_due(Observed::Messages, today, None).await.expect("read"), Some(second));
        database.advance_clock(day * (OBSERVATION_DAYS + 2)).await.expect("set");
        store.delete_expired(today + OBSERVATION_DAYS).await.expect("deleted");
        assert_eq!(store.next_due(Observed::Messages, today, None).await.expect("read"), None);
    }
}
