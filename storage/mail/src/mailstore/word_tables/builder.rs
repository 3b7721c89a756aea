//! Collects the words of messages and encodes them as a word table. The search index is divided into parts,
//! and each part has one word table.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};

use foldhash::fast::RandomState;
use sterna_storage_types::Uid;

use super::word_table::{IN_BODY, IN_HEADER, Trailer};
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
    docs: Vec<u8>,
    messages: u32,
    last_uid: u32,
    text_octets: u64,
    memory_octets: usize,
}

/// The octets of a word, padded with zeros. No word contains a zero octet.
#[derive(Debug, PartialEq, Eq)]
struct ShortWord([u8; 16]);

impl ShortWord {
    /// Returns `None` if the word is too long.
    fn new(word: &str) -> Option<Self> {
        let mut padded = [0; 16];
        padded.get_mut(..word.len())?.copy_from_slice(word.as_bytes());
        Some(Self(padded))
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
        u64::from(self.last - self.previous) << 2 | u64::from(self.sections)
    }
}

/// Returns the first octets of a word as a number that sorts like them, and is faster to compare.
fn sort_prefix(word: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| word.get(at).copied().unwrap_or(0)))
}

impl WordTableBuilder {
    /// Adds a message. UIDs must ascend.
    pub(in crate::mailstore) fn push(&mut self, uid: Uid, header: &str, body: &str) {
        let doc = self.messages;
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
                postings.add(doc, section);
            });
        }
        varint::put(&mut self.docs, u64::from(uid.get() - self.last_uid));
        varint::put(&mut self.docs, header.len() as u64);
        varint::put(&mut self.docs, body.len() as u64);
        self.last_uid = uid.get();
        self.messages += 1;
        self.text_octets += (header.len() + body.len()) as u64;
    }

    pub(in crate::mailstore) fn messages(&self) -> u32 {
        self.messages
    }

    pub(in crate::mailstore) fn text_octets(&self) -> u64 {
        self.text_octets
    }

    /// Returns roughly how much memory the words take.
    pub(in crate::mailstore) fn memory_octets(&self) -> usize {
        self.memory_octets + self.docs.len()
    }

    /// Returns the word table.
    pub(in crate::mailstore) fn finish(self) -> Vec<u8> {
        let short = self.short_words.iter().map(|(word, postings)| (word.octets(), postings));
        let long = self.long_words.iter().map(|(word, postings)| (word.as_bytes(), postings));
        let mut words: Vec<_> = short.chain(long).map(|(word, one)| (sort_prefix(word), word, one)).collect();
        words.sort_unstable_by_key(|(prefix, word, _)| (*prefix, *word));
        let mut out = vec![b'\n'];
        for (_, word, _) in &words {
            out.extend_from_slice(word);
            out.push(b'\n');
        }
        let mut trailer = Trailer {
            word_octets: out.len() as u32,
            words: words.len() as u32,
            messages: self.messages,
            text_octets: self.text_octets,
            ..Trailer::default()
        };
        let mut postings: Vec<u8> = Vec::new();
        for (_, _, one) in words {
            // Most words occur in one message, and so never allocate a buffer of their own.
            let start = postings.len();
            postings.extend_from_slice(&one.encoded);
            varint::put(&mut postings, one.last_posting());
            varint::put(&mut out, (postings.len() - start) as u64);
        }
        trailer.length_octets = out.len() as u32 - trailer.word_octets;
        trailer.posting_octets = postings.len() as u32;
        out.extend_from_slice(&postings);
        out.extend_from_slice(&self.docs);
        trailer.encode(&mut out);
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_and_long_words_are_sorted_together() {
        let mut builder = WordTableBuilder::default();
        builder.push(Uid::MIN, "b abcdefghijklmnopq a\0b", "abcdefghijklmnop abcdefghijklmnopq abd");
        assert!(builder.finish().starts_with(b"\na\nabcdefghijklmnop\nabcdefghijklmnopq\nabd\nb\n"));
    }
}
