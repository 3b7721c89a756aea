//! Merges word tables. Their words are sorted, so one pass suffices, and needs memory only for the tables and the
//! result. Collecting the words from the texts again could take twenty times as much.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use sterna_storage_types::Uid;

use super::encoder::{MessageList, TableEncoder, TableSections, posting};
use super::word_table::WordTable;
use crate::mailstore::varint;

/// The position of a table that turned out to be damaged.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::mailstore) struct DamagedTable(pub(in crate::mailstore) usize);

/// The tables that have been added so far.
#[derive(Default)]
pub(in crate::mailstore) struct TableMerger {
    sources: Vec<Source>,
    messages: MessageList,
}

struct Source {
    table: Arc<WordTable>,
    /// For each message of the table, its position in the merged one, if it is kept.
    positions: Vec<Option<u32>>,
}

impl TableMerger {
    /// Adds those messages of a table that are kept. Their UIDs must be above those of the tables before.
    pub(in crate::mailstore) fn push(&mut self, table: Arc<WordTable>, is_kept: impl Fn(Uid) -> bool) {
        let positions = table.messages.iter().map(|message| {
            let [header, body] = [message.header_octets, message.body_octets].map(u64::from);
            is_kept(message.uid).then(|| self.messages.push(message.uid, header, body))
        });
        let positions = positions.collect();
        self.sources.push(Source { table, positions });
    }

    /// Returns the merged table. It lacks the words that no kept message has.
    pub(in crate::mailstore) fn finish(self) -> Result<TableSections, DamagedTable> {
        // Equal words come in the order of their tables, and so in the order of their messages.
        let entry = |source: usize, index: usize| {
            self.sources[source].table.word(index).map(|word| Reverse((word, source, index)))
        };
        let mut next: BinaryHeap<_> = (0..self.sources.len()).filter_map(|source| entry(source, 0)).collect();
        let mut encoder = TableEncoder::new();
        let mut postings = Vec::new();
        let mut previous = 0;
        while let Some(Reverse((word, source, index))) = next.pop() {
            let Source { table, positions } = &self.sources[source];
            let copied = table.each_posting(index, |doc, sections| {
                if let Some(position) = positions[doc] {
                    varint::put(&mut postings, posting(position - previous, sections));
                    previous = position;
                }
            });
            if copied.is_err() || table.word(index + 1).is_some_and(|following| following <= word) {
                return Err(DamagedTable(source));
            }
            let is_continued = next.peek().is_some_and(|Reverse((other, ..))| *other == word);
            if !is_continued && !postings.is_empty() {
                encoder.push(word, &postings);
                postings.clear();
                previous = 0;
            }
            next.extend(entry(source, index + 1));
        }
        Ok(encoder.finish(self.messages))
    }
}
