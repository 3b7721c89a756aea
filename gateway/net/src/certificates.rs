//! Certificates with their keys: reads them from PEM, and selects one by SNI.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::{self, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};

/// Paths of a certificate chain and its private key, both PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// Certificate chain, leaf first.
    pub chain: PathBuf,
    /// Private key: PKCS #8, SEC1 or PKCS #1.
    pub key: PathBuf,
}

impl CertificateFiles {
    /// Reads both files.
    pub(super) fn read(&self) -> Result<(Vec<u8>, Vec<u8>), TlsError> {
        let read =
            |path: &Path| std::fs::read(path).map_err(|error| TlsError::File { path: path.into(), error });
        Ok((read(&self.chain)?, read(&self.key)?))
    }
}

/// Why a TLS configuration is not valid.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{path}: {error}")]
    File {
        /// Path of the file.
        path: PathBuf,
        /// I/O error.
        error: io::Error,
    },
    /// A file is not valid PEM, or contains no certificate or key.
    #[error("{path}: {problem}")]
    Pem {
        /// Path of the file; empty for PEM from memory.
        path: PathBuf,
        /// What is wrong with the PEM text.
        problem: String,
    },
    /// Certificate and key do not match, or an algorithm is not supported.
    #[error(transparent)]
    Rustls(#[from] rustls::Error),
}

/// Reads a certificate chain and its key from PEM. The paths are only for error messages.
pub(super) fn parse(
    chain: &[u8],
    key: &[u8],
    files: &CertificateFiles,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, TlsError> {
    let problem = |path: &Path, problem: String| TlsError::Pem { path: path.into(), problem };
    let chain = CertificateDer::pem_slice_iter(chain)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| problem(&files.chain, error.to_string()))?;
    if chain.is_empty() {
        return Err(problem(&files.chain, "contains no certificate".to_owned()));
    }
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|error| match error {
        pem::Error::NoItemsFound => {
            problem(&files.key, "contains no private key, or an encrypted one".to_owned())
        }
        error => problem(&files.key, error.to_string()),
    })?;
    CertifiedKey::from_der(chain, key, provider).map(Arc::new).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            problem(&files.key, format!("is not the key of the certificate in {}", files.chain.display()))
        }
        error => error.into(),
    })
}

/// Returns whether clients accept the certificate for this host name.
pub fn is_valid_for(key: &CertifiedKey, name: &str) -> bool {
    let (Ok(name), Some(leaf)) = (ServerName::try_from(name), key.cert.first()) else { return false };
    ParsedCertificate::try_from(leaf).is_ok_and(|leaf| verify_server_name(&leaf, &name).is_ok())
}

/// Returns the certificate that the server presents for a host name. This is the first certificate that is
/// valid for the name. If none is valid, it is the default certificate.
pub fn presented_for<'k>(keys: &'k [Arc<CertifiedKey>], name: Option<&str>) -> Option<&'k Arc<CertifiedKey>> {
    keys.iter().find(|key| name.is_some_and(|name| is_valid_for(key, name))).or_else(|| keys.first())
}

/// The certificates in use. The first one is the default.
#[derive(Debug)]
pub(super) struct CertificateResolver {
    keys: ArcSwap<Vec<Arc<CertifiedKey>>>,
}

impl CertificateResolver {
    pub(super) fn new(default: Arc<CertifiedKey>) -> Self {
        Self { keys: ArcSwap::from_pointee(vec![default]) }
    }

    /// Uses these certificates from the next handshake on.
    pub(super) fn replace(&self, keys: Vec<Arc<CertifiedKey>>) {
        self.keys.store(Arc::new(keys));
    }
}

impl ResolvesServerCert for CertificateResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        presented_for(&self.keys.load(), hello.server_name()).cloned()
    }
}
