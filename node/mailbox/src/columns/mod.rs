//! The values by which searches, sorts and threads compare the messages of a mailbox. Messages never change,
//! so a node can cache these values in memory. Later commands then read only the messages that the cache
//! lacks.
//!
//! In reading order: `kind` (the kinds of values), `column` (the values of one kind for many messages),
//! `cache` (columns kept in memory).

pub(crate) mod cache;
mod column;
mod kind;

pub use cache::ColumnCache;
pub(crate) use cache::ColumnKey;
pub(crate) use column::Column;
pub(crate) use kind::{ColumnKind, EnvelopeField, ThreadMessage, ValueSource, number_of, texts_of};
pub use kind::{SortKey, sent_date};
