//! Meetings by mail (RFC 6047).
//!
//! Reading order:
//! - `parts`, `signature`, `author`, `receive`: applies the mail that a delivery has noted
//! - `on_behalf`: checks the mail that a user submits for another
//! - `languages`, `readable`, `send`: sends messages as the mail of their owner

mod author;
mod languages;
mod on_behalf;
mod parts;
mod readable;
mod receive;
mod send;
mod signature;

pub(super) use languages::{find_languages, languages_of};
pub(super) use readable::Readable;
pub use send::SubmittingMailer;
pub(super) use send::queue_ids;
