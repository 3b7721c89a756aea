//! Collects the words of messages and encodes them as a word table. The search index is divided into parts,
//! and each part has one word table.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};

use foldhash::fast::RandomState;
use sterna_storage_types::Uid;

use super::encoder::{MessageList, TableEncoder, TableSections, posting};
use super::word_table::{IN_BODY, IN_HEADER};
use super::words::words;
use crate::mailstore::varint;

/// Estimated memory overhead of a word, in addition to the word's own octets.
const WORD_OVERHEAD_OCTETS: usize = 112;

/// The words of the messages that have been added so far.
#[derive(Debug, Default)]
pub(in crate::mailstore) struct WordTableBuilder {
    /// Words of up to 16 octets, which are almost all words. Their keys need no allocation and no pointer.
    short_words: HashMap<ShortWord, Postings, RandomState>,
    long_words: HashMap<Box<str>, Postings, RandomState>,
    messages: MessageList,
    memory_octets: usize,
}

/// The octets of a word, padded with zeros. No word contains a zero octet.
#[derive(Debug, PartialEq, Eq)]
struct ShortWord([u8; 16]);

impl ShortWord {
    /// Returns `None` if the word is too long.
    fn new(word: &str) -> Option<Self> {
        // The hash would have to wait for a copy through memory.
        let number = || word.bytes().rfold(0_u128, |number, octet| (number << 8) | u128::from(octet));
        (word.len() <= size_of::<Self>()).then(|| Self(number().to_le_bytes()))
    }

    fn octets(&self) -> &[u8] {
        &self.0[..self.0.iter().position(|octet| *octet == 0).unwrap_or(self.0.len())]
    }
}

impl Hash for ShortWord {
    // The derived implementation would also hash the array's length.
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u128(u128::from_le_bytes(self.0));
    }
}

/// Where a word occurs.
#[derive(Debug, Default)]
struct Postings {
    /// Encoded postings of all messages except the last one.
    encoded: Vec<u8>,
    previous: u32,
    last: u32,
    /// Bit set of the sections (header, body) in which the word occurs in the message `last`.
    sections: u8,
}

impl Postings {
    fn add(&mut self, doc: u32, section: u8) {
        if self.sections != 0 && self.last != doc {
            let posting = self.last_posting();
            varint::put(&mut self.encoded, posting);
            self.previous = self.last;
            self.sections = 0;
        }
        self.last = doc;
        self.sections |= section;
    }

    fn last_posting(&self) -> u64 {
        posting(self.last - self.previous, self.sections)
    }
}

/// Returns the first octets of a word as a number that sorts like them, and is faster to compare.
fn sort_prefix(word: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| word.get(at).copied().unwrap_or(0)))
}

impl WordTableBuilder {
    /// Adds a message. UIDs must ascend.
    pub(in crate::mailstore) fn push(&mut self, uid: Uid, header: &str, body: &str) {
        let doc = self.messages.push(uid, header.len() as u64, body.len() as u64);
        for (text, section) in [(header, IN_HEADER), (body, IN_BODY)] {
            words(text, |word| {
                let new = || {
                    self.memory_octets += word.len() + WORD_OVERHEAD_OCTETS;
                    Postings::default()
                };
                let postings = match ShortWord::new(word) {
                    Some(short) => self.short_words.entry(short).or_insert_with(new),
                    None => self.long_words.entry(word.into()).or_insert_with(new),
                };
                let before = postings.encoded.capacity();
                postings.add(doc, section);
                self.memory_octets += postings.encoded.capacity() - before;
            });
        }
    }

    /// Returns roughly how much memory the words and their postings take.
    pub(in crate::mailstore) fn memory_octets(&self) -> usize {
        self.memory_octets + self.messages.encoded.len()
    }

    /// Returns the word table.
    pub(in crate::mailstore) fn finish(self) -> TableSections {
        let short = self.short_words.iter().map(|(word, postings)| (word.octets(), postings));
        let long = self.long_words.iter().map(|(word, postings)| (word.as_bytes(), postings));
        let mut words: Vec<_> = short.chain(long).map(|(word, one)| (sort_prefix(word), word, one)).collect();
        words.sort_unstable_by_key(|(prefix, word, _)| (*prefix, *word));
        let mut encoder = TableEncoder::new();
        // Most words occur in one message, and so never allocate a buffer of their own.
        let mut postings = Vec::new();
        for (_, word, one) in words {
            postings.clone_from(&one.encoded);
            varint::put(&mut postings, one.last_posting());
            encoder.push(word, &postings);
        }
        encoder.finish(self.messages)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_words_count_as_memory() {
        let text = Vec::from_iter((0..100).map(|number| number.to_string())).join(" ");
        let mut builder = WordTableBuilder::default();
        (1..=1_000).filter_map(Uid::new).for_each(|uid| builder.push(uid, "", &text));
        let counted = builder.memory_octets();
        let table_octets = builder.finish().concat().len();
        assert!(counted >= table_octets, "{counted} octets are counted for a table of {table_octets}");
    }

    #[test]
    fn short_and_long_words_are_sorted_together() {
        let mut builder = WordTableBuilder::default();
        builder.push(Uid::MIN, "b abcdefghijklmnopq a\0b", "abcdefghijklmnop abcdefghijklmnopq abd");
        assert_eq!(builder.finish()[0], b"\na\nabcdefghijklmnop\nabcdefghijklmnopq\nabd\nb\n");
    }
}
