//! MTA-STS (RFC 8461): a domain publishes a policy by HTTPS. The policy lists the domain's mail hosts, and
//! requires senders to use TLS and to verify the certificates of these hosts.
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
