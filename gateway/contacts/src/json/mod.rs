//! JSContact (RFC 9553), derived from a stored card by the rules of RFC 9555.
//!
//! The library `calcard` maps between the two forms, but a card that passes through it does not come back the
//! same. So an update replaces only the lines that differ in JSON.
//!
//! In reading order: `members`, `check`, `typed`, `library`, `read`, `write`.

mod check;
mod library;
mod members;
mod read;
#[cfg(test)]
mod tests;
mod typed;
mod write;

pub use check::{CARD_JSON_ITEMS, Error, given_octets};
