//! The HTTPS client for URLs that users choose: those of push services and of webhooks.
//!
//! Reading order: `destination` (where requests may go), `client`.

mod client;
mod destination;

pub use client::{GuardedClient, PostError};
