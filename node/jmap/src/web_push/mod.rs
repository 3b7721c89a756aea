//! Sends messages to push services (RFC 8030), for JMAP's push subscriptions.
//!
//! Reading order: `encryption` (RFC 8291), `vapid` (RFC 8292), `client`.

mod client;
mod encryption;
mod vapid;

pub use client::PushClient;
pub(crate) use client::PushError;
pub(crate) use encryption::{PLAINTEXT_OCTETS, parse_keys};
pub use vapid::VapidKey;
