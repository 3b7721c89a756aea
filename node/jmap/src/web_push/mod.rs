//! Sends messages to push services (RFC 8030), for JMAP's push subscriptions.
//!
//! Reading order: `encryption` (RFC 8291), `vapid` (RFC 8292), `watch_limit`, `client`.

mod client;
mod encryption;
mod vapid;
mod watch_limit;

pub use client::PushClient;
pub(crate) use client::{PushError, PushMessage};
pub(crate) use encryption::{PLAINTEXT_OCTETS, parse_keys};
pub use vapid::VapidKey;
pub(crate) use watch_limit::WatchLimit;
