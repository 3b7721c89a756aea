//! Reads a range of any size page by page. Each page may have a transaction of its own.

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use crate::database::Database;
use crate::range::{KeyRange, Page, PageOptions};
use crate::transaction::Transaction;

/// A position in a range. For a closure that may run again, see [`Transaction::page`].
#[derive(Debug, Clone)]
pub struct Pager {
    /// The keys that were not read yet.
    pub rest: KeyRange,
    options: PageOptions,
}

#[boxed]
impl Pager {
    /// Starts at the beginning of a range.
    pub fn new(range: KeyRange, options: PageOptions) -> Self {
        Self { rest: range, options }
    }

    /// Reads the next page in a new transaction. Returns `None` at the end, and never an empty page. After an error,
    /// the next call reads the same page.
    pub async fn next(&mut self, database: &Database) -> Result<Option<Vec<(Bytes, Bytes)>>> {
        self.next_in(&mut database.begin()).await
    }

    /// Like [`Self::next`], in the caller's transaction.
    pub async fn next_in(&mut self, tx: &mut Transaction) -> Result<Option<Vec<(Bytes, Bytes)>>> {
        let Page { pairs, rest } = tx.page(&self.rest, self.options).await?;
        self.rest = rest;
        Ok(Some(pairs).filter(|pairs| !pairs.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryEngine;

    /// Returns a database with the keys `k0` to `k9`, whose pairs have ten octets each.
    async fn filled() -> Database {
        let database = Database::new(MemoryEngine::new());
        let mut tx = database.begin();
        (0..10).for_each(|number| tx.set(format!("k{number}"), "12345678"));
        tx.set("l", "outside");
        tx.commit().await.expect("commits");
        database
    }

    #[tokio::test]
    async fn pages_end_at_count_or_size() {
        let database = filled().await;
        let cases: [(PageOptions, &[usize]); 4] = [
            (PageOptions::new(4, 1000), &[4, 4, 2]),
            (PageOptions::new(5, 1000), &[5, 5]),
            (PageOptions::new(9, 21), &[3, 3, 3, 1]),
            (PageOptions::new(9, 1), &[1; 10]),
        ];
        for (options, expected) in cases {
            let mut pager = Pager::new(KeyRange::prefix(b"k"), options);
            let mut pages = Vec::new();
            while let Some(page) = pager.next(&database).await.expect("reads") {
                pages.push(page);
            }
            assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), expected);
            assert!(pages.concat().is_sorted_by(|one, next| one.0 < next.0) && pager.rest.is_empty());
        }
    }

    #[tokio::test]
    async fn page_conflicts_only_where_it_was_read() {
        let database = filled().await;
        let options = PageOptions::pairs(2);
        for (options, written, conflicts) in [
            (options, "k1", false),
            (options.conflicting(), "k1", true),
            (options.conflicting(), "k2", false),
        ] {
            let mut tx = database.begin();
            tx.page(&KeyRange::prefix(b"k"), options).await.expect("reads");
            let mut other = database.begin();
            other.set(written, "changed");
            other.commit().await.expect("commits");
            tx.set("result", "");
            assert_eq!(tx.commit().await.is_err(), conflicts, "{written}");
        }
    }
}
