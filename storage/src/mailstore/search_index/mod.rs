//! The search index: which messages of a mailbox contain a text. It consists of immutable parts, each for a
//! range of UIDs and stored as a body. A part has the words of its messages, where each word occurs, and the
//! text itself, in which phrases are verified. The caller searches directly all messages that no part covers,
//! so a missing part makes a search slower, never incomplete.
//!
//! Reading order: `words` of a text; the `pattern` that a needle becomes; `doc_set`; `word_table`, the searched
//! half of a part; `builder`, which makes one; `word_table_cache`; stored `records`; `write`, `merge` and
//! `search`; `schedule`, the list of mailboxes that are due for indexing.

mod builder;
mod doc_set;
mod merge;
pub(in crate::mailstore) mod pattern;
pub(in crate::mailstore) mod records;
pub(in crate::mailstore) mod schedule;
pub(in crate::mailstore) mod search;
pub(in crate::mailstore) mod word_table;
pub(in crate::mailstore) mod word_table_cache;
mod words;
pub(in crate::mailstore) mod write;

#[cfg(test)]
mod tests;
