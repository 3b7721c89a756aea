//! Where the server's certificates come from: files, and an authority that issued them to this installation.

use std::sync::Arc;

use rustls::sign::CertifiedKey;

use super::certificate_files::WatchedPair;

/// Certificates from an authority.
#[derive(Debug, Default)]
pub struct IssuedCertificates {
    /// The first one is for clients that request no name or an unknown one.
    pub keys: Vec<Arc<CertifiedKey>>,
    /// Whether they replace the default certificate from files. That certificate is then used only while
    /// `keys` is empty.
    pub replace_default: bool,
}

/// All certificates of the server.
#[derive(Debug)]
pub(super) struct CertificateSources {
    /// The default certificate, then the others; empty if it was not loaded from files.
    pub(super) pairs: Vec<WatchedPair>,
    pub(super) issued: IssuedCertificates,
}

impl CertificateSources {
    pub(super) fn new(pairs: Vec<WatchedPair>) -> Self {
        Self { pairs, issued: IssuedCertificates::default() }
    }

    /// Returns the certificates to use, the default one first.
    pub(super) fn in_use(&self) -> Vec<Arc<CertifiedKey>> {
        let IssuedCertificates { keys, replace_default } = &self.issued;
        let current = |pairs: &[WatchedPair]| -> Vec<_> {
            pairs.iter().filter_map(|pair| pair.current.clone()).collect()
        };
        match self.pairs.split_first() {
            Some((_, others)) if *replace_default && !keys.is_empty() => {
                [&keys[..], &current(others)].concat()
            }
            _ => [&current(&self.pairs), &keys[..]].concat(),
        }
    }
}
