//! Signatures on messages: DKIM (RFC 6376, 8301, 8463) and ARC (RFC 8617).
//!
//! The `mail-auth` crate canonicalizes and verifies. This module adds what the crate leaves to its caller:
//! limits, tolerance for clock skew, the handling of `l=`, and the choice of acceptable algorithms and keys.

mod arc;
mod dkim;
mod message;
mod public_key;
mod signature;
#[cfg(test)]
mod tests;

#[cfg(any(test, fuzzing, feature = "testing"))]
pub(super) use arc::parse_any;
pub use arc::{ArcChain, ArcResult, verify as verify_arc};
pub use dkim::{DkimSignature, verify as verify_dkim};
pub use public_key::Service;
pub use signature::SignatureResult;
