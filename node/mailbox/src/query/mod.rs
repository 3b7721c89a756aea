//! Finds the messages of a mailbox that meet a condition.
//!
//! In reading order: `expression` (AND, OR and NOT over tests that may be undecided), `criterion` (the
//! tests), `compiled` (a query, evaluated on the data that is loaded so far), `indexed_texts` (the search
//! index), `search` (loads data until every message is decided). A search across accounts adds `selection` (its conditions) and
//! `examination` (applies them to messages that need not be in a mailbox).

mod compiled;
mod criterion;
mod examination;
mod expression;
mod indexed_texts;
mod search;
mod selection;

pub use compiled::{CompiledQuery, QuerySize};
pub use criterion::{Criterion, Days, Query};
pub use examination::Examination;
pub use expression::Expression;
pub use indexed_texts::index_text_octets;
pub use search::{MailboxSearch, PartialResult, preload};
pub use selection::{Party, Selection};
