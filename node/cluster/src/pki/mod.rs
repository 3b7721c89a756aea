//! Certificates of the cluster: the CA, node certificates, their renewal, and TLS configurations.

pub mod certificate;
pub mod credentials;
pub mod identity;
pub mod renewal;
pub(crate) mod tls;
