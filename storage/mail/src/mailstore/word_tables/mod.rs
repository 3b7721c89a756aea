//! Tables of words, from which the search index is made.
//!
//! Reading order: `words` (splits a text into words), `pattern` (turns a search string into terms), `doc_set`
//! (sets of messages), `word_table` (the inverted index of a part), `builder` (builds a word table),
//! `word_table_cache`.

pub(super) mod builder;
pub(super) mod doc_set;
pub(super) mod pattern;
pub(super) mod word_table;
pub(super) mod word_table_cache;
pub(super) mod words;
