//! Damage in the tables and logs of this node or single server (invariant I14).
//!
//! Reading order: `scrub` finds damaged files, `findings` keeps them in the record of damage, `rebuild` replaces a
//! damaged replica, and `workers` runs all this.

mod findings;
mod rebuild;
mod scrub;
mod workers;

pub use workers::workers;
