//! Goes through the pairs of a table during an inspection, with one page in memory.

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use super::inspection::{Inspection, Pair};
use crate::pager::Pager;
use crate::range::{KeyRange, PageOptions};
use crate::table::{Parts, Schema, Table, Value};

/// The pairs of a table in a range. It does not see corrections within the page that it has read.
pub struct Scan {
    /// `None` for the pairs of all tables.
    table: Option<&'static Schema>,
    pager: Pager,
    page: std::vec::IntoIter<Pair>,
}

#[boxed]
impl Scan {
    /// Begins a scan of one table, or of all.
    pub fn new(table: Option<&'static Schema>, range: KeyRange) -> Self {
        Self { table, pager: Pager::new(range, PageOptions::pairs(512)), page: Vec::new().into_iter() }
    }

    /// Returns the next pair.
    pub async fn next(&mut self, inspection: &mut Inspection<'_>) -> Result<Option<Pair>> {
        let table = self.table;
        loop {
            if let Some(pair) = self.page.find(|(key, _)| table.is_none_or(|table| table.has(key))) {
                return Ok(Some(pair));
            }
            if self.pager.rest.is_empty() {
                return Ok(None);
            }
            inspection.flush_within(&self.pager.rest).await?;
            self.page = self.pager.next(&inspection.database).await?.unwrap_or_default().into_iter();
        }
    }

    /// Returns the number of the remaining pairs.
    pub async fn count(mut self, inspection: &mut Inspection<'_>) -> Result<u64> {
        let mut count = 0;
        while self.next(inspection).await?.is_some() {
            count += 1;
        }
        Ok(count)
    }
}

/// A [`Scan`] that decodes the pairs, and skips those that it cannot decode.
pub struct Rows<K: 'static, V: 'static> {
    table: &'static Table<K, V>,
    scan: Scan,
}

impl<K: Parts, V: Value> Rows<K, V> {
    /// Returns the next key, its parts and its value.
    pub async fn next(&mut self, inspection: &mut Inspection<'_>) -> Result<Option<(Bytes, K::Parsed, V)>> {
        while let Some((key, value)) = self.scan.next(inspection).await? {
            if let (Ok(parts), Ok(value)) = (self.table.parse(&key), V::from_value(&value)) {
                return Ok(Some((key, parts, value)));
            }
        }
        Ok(None)
    }
}

impl<K: Parts, V: Value> Table<K, V> {
    /// Begins a scan of the whole table.
    pub fn scan(&'static self) -> Scan {
        self.scan_in(self.all())
    }

    /// Begins a scan of the table's pairs in a range.
    pub fn scan_in(&'static self, range: KeyRange) -> Scan {
        Scan::new(Some(self.schema()), range)
    }

    /// Like [`Self::scan`], with decoded pairs.
    pub fn rows(&'static self) -> Rows<K, V> {
        self.rows_in(self.all())
    }

    /// Like [`Self::scan_in`], with decoded pairs.
    pub fn rows_in(&'static self, range: KeyRange) -> Rows<K, V> {
        Rows { table: self, scan: self.scan_in(range) }
    }
}
