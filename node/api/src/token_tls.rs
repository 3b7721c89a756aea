//! TLS with a key that is derived from the admin token, for the ports of `http.tls_listen`. Both sides know the
//! token, so nobody issues, distributes or renews a certificate.
//!
//! The public key lets a client test guesses of the token offline, as a [proof](crate::proof) does.

use std::sync::Arc;

use aws_lc_rs::hmac;
use rcgen::{CertificateParams, KeyPair, PublicKeyData as _};
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, Error};
use sterna_gateway_net::{ServerTls, SignatureCheck, VerifiedTls, client_tls, signature_methods};
use sterna_storage_types::Secret;

/// What precedes the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410 §7).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// The text whose HMAC is the key. The server gives anyone the HMAC of a text that begins with
/// `sterna admin API `, so this one must begin differently.
const KEY_LABEL: &[u8] = b"TLS key of the sterna admin API";

fn key(token: &Secret<String>) -> Result<KeyPair, rcgen::Error> {
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, token.expose().as_bytes()), KEY_LABEL);
    KeyPair::try_from([PKCS8_PREFIX, seed.as_ref()].concat())
}

/// Returns the server's side, with a self-signed certificate for the key of the token.
pub fn server(token: &Secret<String>) -> anyhow::Result<ServerTls> {
    let key = key(token)?;
    let certificate = CertificateParams::new(["admin.invalid".to_owned()])?.self_signed(&key)?;
    let tls = ServerTls::from_pem(certificate.pem().as_bytes(), key.serialize_pem().as_bytes())?;
    Ok(tls.for_protocols(&["http/1.1"]))
}

/// Returns the client's side. It accepts a server that has the key of the token, under any name, and one that
/// `authorities` accepts, such as a reverse proxy.
pub(crate) fn client(token: &Secret<String>, authorities: VerifiedTls) -> anyhow::Result<Arc<ClientConfig>> {
    Ok(client_tls::with_verifier(Verifier {
        public_key: key(token)?.subject_public_key_info(),
        authorities,
    })?)
}

struct Verifier {
    /// The SubjectPublicKeyInfo of the token's key, in DER.
    public_key: Vec<u8>,
    authorities: VerifiedTls,
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Verifier").finish_non_exhaustive()
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if *ParsedCertificate::try_from(end_entity)?.subject_public_key_info() != *self.public_key {
            let chain: Vec<_> = std::iter::once(end_entity).chain(intermediates).cloned().collect();
            self.authorities.check(&chain, &server_name.to_str())?;
        }
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!(SignatureCheck::Valid);
}

#[cfg(test)]
mod tests {
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::{CertificateError, ClientConnection, RootCertStore, ServerConfig, ServerConnection};
    use sterna_gateway_net::crypto_provider;

    use super::*;

    fn token() -> Secret<String> {
        Secret::new("a-token-of-some-length".to_owned())
    }

    /// Returns what a client with the token makes of a server that shows `certificate` and signs with `signer`.
    fn handshake(
        certificate: &rcgen::Certificate,
        signer: &KeyPair,
        roots: RootCertStore,
    ) -> Result<(), Error> {
        let signer = signer.serialize_der().try_into().expect("PKCS #8");
        let signer = crypto_provider().key_provider.load_private_key(signer)?;
        let shown = SingleCertAndKey::from(CertifiedKey::new(vec![certificate.der().clone()], signer));
        let config = ServerConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(shown));
        let mut server = ServerConnection::new(Arc::new(config))?;
        let config = client(&token(), VerifiedTls::trusting(roots)?).expect("cryptography");
        let mut client = ClientConnection::new(config, "mail.example".try_into().expect("a name"))?;
        let mut hello = Vec::new();
        client.write_tls(&mut hello).expect("memory");
        server.read_tls(&mut &hello[..]).expect("memory");
        server.process_new_packets()?;
        let mut answer = Vec::new();
        server.write_tls(&mut answer).expect("memory");
        let mut answer = &answer[..];
        while !answer.is_empty() {
            client.read_tls(&mut answer).expect("memory");
            client.process_new_packets()?;
        }
        assert!(client.peer_certificates().is_some());
        Ok(())
    }

    fn certificate(name: &str, key: &KeyPair) -> rcgen::Certificate {
        CertificateParams::new([name.to_owned()]).and_then(|params| params.self_signed(key)).expect("valid")
    }

    #[test]
    fn server_needs_key_of_token_or_authority() {
        let own = key(&token()).expect("a key");
        let other = key(&Secret::new("another-token-of-some-length".to_owned())).expect("a key");
        let none = RootCertStore::empty;
        let genuine = certificate("admin.invalid", &own);
        assert_eq!(handshake(&genuine, &own, none()), Ok(()));
        assert_eq!(handshake(&genuine, &other, none()), Err(CertificateError::BadSignature.into()));
        for (name, is_accepted) in [("mail.example", true), ("other.example", false)] {
            let proxy = certificate(name, &other);
            assert_eq!(handshake(&proxy, &other, none()), Err(CertificateError::UnknownIssuer.into()));
            let mut roots = none();
            roots.add(proxy.der().clone()).expect("a certificate");
            assert_eq!(handshake(&proxy, &other, roots).is_ok(), is_accepted, "{name}");
        }
    }

    /// Commands and servers of different releases must derive the same key. OpenSSL has computed this one.
    #[test]
    fn key_of_token_never_changes() {
        let key = key(&token()).expect("a key");
        let hex: String = key.public_key_raw().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "fc62c076db4e135fc280f5d47f413543aff967253efc390c2a350a016dee831c");
    }
}
