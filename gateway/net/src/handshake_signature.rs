//! Verifies the signature by which a peer proves that it has the key of its certificate. All custom
//! certificate verifiers share this code.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::{DigitallySignedStruct, Error};
use rustls_pki_types::CertificateDer;

use crate::tls::crypto_provider;

/// Which handshake signatures a verifier accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignatureCheck {
    /// Valid signatures of TLS 1.2 and 1.3.
    Valid,
    /// Valid signatures of TLS 1.3.
    ValidTls13,
    /// All signatures, without reading the certificate.
    Skipped,
}

impl SignatureCheck {
    /// Checks the signature of a TLS 1.2 handshake.
    pub fn tls12(
        self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = crypto_provider().signature_verification_algorithms;
        match self {
            Self::Valid => verify_tls12_signature(message, certificate, signature, &algorithms),
            Self::ValidTls13 => Err(Error::General("only TLS 1.3 is supported".into())),
            Self::Skipped => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    /// Checks the signature of a TLS 1.3 handshake.
    pub fn tls13(
        self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = crypto_provider().signature_verification_algorithms;
        match self {
            Self::Valid | Self::ValidTls13 => {
                verify_tls13_signature(message, certificate, signature, &algorithms)
            }
            Self::Skipped => Ok(HandshakeSignatureValid::assertion()),
        }
    }
}

/// Writes the three methods on signatures that rustls' `ServerCertVerifier` and `ClientCertVerifier` require.
/// The argument selects the verifier's [`SignatureCheck`]: `signature_methods!(|self| self.check)`.
#[macro_export]
macro_rules! signature_methods {
    (|$verifier:ident| $check:expr) => {
        fn verify_tls12_signature(
            &$verifier,
            message: &[u8],
            certificate: &::rustls::pki_types::CertificateDer<'_>,
            signature: &::rustls::DigitallySignedStruct,
        ) -> ::std::result::Result<::rustls::client::danger::HandshakeSignatureValid, ::rustls::Error> {
            $crate::SignatureCheck::tls12($check, message, certificate, signature)
        }

        fn verify_tls13_signature(
            &$verifier,
            message: &[u8],
            certificate: &::rustls::pki_types::CertificateDer<'_>,
            signature: &::rustls::DigitallySignedStruct,
        ) -> ::std::result::Result<::rustls::client::danger::HandshakeSignatureValid, ::rustls::Error> {
            $crate::SignatureCheck::tls13($check, message, certificate, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<::rustls::SignatureScheme> {
            $crate::crypto_provider().signature_verification_algorithms.supported_schemes()
        }
    };
    ($check:expr) => {
        $crate::signature_methods!(|self| $check);
    };
}
