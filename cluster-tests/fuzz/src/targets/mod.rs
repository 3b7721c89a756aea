//! The targets. Each has a function `check`, which panics if an input violates an invariant.

pub mod calendar;
pub mod dav;
pub mod imap;
pub mod log;
pub mod message;
pub mod nested_card;
pub mod nested_event;
pub mod pop3;
pub mod records;
pub mod session;
pub mod smtp;
pub mod vcard;
