//! TLS to servers that must prove their name by a certificate.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::{CertificateError, ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::crypto_provider;

/// TLS client settings that verify the server's certificate. Clones share the settings.
#[derive(Clone)]
pub struct VerifiedTls {
    config: Arc<ClientConfig>,
    /// `None` if no CA is trusted.
    verifier: Option<Arc<WebPkiServerVerifier>>,
}

impl VerifiedTls {
    /// Trusts these CAs.
    pub fn trusting(roots: RootCertStore) -> Result<Self, rustls::Error> {
        let roots = Arc::new(roots);
        let config = ClientConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots.clone())
            .with_no_client_auth();
        let verifier = WebPkiServerVerifier::builder_with_provider(roots, crypto_provider()).build().ok();
        Ok(Self { config: Arc::new(config), verifier })
    }

    /// Returns the settings for a connection.
    pub fn config(&self) -> &Arc<ClientConfig> {
        &self.config
    }

    /// Verifies a server's certificates after a handshake in which they were not verified.
    pub fn check(&self, certificates: &[CertificateDer<'_>], host: &str) -> Result<(), rustls::Error> {
        let unknown = || rustls::Error::from(CertificateError::UnknownIssuer);
        let verifier = self.verifier.as_ref().ok_or_else(unknown)?;
        let (own, others) = certificates.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        let name = ServerName::try_from(host).map_err(|_| CertificateError::NotValidForName)?;
        verifier.verify_server_cert(own, others, &name, &[], UnixTime::now()).map(|_| ())
    }
}
