//! Full-text search: reads the searchable text of stored messages, and keeps the search index up to date.

mod document_text;
mod indexer;
mod merging;
mod message_text;
pub mod metrics;
pub(crate) mod notes;
mod pace;
mod scheduler;
mod time_slice;

pub use document_text::has_documents;
pub(crate) use document_text::push_documents;
pub use indexer::Indexer;
pub(crate) use message_text::simplified;
pub use message_text::{MessageText, TextSection};
