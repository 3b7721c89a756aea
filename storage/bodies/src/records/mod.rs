//! Stored forms: keys, body records, pending objects, the layout of a segment.

pub(crate) mod body;
pub mod keys;
pub(super) mod object_name;
pub(crate) mod pending_object;
pub(crate) mod segment_format;
pub(crate) mod wrapped_keys;
