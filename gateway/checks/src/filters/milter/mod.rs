//! Milters: programs that take part in the SMTP session, and may refuse and change mail. Sterna speaks
//! version 6 of the libmilter protocol.
//!
//! Reading order: `packet`, `connection` (one milter), `session` (all milters, for one SMTP connection),
//! `edit` (applies the milters' changes to a message).

mod connection;
mod edit;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
pub(crate) mod packet;
mod session;

pub use packet::EnvelopeEdit;
pub use session::{FilteredMessage, MilterClient, MilterSession, Milters};
