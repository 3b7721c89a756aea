//! A calendar object (RFC 4791 §4.1): one event, task or journal entry with its exceptions. `read` has the type,
//! `occurrences` finds when it takes place, and the other modules build on these.

mod admit;
mod context;
mod exception;
mod invalid;
mod item;
mod occurrences;
mod read;
mod span;
#[cfg(test)]
mod tests;
mod view;

pub use admit::{MAX_ATTENDEES, MAX_OBJECT_OCTETS, MAX_YEARLY_OCCURRENCES};
pub use context::{Context, MAX_REQUEST_STEPS};
pub use invalid::Invalid;
pub(crate) use item::Item;
pub use item::Kind;
pub(crate) use occurrences::Walk;
pub use occurrences::{MAX_OCCURRENCES, Occurrence};
pub use read::{Object, new_calendar};
pub(crate) use view::{APPLE_ACCESS, is_restriction};
