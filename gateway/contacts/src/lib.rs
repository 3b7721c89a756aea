//! vCard, without I/O: versions, searches, files and JSContact.
//!
//! The octets that a client has stored are never rewritten. A [`Card`] is read from them whenever a request needs
//! more than the octets, and keeps every property that it does not understand.
//!
//! In reading order: `dates`, `convert`, `card`; `retrieval`, `filter`, `search`; `colleague`, `file`; `json`.

mod card;
mod colleague;
mod convert;
mod dates;
pub mod file;
pub mod filter;
pub mod json;
mod retrieval;
mod search;
#[cfg(test)]
mod tests;

pub use card::{CARD_PROPERTIES, Card, Error, added_octets, folded_octets, memory_octets, uuid_of};
pub use colleague::{Colleague, Kind, Phone, PhoneKind};
pub use convert::Version;
pub use retrieval::{Retrieval, WantedProperty};
pub use search::Field;
