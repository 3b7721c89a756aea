//! Reads a database that nothing else writes to, reports findings, and corrects them if it repairs. The same code thus
//! checks and repairs. Each read has a transaction of its own, so no time limit applies.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_types::{AccountId, DomainId, Result, Timestamp, boxed};

use super::finding::{Fault, Finding, Loss, Lost, Report, Subject};
use crate::database::Database;
use crate::range::{KeyRange, PageOptions};
use crate::table::{Counter, Export, OwnerKind, Row, Tables, Value};
use crate::transaction::Transaction;

/// Maximum corrections in one transaction.
const BATCH_PAIRS: usize = 1_000;

/// Size at which a batch of corrections ends, in octets.
const BATCH_OCTETS: usize = 256 << 10;

/// A key with its value.
pub type Pair = (Bytes, Bytes);

/// What an inspection does with its findings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// It only reports them. One fault can then cause several findings.
    Check,
    /// It also corrects them.
    Repair,
}

/// One run over a database. In [`Mode::Check`], all its writes are discarded.
pub struct Inspection<'a> {
    pub(super) database: Database,
    pub(super) tables: &'static Tables,
    mode: Mode,
    report: Report<'a>,
    findings: u64,
    gaps: Vec<KeyRange>,
    /// The corrections that are not committed yet. Reads see them.
    pending: BTreeMap<Bytes, Option<Bytes>>,
}

#[boxed]
impl<'a> Inspection<'a> {
    /// Begins an inspection. `tables` names the tables in the findings.
    pub fn new(database: Database, tables: &'static Tables, mode: Mode, report: Report<'a>) -> Self {
        Self { database, tables, mode, report, findings: 0, gaps: Vec::new(), pending: BTreeMap::new() }
    }

    /// Returns whether findings are corrected.
    pub fn repairs(&self) -> bool {
        self.mode == Mode::Repair
    }

    /// Returns the number of findings so far.
    pub fn findings(&self) -> u64 {
        self.findings
    }

    /// Records that pairs in a range may be lost or stale.
    pub fn add_gap(&mut self, range: KeyRange) {
        self.gaps.push(range);
    }

    /// Returns whether pairs in a range are known to be lost or stale.
    pub fn has_gap_in(&self, range: &KeyRange) -> bool {
        self.gaps.iter().any(|gap| gap.overlaps(range))
    }

    /// Returns whether a pair is known to be lost or stale.
    pub fn has_gap_at(&self, key: &[u8]) -> bool {
        self.gaps.iter().any(|gap| gap.contains(key))
    }

    /// Returns the time for corrections, by the store clock. A check does not read the clock, since that may write.
    pub async fn now(&mut self) -> Result<Timestamp> {
        if self.repairs() { self.database.now().await } else { Ok(Timestamp::from_millis(0)) }
    }

    /// Begins a transaction for reading that sees all corrections so far.
    pub async fn begin(&mut self) -> Result<Transaction> {
        self.flush().await?;
        Ok(self.database.begin())
    }

    /// Reads the value of a key.
    pub async fn value(&mut self, key: &[u8]) -> Result<Option<Bytes>> {
        if self.pending.len() >= BATCH_PAIRS {
            self.flush().await?;
        }
        match self.pending.get(key) {
            Some(own) => Ok(own.clone()),
            None => self.database.begin().get_snapshot(key).await,
        }
    }

    /// Returns whether a key exists.
    pub async fn has(&mut self, key: &[u8]) -> Result<bool> {
        Ok(self.value(key).await?.is_some())
    }

    /// Returns the first pair of a range.
    pub async fn first(&mut self, range: KeyRange) -> Result<Option<Pair>> {
        self.flush_within(&range).await?;
        Ok(self.database.begin().page(&range, PageOptions::pairs(1)).await?.pairs.pop())
    }

    /// Returns the lowest id above `after` with which a key continues one of these prefixes. It costs one read for each
    /// prefix, however many keys an id has.
    pub async fn next_id(&mut self, prefixes: &[Bytes], after: Option<u64>) -> Result<Option<u64>> {
        let Some(least) = after.map_or(Some(0), |after| after.checked_add(1)) else { return Ok(None) };
        let mut ids = Vec::new();
        for prefix in prefixes {
            let rest =
                KeyRange::new([prefix, &least.to_be_bytes()[..]].concat(), KeyRange::prefix(prefix).end);
            if let Some((key, _)) = self.first(rest).await? {
                ids.extend(key[prefix.len()..].first_chunk().copied().map(u64::from_be_bytes));
            }
        }
        Ok(ids.into_iter().min())
    }

    /// Reports a finding, and corrects nothing.
    pub fn note(&mut self, key: Bytes, fault: Fault, loss: Option<Loss>) {
        self.findings += 1;
        let table = self.tables.find(&key).map_or("", |table| table.name);
        (self.report)(Finding { table, key, fault, loss });
    }

    /// Returns the loss of the record under a key, unless its table is only the server's bookkeeping.
    pub fn loss_of(&self, key: &[u8]) -> Option<Loss> {
        let table = self.tables.find(key).filter(|table| table.fates.export != Export::Internal)?;
        Lost::Record.of(match (table.owner, table.owner_of(key)) {
            (OwnerKind::Account, Some(id)) => Subject::Account(AccountId(id)),
            (OwnerKind::Domain, Some(id)) => Subject::Domain(DomainId(id)),
            _ => Subject::Installation,
        })
    }

    /// Writes a pair, or deletes it for `None`, without a finding.
    pub fn write(&mut self, key: Bytes, value: Option<Bytes>) {
        if self.repairs() {
            self.pending.insert(key, value);
        }
    }

    /// Reports an orphaned pair, and deletes it.
    pub fn remove(&mut self, key: Bytes, loss: Option<Loss>) {
        self.note(key.clone(), Fault::Orphaned, loss);
        self.write(key, None);
    }

    /// Like [`Self::remove`], with the loss of that record.
    pub fn lose(&mut self, key: Bytes) {
        let loss = self.loss_of(&key);
        self.remove(key, loss);
    }

    /// Reports a pair that is missing or has another value, and writes it. An empty value stands for any.
    pub async fn require(&mut self, pair: Pair) -> Result<()> {
        let (key, value) = pair;
        let fault = match self.value(&key).await? {
            None => Fault::Missing,
            Some(stored) if !value.is_empty() && stored != value => Fault::Wrong,
            Some(_) => return Ok(()),
        };
        self.note(key.clone(), fault, None);
        self.write(key, Some(value));
        Ok(())
    }

    /// Like [`Self::require`], for a counter that need not exist while it is 0.
    pub async fn require_count(&mut self, key: Bytes, count: u64) -> Result<()> {
        if count == 0 && !self.has(&key).await? {
            return Ok(());
        }
        self.require((key, Counter(count).to_value())).await
    }

    /// Deletes a range of any size, without a finding.
    pub async fn clear_range(&mut self, range: KeyRange) -> Result<()> {
        if self.repairs() && self.first(range.clone()).await?.is_some() {
            self.database.clear_range_in_batches(range).await?;
        }
        Ok(())
    }

    /// Commits the corrections so far. A repair accepts any state, so they need not be atomic.
    pub async fn flush(&mut self) -> Result<()> {
        while !self.pending.is_empty() {
            let mut batch = Vec::new();
            let mut octets = 0;
            while batch.len() < BATCH_PAIRS
                && octets < BATCH_OCTETS
                && let Some((key, value)) = self.pending.pop_first()
            {
                octets += key.len() + value.as_ref().map_or(0, Bytes::len);
                batch.push((key, value));
            }
            let write = async |tx: &mut Transaction| {
                for (key, value) in &batch {
                    match value {
                        Some(value) => tx.set(key.clone(), value.clone()),
                        None => tx.clear(key.clone()),
                    }
                }
                Ok(())
            };
            self.database.run_idempotent(write).await?;
        }
        Ok(())
    }

    /// Commits the corrections if a read of this range would miss one, or if they fill a batch.
    pub(super) async fn flush_within(&mut self, range: &KeyRange) -> Result<()> {
        let next = self.pending.range(range.begin.clone()..).next();
        let is_needed = next.is_some_and(|(key, _)| range.contains(key)) || self.pending.len() >= BATCH_PAIRS;
        if is_needed { self.flush().await } else { Ok(()) }
    }
}

impl Inspection<'_> {
    /// Reads a row. One that cannot be decoded counts as missing.
    pub async fn get<V: Value>(&mut self, row: Row<V>) -> Result<Option<V>> {
        Ok(self.value(&row.key()).await?.and_then(|value| V::from_value(&value).ok()))
    }

    /// Writes a row, without a finding.
    pub fn set<V: Value>(&mut self, row: Row<V>, value: &V) {
        self.write(row.key(), Some(value.to_value()));
    }

    /// Reports a row, and writes its new value.
    pub fn replace<V: Value>(&mut self, row: Row<V>, value: &V, fault: Fault, loss: Option<Loss>) {
        let key = row.key();
        self.note(key.clone(), fault, loss);
        self.write(key, Some(value.to_value()));
    }
}
