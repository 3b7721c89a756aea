//! JMAP for Contacts (RFC 9610). The stored form of a card is its vCard, from which the JSON is derived.
//!
//! In reading order: `books`; `get`, `query`; `media`, `set`; `parse`.

pub(crate) mod books;
pub(crate) mod get;
mod media;
pub(crate) mod parse;
pub(crate) mod query;
pub(crate) mod set;
