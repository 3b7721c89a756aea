//! The webmail at `/mail/`. It is a JMAP client in the browser: its source is in `client`, and the bundle in `served` is
//! part of the binary. This crate serves it under the policies that keep it apart from the console
//! (`docs/develop/decisions.md#webmail`), stores its preferences, and sends its requests to other sites.
//!
//! Reading order: `problem`, `rate_limit`, `context`, `policy`, `files`, `languages`, `preferences`, `brand`, `session`,
//! `page`, `remote`, `routes`.

mod brand;
mod context;
mod files;
mod languages;
mod page;
mod policy;
mod preferences;
mod problem;
mod rate_limit;
mod remote;
mod routes;
mod session;

pub use context::{Webmail, WebmailServices};
pub use routes::{routes, with_default_fields};
