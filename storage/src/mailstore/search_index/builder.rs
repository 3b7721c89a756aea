//! Collects the words of messages and encodes them as a word table. The search index is divided into parts,
//! and each part has one word table.

use std::collections::HashMap;

use super::word_table::{IN_BODY, IN_HEADER, Trailer};
use super::words::words;
use crate::mailstore::records::varint;
use crate::types::Uid;

/// Estimated memory overhead of a word, in addition to the word's own octets.
const WORD_OVERHEAD_OCTETS: usize = 112;

/// The words of the messages that have been added so far.
#[derive(Debug, Default)]
pub(super) struct WordTableBuilder {
    words: HashMap<Box<str>, Postings>,
    docs: Vec<u8>,
    messages: u32,
    last_uid: u32,
    text_octets: u64,
    memory_octets: usize,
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
            self.end();
        }
        self.last = doc;
        self.sections |= section;
    }

    fn end(&mut self) {
        let distance = u64::from(self.last - self.previous);
        varint::put(&mut self.encoded, distance << 2 | u64::from(self.sections));
        (self.previous, self.sections) = (self.last, 0);
    }
}

impl WordTableBuilder {
    /// Adds a message. UIDs must ascend.
    pub(super) fn push(&mut self, uid: Uid, header: &str, body: &str) {
        let doc = self.messages;
        for (text, section) in [(header, IN_HEADER), (body, IN_BODY)] {
            words(text, |word| {
                if let Some(postings) = self.words.get_mut(word) {
                    postings.add(doc, section);
                } else {
                    let mut postings = Postings::default();
                    postings.add(doc, section);
                    self.words.insert(word.into(), postings);
                    self.memory_octets += word.len() + WORD_OVERHEAD_OCTETS;
                }
            });
        }
        varint::put(&mut self.docs, u64::from(uid.get() - self.last_uid));
        varint::put(&mut self.docs, header.len() as u64);
        varint::put(&mut self.docs, body.len() as u64);
        self.last_uid = uid.get();
        self.messages += 1;
        self.text_octets += (header.len() + body.len()) as u64;
    }

    pub(super) fn messages(&self) -> u32 {
        self.messages
    }

    pub(super) fn text_octets(&self) -> u64 {
        self.text_octets
    }

    /// Returns roughly how much memory the words take.
    pub(super) fn memory_octets(&self) -> usize {
        self.memory_octets + self.docs.len()
    }

    /// Returns the word table.
    pub(super) fn finish(self) -> Vec<u8> {
        let mut words: Vec<_> = self.words.into_iter().collect();
        words.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        let mut out = vec![b'\n'];
        for (word, _) in &words {
            out.extend_from_slice(word.as_bytes());
            out.push(b'\n');
        }
        let mut trailer = Trailer {
            word_octets: out.len() as u32,
            words: words.len() as u32,
            messages: self.messages,
            text_octets: self.text_octets,
            ..Trailer::default()
        };
        let mut postings = Vec::new();
        for (_, mut one) in words {
            one.end();
            varint::put(&mut out, one.encoded.len() as u64);
            postings.extend_from_slice(&one.encoded);
        }
        trailer.length_octets = out.len() as u32 - trailer.word_octets;
        trailer.posting_octets = postings.len() as u32;
        out.extend_from_slice(&postings);
        out.extend_from_slice(&self.docs);
        trailer.encode(&mut out);
        out
    }
}
