//! What the protocols for reading mail share: the search index, mailbox names, and streams of bodies.

pub mod body_stream;
pub mod line_ends;
pub mod mailbox_name;
pub mod printable;
pub mod search;
