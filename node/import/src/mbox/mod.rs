//! mbox files: one file for each folder, with all its messages one after the other.
//!
//! Reading order: `separator` (the lines between messages), `status` (flags in header fields), `quoting`
//! (lines that look like separators), `reader` (splits a file into messages), `folders` (finds the files),
//! `source`.

mod folders;
mod quoting;
mod reader;
mod separator;
mod source;
mod status;

pub use quoting::Quoting;
pub use source::Mbox;
