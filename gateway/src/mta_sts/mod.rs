//! MTA-STS (RFC 8461): domains publish by HTTPS which mail hosts they have, and that mail must reach these
//! hosts by TLS with a valid certificate.
//!
//! Reading order: [`policy`] (what a domain publishes), `fetch` (the HTTPS request), [`StsPolicies`] (the
//! policy that applies to a domain now).

mod fetch;
mod policies;
pub mod policy;
#[cfg(test)]
mod tests;

pub use policies::StsPolicies;
pub use policy::{Mode, Policy};
