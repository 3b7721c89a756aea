//! `sterna apply` and `sterna export --directory`. These commands read and write a file that describes
//! domains, accounts, aliases and groups, and that can be kept in version control.
//!
//! The content of the file and the planner are in `sterna_node_provision`. Reading order: `file` (reads and writes
//! the file), `current` (reads the same state from a running server), `record` (what was last applied), `config`
//! (the cluster's settings), `run` (prints and applies the differences), `hmailserver` (reads the state from a backup of hMailServer).

mod arguments;
mod config;
mod current;
mod file;
mod hmailserver;
mod record;
mod run;

pub(in crate::cli) use arguments::ApplyArgs;
