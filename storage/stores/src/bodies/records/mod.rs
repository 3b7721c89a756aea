//! Stored forms: keys, body records, pending objects, the layout of a segment.

pub(crate) mod body;
pub mod keys;
pub(super) mod object_name;
pub(in crate::bodies) mod pending_object;
pub(crate) mod segment_format;
pub(in crate::bodies) mod wrapped_keys;
