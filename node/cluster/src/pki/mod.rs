//! Certificates of the cluster: the CA, node certificates, their renewal, and TLS configurations.

pub mod certificate;
pub mod credentials;
pub mod identity;
pub(crate) mod tls;
