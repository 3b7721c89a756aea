//! The parts of a message as JSON: `header_forms` (header fields) and `body_parts`.

pub(crate) mod body_parts;
pub mod header_forms;
