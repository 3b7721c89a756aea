//! Recurrence rules (RFC 5545 §3.3.10), in local time. calcard's expander is not used, because it can neither
//! skip ahead nor be interrupted.

mod expand;
mod parse;
#[cfg(test)]
mod tests;

pub(crate) use expand::Expansion;
pub(crate) use parse::{Frequency, Rule, WEEKDAYS};
