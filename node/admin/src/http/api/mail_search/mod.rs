//! Searches across accounts.
//!
//! In reading order: `conditions` (what is searched for), `accounts` (where), `searches` (start and progress),
//! `steps` (how), `worker`, `results`, `export`.

pub(in crate::http::api) mod accounts;
pub(in crate::http::api) mod conditions;
pub(crate) mod export;
pub(crate) mod results;
pub(crate) mod searches;
pub(in crate::http::api) mod steps;
pub(in crate::http::api) mod worker;
