//! The HTTPS client for URLs that users choose: those of push services, of webhooks, and of images in mail.
//! Imports from IMAP servers use its resolver.
//!
//! Reading order: `destination` (where requests may go), `client`.

mod client;
mod destination;

pub use client::{GuardedClient, GuardedResolver, PostError};
