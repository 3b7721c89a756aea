//! Searches across accounts.
//!
//! In reading order: `conditions` (what is searched for), `accounts` (where), `searches` (start and progress),
//! `worker`, `results` (list and hold), `export`.

mod accounts;
mod conditions;
pub(crate) mod export;
pub(crate) mod results;
pub(crate) mod searches;
mod worker;
