//! What events and cards share in order to contain calcard (`docs/develop/decisions.md#calcard`).
//! It reads no iCalendar, vCard or JSON text, and no pointer of a stored object. What it allocates is counted first.

pub mod cost;
pub mod extension;
pub mod text;
