//! `[tls]`: certificates and their keys.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_net::CertificateFiles;

/// `[tls]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsSection {
    /// PEM file with the certificate and its intermediates. If `None`, a self-signed certificate is created
    /// in the data folder.
    pub certificate: Option<PathBuf>,
    /// PEM file with the private key.
    pub key: Option<PathBuf>,
    /// Further certificates. Each is presented to clients that request one of its names.
    pub domain: Vec<DomainCertificate>,
}

/// `[[tls.domain]]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DomainCertificate {
    /// PEM file with the certificate and its intermediates.
    pub certificate: PathBuf,
    /// PEM file with the private key.
    pub key: PathBuf,
}

impl TlsSection {
    /// Returns the files of the further certificates.
    pub fn domain_files(&self) -> Vec<CertificateFiles> {
        let files = |pair: &DomainCertificate| CertificateFiles {
            chain: pair.certificate.clone(),
            key: pair.key.clone(),
        };
        self.domain.iter().map(files).collect()
    }

    /// Returns all paths in the section, so that relative ones can be resolved.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let domains = self.domain.iter_mut().flat_map(|pair| [&mut pair.certificate, &mut pair.key]);
        [&mut self.certificate, &mut self.key].into_iter().flatten().chain(domains)
    }
}
