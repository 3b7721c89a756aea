//! Stored forms: tables, body records, pending objects, the layout of a segment.

pub(crate) mod body;
pub(super) mod object_name;
pub(crate) mod pending_object;
pub(crate) mod restore_state;
pub(crate) mod scrub_state;
pub(crate) mod segment_format;
pub(crate) mod staged_record;
pub(crate) mod sweep_state;
pub(crate) mod tables;
pub(crate) mod wrapped_keys;
