//! Declared gateways: servers in front of this one that pass on the mail of others
//! (`docs/develop/decisions.md#gateways`).
//!
//! Reading order: `config`, `passage` (follows a message back to its client), `received` and `results` (the fields
//! that it reads).

mod config;
mod passage;
mod received;
mod results;
#[cfg(test)]
mod tests;

pub use config::GatewayConfig;
pub use passage::{Entry, Passage, RELAY_MARK_FIELD};
