//! Sieve (RFC 5228): users' rules for incoming mail. This crate does no I/O. A [`Script`] gets [`Facts`] and
//! returns an [`Outcome`]; the caller does the lookups that the script needs, and carries out the actions.
//!
//! `lexer`, `syntax` and `compiler` turn text into a checked `program`; `interpreter` runs it, and
//! charges its work and memory to a `meter`.

mod address_list;
mod error;
mod meter;
mod targets;

// These modules compile the text of a script to a program.
mod arguments;
mod compiler;
mod folder_renames;
mod forwards;
mod lexer;
mod matching;
mod program;
mod regex;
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

pub mod statements;
pub mod string_literal;

pub use address_list::AddressList;
pub use compiler::CONSOLE_HEAD;
pub use error::ScriptError;
pub use facts::{Answers, DuplicateKey, Facts, Folder, ListQuery, Question};
pub use folder_renames::rename_folders;
pub use forwards::Forwards;
pub use header_view::{SIEVE_HEADER_EDITS, apply_edits};
pub use interpreter::actions::{SIEVE_ACTIONS, SIEVE_REDIRECTS};
pub use interpreter::keys::SIEVE_LIST_VALUES;
pub use interpreter::{ChainOutcome, ChainRun, PendingQuestion, ScriptResult, run};
pub use meter::SIEVE_MEMORY_OCTETS;
pub use meter::SIEVE_WORK_OCTETS;
pub use outcome::{Action, Destination, Filing, HeaderEdit, Notification, Outcome, Reply, summary};
pub use regex::key::{SIEVE_ALL_REGEXES_OCTETS, SIEVE_PATTERN_OCTETS, SIEVE_REGEXES};
pub use script::SIEVE_SCRIPT_OCTETS;
pub use script::Script;
pub use targets::Mailto;
