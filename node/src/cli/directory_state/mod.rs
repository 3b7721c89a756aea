//! `sterna apply` and `sterna export --directory`. These commands read and write a file that describes
//! domains, accounts, aliases and groups, and that can be kept in version control.
//!
//! Reading order: `model` (the content of the file), `file` (reads and writes it), `current` (reads the same
//! state from a running server), `plan` (the differences), `run` (prints and applies them), `hmailserver`
//! (reads the state from a backup of hMailServer).

mod current;
mod file;
mod hmailserver;
mod model;
mod plan;
mod run;
