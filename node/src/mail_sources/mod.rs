//! Sources from which `sterna import` takes mail. The import never changes a source.
//!
//! Reading order: `source` (the interface that each source implements), `text` (the form in which messages
//! are compared and stored), `links` (which symbolic links may be followed), then `maildir`, `mbox`, `imap`
//! and `hmailserver`.

pub(crate) mod hmailserver;
pub(crate) mod imap;
mod links;
pub(crate) mod maildir;
pub(crate) mod mbox;
pub(crate) mod source;
pub(crate) mod text;
