//! SPF (RFC 7208): checks whether a client is authorized to use a domain in MAIL or HELO.
//!
//! The `mail-auth` crate is not used here, because its parser discards details that are needed to distinguish
//! errors, and because it does its own lookups.

mod evaluation;
mod macros;
mod record;
#[cfg(test)]
mod tests;

#[cfg(any(test, fuzzing, feature = "testing"))]
pub(super) use evaluation::parse_any;
pub use evaluation::{SpfRequest, SpfResult, SpfTrial, check_host, try_record};
