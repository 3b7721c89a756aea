//! IMAP syntax: parses commands into [`command::Command`], and writes responses. Does no I/O.

pub mod append;
pub mod command;
pub mod cursor;
pub mod date;
mod fetch;
pub mod frame;
mod list;
pub mod message_data;
mod metadata;
pub mod notify;
pub mod parse;
pub mod partial;
pub mod resync;
mod search;
pub mod search_key;
pub mod sequence_set;
pub mod sort;
mod spaces;
pub mod writer;

pub use fetch::{IMAP_FETCH_ITEMS, IMAP_PART_DEPTH};
pub use list::IMAP_LIST_PATTERNS;
pub use search::IMAP_SEARCH_DEPTH;
