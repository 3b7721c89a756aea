//! Imports an uploaded file with accounts or aliases. A dry run takes the same steps, without the writes.
//!
//! Reading order: `upload` (receives and reads the file), `job` (results and rights), `accounts`, `aliases`,
//! `handler`.

mod accounts;
mod aliases;
mod handler;
mod job;
mod upload;

pub(in crate::http) use handler::run;
