//! Signs a document with a TLS certificate. The result is CMS `SignedData` that contains the document
//! (RFC 5652 §5).

use aws_lc_rs::digest::{self, SHA256, SHA384};
use rustls::SignatureScheme;
use rustls::sign::CertifiedKey;

const INTEGER: u8 = 0x02;
const OCTET_STRING: u8 = 0x04;
const NULL: [u8; 2] = [0x05, 0];
const OBJECT_IDENTIFIER: u8 = 0x06;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
/// The constructed tag `[0]`.
const FIRST_TAG: u8 = 0xa0;

/// 1.2.840.113549.1
const PKCS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01];
/// 1.2.840.10045.4.3
const ECDSA_WITH_SHA2: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03];
/// 2.16.840.1.101.3.4.2
const HASHES: &[u8] = &[0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02];

const SCHEMES: [SignatureScheme; 3] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::RSA_PKCS1_SHA256,
];

/// Returns the signed document, or `None` if a device would treat it as unsigned. That is the case if the
/// certificate is self-signed or not valid now, or if its key is not RSA, P-256 or P-384.
pub(super) fn sign(key: &CertifiedKey, document: &[u8]) -> Option<Vec<u8>> {
    let (_, leaf) = x509_parser::parse_x509_certificate(key.cert.first()?).ok()?;
    if leaf.issuer().as_raw() == leaf.subject().as_raw() || !leaf.validity().is_valid() {
        return None;
    }
    let signer = key.key.choose_scheme(&SCHEMES)?;
    let (hash, hash_id, algorithm) = match signer.scheme() {
        SignatureScheme::ECDSA_NISTP256_SHA256 => (&SHA256, 1, identifier(ECDSA_WITH_SHA2, &[2])),
        SignatureScheme::ECDSA_NISTP384_SHA384 => (&SHA384, 2, identifier(ECDSA_WITH_SHA2, &[3])),
        _ => (&SHA256, 1, [identifier(PKCS, &[1, 1]), NULL.to_vec()].concat()),
    };
    let hash_id = der(SEQUENCE, &[&identifier(HASHES, &[hash_id])]);
    let data = identifier(PKCS, &[7, 1]);
    let version = der(INTEGER, &[&[1]]);
    // The TLS key signs only these attributes: the content type and the document's digest. It never directly
    // signs text that a client has chosen.
    let attribute =
        |name: u8, value: &[u8]| der(SEQUENCE, &[&identifier(PKCS, &[9, name]), &der(SET, &[value])]);
    let content_type = attribute(3, &data);
    let message_digest = attribute(4, &der(OCTET_STRING, &[digest::digest(hash, document).as_ref()]));
    let signature = signer.sign(&der(SET, &[&content_type, &message_digest])).ok()?;
    let signer_info = der(
        SEQUENCE,
        &[
            &version,
            &der(SEQUENCE, &[leaf.issuer().as_raw(), &der(INTEGER, &[leaf.raw_serial()])]),
            &hash_id,
            &der(FIRST_TAG, &[&content_type, &message_digest]),
            &der(SEQUENCE, &[&algorithm]),
            &der(OCTET_STRING, &[&signature]),
        ],
    );
    let mut chain: Vec<&[u8]> = key.cert.iter().map(|certificate| &certificate[..]).collect();
    // DER sorts the members of a set.
    chain.sort_unstable();
    let content = der(SEQUENCE, &[&data, &der(FIRST_TAG, &[&der(OCTET_STRING, &[document])])]);
    let signed_data = der(
        SEQUENCE,
        &[&version, &der(SET, &[&hash_id]), &content, &der(FIRST_TAG, &chain), &der(SET, &[&signer_info])],
    );
    Some(der(SEQUENCE, &[&identifier(PKCS, &[7, 2]), &der(FIRST_TAG, &[&signed_data])]))
}

fn identifier(prefix: &[u8], rest: &[u8]) -> Vec<u8> {
    der(OBJECT_IDENTIFIER, &[prefix, rest])
}

/// Encodes a value: tag, length and content (X.690 §8.1).
fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut length: Vec<u8> =
        content.len().to_be_bytes().into_iter().skip_while(|octet| *octet == 0).collect();
    if !(1..0x80).contains(&content.len()) {
        length.insert(0, if content.is_empty() { 0 } else { 0x80 | length.len() as u8 });
    }
    [vec![tag], length, content].concat()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
    use sterna_gateway_net::certified_key;
    use sterna_require::{needs, require};

    use super::*;

    #[test]
    fn openssl_verifies_signatures_of_all_key_types() {
        require!(needs::program("openssl"));
        let folder = tempfile::tempdir().expect("a folder");
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "Authority");
        let authority =
            CertifiedIssuer::self_signed(authority, KeyPair::generate().expect("a key")).expect("valid");
        fs::write(folder.path().join("ca.pem"), authority.pem()).expect("writable");
        let mut leaf = CertificateParams::new(["mx.example".to_owned()]).expect("a name");
        let signed = |leaf: &CertificateParams, algorithm, document: &[u8]| {
            let key = KeyPair::generate_for(algorithm).expect("a key");
            let chain = leaf.signed_by(&key, &authority).expect("valid").pem() + &authority.pem();
            sign(&certified_key(chain.as_bytes(), key.serialize_pem().as_bytes()).expect("valid"), document)
        };
        let usual = &rcgen::PKCS_ECDSA_P256_SHA256;
        for (algorithm, octets) in
            [(usual, 127), (&rcgen::PKCS_ECDSA_P384_SHA384, 128), (&rcgen::PKCS_RSA_SHA256, 70_000)]
        {
            let document = vec![b'\n'; octets];
            fs::write(folder.path().join("signed"), signed(&leaf, algorithm, &document).expect("signed"))
                .expect("writable");
            let arguments = "cms -verify -binary -inform DER -in signed -CAfile ca.pem".split(' ');
            let output = Command::new("openssl")
                .args(arguments)
                .current_dir(folder.path())
                .output()
                .expect("installed");
            assert!(
                output.status.success() && output.stdout == document,
                "{}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
        assert_eq!(signed(&leaf, &rcgen::PKCS_ED25519, b"text"), None);
        leaf.not_after = rcgen::date_time_ymd(2001, 1, 1);
        assert_eq!(signed(&leaf, usual, b"text"), None);
        let own = rcgen::generate_simple_self_signed(["mx.example".to_owned()]).expect("valid");
        let own = certified_key(own.cert.pem().as_bytes(), own.signing_key.serialize_pem().as_bytes());
        assert_eq!(sign(&own.expect("valid"), b"text"), None);
    }
}
