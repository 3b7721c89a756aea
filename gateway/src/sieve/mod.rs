//! Sieve (RFC 5228): users' rules for incoming mail. This module does no I/O. A [`Script`] gets [`Facts`] and
//! returns an [`Outcome`]; the caller does the lookups that the script needs, and carries out the actions.
//!
//! `lexer`, `syntax` and `compiler` turn text into a checked `program`; `interpreter` runs it.

mod address_list;
mod error;

// These modules compile the text of a script to a program.
mod arguments;
mod compiler;
mod lexer;
mod matching;
mod program;
mod script;
mod syntax;
mod template;

// These modules provide the data that a script can read.
mod body_view;
mod date_part;
mod facts;
mod folders;
mod header_view;
mod part_view;

// These modules run a program.
mod interpreter;
mod outcome;

#[cfg(test)]
mod tests;

pub use address_list::AddressList;
pub use error::ScriptError;
pub use facts::{Answers, DuplicateKey, Facts, Folder, ListQuery, Question};
pub use header_view::apply_edits;
pub use interpreter::{ChainOutcome, PendingQuestion, ScriptResult, run};
pub use outcome::{Action, Destination, Filing, HeaderEdit, Notification, Outcome, Reply, summary};
pub use script::Script;
