//! `sterna apply` and `sterna export --directory`: domains, accounts, aliases and groups as a file that people keep in
//! version control.
//!
//! Reading order: `model` (the content of the file), `file` (reads and writes it), `current` (reads the same
//! state from a running server), `plan` (the differences), `run` (prints and applies them), `hmailserver` (a
//! state from a backup of hMailServer).

mod current;
mod file;
mod hmailserver;
mod model;
mod plan;
mod run;
