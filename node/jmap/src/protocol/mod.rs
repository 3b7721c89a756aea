//! What all methods have in common and what needs no store: errors, the forms of values, rights and costs.
//!
//! In reading order: `error_type`, `error`; `ids`, `dates`, `keywords`, `collation`; `rights`;
//! `json_size`, `request_budget`; `patch`, `filter`, `query_changes`.

pub(crate) mod collation;
pub(crate) mod dates;
pub(crate) mod error;
pub(crate) mod error_type;
pub(crate) mod filter;
pub(crate) mod ids;
pub(crate) mod json_size;
pub(crate) mod keywords;
pub(crate) mod patch;
pub(crate) mod query_changes;
pub(crate) mod request_budget;
pub(crate) mod rights;
