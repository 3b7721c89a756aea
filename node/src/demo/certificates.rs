//! A CA and a server certificate for the demo. Clients are configured to trust this CA, so no client needs an
//! option such as curl's `-k` to skip verification.

use anyhow::Context as _;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose};

/// Certificates and key in PEM form.
pub(super) struct Certificates {
    /// The CA's certificate.
    pub(super) authority: String,
    /// The server's certificate.
    pub(super) certificate: String,
    /// The server's key.
    pub(super) key: String,
}

/// Names and addresses at which clients reach the demo's servers.
const NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Generates the CA and the server's certificate.
pub(super) fn generate() -> anyhow::Result<Certificates> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.distinguished_name.push(DnType::CommonName, "Sterna demo authority");
    let authority =
        CertifiedIssuer::self_signed(params, KeyPair::generate()?).context("creating the demo's CA")?;
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new(NAMES.map(str::to_owned))?;
    params.distinguished_name.push(DnType::CommonName, "Sterna demo server");
    params.use_authority_key_identifier_extension = true;
    let certificate = params.signed_by(&key, &authority).context("creating the demo's certificate")?;
    Ok(Certificates { authority: authority.pem(), certificate: certificate.pem(), key: key.serialize_pem() })
}
