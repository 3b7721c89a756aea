//! Tells clients that an account has changed (RFC 8620 §7).
//!
//! In reading order: `states`, `feed`, `events` (for open connections); `subscription`, `webmail`, `notifier` and
//! `worker` (for push services).

pub(crate) mod events;
pub(crate) mod feed;
pub(crate) mod notifier;
pub(crate) mod states;
pub(crate) mod subscription;
mod webmail;
pub(crate) mod worker;
