//! The parts of CalDAV's reports (RFC 4791 §9.6 to §9.9): which objects match, and what is returned of them.

mod evaluate;
mod filter;
mod retrieve;
#[cfg(test)]
mod tests;

pub use filter::{Collation, ComponentFilter, ParameterFilter, PropertyFilter, TextMatch};
pub use retrieve::{MAX_EXPANDED_OCTETS, Recurrence, Retrieval, Selection};
