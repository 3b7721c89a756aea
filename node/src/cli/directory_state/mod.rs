//! `sterna apply` and `sterna export --directory`: domains, accounts, aliases and groups as a file that people keep in
//! version control.
//!
//! Reading order: `model` (what the file has), `file` (reads and writes it), `current` (the same from a running server),
//! `plan` (the differences), `run` (prints and applies them), `hmailserver` (a state from a backup of hMailServer).

mod current;
mod file;
mod hmailserver;
mod model;
mod plan;
mod run;
