//! Compares the directory's derived data with its sources; see [`sterna_storage_kv::consistency`]. What a repair has to
//! guess is disabled or suspended, so that it grants no right.
//!
//! Reading order: `domains`, `accounts`, `groups`, `sources` (links and SCIM), `indexes`.

mod accounts;
mod domains;
mod groups;
mod indexes;
mod sources;

pub use accounts::{Presence, Roster};
pub use indexes::inspect_dependents;
