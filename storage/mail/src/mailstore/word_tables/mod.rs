//! Tables of words, from which the search index is made.
//!
//! Reading order: `words` (splits a text into words), `pattern` (turns a search string into terms), `doc_set`
//! (sets of messages), `word_table` (the inverted index of a part), `encoder` (writes a word table), `builder`
//! (builds one from texts), `table_merger` (builds one from others), `word_table_cache`.

pub(super) mod builder;
pub(super) mod doc_set;
pub(super) mod encoder;
pub(super) mod pattern;
pub(super) mod table_merger;
pub(super) mod word_table;
pub(super) mod word_table_cache;
pub(super) mod words;
