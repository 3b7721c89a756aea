//! Arranges messages in threads (RFC 5256).
//!
//! In reading order: `tree` (the algorithms), `threads` (runs them on a mailbox).

mod threads;
mod tree;

pub use threads::Threads;
pub use tree::{ThreadAlgorithm, ThreadStep};
