//! Compares an index or a table of counters with its source, in both directions.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use super::finding::Fault;
use super::inspection::{Inspection, Pair};
use super::scan::Scan;

/// Returns the pairs of an index that follow from the key and the value of a record.
pub type Entries<'a> = &'a (dyn Fn(&Bytes, &Bytes) -> Result<Vec<Pair>> + Sync);

/// Returns the key of the record to which a key and a value of an index belong.
pub type SourceOf<'a> = &'a (dyn Fn(&Bytes, &Bytes) -> Result<Bytes> + Sync);

#[boxed]
impl Inspection<'_> {
    /// Requires the entries of each record.
    pub async fn fill(&mut self, mut records: Scan, entries: Entries<'_>) -> Result<()> {
        while let Some((key, value)) = records.next(self).await? {
            for entry in entries(&key, &value).unwrap_or_default() {
                self.require(entry).await?;
            }
        }
        Ok(())
    }

    /// Removes the pairs of an index that follow from no record. A record that does not exist counts as lost.
    pub async fn prune(
        &mut self,
        mut index: Scan,
        source_of: SourceOf<'_>,
        entries: Entries<'_>,
    ) -> Result<()> {
        while let Some((key, value)) = index.next(self).await? {
            let Ok(source) = source_of(&key, &value) else {
                self.remove(key, None);
                continue;
            };
            let Some(record) = self.value(&source).await? else {
                let loss = self.loss_of(&source);
                self.note(source, Fault::Missing, loss);
                self.write(key, None);
                continue;
            };
            if !entries(&source, &record).unwrap_or_default().iter().any(|(entry, _)| *entry == key) {
                self.remove(key, None);
            }
        }
        Ok(())
    }

    /// Makes the pairs of a scan equal to `expected`.
    pub async fn mirror(&mut self, mut stored: Scan, expected: BTreeMap<Bytes, Bytes>) -> Result<()> {
        while let Some((key, _)) = stored.next(self).await? {
            if !expected.contains_key(&key) {
                self.remove(key, None);
            }
        }
        for pair in expected {
            self.require(pair).await?;
        }
        Ok(())
    }

    /// Like [`Self::mirror`], for counters. Those that are not `expected` must be 0.
    pub async fn mirror_counts(
        &mut self,
        mut stored: Scan,
        mut expected: BTreeMap<Bytes, u64>,
    ) -> Result<()> {
        while let Some((key, _)) = stored.next(self).await? {
            expected.entry(key).or_default();
        }
        for (key, count) in expected {
            self.require_count(key, count).await?;
        }
        Ok(())
    }
}
