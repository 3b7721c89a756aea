//! Compares the records of bodies with their references, indexes and keys; see [`sterna_storage_kv::consistency`]. The
//! octets of bodies are the subject of `verify` and `scrub`.
//!
//! The steps, in order: the owners require their `references`, `records` makes sure that each record can be used, the
//! owners drop what has no body, and `locations` keeps garbage collection away from what is in use.

mod locations;
mod records;
mod references;

pub use locations::inspect_locations;
pub use records::inspect_records;
pub use references::{
    StoredBody, drop_reference, is_stale_reference, references, require_reference, stored_body,
};
