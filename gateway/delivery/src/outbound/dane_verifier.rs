//! Verifies a server's certificate by TLSA records (RFC 6698, RFC 7672 §3).

use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, SHA512, digest};
use hickory_resolver::proto::rr::rdata::TLSA;
use hickory_resolver::proto::rr::rdata::tlsa::{CertUsage, Matching, Selector};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use sterna_gateway_net::{SignatureCheck, signature_methods};

/// Accepts certificates that match one of the records.
#[derive(Debug)]
pub(super) struct DaneVerifier {
    provider: Arc<CryptoProvider>,
    records: Vec<TLSA>,
    /// If a record matches an issuer (DANE-TA), the certificate must contain one of these names.
    names: Vec<ServerName<'static>>,
}

impl DaneVerifier {
    /// Creates the verifier. The records must have the usage DANE-EE or DANE-TA.
    pub(super) fn new(records: Vec<TLSA>, names: Vec<ServerName<'static>>) -> Self {
        Self { provider: sterna_gateway_net::crypto_provider(), records, names }
    }

    /// Verifies the chain up to the issuer that a record matches. Also checks the certificate's name and
    /// validity period.
    fn verify_issuer(
        &self,
        record: &TLSA,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> bool {
        let mut roots = RootCertStore::empty();
        if record.selector == Selector::Full && record.matching == Matching::Raw {
            // The record contains the issuer's whole certificate, so the server need not send that
            // certificate.
            roots.add_parsable_certificates([CertificateDer::from(record.cert_data.clone())]);
        }
        let named = intermediates.iter().filter(|certificate| matches(record, certificate));
        roots.add_parsable_certificates(named.map(|certificate| certificate.clone().into_owned()));
        let builder = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), self.provider.clone());
        let Ok(verifier) = builder.build() else { return false };
        let is_valid = |name| verifier.verify_server_cert(end_entity, intermediates, name, &[], now).is_ok();
        self.names.iter().any(is_valid)
    }
}

/// Returns whether SMTP clients can use the record (RFC 7672 §3.1).
pub(super) fn is_usable(record: &TLSA) -> bool {
    matches!(record.cert_usage, CertUsage::DaneTa | CertUsage::DaneEe)
        && matches!(record.selector, Selector::Full | Selector::Spki)
        && matches!(record.matching, Matching::Raw | Matching::Sha256 | Matching::Sha512)
}

/// Returns whether a certificate is the one that the record describes.
fn matches(record: &TLSA, certificate: &CertificateDer<'_>) -> bool {
    let selected = match record.selector {
        Selector::Full => certificate.to_vec(),
        Selector::Spki => match ParsedCertificate::try_from(certificate) {
            Ok(parsed) => parsed.subject_public_key_info().to_vec(),
            Err(_) => return false,
        },
        _ => return false,
    };
    match record.matching {
        Matching::Raw => selected == record.cert_data,
        Matching::Sha256 => digest(&SHA256, &selected).as_ref() == record.cert_data,
        Matching::Sha512 => digest(&SHA512, &selected).as_ref() == record.cert_data,
        _ => false,
    }
}

impl ServerCertVerifier for DaneVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let is_valid = |record: &TLSA| match record.cert_usage {
            // Names and validity period are not checked (RFC 7672 §3.1.1).
            CertUsage::DaneEe => matches(record, end_entity),
            _ => self.verify_issuer(record, end_entity, intermediates, now),
        };
        match self.records.iter().any(is_valid) {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }

    signature_methods!(SignatureCheck::Valid);
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

    use super::*;

    fn record(
        usage: CertUsage,
        selector: Selector,
        matching: Matching,
        certificate: &CertificateDer<'_>,
    ) -> TLSA {
        let selected = match selector {
            Selector::Spki => {
                ParsedCertificate::try_from(certificate).expect("valid").subject_public_key_info().to_vec()
            }
            _ => certificate.to_vec(),
        };
        let data = match matching {
            Matching::Sha256 => digest(&SHA256, &selected).as_ref().to_vec(),
            Matching::Sha512 => digest(&SHA512, &selected).as_ref().to_vec(),
            _ => selected,
        };
        TLSA::new(usage, selector, matching, data)
    }

    #[test]
    fn records_name_certificate_or_its_issuer() {
        let issuer_key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(Vec::new()).expect("valid");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = params.self_signed(&issuer_key).expect("signed");
        let issuer = Issuer::new(params, issuer_key);
        let signed = |name: &str| {
            let key = KeyPair::generate().expect("a key");
            let params = CertificateParams::new([name.to_owned()]).expect("valid");
            params.signed_by(&key, &issuer).expect("signed").der().clone()
        };
        let mx = signed("mx.test");
        let other = signed("other.test");
        let authority = authority.der().clone();
        let accepts = |record: &TLSA, certificate: &CertificateDer<'_>, chain: &[CertificateDer<'_>]| {
            let name = ServerName::try_from("mx.test").expect("a name");
            let verifier = DaneVerifier::new(vec![record.clone()], vec![name.clone()]);
            verifier.verify_server_cert(certificate, chain, &name, &[], UnixTime::now()).is_ok()
        };
        let chain = [authority.clone()];
        for selector in [Selector::Full, Selector::Spki] {
            for matching in [Matching::Raw, Matching::Sha256, Matching::Sha512] {
                let own = record(CertUsage::DaneEe, selector, matching, &mx);
                assert!(accepts(&own, &mx, &[]) && !accepts(&own, &other, &[]), "{own:?}");
                let issuer = record(CertUsage::DaneTa, selector, matching, &authority);
                // With DANE-TA the name is checked, unlike with DANE-EE.
                assert!(accepts(&issuer, &mx, &chain) && !accepts(&issuer, &other, &chain), "{issuer:?}");
                let is_whole = selector == Selector::Full && matching == Matching::Raw;
                assert_eq!(accepts(&issuer, &mx, &[]), is_whole, "{issuer:?}");
            }
        }
    }
}
