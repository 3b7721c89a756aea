//! The word table of an index part. It is stored after the texts of the part's messages:
//!
//! | content | form |
//! | --- | --- |
//! | words | sorted, each followed by LF; an LF before the first |
//! | length of each word's postings | varints |
//! | postings | one varint per message with the word: delta from the previous message, and section bits |
//! | messages | varints: UID delta, octets of header text, octets of body text |
//! | trailer | lengths of the above, and a version |

use bytes::Bytes;
use memchr::{memchr, memmem};
use sterna_storage_types::{Error, Result, Uid};

use super::doc_set::DocSet;
use super::pattern::SearchPattern;
use crate::mailstore::varint::Reader;

/// The word is in the message's header text.
pub(in crate::mailstore) const IN_HEADER: u8 = 1;
/// The word is in the message's body text.
pub(in crate::mailstore) const IN_BODY: u8 = 2;

const MAGIC: &[u8; 8] = b"sternaX1";
const TRAILER_OCTETS: usize = 8 + 5 * 4 + 8;

/// End of a word table: the lengths of all sections before it.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) struct Trailer {
    pub(in crate::mailstore) word_octets: u32,
    pub(in crate::mailstore) length_octets: u32,
    pub(in crate::mailstore) posting_octets: u32,
    pub(in crate::mailstore) words: u32,
    pub(in crate::mailstore) messages: u32,
    pub(in crate::mailstore) text_octets: u64,
}

impl Trailer {
    pub(in crate::mailstore) fn encode(&self, out: &mut Vec<u8>) {
        for number in [self.word_octets, self.length_octets, self.posting_octets, self.words, self.messages] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        out.extend_from_slice(&self.text_octets.to_be_bytes());
        out.extend_from_slice(MAGIC);
    }

    fn decode(octets: &[u8]) -> Result<Self> {
        let fields = octets.strip_suffix(MAGIC).filter(|fields| fields.len() + MAGIC.len() == TRAILER_OCTETS);
        let fields = fields.ok_or_else(corrupt)?;
        let number =
            |at: usize| u32::from_be_bytes(fields[4 * at..4 * at + 4].try_into().unwrap_or_default());
        Ok(Self {
            word_octets: number(0),
            length_octets: number(1),
            posting_octets: number(2),
            words: number(3),
            messages: number(4),
            text_octets: u64::from(number(5)) << 32 | u64::from(number(6)),
        })
    }
}

/// An open word table.
pub(in crate::mailstore) struct WordTable {
    words: Bytes,
    /// Offset of each word.
    starts: Vec<u32>,
    postings: Bytes,
    /// End of each word's postings.
    ends: Vec<u32>,
    pub(in crate::mailstore) messages: Vec<IndexedMessage>,
}

/// A message in an index part, and the location of the message's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) struct IndexedMessage {
    pub(in crate::mailstore) uid: Uid,
    /// Offset of the header text. The body text follows the header text.
    pub(in crate::mailstore) start: u64,
    pub(in crate::mailstore) header_octets: u32,
    pub(in crate::mailstore) body_octets: u32,
}

/// The messages that contain all terms of a pattern, grouped by the section that contains the terms.
pub(in crate::mailstore) struct Candidates {
    pub(in crate::mailstore) in_header: DocSet,
    pub(in crate::mailstore) in_body: DocSet,
}

pub(in crate::mailstore) fn corrupt() -> Error {
    Error::Corrupt("word table of the search index".into())
}

impl WordTable {
    /// Opens a table, and checks all lengths in it.
    pub(in crate::mailstore) fn decode(table: &Bytes) -> Result<Self> {
        let at = table.len().checked_sub(TRAILER_OCTETS).ok_or_else(corrupt)?;
        let trailer = Trailer::decode(&table[at..])?;
        let mut rest = table.slice(..at);
        let mut take = |octets: u32| {
            let octets = Some(octets as usize).filter(|octets| *octets <= rest.len()).ok_or_else(corrupt)?;
            Ok::<_, Error>(rest.split_to(octets))
        };
        let words = take(trailer.word_octets)?;
        let lengths = take(trailer.length_octets)?;
        let postings = take(trailer.posting_octets)?;
        if words.first() != Some(&b'\n') || words.last() != Some(&b'\n') {
            return Err(corrupt());
        }
        let mut starts: Vec<u32> = memchr::memchr_iter(b'\n', &words).map(|at| at as u32 + 1).collect();
        starts.pop();
        let mut lengths = Reader(&lengths);
        let mut ends = Vec::with_capacity(starts.len());
        let mut end = 0u64;
        while !lengths.is_empty() {
            end = end.checked_add(lengths.number()?).ok_or_else(corrupt)?;
            ends.push(u32::try_from(end).map_err(|_| corrupt())?);
        }
        if ends.len() != starts.len()
            || starts.len() != trailer.words as usize
            || end != postings.len() as u64
        {
            return Err(corrupt());
        }
        let messages = messages(&rest, &trailer)?;
        Ok(Self { words, starts, postings, ends, messages })
    }

    /// Returns the table's memory usage in octets.
    pub(in crate::mailstore) fn memory_octets(&self) -> usize {
        let lists = 4 * (self.starts.len() + self.ends.len());
        self.words.len() + self.postings.len() + lists + self.messages.len() * size_of::<IndexedMessage>()
    }

    /// Returns the messages that have all terms of the pattern in the same section (header or body).
    pub(in crate::mailstore) fn find(&self, pattern: &SearchPattern) -> Result<Candidates> {
        let count = self.messages.len();
        let mut found = Candidates { in_header: DocSet::all(count), in_body: DocSet::all(count) };
        for term in &pattern.terms {
            let with_term = self.with_term(term)?;
            found.in_header.intersect(&with_term.in_header);
            found.in_body.intersect(&with_term.in_body);
            if found.in_header.is_empty() && found.in_body.is_empty() {
                break;
            }
        }
        Ok(found)
    }

    fn with_term(&self, term: &str) -> Result<Candidates> {
        let count = self.messages.len();
        let mut found = Candidates { in_header: DocSet::none(count), in_body: DocSet::none(count) };
        let finder = memmem::Finder::new(term);
        let mut from = 0;
        let mut word = 0;
        while let Some(at) = finder.find(&self.words[from..]) {
            // The term may begin with the LF before the word.
            let at = from + at + usize::from(term.starts_with('\n'));
            word += self.starts[word..].partition_point(|start| *start as usize <= at);
            self.each_posting(word - 1, |doc, sections| {
                if sections & IN_HEADER != 0 {
                    found.in_header.insert(doc);
                }
                if sections & IN_BODY != 0 {
                    found.in_body.insert(doc);
                }
            })?;
            from = at + memchr(b'\n', &self.words[at..]).ok_or_else(corrupt)?;
        }
        Ok(found)
    }

    /// Returns the word at a position, or `None` behind the last one.
    pub(super) fn word(&self, index: usize) -> Option<&[u8]> {
        let start = *self.starts.get(index)? as usize;
        let next = self.starts.get(index + 1).map_or(self.words.len(), |next| *next as usize);
        Some(&self.words[start..next - 1])
    }

    /// Passes the position of each message that has a word to `each`, with the sections that have it.
    pub(super) fn each_posting(&self, word: usize, mut each: impl FnMut(usize, u8)) -> Result<()> {
        let start = word.checked_sub(1).map_or(0, |before| self.ends[before]);
        let mut postings = Reader(&self.postings[start as usize..self.ends[word] as usize]);
        let mut doc = 0u64;
        while !postings.is_empty() {
            let next = postings.number()?;
            doc = doc.saturating_add(next >> 2);
            if doc >= self.messages.len() as u64 {
                return Err(corrupt());
            }
            each(doc as usize, next as u8 & (IN_HEADER | IN_BODY));
        }
        Ok(())
    }
}

fn messages(docs: &[u8], trailer: &Trailer) -> Result<Vec<IndexedMessage>> {
    let mut docs = Reader(docs);
    let mut messages = Vec::new();
    let mut uid = 0u32;
    let mut start = 0u64;
    while !docs.is_empty() {
        let distance: u32 = docs.small()?;
        uid = uid.checked_add(distance).filter(|_| distance > 0).ok_or_else(corrupt)?;
        let message = IndexedMessage {
            uid: Uid::new(uid).ok_or_else(corrupt)?,
            start,
            header_octets: docs.small()?,
            body_octets: docs.small()?,
        };
        start += u64::from(message.header_octets) + u64::from(message.body_octets);
        messages.push(message);
    }
    if messages.len() != trailer.messages as usize || start != trailer.text_octets {
        return Err(corrupt());
    }
    Ok(messages)
}
