//! Compares the TLSA records of one of this installation's mail hosts with that host's certificate, as
//! senders with DANE do.

use aws_lc_rs::digest::{SHA256, digest};
use hickory_resolver::proto::rr::rdata::TLSA;
use hickory_resolver::proto::rr::rdata::tlsa::{CertUsage, Matching, Selector};
use rustls::client::danger::ServerCertVerifier as _;
use rustls::server::ParsedCertificate;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use sterna_gateway_net::dns::{LookupError, Resolver};
use sterna_storage_types::boxed;

use super::dane_verifier::{DaneVerifier, is_usable};

/// The TLSA records of a host, compared with a certificate.
#[derive(Debug)]
pub struct TlsaComparison {
    /// The usable records, as in a zone file.
    pub published: Vec<String>,
    /// Whether one of the published records matches the certificate.
    pub is_match: bool,
    /// A TLSA record that would match the certificate's key; empty if the certificate is malformed.
    pub proposed: String,
}

/// Looks up the TLSA records for a port of the host, and compares them with the certificate chain. The
/// records need not be signed. Returns `None` if the host has no usable records, or if the chain is empty.
#[boxed]
pub async fn compare_tlsa(
    resolver: &Resolver,
    host: &str,
    port: u16,
    chain: &[CertificateDer<'static>],
) -> Result<Option<TlsaComparison>, LookupError> {
    let mut records = resolver.tlsa(&format!("_{port}._tcp.{host}")).await?;
    records.retain(is_usable);
    let (Some((leaf, issuers)), Ok(name)) = (chain.split_first(), ServerName::try_from(host.to_owned()))
    else {
        return Ok(None);
    };
    if records.is_empty() {
        return Ok(None);
    }
    let published = records.iter().map(ToString::to_string).collect();
    let verifier = DaneVerifier::new(records, vec![name.clone()]);
    let is_match = verifier.verify_server_cert(leaf, issuers, &name, &[], UnixTime::now()).is_ok();
    Ok(Some(TlsaComparison { published, is_match, proposed: tlsa_of_key(leaf).unwrap_or_default() }))
}

/// Returns the value of a TLSA record for the key of a certificate (RFC 7672 §3.1.1); `None` if the
/// certificate is malformed.
pub fn tlsa_of_key(leaf: &CertificateDer<'_>) -> Option<String> {
    let key = ParsedCertificate::try_from(leaf).ok()?.subject_public_key_info();
    let hash = digest(&SHA256, &key).as_ref().to_vec();
    Some(TLSA::new(CertUsage::DaneEe, Selector::Spki, Matching::Sha256, hash).to_string())
}
