//! Sources of calendars and address books: files, and CalDAV and CardDAV servers.
//!
//! Reading order: `objects` (splits a file), `connection` (HTTP), `source` (what a source has),
//! `files`, `multistatus`, `server`.

mod connection;
pub mod files;
mod multistatus;
pub mod objects;
pub mod server;
mod source;

pub use connection::DavServer;
pub use source::{Part, Source, SourceCollection};
