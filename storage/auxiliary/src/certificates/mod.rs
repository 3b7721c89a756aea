//! Shared state for ordering certificates from a certificate authority (ACME). All nodes use this state. It
//! consists of the certificates with their keys, the account at the authority, the answers to challenges, the
//! records of failed orders, and the lease that selects which node places orders. Secrets are encrypted with
//! the cluster key. The ACME protocol itself is in a higher layer.
//!
//! Reading order: [`model`], `records` (stored forms), `tables`, [`store`].

pub mod model;
mod records;
pub mod store;
pub(crate) mod tables;
#[cfg(test)]
mod tests;

pub use model::{CertificateId, Challenge, ChallengeAnswer, FailedOrder, IssuedCertificate};
pub use store::CertificateStore;
