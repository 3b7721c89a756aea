//! CalDAV (RFC 4791, RFC 6638) and CardDAV (RFC 6352), served on the same HTTP ports as JMAP. This crate translates
//! between WebDAV and `Groupware`, which stores, schedules, and checks all rights once more in each transaction.
//!
//! In reading order, in which each module uses only earlier ones: `codec` (no I/O), `reply`, `context`, `request`,
//! `resource` (what a path names), `properties`, `reports`, `methods`, `dispatch` (the table of methods and rights),
//! `routes`.

mod codec;
mod context;
mod dispatch;
mod methods;
mod properties;
mod reply;
mod reports;
mod request;
mod resource;
mod routes;

#[cfg(any(test, fuzzing, feature = "testing"))]
pub use codec::fuzzing;
pub use context::{DavConfig, DavContext, DavServices};
pub use routes::routes;
