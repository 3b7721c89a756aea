//! Sends messages to push services (RFC 8030), for JMAP's push subscriptions.
//!
//! Reading order: `destination` (where requests may go), `encryption` (RFC 8291), `client`.

mod client;
mod destination;
mod encryption;

pub use client::PushClient;
pub(crate) use client::PushError;
pub(crate) use encryption::{PLAINTEXT_OCTETS, parse_keys};
