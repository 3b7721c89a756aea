//! Test CAs and the certificates that they sign.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose,
    date_time_ymd,
};

use crate::programs::run;

/// Paths of the PEM files.
#[derive(Debug, Clone)]
pub struct Certificates {
    /// The CA's certificate, for clients.
    pub authority: PathBuf,
    /// The server's certificate.
    pub certificate: PathBuf,
    /// The server's key.
    pub key: PathBuf,
}

/// A CA.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Default for Authority {
    fn default() -> Self {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        authority.distinguished_name.push(DnType::CommonName, "Sterna test authority");
        let key = KeyPair::generate().expect("a key");
        Self(CertifiedIssuer::self_signed(authority, key).expect("a self-signed certificate"))
    }
}

impl Authority {
    /// Writes a certificate for `names` (host names and addresses) into `folder`, together with its key and
    /// the CA's certificate.
    pub fn issue(&self, folder: &Path, names: &[&str]) -> Certificates {
        self.sign(folder, params(names))
    }

    /// As [`Self::issue`], but the certificate expired long ago.
    pub fn issue_expired(&self, folder: &Path, names: &[&str]) -> Certificates {
        let mut params = params(names);
        (params.not_before, params.not_after) = (date_time_ymd(2001, 1, 1), date_time_ymd(2002, 1, 1));
        self.sign(folder, params)
    }

    fn sign(&self, folder: &Path, params: CertificateParams) -> Certificates {
        let key = KeyPair::generate().expect("a key");
        let certificate = params.signed_by(&key, &self.0).expect("a signed certificate");
        let files = Certificates {
            authority: folder.join("ca.pem"),
            certificate: folder.join("certificate.pem"),
            key: folder.join("key.pem"),
        };
        fs::write(&files.authority, self.0.pem()).expect("a writable folder");
        fs::write(&files.certificate, certificate.pem()).expect("a writable folder");
        fs::write(&files.key, key.serialize_pem()).expect("a writable folder");
        files
    }
}

fn params(names: &[&str]) -> CertificateParams {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut params = CertificateParams::new(names).expect("valid names");
    params.use_authority_key_identifier_extension = true;
    params
}

/// Creates a new CA and a certificate for `names` (host names and addresses), and writes the files into
/// `folder`.
pub fn generate(folder: &Path, names: &[&str]) -> Certificates {
    Authority::default().issue(folder, names)
}

/// Returns the SHA-256 digest of the first certificate in a file, as in a TLSA record.
pub fn digest(certificate: &Path) -> String {
    let mut openssl = Command::new("openssl");
    openssl.args(["x509", "-noout", "-fingerprint", "-sha256", "-in"]).arg(certificate);
    let printed = run(&mut openssl).succeeded().stdout;
    printed.trim().rsplit('=').next().expect("a fingerprint").replace(':', "")
}
