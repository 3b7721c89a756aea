//! `sterna import`: runs an import against the admin API, and prints what happens.
//!
//! Reading order: `target` (the account, through the admin API), `run`, `collections` (calendars and address books).

mod collections;
mod run;
mod target;

pub(in crate::cli) use collections::copy_collections;
pub(in crate::cli) use run::{ImportOptions, Totals, copy, run};
pub(in crate::cli) use target::message_limit;
