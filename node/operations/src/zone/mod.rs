//! Publishes the records of domains by dynamic updates (RFC 2136).
//!
//! Reading order: [`Zones`] finds the name server for a domain, `plan` decides about the records of one name and
//! type, and [`Diff`] compares a whole zone with what a domain needs.

mod diff;
mod plan;
mod servers;

pub use diff::Diff;
pub use servers::{ZoneError, Zones};
