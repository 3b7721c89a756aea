//! Imports an uploaded file with accounts or aliases. A dry run takes the same steps, without the writes.
//! Also reads the list of passwords for a move.
//!
//! Reading order: `upload` (receives and reads the file), `job` (results and audit log), `target` (what
//! the importer of `sterna_node_import` calls), `handler`.

mod handler;
mod job;
mod target;
mod upload;

pub(crate) use handler::{read_passwords, run};
