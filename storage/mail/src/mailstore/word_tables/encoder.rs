//! Writes the sections of a word table, in the format that `word_table` describes.

use sterna_storage_types::Uid;

use super::word_table::Trailer;
use crate::mailstore::varint;

/// The sections of a word table, in their stored order. Joining them would double their memory.
pub(in crate::mailstore) type TableSections = [Vec<u8>; 4];

/// The messages of a word table.
#[derive(Debug, Default)]
pub(super) struct MessageList {
    pub(super) encoded: Vec<u8>,
    count: u32,
    last_uid: u32,
    text_octets: u64,
}

impl MessageList {
    /// Adds a message, and returns its position. UIDs must ascend.
    pub(super) fn push(&mut self, uid: Uid, header_octets: u64, body_octets: u64) -> u32 {
        varint::put(&mut self.encoded, u64::from(uid.get() - self.last_uid));
        varint::put(&mut self.encoded, header_octets);
        varint::put(&mut self.encoded, body_octets);
        self.last_uid = uid.get();
        self.text_octets += header_octets + body_octets;
        self.count += 1;
        self.count - 1
    }
}

/// Returns the number that stands for a message in a word's postings. `distance` is that from the message before.
pub(super) fn posting(distance: u32, sections: u8) -> u64 {
    u64::from(distance) << 2 | u64::from(sections)
}

/// The words of a word table, with their postings.
pub(super) struct TableEncoder {
    words: Vec<u8>,
    lengths: Vec<u8>,
    postings: Vec<u8>,
    count: u32,
}

impl TableEncoder {
    pub(super) fn new() -> Self {
        Self { words: vec![b'\n'], lengths: Vec::new(), postings: Vec::new(), count: 0 }
    }

    /// Adds a word with its encoded postings. Words must ascend.
    pub(super) fn push(&mut self, word: &[u8], postings: &[u8]) {
        self.words.extend_from_slice(word);
        self.words.push(b'\n');
        varint::put(&mut self.lengths, postings.len() as u64);
        self.postings.extend_from_slice(postings);
        self.count += 1;
    }

    pub(super) fn finish(self, messages: MessageList) -> TableSections {
        let trailer = Trailer {
            word_octets: self.words.len() as u32,
            length_octets: self.lengths.len() as u32,
            posting_octets: self.postings.len() as u32,
            words: self.count,
            messages: messages.count,
            text_octets: messages.text_octets,
        };
        let mut end = messages.encoded;
        trailer.encode(&mut end);
        [self.words, self.lengths, self.postings, end]
    }
}
