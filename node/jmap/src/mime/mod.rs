//! Converts between the parts of a message and JSON.
//!
//! Reading: `header_forms` (header fields), `body_parts`, `message_octets`. Writing: `new_fields`, `new_part`
//! (the header of a body part). `raw_message` checks and repairs a file that is used as a message.

pub(crate) mod body_parts;
pub mod header_forms;
pub(crate) mod message_octets;
pub(crate) mod new_fields;
pub(crate) mod new_part;
pub(crate) mod raw_message;
