//! Damage in the files of this node or single server (invariant I14).
//!
//! Reading order: `scrub` finds damaged files and `comparison` wrong content, by their `schedule` or on a `request`.
//! `node_files` repairs the small files outside the stores, and `held_mail` scrubs the bodies of a backup region.
//! `findings` keeps the damage in its record, `rebuild` replaces a damaged replica, and `workers` runs all this.

mod comparison;
mod findings;
mod held_mail;
mod node_files;
mod rebuild;
mod request;
mod schedule;
mod scrub;
mod workers;

pub use held_mail::held_mail_workers;
pub use node_files::restore_node_files;
pub use workers::workers;
