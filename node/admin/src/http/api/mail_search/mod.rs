//! Searches across accounts.
//!
//! In reading order: `conditions` (what is searched for), `accounts` (where), `searches` (start and progress),
//! `worker`, `results`, `export`, `queued` (for a recall).

pub(in crate::http::api) mod accounts;
mod conditions;
pub(crate) mod export;
pub(in crate::http::api) mod queued;
pub(crate) mod results;
pub(crate) mod searches;
mod worker;
