//! Reads ranges of a database in key order. It reads at a single version if the engine supports that,
//! and otherwise in as few transactions as possible.

use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::write_tracker::WriteTracker;
use sterna_storage_kv::{Database, KeyRange, PageOptions, Pager, PairScan, Transaction};
use sterna_storage_types::{Backoff, Error, Result, spawn_blocking};
use tokio::time::Instant;

use super::table::Pair;
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Octets of metadata that a backup reads at once.
const BACKUP_PAGE_OCTETS: usize = 4 << 20;
/// Pairs that a backup reads at once.
const BACKUP_PAGE_PAIRS: usize = 16 * 1024;

/// Reads a database page by page.
pub(super) enum MetadataReader {
    /// Reads everything at one version. The scan is `None` after an error.
    Scan(Option<PairScan>),
    /// Reads in one or more transactions.
    Pages(Box<PagedReader>),
}

pub(super) struct PagedReader {
    db: Database,
    tx: Option<Transaction>,
    pager: Pager,
    transactions: u32,
}

impl MetadataReader {
    pub(super) async fn open(db: &Database) -> Result<Self> {
        Ok(match db.full_scan().await? {
            Some(scan) => Self::Scan(Some(scan)),
            None => Self::Pages(Box::new(PagedReader {
                db: db.clone(),
                tx: None,
                pager: Pager::new(
                    KeyRange::new("", ""),
                    PageOptions::new(BACKUP_PAGE_PAIRS, BACKUP_PAGE_OCTETS),
                ),
                transactions: 0,
            })),
        })
    }

    /// Sets the range that [`Self::next`] reads.
    pub(super) fn seek(&mut self, range: KeyRange) {
        match self {
            Self::Scan(scan) => scan.iter_mut().for_each(|scan| scan.seek(&range)),
            Self::Pages(pages) => pages.pager.rest = range,
        }
    }

    /// Returns the tracker of the writes that this reader does not see, if the engine has one.
    pub(super) fn later_writes(&self) -> Option<Arc<WriteTracker>> {
        match self {
            Self::Scan(scan) => scan.as_ref().map(|scan| scan.later_writes()),
            Self::Pages(_) => None,
        }
    }

    /// Returns whether all pairs so far were read at the same version.
    pub(super) fn is_exact(&self) -> bool {
        match self {
            Self::Scan(scan) => scan.as_ref().is_some_and(|scan| scan.is_exact()),
            Self::Pages(pages) => pages.transactions <= 1,
        }
    }

    /// Returns the next pairs. The result is empty at the end.
    pub(super) async fn next(&mut self) -> Result<Vec<Pair>> {
        match self {
            Self::Pages(pages) => pages.next().await,
            Self::Scan(scan) => {
                let reader = scan.take().ok_or(Error::Closed)?;
                let page = spawn_blocking(move || read_page(reader)).await;
                let (pairs, rest) = page.map_err(|error| Error::Unavailable(error.to_string().into()))??;
                *scan = Some(rest);
                Ok(pairs)
            }
        }
    }
}

/// Returns the next pairs and the scan for the next call.
fn read_page(mut scan: PairScan) -> Result<(Vec<Pair>, PairScan)> {
    let mut pairs = Vec::new();
    let mut octets = 0;
    while octets < BACKUP_PAGE_OCTETS && pairs.len() < BACKUP_PAGE_PAIRS {
        let Some(pair) = scan.next().transpose()? else { break };
        octets += pair.0.len() + pair.1.len();
        pairs.push(pair);
    }
    Ok((pairs, scan))
}

impl PagedReader {
    /// Reads the next page. The same transaction is used for as long as the engine keeps its read version.
    /// Retries while the database is unavailable.
    async fn next(&mut self) -> Result<Vec<Pair>> {
        let begun = Instant::now();
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
        loop {
            match self.read().await {
                Err(error) if error.is_retryable() => self.tx = None,
                Err(error) if error.is_temporary() && begun.elapsed() < MIGRATION_TIMEOUT => {
                    self.tx = None;
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                page => return page,
            }
        }
    }

    async fn read(&mut self) -> Result<Vec<Pair>> {
        if self.tx.is_none() {
            self.transactions += 1;
        }
        let tx = self.tx.get_or_insert_with(|| self.db.begin());
        Ok(self.pager.next_in(tx).await?.unwrap_or_default())
    }
}
