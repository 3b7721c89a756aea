//! Damage in the tables and logs of this node or single server (invariant I14).
//!
//! Reading order: `scrub` finds damaged files and `comparison` wrong content, by their `schedule` or on a `request`.
//! `findings` keeps the damage in its record, `rebuild` replaces a damaged replica, and `workers` runs all this.

mod comparison;
mod findings;
mod rebuild;
mod request;
mod schedule;
mod scrub;
mod workers;

pub use workers::workers;
