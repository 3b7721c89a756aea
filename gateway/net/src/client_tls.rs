//! TLS configuration for connections to other servers.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::{ClientConfig, RootCertStore};
use rustls_native_certs::CertificateResult;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use crate::{SignatureCheck, TlsError, VerifiedTls, signature_methods};

/// Returns the configuration for opportunistic TLS (RFC 7435), which protects against passive eavesdropping
/// only. Server certificates are not verified: the host name itself comes from unauthenticated DNS.
pub fn opportunistic() -> Result<Arc<ClientConfig>, rustls::Error> {
    with_verifier(AnyCertificate { signature: SignatureCheck::Skipped })
}

/// Returns the configuration for a caller that verifies the certificate after the handshake. The server must
/// prove that it has the certificate's key.
pub fn verified_later() -> Result<Arc<ClientConfig>, rustls::Error> {
    with_verifier(AnyCertificate { signature: SignatureCheck::Valid })
}

/// Returns a configuration that checks server certificates with `verifier`.
pub fn with_verifier(
    verifier: impl ServerCertVerifier + 'static,
) -> Result<Arc<ClientConfig>, rustls::Error> {
    let config = ClientConfig::builder_with_provider(crate::crypto_provider())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    Ok(Arc::new(config))
}

/// Returns the configuration for hosts that must present a valid certificate for their name. Trusts the
/// system's CAs and the CAs in the PEM file `authority`.
pub fn verified(authority: Option<&Path>) -> Result<Arc<ClientConfig>, TlsError> {
    Ok(trusting(authority)?.config().clone())
}

/// Returns the same configuration as `verified`, together with a verifier that can check certificates after
/// a handshake that did not verify them.
pub fn trusting(authority: Option<&Path>) -> Result<VerifiedTls, TlsError> {
    // Several parts of a node need these certificates, and loading them reads hundreds of files.
    static SYSTEM: LazyLock<CertificateResult> = LazyLock::new(rustls_native_certs::load_native_certs);
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(SYSTEM.certs.iter().cloned());
    if let Some(path) = authority {
        let problem = |problem: String| TlsError::Pem { path: path.into(), problem };
        let pem = std::fs::read(path).map_err(|error| TlsError::File { path: path.into(), error })?;
        let before = roots.len();
        for certificate in CertificateDer::pem_slice_iter(&pem) {
            let certificate = certificate.map_err(|error| problem(error.to_string()))?;
            roots.add(certificate).map_err(|error| problem(error.to_string()))?;
        }
        if roots.len() == before {
            return Err(problem("contains no certificate".into()));
        }
    }
    if roots.is_empty() {
        // Only warn, because the server can still receive mail and deliver mail on other routes.
        // Meaning: the certificates of other servers cannot be verified.
        // Remedy: install the package, and restart.
        tracing::warn!(
            errors = ?SYSTEM.errors,
            "no CA certificates found, mail to relay hosts is deferred: install the package ca-certificates"
        );
    }
    Ok(VerifiedTls::trusting(roots)?)
}

// Accepts every certificate.
#[derive(Debug)]
struct AnyCertificate {
    // Whether the handshake signature is verified. The check is off for opportunistic TLS, because rustls can
    // read neither X.509 version 1 certificates nor certificates with RSA keys below 2,048 bits. With such a
    // certificate the check would fail the handshake, and the mail would be sent in plaintext.
    signature: SignatureCheck,
}

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!(|self| self.signature);
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::process::{Command, Stdio};
    use std::time::Duration;

    use sterna_require::{needs, require};
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    /// Runs `openssl` with these arguments in `folder`.
    fn openssl(folder: &Path, arguments: &str) -> Command {
        let mut command = Command::new("openssl");
        command.args(arguments.split(' ')).current_dir(folder).stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    #[tokio::test]
    async fn later_verification_needs_key_of_certificate() {
        let new = || rcgen::generate_simple_self_signed(["mx.example".to_owned()]).expect("a certificate");
        let own = new();
        let other = new();
        let provider = crate::crypto_provider();
        for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
            for (key, is_accepted) in [(&own.signing_key, true), (&other.signing_key, false)] {
                let key = rustls_pki_types::PrivatePkcs8KeyDer::from(key.serialize_der());
                let key = provider.key_provider.load_private_key(key.into()).expect("a key");
                let presented = rustls::sign::CertifiedKey::new(vec![own.cert.der().clone()], key);
                let server = rustls::ServerConfig::builder_with_provider(provider.clone())
                    .with_protocol_versions(&[version])
                    .expect("supported")
                    .with_no_client_auth()
                    .with_cert_resolver(Arc::new(rustls::sign::SingleCertAndKey::from(presented)));
                let (near, far) = tokio::io::duplex(1 << 16);
                let client = tokio_rustls::TlsConnector::from(verified_later().expect("cryptography"));
                let name = ServerName::try_from("mx.example").expect("a name");
                let accepting = tokio_rustls::TlsAcceptor::from(Arc::new(server)).accept(far);
                let (connected, _) = tokio::join!(client.connect(name, near), accepting);
                assert_eq!(connected.is_ok(), is_accepted, "{version:?}");
            }
        }
    }

    #[tokio::test]
    async fn opportunistic_tls_accepts_old_certificates() {
        require!(needs::program("openssl"));
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path();
        // Without extensions the certificate has version 1.
        for arguments in [
            "req -new -newkey rsa:1024 -nodes -subj /CN=old.example -keyout key.pem -out request.pem",
            "x509 -req -in request.pem -signkey key.pem -out certificate.pem",
        ] {
            assert!(openssl(folder, arguments).status().expect("openssl is installed").success());
        }
        for version in ["-tls1_2", "-tls1_3"] {
            let probe = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("loopback");
            let address = probe.local_addr().expect("bound");
            drop(probe);
            let server = format!(
                "s_server -accept {address} -cert certificate.pem -key key.pem -cipher ALL:@SECLEVEL=0 {version} -rev"
            );
            let mut server = openssl(folder, &server).stdin(Stdio::null()).spawn().expect("openssl runs");
            let socket = loop {
                match TcpStream::connect(address).await {
                    Ok(socket) => break socket,
                    Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
                }
            };
            let name = ServerName::try_from("mx.example").expect("a name");
            let connector = tokio_rustls::TlsConnector::from(opportunistic().expect("cryptography"));
            let mut stream = BufReader::new(connector.connect(name, socket).await.expect("a handshake"));
            stream.write_all(b"olleh\n").await.expect("written");
            let mut answer = String::new();
            stream.read_line(&mut answer).await.expect("an answer");
            assert_eq!(answer, "hello\n", "{version}");
            server.kill().expect("a child");
            server.wait().expect("a child");
        }
    }
}
